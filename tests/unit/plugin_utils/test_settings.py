# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which variable gives which option, and how messages name it."""

from __future__ import annotations

import pytest
import yaml
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.commands.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.clearance import (
    clear_for_writing,
    judged_digest,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.templating import HAS_TRUST
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    Variables,
    audit_options,
    snapshot_options,
    task_options,
)
from support.harness.ansible_versions import trust_as_template
from support.harness.fleet import TOP

KUBE, MASQ = "kube_nat_chains", "calico_masq"
ZONE = "topology.kubernetes.io/zone"


def defaults(role, name="main"):
    return yaml.safe_load((TOP / f"roles/{role}/defaults/{name}.yml").read_text())


#: The variables of a task in the role kube_nat or calico_nat: alone, and in the role node.
ROLE = {**defaults("kube_nat"), **defaults("calico_nat"), "nodenet_role_options": True}
NODE = {**ROLE, **defaults("node"), **defaults("kube_nat", "node"), **defaults("calico_nat", "node"),
        "nodenet_node_options": True}


def variables(values, extra=()):
    values = {name: trust_as_template(value) if isinstance(value, str) else value for name, value in values.items()}
    if not HAS_TRUST:
        values["omit"] = "__omit_place_holder__"
    return Variables(values, Templar(None, variables=values), extra)


def options(module, task=NODE, arguments=None, extra=(), **values):
    return task_options(module, arguments or {}, variables({**task, **values}, extra))


@pytest.fixture
def warnings(monkeypatch):
    printed = []
    monkeypatch.setattr(Display(), "warning", printed.append)
    return printed


@pytest.mark.parametrize(("module", "values", "option", "value", "source"), [
    (KUBE, {"node_backend": "nft", "kube_nat_backend": "legacy"}, "backend", "legacy", "kube_nat_backend"),
    (MASQ, {"node_backend": "nft", "kube_nat_backend": "legacy"}, "backend", "nft", "node_backend"),
    (KUBE, {"node_takeover": True, "kube_nat_takeover": False}, "takeover", False, "kube_nat_takeover"),
    (KUBE, {"node_families": ["ipv4"], "kube_nat_families": []}, "families", None, "kube_nat_families"),
    (KUBE, {"node_families": ["ipv4"], "kube_nat_families": None}, "families", ["ipv4"], "node_families"),
    (KUBE, {"kube_nat_masquerade_bit": "{{ omit }}"}, "masquerade_bit", None, "kube_nat_masquerade_bit"),
    (KUBE, {"node_labels": {"a": "b"}, "node_zone": "z"}, "node_labels", {ZONE: "z"}, "node_zone"),
    (KUBE, {"kube_nat_node_labels": {}, "node_zone": "z"}, "node_labels", {}, "kube_nat_node_labels"),
    (KUBE, {}, "node_labels", None, "node_labels"),
    (KUBE, {"kube_override_hostname": "Node1"}, "node_name", "node1", "node_name"),
    (KUBE, {"node_cluster": "c.json", "kube_nat_services": []}, "cluster", "c.json", "node_cluster"),
    (MASQ, {"node_cluster": "c.json", "kube_nat_services": []}, "cluster", "c.json", "node_cluster"),
    (MASQ, {"node_cluster": "c.json", "calico_nat_masq_pools": []}, "cluster", "c.json", "node_cluster"),
    ("service_loop_block", {"node_cluster": "c.json"}, "cluster", "c.json", "node_cluster"),
    (MASQ, {"calico_nat_dataplane": "iptables", "calico_nat_masq_dataplane": "bpf"}, "dataplane", "bpf",
     "calico_nat_masq_dataplane"),
    ("floating_ip", {"calico_nat_dataplane": "bpf"}, "dataplane", "bpf", "calico_nat_dataplane")])
def test_role_and_audit_take_an_option_from_the_most_specific_variable(module, values, option, value, source):
    for resolved in (options(module, **values), audit_options(module, variables(values))):
        assert (resolved.values.get(option), resolved.variables[option]) == (value, source)


def test_a_role_alone_does_not_read_the_variables_of_the_role_node():
    assert "families" not in options(KUBE, ROLE, node_families=["ipv4"]).values


def test_each_module_gets_its_own_plan():
    plans = {KUBE: "a", MASQ: "b"}
    assert [options(name, node_expect_plans=plans).values.get("expect_plan") for name in (*plans, "floating_ip")] == [
        "a", "b", None]
    with pytest.raises(AnsibleActionFail, match="node_expect_plans: 'a' is not a dictionary"):
        options(KUBE, node_expect_plans="a")


def test_a_new_option_of_a_module_has_a_variable(monkeypatch):
    monkeypatch.setitem(ARGUMENTS[MASQ]["argument_spec"], "new", {"type": "int"})
    assert options(MASQ, calico_nat_masq_new=1).values["new"] == 1


@pytest.mark.parametrize("module", MODULE_ORDER)
def test_module_defaults_apply_only_to_options_without_a_default(module):
    spec = ARGUMENTS[module]["argument_spec"]
    for task in (ROLE, NODE):
        values = options(module, task, dict.fromkeys(spec.keys() - {"review", "blanks"}, "given")).values
        values.pop("blanks", None)
        assert [name for name, value in values.items() if (value == "given") == ("default" in spec[name])] == []


