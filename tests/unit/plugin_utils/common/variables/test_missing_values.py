# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Only [] is an empty list, null is not set, and a value that cannot be evaluated is an error."""

from __future__ import annotations

import re

import pytest
import yaml
from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.entry_lists import ENTRY_LISTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.references import References, has_fact
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.role_defaults import ROLE_DEFAULTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    Variables,
    audit_options,
    role_options,
    task_options,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_node_values,
    check_playbook_values,
)
from support.generators.list_options import LIST_OPTIONS, VALUES, is_refused
from support.harness.ansible_versions import trust_as_template
from support.harness.fleet import TOP

KUBE = "kube_nat_chains"
NODE = {**ROLE_DEFAULTS, "node_calico_nat": True}
CIDRS = "calico_nat_service_loop_block_cidrs"


def variables(**values):
    values = {name: trust_as_template(value) if isinstance(value, str) else value for name, value in values.items()}
    return Variables(values, Templar(None, variables=values))


def in_node(module, **values):
    return role_options(module, {}, variables(**{**NODE, **values})).values


@pytest.mark.parametrize(("module", "option", "variable"), LIST_OPTIONS)
def test_module_roles_and_audit_agree_on_each_list(module, option, variable):
    def of_module(values):
        return task_options(module, dict(zip([option], values.values())), variables()).values

    def of_node(values):
        check_node_values(variables(**{**NODE, **values}), MODULE_ORDER)
        return in_node(module, **values)

    def of_audit(values):
        return audit_options(module, variables(**values)).values

    names = [variable, f"{variable}__web"] if variable in ENTRY_LISTS else [variable]
    readers = [of_module, of_node] if option == "refuse" else [of_module, of_node, of_audit]
    for read, name, kind in ((read, name, kind) for read in readers for name in names for kind in VALUES):
        # Ansible evaluates the arguments of a task itself.
        if (read, kind) == (of_module, "undefined"):
            continue
        if is_refused(option, kind):
            with pytest.raises(AnsibleActionFail, match=f"^{option if read is of_module else name}: "):
                read({name: VALUES[kind]})
        elif kind == "empty" and option not in ("cluster", "families"):
            assert read({name: []})[option] == []
        else:
            # The default of a role can be the same as that of the module.
            default = ARGUMENTS[module]["argument_spec"][option].get("default")
            if (read, option) == (of_node, "refuse"):
                # The verdict of the role replaces the default refusals of a module's own task.
                default = []
            assert read({name: VALUES[kind]}).get(option, default) == read({}).get(option, default) == default


@pytest.mark.parametrize("path", sorted(TOP.glob("roles/*/meta/argument_specs.yml")), ids=lambda path: path.parts[-3])
def test_ansible_accepts_null_for_each_list_of_a_role(path):
    for entry_point in yaml.safe_load(path.read_text())["argument_specs"].values():
        lists = {name: spec for name, spec in (entry_point.get("options") or {}).items() if spec["type"] == "list"}
        assert ArgumentSpecValidator(lists).validate(dict.fromkeys(lists)).error_messages == []


@pytest.mark.parametrize(("values", "message"), [
    ({CIDRS: ["10.0.0.0/8", None]}, f"{CIDRS}[1]: the item is null"),
    ({f"{CIDRS}__a": [None]}, f"{CIDRS}__a[0]: the item is null"),
    ({CIDRS: " , "}, f"{CIDRS}: ' , ' is not a list"),
    ({CIDRS: "", f"{CIDRS}__a": ["10.0.0.0/8"]}, f"{CIDRS}: '' is not a list"),
    ({CIDRS: "{{ mistyped }}", f"{CIDRS}__a": ["10.0.0.0/8"]}, f"{CIDRS}: 'mistyped' is undefined"),
    ({"kube_nat_detect_local": {"cidrs": ""}}, "kube_nat_detect_local.cidrs: '' is not a list"),
    ({"node_name": "{{ own }}", "own": "{{ ansible_hostname | default('a') }}", "fleet_facts": {"problem": "no"}},
     "node_name: the value uses facts, but no")])
def test_the_check_before_a_run_and_the_modules_refuse_the_same(values, message):
    with pytest.raises(AnsibleActionFail, match=re.escape(message)):
        check_node_values(variables(**{**NODE, **values}), MODULE_ORDER)
    with pytest.raises(AnsibleActionFail, match=re.escape(message)):
        in_node("service_loop_block" if CIDRS in message else KUBE, **values)


def test_an_undefined_zone_is_named():
    with pytest.raises(AnsibleActionFail, match="node_zone: 'mistyped' is undefined"):
        in_node(KUBE, node_zone="{{ mistyped }}")


def test_null_is_not_set_in_suboptions_and_for_a_derived_default():
    assert in_node(KUBE, kube_nat_detect_local={"mode": None, "cidrs": ["10.0.0.0/8"]})["detect_local"] == {
        "cidrs": ["10.0.0.0/8"]}
    assert in_node(KUBE, node_remember=None)["remember"] is True
    assert "node_addresses" not in in_node(KUBE, node_addresses=[])


def test_the_module_gets_the_blanks_of_the_user_and_not_those_of_the_defaults():
    options = in_node("service_loop_block", **{CIDRS: ["10.0.0.0/8"], f"{CIDRS}__a": None, f"{CIDRS}__b": [""]})
    assert options["cidrs"] == ["10.0.0.0/8", ""]
    names = [(blank["name"], blank["path"]) for blank in options["blanks"] if blank["name"] != "node_name"]
    assert names == [(f"{CIDRS}__a", ["cidrs"]), (f"{CIDRS}__b[0]", ["cidrs", 1])]
    assert "blanks" not in role_options(KUBE, {}, Variables(NODE, Templar(None, variables=NODE))).values


def test_the_check_leaves_out_what_the_run_does_not_use_or_cannot_know_yet():
    check_node_values(variables(**{CIDRS: "{{ mistyped }}"}), [KUBE])
    check_playbook_values(variables(nodenet_plan="{{ given_later }}"))
    for name in ("nodenet_hosts", "nodenet_cluster_file"):
        with pytest.raises(AnsibleActionFail, match=f"{name}: 'mistyped' is undefined"):
            check_playbook_values(variables(**{name: "{{ mistyped }}"}))
    with pytest.raises(AnsibleActionFail, match="value of node_families must be one or more of"):
        check_node_values(variables(node_families=["ip4"]), [KUBE])
    with pytest.raises(AnsibleActionFail, match="node_persistence: null"):
        check_node_values(variables(node_persistence=None), [KUBE])


@pytest.mark.parametrize(("value", "expected"), [
    ("{{ ansible_facts.eth0 }}", True), ([{"a": "{{ ansible_eth0 | default(1) }}"}], True), ("{{ own }}", True),
    ("{{ hostvars.other.of_other }}", True), ("{{ vars['ansible_' ~ name] }}", True), ("{{ ansible_cached }}", True),
    ("ansible_eth0", False), ("{{ ansible_host }}", False), ("{{ ansible_own }}", False), ("{{ itself }}", False),
    ("{{ lookup('ansible.builtin.env', 'A') }}", False)])
def test_a_use_of_facts_is_found(value, expected):
    host = {"name": value, "own": "{{ ansible_fqdn }}", "itself": "{{ itself }}", "ansible_own": 1,
            "ansible_cached": 1, "ansible_facts": {"cached": 1}}
    assert has_fact(References().of(["name"], [host, {"of_other": "{{ ansible_fqdn }}"}]), host) == expected
