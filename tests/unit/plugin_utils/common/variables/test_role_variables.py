# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the roles derive from their variables, and which values they refuse or warn about."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet_options import BEFORE_RULES
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.role_arguments import prepare_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.role_defaults import ROLE_DEFAULTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables, audited_modules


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


@pytest.mark.parametrize(("own", "expected"), [
    ({}, []), ({"node_cluster": "cluster.json"}, ["kube_nat_chains"]), ({"node_cluster": None}, ["kube_nat_chains"]),
    ({"nodenet_cluster_api": {}}, ["kube_nat_chains"]), ({"kube_nat_services__web": []}, ["kube_nat_chains"]),
    ({"node_kube_nat": True}, ["kube_nat_chains"]), ({"node_kube_nat": False, "node_cluster": "cluster.json"}, []),
    ({"calico_nat_masq_pools": []}, ["calico_masq"]), ({"calico_nat_masq_pools": None}, []),
    ({"calico_nat_floating_ip_mappings__mail": [], "node_egress": []}, ["floating_ip", "egress_nat"]),
    ({"calico_nat_service_loop_block_pools": [{"cidr": "10.244.0.0/16"}]}, []),
    ({"calico_nat_masq_pools": [], "calico_nat_masq": False}, []),
    ({"calico_nat_masq_pools": [], "node_calico_nat": False}, []),
    ({"node_calico_nat": True}, ["calico_masq", "floating_ip", "service_loop_block", "calico_host_ips"])])
def test_a_module_runs_if_it_has_input(own, expected):
    assert audited_modules(variables(**own), has_calico=False) == expected