def test_an_undefined_variable_is_named():
    with pytest.raises(AnsibleActionFail, match="kube_nat_detect_local: 'absent' is undefined"):
        options(KUBE, kube_nat_detect_local="{{ absent }}")
    with pytest.raises(AnsibleActionFail, match="kube_nat_state: 'absent' is undefined"):
        options(KUBE, kube_nat_state="{{ absent }}")
    # The cluster file must not replace inline data with a mistake.
    with pytest.raises(AnsibleActionFail, match="kube_nat_services: .*'absent' is undefined"):
        options(KUBE, kube_nat_services="{{ own }}", own=[{"spec": trust_as_template("{{ absent }}")}])


def test_only_an_extra_variable_gives_a_module_another_state_directory(warnings):
    assert options(KUBE, extra=["kube_nat_state_dir"], kube_nat_state_dir="/a").values["state_dir"] == "/a"
    assert warnings == []
    assert options(KUBE, kube_nat_state_dir="/a", node_state_dir="/b").values["state_dir"] == "/b"
    assert [text.partition(",")[0] for text in warnings] == ["kube_nat_state_dir: /a is ignored"]


def test_a_module_refuses_by_itself_what_no_verdict_has_approved():
    gate = Gate.of(variables({"node_refuse": ["rejected"], "nodenet_refuse": ["dropped"],
                              "kube_nat_refuse": ["losses"]}))
    judged, other = (options(MASQ, node_refuse=["rejected"], calico_nat_masq_nat_port_range=ports)
                     for ports in ("1000:2000", "1000:3000"))
    record = HostRecord("node1", approved={MASQ: judged_digest(judged)})
    for given in (judged, other):
        clear_for_writing(MASQ, given, record, gate, is_pinned=True)
    assert (judged.values["refuse"], judged.values.get("expect_plan")) == ([], None)
    assert (other.values["refuse"], other.values["expect_plan"]) == (["rejected", "losses", "dropped"], "")


def test_the_role_node_keeps_the_defaults_of_prerequisites_that_it_does_not_derive():
    node = defaults("prerequisites", "node")
    assert node == defaults("prerequisites") | {name: value for name, value in node.items() if "{{" in str(value)}


@pytest.mark.parametrize(("module", "task", "message", "expected"), [
    (KUBE, ROLE, "detect_local.cidrs: 'x' is not a CIDR", "kube_nat_detect_local.cidrs: 'x' is not a CIDR"),
    (KUBE, ROLE, "services[0].kind: 'Pod' is not Service", "kube_nat_services[0].kind: 'Pod' is not Service"),
    (KUBE, ROLE, "masquerade_bit: 3 is in foreign_mark_mask (0xf)",
     "kube_nat_masquerade_bit: 3 is in kube_nat_foreign_mark_mask (0xf)"),
    (KUBE, ROLE, "value of layout must be one of: auto, 1.24, got: 1.2",
     "value of kube_nat_layout must be one of: auto, 1.24, got: 1.2"),
    (KUBE, ROLE, "argument 'masquerade_bit' is of type str", "argument 'kube_nat_masquerade_bit' is of type str"),
    (KUBE, ROLE, "The backend and the services stay. Stop it first, or set takeover: true.",
     "The backend and the services stay. Stop it first, or set kube_nat_takeover: true."),
    (KUBE, NODE, "Stop it first, or set takeover: true.", "Stop it first, or set node_takeover: true."),
    (KUBE, NODE, "node_name: there is no Node 'detect_local'", "node_name: there is no Node 'detect_local'"),
    (KUBE, NODE, "cluster: /c.yml contains no Node", "node_cluster: /c.yml contains no Node"),
    (KUBE, NODE, "detect_local: mode", "kube_nat_detect_local: mode"),
    (MASQ, ROLE, "pools: the list is empty. Set allow_empty: true",
     "calico_nat_masq_pools: the list is empty. Set calico_nat_masq_allow_empty: true"),
    ("commit_guard", {"nodenet_task_options": {"timeout": "own_timeout"}}, "timeout: x", "own_timeout: x"),
    ("floating_ip", {}, "node_name: 'x y' is not a valid name", "node_name: 'x y' is not a valid name")])
def test_a_message_names_the_variable(module, task, message, expected):
    assert options(module, task).name_variables(message) == expected


def test_a_refusal_names_the_variable_of_the_playbook():
    given = options(KUBE)
    clear_for_writing(KUBE, given, HostRecord("node1"), Gate(["dropped"]), is_pinned=False)
    assert (given.values["refuse"], given.name_variables("refuse: x")) == (["dropped"], "nodenet_refuse: x")


def test_a_variable_overrides_what_a_playbook_accepts_of_a_snapshot():
    snapshot = snapshot_options({"file": ["/c"], "allow_empty": True, "max_service_loss_percent": 100},
                                variables({"nodenet_allow_empty": False}))
    assert [snapshot.values[name] for name in ("allow_empty", "max_service_loss_percent")] == [False, 100]
    assert snapshot.name_variables("file: /c was not found") == "nodenet_cluster_file: /c was not found"
    assert snapshot.name_variables("increase max_service_loss_percent") == "increase nodenet_max_service_loss_percent"
