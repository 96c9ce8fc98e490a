# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which variable gives which option, and how messages name it."""

from __future__ import annotations

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate_variables import gate_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role import steps
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.request import RoleRequest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.templating import HAS_TRUST
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.tags import CALICO_NAT, KUBE_NAT
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables import settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    Variables,
    audit_options,
    role_options,
    snapshot_options,
    task_options,
)
from support.harness.ansible_versions import trust_as_template

KUBE, MASQ = "kube_nat_chains", "calico_masq"
ZONE = "topology.kubernetes.io/zone"


def variables(values, extra=()):
    values = {name: trust_as_template(value) if isinstance(value, str) else value for name, value in values.items()}
    if not HAS_TRUST:
        values["omit"] = "__omit_place_holder__"
    return Variables(values, Templar(None, variables=values), extra)


def options(module, arguments=None, extra=(), **values):
    return role_options(module, arguments or {}, variables(values, extra).with_defaults())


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
    (MASQ, {"calico_nat_dataplane": "bpf"}, "dataplane", "bpf", "calico_nat_dataplane"),
    ("floating_ip", {"calico_nat_dataplane": "bpf"}, "dataplane", "bpf", "calico_nat_dataplane")])
def test_role_and_audit_take_an_option_from_the_most_specific_variable(module, values, option, value, source):
    for resolved in (options(module, **values), audit_options(module, variables(values))):
        assert (resolved.values.get(option), resolved.variables[option]) == (value, source)


@pytest.mark.parametrize("name", ["calico_nat_masq_dataplane", "calico_nat_floating_ip_dataplane"])
def test_a_removed_variable_names_its_replacement(name):
    with pytest.raises(AnsibleActionFail, match=f"{name} no longer exists. Set calico_nat_dataplane"):
        options(MASQ, **{name: "bpf"})


def test_each_module_gets_its_own_plan():
    plans = {KUBE: "a", MASQ: "b"}
    assert [options(name, node_expect_plans=plans).values.get("expect_plan") for name in (*plans, "floating_ip")] == [
        "a", "b", None]
    with pytest.raises(AnsibleActionFail, match="node_expect_plans: 'a' is not a dictionary"):
        options(KUBE, node_expect_plans="a")


def test_a_new_option_of_a_module_has_a_variable(monkeypatch):
    monkeypatch.setattr(settings, "role_variables", settings.role_variables.__wrapped__)
    monkeypatch.setitem(ARGUMENTS[MASQ]["argument_spec"], "new", {"type": "int"})
    assert options(MASQ, calico_nat_masq_new=1).values["new"] == 1


@pytest.mark.parametrize("module", MODULE_ORDER)
def test_module_defaults_apply_only_to_options_without_a_default(module):
    spec = ARGUMENTS[module]["argument_spec"]
    values = options(module, dict.fromkeys(spec.keys() - {"review", "blanks"}, "given")).values
    values.pop("blanks", None)
    # The gate of the role replaces the default of a task.
    assert values.pop("refuse") == []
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


def test_the_refusals_of_a_module_add_to_those_of_all_modules():
    gate = gate_of(variables({"node_refuse": ["rejected"], "kube_nat_refuse": ["endpoints"]}).with_defaults())

    assert (gate.refused_by(KUBE), gate.refused_by(MASQ)) == (["rejected", "endpoints"], ["rejected"])


@pytest.mark.parametrize("value", [[], False, None])
@pytest.mark.parametrize("name", ["nodenet_refuse", "kube_nat_refuse", "calico_nat_refuse"])
def test_only_node_refuse_switches_the_default_off(name, value):
    assert gate_of(variables({name: value}).with_defaults()) == gate_of(variables({}).with_defaults())
    assert gate_of(variables({name: value}).with_defaults()).is_default
    assert not gate_of(variables({name: value, "node_refuse": []}).with_defaults()).is_default


def test_a_module_leaves_to_the_verdict_what_the_gate_refuses(monkeypatch):
    monkeypatch.setattr(steps, "module_defaults", lambda *_arguments: {})
    given = variables({"node_calico_nat": True, "node_refuse": ["rejected"], "nodenet_refuse": ["dropped"],
                       "kube_nat_refuse": ["losses"]}).with_defaults()

    def own_refusals(gate):
        options = steps.read_steps(None, given, [KUBE_NAT, CALICO_NAT], RoleRequest(), gate, {}, [MASQ])
        return options[MASQ].values["refuse"]

    assert gate_of(given).refused_by(MASQ) == ["losses", "dropped", "rejected"]
    assert (own_refusals(gate_of(given)), own_refusals(Gate(["dropped"]))) == ([], ["rejected"])


@pytest.mark.parametrize(("module", "values", "message", "expected"), [
    (KUBE, {}, "detect_local.cidrs: 'x' is not a CIDR", "kube_nat_detect_local.cidrs: 'x' is not a CIDR"),
    (KUBE, {}, "services[0].kind: 'Pod' is not Service", "kube_nat_services[0].kind: 'Pod' is not Service"),
    (KUBE, {}, "masquerade_bit: 3 is in foreign_mark_mask (0xf)",
     "kube_nat_masquerade_bit: 3 is in kube_nat_foreign_mark_mask (0xf)"),
    (KUBE, {}, "value of layout must be one of: auto, 1.24, got: 1.2",
     "value of kube_nat_layout must be one of: auto, 1.24, got: 1.2"),
    (KUBE, {}, "argument 'masquerade_bit' is of type str", "argument 'kube_nat_masquerade_bit' is of type str"),
    (KUBE, {"kube_nat_takeover": False}, "The backend and the services stay. Stop it first, or set takeover: true.",
     "The backend and the services stay. Stop it first, or set kube_nat_takeover: true."),
    (KUBE, {}, "Stop it first, or set takeover: true.", "Stop it first, or set node_takeover: true."),
    (KUBE, {}, "node_name: there is no Node 'detect_local'", "node_name: there is no Node 'detect_local'"),
    (KUBE, {}, "cluster: /c.yml contains no Node", "node_cluster: /c.yml contains no Node"),
    (KUBE, {}, "detect_local: mode", "kube_nat_detect_local: mode"),
    (MASQ, {}, "pools: the list is empty. Set allow_empty: true",
     "calico_nat_masq_pools: the list is empty. Set calico_nat_masq_allow_empty: true"),
    ("floating_ip", {}, "node_name: 'x y' is not a valid name", "node_name: 'x y' is not a valid name")])
def test_a_message_names_the_variable(module, values, message, expected):
    assert options(module, **values).name_variables(message) == expected


@pytest.mark.parametrize(("module", "values", "message", "expected"), [
    ("commit_guard", {"nodenet_task_options": {"timeout": "own_timeout"}}, "timeout: x", "own_timeout: x"),
    ("floating_ip", {}, "node_name: 'x y' is not a valid name", "node_name: 'x y' is not a valid name")])
def test_a_message_of_a_task_names_only_a_variable_that_the_task_has_named(module, values, message, expected):
    assert task_options(module, {}, variables(values)).name_variables(message) == expected


def test_a_variable_overrides_what_a_playbook_accepts_of_a_snapshot():
    snapshot = snapshot_options({"file": ["/c"], "allow_empty": True}, variables({"nodenet_allow_empty": False}))
    assert snapshot.values["allow_empty"] is False
    assert snapshot.name_variables("file: /c was not found") == "nodenet_cluster_file: /c was not found"
