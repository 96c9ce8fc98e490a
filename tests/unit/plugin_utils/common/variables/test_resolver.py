# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each variable of each playbook gets null, an empty string and wrong values. None crashes or is ignored."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
import yaml
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.judge.gate_variables import gate_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.pins import weaker_settings
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import (
    STORAGE,
    given_batch_sizes,
    resolve_settings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.entry import HostEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.request import RoleRequest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import resolve, value_or_default
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import (
    VARIABLES,
    variables_of,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_node_values,
    check_playbook_values,
)
from support.harness.fleet import TOP

PLAYBOOKS = sorted({playbook for variable in VARIABLES.values() for playbook in variable.playbooks.split()})
WRONG = {"bool": ["ture", 2, ["yes"]], "int": ["ten", 1.5, True, [1], "inf"], "str": [["a", "b"], {"a": 1}, True],
         "pattern": [5, [], [None], {"a": 1}], "path": [["a", "b"], {"a": 1}, True],
         "paths": [5, [""], [None], "a,", {"a": 1}], "list": [{"a": 1}, [None], ","], "dict": ["text", ["a"], 5]}


def wrong_values(name):
    variable = VARIABLES[name]
    values, (lowest, highest) = list(WRONG[variable.type]), variable.limits
    if variable.type == "int":
        values += [lowest - 1, *([highest + 1] if highest else [])]
    typos = [choice[:-2] for choice in variable.choices] + (["not so"] if variable.form else [])
    if variable.type == "list":
        return [*values, *typos, *([typo] for typo in typos), *([[""], [["a"]]] if variable.elements != "raw" else [])]
    return [*values, *typos]


def play(playbook, *of_hosts, extra=()):
    """Return the variables of a playbook's first task, on the first of some hosts."""
    hosts = {f"node{number}": {"inventory_hostname": f"node{number}", **values}
             for number, values in enumerate(of_hosts, 1)}
    values = {**hosts["node1"], "fleet_playbook": playbook, "hostvars": SimpleNamespace(raw_get=hosts.get),
              "groups": {"all": [*hosts]}, "ansible_play_hosts_all": [*hosts]}
    return Variables(values, Templar(None, values), extra)


def check_in_role(variables):
    """Check the variables of one host, as the role does in a write."""
    check_node_values(variables, ["kube_nat_chains"], variables_of("apply"))


def settings(values):
    action = SimpleNamespace(_task=SimpleNamespace(check_mode=False))
    variables = HostEntry(action, play("apply", values, extra=values), RoleRequest(), HostRecord("node1")).variables
    return resolve_settings(variables, lambda: given_batch_sizes(variables, "all", is_of_play=True), has_plan=True)


@pytest.fixture
def warnings(monkeypatch):
    shown = []
    monkeypatch.setattr(Display(), "warning", shown.append)
    return shown


@pytest.mark.parametrize("playbook", PLAYBOOKS)
def test_a_wrong_value_is_an_error_with_the_name(playbook):
    for name in sorted(variables_of(playbook)):
        for value in wrong_values(name):
            with pytest.raises(AnsibleActionFail, match=rf"^(node1: )?{name}\b"):
                check_playbook_values(play(playbook, {name: value}))
                pytest.fail(f"{name}: {value!r} is accepted")


@pytest.mark.parametrize("playbook", PLAYBOOKS)
def test_null_is_not_set_and_weakens_nothing_silently(playbook, warnings):
    for name in sorted(variables_of(playbook)):
        warnings.clear()
        variables = play(playbook, {name: None})
        check_playbook_values(variables)
        assert resolve(variables, name) == resolve(play(playbook, {}), name)
        can_weaken = VARIABLES[name].protects or VARIABLES[name].is_gate
        assert any(text.startswith(f"{name} is null") for text in warnings) == can_weaken, name


@pytest.mark.parametrize("playbook", PLAYBOOKS)
def test_an_empty_text_is_an_error_or_gets_a_warning(playbook, warnings):
    for name in sorted(variables_of(playbook)):
        variables = play(playbook, {name: ""})
        # A question in a survey of AWX can be left blank.
        if name == "nodenet_accept":
            assert resolve(variables, name) == []
            continue
        if not VARIABLES[name].may_be_empty:
            with pytest.raises(AnsibleActionFail, match=rf"^(node1: )?{name}\b"):
                check_playbook_values(variables)
            continue
        check_playbook_values(variables)
        assert resolve(variables, name) == resolve(play(playbook, {}), name)
        # The empty string is the default of the others, in their role or module.
        if name.startswith("nodenet_"):
            assert warnings.pop().startswith(f"{name} is an empty string")


@pytest.mark.parametrize("name", [name for name in VARIABLES if name.endswith("_refuse")])
def test_a_typo_on_a_later_host_stops_the_plan(name):
    with pytest.raises(AnsibleActionFail, match=f"^node2: {name}: 'loss' is not one of .*losses"):
        check_playbook_values(play("plan", {name: ["losses"]}, {name: ["loss"]}))


def test_the_role_warns_about_a_null_gate(warnings):
    check_in_role(play(None, {"node_refuse": None}))
    # An empty list would switch the default off, so the warning must not advise it.
    assert warnings == ["node_refuse is null, so it counts as not set. Give it a value, or remove it"]


@pytest.mark.parametrize("name", [name for name in VARIABLES if name.endswith("_refuse")])
def test_the_gate_of_a_role_refuses_a_typo(name):
    for check in (check_in_role, gate_of):
        with pytest.raises(AnsibleActionFail, match=f"^{name}: 'loss' is not one of"):
            check(play(None, {name: ["loss"]}))


def test_a_protection_that_is_switched_off_by_its_value_gets_no_warning(warnings):
    check_playbook_values(play("apply", {"nodenet_plan": False, "nodenet_refuse": [], "nodenet_strict": False}))
    assert not warnings


@pytest.mark.parametrize(("name", "text", "value"), [
    ("nodenet_refuse", "losses,unknown", ["losses", "unknown"]), ("nodenet_strict", "yes", True),
    ("nodenet_watch", "30", 30), ("nodenet_cluster_file", "a.yml,b.yml", ["a.yml", "b.yml"]),
    ("nodenet_cluster_api", '{"context": "a"}', {"context": "a"}), ("nodenet_hosts", "a,!b", "a,!b")])
def test_a_text_of_the_command_line_gets_its_type(name, text, value):
    assert value_or_default(name, text) == value


@pytest.mark.parametrize("name", ["nodenet_cluster_api", "nodenet_cluster_objects", "nodenet_probes", "follow_token",
                                  "nodenet_proposed"])
def test_an_error_quotes_no_secret(name):
    with pytest.raises(AnsibleActionFail) as error:
        value_or_default(name, ["SECRET"] if name == "nodenet_cluster_api" else {"token": "SECRET"})
    assert "SECRET" not in str(error.value)


@pytest.mark.parametrize("playbook", sorted({*PLAYBOOKS} - {"demo"}))
def test_each_play_names_its_playbook_for_the_check(playbook):
    plays = yaml.safe_load((TOP / f"playbooks/{playbook}.yml").read_text())
    assert {entry["vars"]["fleet_playbook"] for entry in plays} == {playbook}


@pytest.mark.parametrize(("planned", "current", "message"), [
    ({}, {"node_persistence": False}, "node_persistence was planned as true, and is now false"),
    ({"node_persistence": False}, {}, "node_persistence was planned as false, and is now true"),
    ({}, {"node_remember": False}, "kube_nat_chains was planned as stored, and is now not stored"),
    ({}, {"kube_nat_remember": False}, "kube_nat_chains was planned as stored, and is now not stored"),
    ({}, {"node_state_dir": "/srv"}, "planned in /var/lib/nodenet, and would now be stored in /srv"),
    ({}, {"kube_nat_state_dir": "/srv"}, "planned in /var/lib/nodenet, and would now be stored in /srv"),
    ({}, {"node_state_dir": "/var/lib/nodenet/", "node_persistence": "yes", "calico_nat_remember": False}, ""),
    ({"node_persistence": False}, {"node_persistence": False, "node_state_dir": "/srv"}, "")])
def test_a_plan_pins_whether_and_where_the_configuration_is_stored(planned, current, message):
    pinned = {STORAGE: settings(planned).value(STORAGE)}
    texts = list(weaker_settings(pinned, settings(current), 1))
    assert [message in text for text in texts] == ([True] if message else [])


@pytest.mark.parametrize(("name", "stronger", "weaker"), [
    ("nodenet_strict", True, False), ("nodenet_commit_confirm", True, False), ("nodenet_serial", [1], ["100%"]),
    ("nodenet_commit_confirm_timeout", 60, 600), ("node_refuse", ["losses", "dropped"], ["dropped"])])
def test_a_plan_pins_each_protection(name, stronger, weaker):
    (text,) = weaker_settings({name: stronger}, settings({name: weaker}), 3)
    assert text.startswith(f"{name} ")
    assert not list(weaker_settings({name: weaker}, settings({name: stronger}), 3))
