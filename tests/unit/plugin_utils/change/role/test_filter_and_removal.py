# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A floating IP is not written without its filter, and a removal covers what the node has stored."""

from __future__ import annotations

import pytest
from ansible.playbook.block import Block
from ansible.playbook.play import Play
from ansible.playbook.task import Task
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role import request
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.filter_checks import (
    refuse_blank_lists,
    refuse_unfiltered,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.steps import selected_modules
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.stored_removal import (
    cover_stored,
    stored_modules,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.tags import PARTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.near_misses import refuse_near_misses
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options, Variables
from support.harness.ansible_versions import trust_as_template

FLOATING_IP, INGRESS, EGRESS = "floating_ip", "ingress_filter", "egress_nat"
ENTRY = {"address": "192.0.2.25", "ports": [25], "allow": []}
MAPPINGS = [{"external": "192.0.2.25", "endpoint": "mail/smtp-0"}]
STORED = {"modules": {FLOATING_IP: {"families": ["ipv4", "ipv6"], "needs_service": True,
                                    "places": {"backend": ["nft"], "dataplane": ["iptables"]}}},
          "unit_dir": "/opt/units"}


def variables(**values):
    values = {name: trust_as_template(value) if isinstance(value, str) else value for name, value in values.items()}
    return Variables(values, Templar(None, variables=values))


def steps(**values_by_step):
    return {step: Options(values, {}) for step, values in values_by_step.items()}


@pytest.mark.parametrize("name", ["node_ingress_mail", "node_ingres", "node_ingres__mail", "node_ingres_mail",
                                  "nodes_ingress", "NODE_INGRESS", "nodenet_ingress_mail", "calico_nat_ingress"])
@pytest.mark.parametrize("value", [[ENTRY], "{{ own }}", '[{"ports": [25], "allow": []}]'])
def test_a_misspelled_ingress_list_stops_the_run(name, value):
    with pytest.raises(ValueError, match=f"{name} is not a variable"):
        refuse_near_misses(variables(own=[ENTRY], **{name: value}))


def test_the_variables_of_an_ingress_controller_stop_nothing():
    refuse_near_misses(variables(node_ingress_class="nginx", node_ingress_enabled=True, node_ingress_ports=[80, 443],
                                 node_ingress_ip="{{ unknown }}", node_ingresses=[{"host": "a", "ports": [80]}],
                                 ingress_rules=[ENTRY]))


@pytest.mark.parametrize("lists", [{"node_ingress": None}, {"node_ingress__mail": None, "node_ingress": [ENTRY]},
                                   {"node_ingress": "", "node_ingress__mail": [ENTRY]}])
def test_a_list_without_a_value_stops_a_write_but_no_removal(lists):
    with pytest.raises(ValueError, match=f"{next(iter(lists))} has no value"):
        refuse_blank_lists(variables(**lists), steps(ingress_filter={}))
    refuse_blank_lists(variables(**lists), steps(ingress_filter={"state": "absent"}))


@pytest.mark.parametrize("role", ["node", "calico_nat"])
@pytest.mark.parametrize(("only", "skipped", "modules"), [
    (["ingress"], [], [INGRESS]), (["egress"], [], [EGRESS]), (["calico_nat"], [], [INGRESS, FLOATING_IP, EGRESS]),
    (["all"], ["egress"], [INGRESS, FLOATING_IP]), (["all"], ["calico_nat"], []), (["kube_nat"], [], [])])
def test_tags_select_ingress_and_egress(monkeypatch, role, only, skipped, modules):
    monkeypatch.setattr(request, "inherited_tags", lambda _task: [])
    given = variables(ansible_run_tags=only, ansible_skip_tags=skipped, node_ingress=[], node_egress=[],
                      calico_nat_floating_ip_mappings=[])
    use = request.RoleRequest(role)
    parts = use.selected_parts(Task(block=Block(play=Play())), given)
    assert selected_modules(given, parts, use, has_cluster=False) == modules


@pytest.mark.parametrize(("address", "mappings", "own_addresses", "is_refused"), [
    ("192.0.2.0/24", MAPPINGS, [], True), ("192.0.2.26", MAPPINGS, [], False), ("2001:db8::/32", MAPPINGS, [], False),
    ("192.0.2.26", None, [], True), ("192.0.2.25", [], None, False), (None, MAPPINGS, ["192.0.2.11"], False),
    (None, MAPPINGS, ["192.0.2.25"], True), (None, MAPPINGS, None, True)])
def test_tags_may_leave_out_only_the_entries_of_other_addresses(address, mappings, own_addresses, is_refused):
    given = variables(node_ingress__mail=[{**ENTRY, "address": address}])
    refuse_unfiltered(given, steps(floating_ip={"mappings": mappings}, ingress_filter={}), own_addresses)
    if is_refused:
        with pytest.raises(ValueError, match="leave out their entries in node_ingress__mail"):
            refuse_unfiltered(given, steps(floating_ip={"mappings": mappings}), own_addresses)
    else:
        refuse_unfiltered(given, steps(floating_ip={"mappings": mappings}), own_addresses)


def test_a_removal_takes_the_stored_modules_or_leaves_their_service():
    assert stored_modules(STORED, PARTS) == [FLOATING_IP]
    assert stored_modules(STORED, ["kube_nat"]) == []
    with pytest.raises(ValueError, match="the tags leave out floating_ip"):
        stored_modules(STORED, ["persistence"])


def test_no_option_hides_stored_rules_or_units_from_a_removal():
    removal = steps(floating_ip={"families": ["ipv4"], "backend": "legacy", "dataplane": "iptables"},
                    persistence={"units": "never"})
    cover_stored(removal, STORED)
    assert removal == steps(floating_ip={"families": ["ipv4", "ipv6"], "dataplane": "iptables"},
                            persistence={"units": "always", "unit_dir": "/opt/units"})
