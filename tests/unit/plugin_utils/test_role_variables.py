# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the roles derive from their variables, and which values they refuse or warn about."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet import BEFORE_RULES
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.role_arguments import prepare_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.role_defaults import ROLE_DEFAULTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    warn_about_unused_entries,
)


def variables(**own):
    values = {**ROLE_DEFAULTS, **own}
    return Variables(values, Templar(None, variables=values))


@pytest.mark.parametrize(("own", "expected"), [
    ({"kube_nat_mode": "iptables"}, None),
    ({"kube_nat_localhost_nodeports": True}, True),
    ({"kube_nat_nodeport_addresses": ["127.0.0.0/8"]}, True),
    # The rules of nftables mode do not keep other hosts away from the node's loopback addresses.
    ({"kube_nat_mode": "nftables", "kube_nat_localhost_nodeports": True}, False),
    ({"prerequisites_nodeport_addresses": ["192.0.2.0/24"]}, False)])
def test_what_the_variables_say_about_node_ports_on_localhost(own, expected):
    assert prepare_arguments(variables(**own), BEFORE_RULES).get("localhost_nodeports") is expected


@pytest.mark.parametrize(("own", "expected"), [
    ({"node_egress": []}, False), ({"node_egress__billing": [{"from": "billing/*", "address": "keep"}]}, True),
    ({"node_calico_nat": True, "calico_nat_floating_ip_mappings": [{"announce": "no"}]}, False),
    ({"node_calico_nat": True, "calico_nat_floating_ip_mappings__mail": [{"ports": [25]}]}, True),
    ({"node_calico_nat": False, "calico_nat_floating_ip_mappings": [{"outgoing": True}]}, False)])
def test_only_entries_for_the_own_table_add_nft(own, expected):
    assert prepare_arguments(variables(**own), BEFORE_RULES)["nftables"] is expected


@pytest.mark.parametrize(("name", "value"), [("prerequisites_route_localnet", "sometimes"),
                                             ("prerequisites_install", "perhaps")])
def test_an_invalid_variable_of_prerequisites_is_named(name, value):
    with pytest.raises(AnsibleActionFail, match=f"{name}.*{value}"):
        prepare_arguments(variables(**{name: value}), BEFORE_RULES)


@pytest.mark.parametrize(("switch", "warns"), [({}, True), ({"node_calico_nat": False}, False)])
def test_entries_of_calico_get_a_warning_until_the_user_decides(monkeypatch, switch, warns):
    shown = []
    monkeypatch.setattr(Display(), "warning", shown.append)
    warn_about_unused_entries(variables(calico_nat_service_loop_block_cidrs=["10.96.0.0/12"], **switch))
    assert any("because node_calico_nat is not set" in text for text in shown) == warns
