# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a window refuses, by its variables and its plan. The tests of the playbook apply have the wiring."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.outlook_fields import (
    BLOCKED_RANGES,
    FLOATING_IPS,
    POOLS,
)
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.look.host_record import HostRecord
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.pins import pins_of, stored_pins
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import write_plan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window import Window, later_refusals
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.window_settings import (
    PlaySettings,
    given_batch_sizes,
    resolve_settings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.entry import HostEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.request import RoleRequest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import sha256_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Options, Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_table import (
    VARIABLES,
    variables_of,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_playbook_values,
)
from support.harness.fleet import cluster

HOSTS = ["node1", "node2"]
PROBE = {"name": "always", "command": ["true"]}
REFUSALS = ("nodenet_refuse", "node_refuse", "kube_nat_refuse", "calico_nat_refuse")
WINDOW = {"nodenet_strict": True, "nodenet_probes": [PROBE], "nodenet_probe_tasks": "tasks.yml",
          "node_expect": [{"from": "nodes", "to": "127.0.0.1:22"}], "node_probe_expectations": True,
          **dict.fromkeys(REFUSALS, ["dropped"])}
#: A value that protects less than ``WINDOW``, for each variable that a plan compares.
WEAKER = {"nodenet_strict": False, "nodenet_serial": "100%", "nodenet_commit_confirm": False,
          "nodenet_commit_confirm_timeout": 600, "nodenet_probes": [{**PROBE, "command": ["echo"]}],
          "nodenet_probe_tasks": "other/tasks.yml", "node_expect": [], "node_probe_expectations": False,
          **dict.fromkeys(REFUSALS, ["rejected"])}
OF_PREVIEWS = ("nodenet_proposed", "nodenet_proposed_deletions", "nodenet_proposed_base", "nodenet_proposed_namespace")
MODULES = ("kube_nat_chains", "calico_masq", "floating_ip", "service_loop_block")
ENTRIES = {FLOATING_IPS: {"198.51.100.10": "10.244.1.10"}, POOLS: {"10.244.0.0/16": "masquerade"},
           BLOCKED_RANGES: {"10.96.0.0/12": "drop"}}
#: The results of the modules, each of which has something to change.
RESULTS = {module: {"plan_sha256": "planned"} for module in MODULES}


def play(playbook, values):
    hosts = {host: {"inventory_hostname": host, **values} for host in HOSTS}
    first = {**hosts["node1"], "fleet_playbook": playbook, "hostvars": SimpleNamespace(raw_get=hosts.get),
             "groups": {"all": HOSTS}, "ansible_play_hosts_all": HOSTS}
    return Variables(first, Templar(None, first), values)


def settings(**values):
    variables = play("apply", values).with_defaults()
    resolved = resolve_settings(variables, lambda: given_batch_sizes(variables, "all", is_of_play=True), has_plan=True)
    return resolved._replace(play=PlaySettings(hosts=len(HOSTS), is_only_use=True))


def modules(entries=None, **options):
    """Return the modules of a node without entries. ``options``: those of some modules."""
    def options_of(module):
        values, prefix = options.get(module, {}), "kube_nat" if module == "kube_nat_chains" else "calico_nat"
        return Options(values, {name: f"{prefix}_{name}" for name in values})

    outlook = {"before": dict.fromkeys(ENTRIES, {}), "after": ENTRIES if entries is None else entries}
    return SimpleNamespace(options=options_of, outlook=lambda _results: outlook)


@pytest.fixture
def plan(tmp_path, monkeypatch):
    """The path of a plan that has all protections, for four modules on two nodes."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "tasks.yml").write_text("- ansible.builtin.ping:")
    (tmp_path / "other").mkdir()
    (tmp_path / "other/tasks.yml").write_text("[]")
    snapshot = tmp_path / "cluster.json"
    snapshot.write_text(json.dumps(cluster(["10.244.1.5"])))
    options, outlook = {module: modules().options(module) for module in MODULES}, modules().outlook(RESULTS)
    pins = dict.fromkeys(HOSTS, pins_of(settings(**WINDOW), options, RESULTS, outlook))
    write_plan(str(tmp_path / "plan.json"), {
        "snapshot": {"path": str(snapshot), "sha256": sha256_of(str(snapshot))}, "losses": {},
        "hosts": dict.fromkeys(HOSTS, dict.fromkeys(MODULES, "planned")), "pins": stored_pins(pins)})
    return tmp_path / "plan.json"


def window(plan, **changed):
    """Return the window of a host in a real run with a plan."""
    return Window(settings(**{**WINDOW, **changed}, nodenet_plan=str(plan)))


def test_each_variable_of_apply_stops_the_run_or_is_declared_harmless():
    stopping = {*WEAKER, *OF_PREVIEWS, "nodenet_current_endpoints"}
    assert {name for name in variables_of("apply") if not VARIABLES[name].harmless} == stopping
    assert {name for name, variable in VARIABLES.items() if variable.pin} == stopping


@pytest.mark.parametrize("name", WEAKER)
def test_a_weaker_variable_stops_the_run_with_its_name(plan, name):
    problem = window(plan, **{name: WEAKER[name]}).lost_protections("node1")
    assert re.search(f"less protection than the plan has shown. {name} (was planned|no longer)", problem)


def test_more_protection_is_accepted(plan):
    safer = window(plan, nodenet_serial=1, nodenet_commit_confirm_timeout=60, nodenet_refuse=["losses", "dropped"],
                   nodenet_probes=[{"name": "more", "command": ["echo"]}, PROBE])
    assert (safer.batches, safer.guard_timeout, len(safer.probes)) == ([1], 60, 2)
    assert not safer.lost_protections("node1")


@pytest.mark.parametrize("name", OF_PREVIEWS)
def test_a_variable_of_a_preview_stops_the_run_with_its_name(name):
    of_task = SimpleNamespace(hosts="all", serial=[], strategy="linear")
    action = SimpleNamespace(_task=SimpleNamespace(check_mode=False, throttle=0, get_play=lambda: of_task,
                                                   module_defaults=[]))
    entry = HostEntry(action, play("apply", {name: "store"}), RoleRequest(), HostRecord("node1", ["play-node-1"]))
    with pytest.raises(ValueError, match=f"^{name} is set"):
        entry.settings()


def test_current_endpoints_need_a_plan_that_was_made_with_them(plan):
    with pytest.raises(StateError, match="nodenet_current_endpoints: true needs a plan that was made with it"):
        window(plan, nodenet_current_endpoints=True).lost_protections("node1")


def test_a_changed_object_is_named(plan):
    enforced, other = window(plan).plan, plan.with_name("other.json")
    other.write_text(json.dumps(cluster(["10.244.1.5"], services=2)))
    assert not enforced.input_problem({"path": str(plan.with_name("cluster.json"))})
    problem = enforced.input_problem({"path": str(other)})
    assert problem.startswith("The input has changed since the plan: Service default/web1 is new.")
    assert "Make a new plan" in problem
    other.write_text(json.dumps(cluster(["10.244.1.5", "10.244.2.6"])))
    problem = enforced.input_problem({"path": str(other)})
    assert problem.startswith("The input has changed since the plan: Service default/web0 has other endpoints. ")
    assert "nodenet_planned_input" in problem


@pytest.mark.parametrize(("module", "entries", "message"), [
    ("floating_ip", {FLOATING_IPS: {"198.51.100.10": "10.244.1.11"}},
     "floating IP 198.51.100.10 was planned for 10.244.1.10, and is now for 10.244.1.11"),
    ("calico_masq", {POOLS: {"10.244.0.0/16": ""}},
     "pool 10.244.0.0/16 was planned with masquerading, and is now without masquerading"),
    ("service_loop_block", {BLOCKED_RANGES: {"10.0.0.0/8": "drop"}},
     "blocked range 10.96.0.0/12 was planned with drop, and is now missing")])
def test_a_changed_entry_is_named(plan, module, entries, message):
    results = {**RESULTS, module: {"plan_sha256": "other"}}
    assert window(plan).node_problem("node1", results, modules({**ENTRIES, **entries})).startswith(message)


def test_a_module_that_was_switched_on_or_off_is_named(plan):
    results = {**{name: RESULTS[name] for name in MODULES if name != "floating_ip"}, "calico_host_ips": {}}
    assert window(plan).node_problem("node1", results, modules()) == (
        "floating_ip was switched off after the plan; calico_host_ips was switched on after the plan")


@pytest.mark.parametrize(("module", "sha256", "options", "problem"), [
    ("kube_nat_chains", "planned", {}, ""),
    ("kube_nat_chains", "other", {"masquerade_all": True},
     "kube_nat_chains: kube_nat_masquerade_all has changed since the plan, from not set to true"),
    ("kube_nat_chains", "other", {},
     "kube_nat_chains: the node's rules have changed since the plan, and the input has not"),
    # A module has nothing to change if the node has the planned state, but also if an option has dropped the change.
    ("floating_ip", "", {}, ""),
    ("floating_ip", "", {"state": "absent"},
     'floating_ip: calico_nat_state has changed since the plan, from "present" to "absent"')])
def test_other_changes_than_planned_are_named_by_their_cause(plan, module, sha256, options, problem):
    results = {**RESULTS, module: {"plan_sha256": sha256}}
    assert window(plan).node_problem("node1", results, modules(**{module: options})) == problem


def test_a_host_that_the_plan_lacks_is_refused(plan):
    assert window(plan).node_problem("node3", RESULTS, modules()).startswith(f"this node is not in {plan}")


def test_a_plan_without_pins_pins_only_changes(plan):
    plan.write_text(json.dumps({**json.loads(plan.read_text()), "pins": {}}))
    unguarded = window(plan, nodenet_commit_confirm=False, node_probe_expectations=False, nodenet_strict=False)
    assert not unguarded.lost_protections("node1")
    assert not unguarded.node_problem("node1", {**RESULTS, "calico_host_ips": {}}, modules())
    results = {name: RESULTS[name] for name in MODULES if name != "floating_ip"}
    assert unguarded.node_problem("node1", results, modules()) == "floating_ip was switched off after the plan"


def test_a_strict_window_needs_a_plan_only_for_the_write():
    strict = settings(nodenet_strict=True, nodenet_probes=[PROBE])
    assert later_refusals(strict) == []
    with pytest.raises(ValueError, match="nodenet_strict: true needs a reviewed plan"):
        Window(strict).check_protections()


def test_a_misspelled_value_does_not_switch_strictness_off():
    with pytest.raises(AnsibleActionFail, match="nodenet_strict: 'ture' is neither true nor false"):
        check_playbook_values(play("apply", {"nodenet_strict": "ture"}))
