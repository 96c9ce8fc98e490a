# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a release has stored opens whole, and what a newer one has stored is left alone."""

from __future__ import annotations

import json
import os
import shutil
import sys
import time

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.enforce import EnforcedPlan
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.pin.plan_file import read_plan, snapshot_path
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.file import load_items
from fuzz.budget import sample
from support.harness.agent import Agent
from support.harness.commits import PREVIOUS_RELEASE
from support.harness.node import node
from upgrade.old_node import OldNode
from upgrade.record import RELEASES, add_uplink, objects, unpack

ALL = sorted(path.name for path in RELEASES.iterdir())
FIRST = pytest.mark.parametrize("old", ["e3e5924"], indirect=True)
#: These have no history of runs, and do not know Calico's nftables dataplane.
FIRST_THREE = pytest.mark.parametrize("old", ["947f4d8", "ca1fb56", "e3e5924"], indirect=True)
#: For further ways that read the same files as a test of all releases does.
SAMPLE = [PREVIOUS_RELEASE, *sample(sorted({*ALL} - {PREVIOUS_RELEASE}), 2)]
SOME = pytest.mark.parametrize("old", SAMPLE, indirect=True)


@pytest.fixture(params=ALL)
def old(request, tmp_path):
    with node() as one:
        found = OldNode(request.param, tmp_path, one)
        yield found
        found.agent.kill_timer()


def roll_back(old):
    """Undo the last run. The playbook does that with the module, so only some releases get the playbook."""
    if old.release in (*SAMPLE, "e3e5924"):
        old.fleet.playbook("rollback").ok()
    else:
        old.guard("rolled_back")


@pytest.mark.slow
@pytest.mark.seeded
def test_the_armed_run_and_the_one_before_it_are_rolled_back(old):
    assert len(old.agent.status()["applied"]) == 5
    roll_back(old)
    old.check_has(2)
    old.guard("rolled_back")
    old.check_has(1)
    old.reboot()
    old.agent.ok("restore")
    old.check_has(1)


@pytest.mark.slow
@pytest.mark.seeded
@SOME
def test_an_expired_guard_and_the_confirmed_run_are_rolled_back_by_their_names(old):
    old.edit("state/guard/armed.json", deadline=time.time() - 1)
    old.agent.run_timer("run-3")
    old.check_has(2)
    assert old.agent.guard("rolled_back", "run-2", undo_confirmed=True)["changed"]
    old.check_has(1)


@pytest.mark.slow
@pytest.mark.seeded
def test_the_last_run_that_a_release_has_confirmed_is_rolled_back(old):
    old.take_confirmed_state()
    roll_back(old)
    old.check_has(2)
    old.reboot()
    old.agent.ok("restore")
    old.check_has(2)


@FIRST_THREE
def test_the_runs_of_a_node_without_a_history_have_their_names(old):
    def runs():
        return [(run["run_id"], run["outcome"], run["has_snapshot"]) for run in old.agent.guard("gathered")["runs"]]

    assert runs() == [("run-2", "confirmed", True), ("run-3", "armed", True)]
    old.guard("rolled_back", "run-3")
    assert runs() == [("run-2", "confirmed", True), ("run-3", "rolled_back", False)]
    assert old.agent.guard("rolled_back", "run-2", undo_confirmed=True)["changed"]
    old.check_has(1)


@FIRST
@pytest.mark.parametrize(("outcome", "names"), [("rolled_back", ["", "run-2", "run-3"]), ("confirmed", ["", "run-3"])])
def test_a_snapshot_is_not_taken_for_that_of_a_later_run(old, outcome, names):
    old.edit("state/guard/last.json", outcome=outcome)
    os.utime(old.agent.folder / "previous", (time.time() - 60,) * 2)
    assert [run["run_id"] for run in old.agent.guard("gathered")["runs"]] == names


@pytest.mark.slow
@pytest.mark.seeded
@SOME
def test_a_reboot_under_the_guard_restores_the_confirmed_state(old):
    old.reboot()
    old.agent.ok("restore")
    old.check_has(2)


@pytest.mark.slow
def test_the_armed_run_is_confirmed_and_healed(old):
    old.guard("confirmed", "run-3")
    assert old.agent.ok("heal") == ""
    # Only a marker of a single rule shows this.
    old.node.iptables("-t", "nat", "-F", "PREROUTING")
    assert "missing: rule" in old.agent.ok("heal")
    old.check_has(3)


@pytest.mark.slow
@FIRST
def test_an_interrupted_rollback_is_finished(old):
    old.guard("rolled_back", "run-3")
    old.fleet.write("state/guard/returning.json", {"since": 1})
    assert old.agent.status()["unfinished"] == ["rollback"]
    old.agent.ok("heal")
    old.check_has(1)
    assert old.agent.status()["unfinished"] == []


@pytest.mark.slow
@FIRST
def test_roll_back_waits_for_the_deadline(old):
    old.edit("state/guard/armed.json", deadline=time.time() + 2)
    assert "not confirmed until" in old.agent.run_timer("run-3")
    old.check_has(2)


@FIRST
@pytest.mark.parametrize("options", [{}, {"mode": "nftables"}, {"module": calico_masq, "dataplane": "nftables"}])
def test_no_module_writes_under_the_guard_of_an_agent_with_older_formats(old, options):
    old.edit("state/guard/armed.json", agent=str(old.install_old_agent().rename(old.fleet.folder / "older.pyz")))
    assert "an older release armed it" in old.module(objects(1), guard="run-3", **options)["msg"]
    old.check_has(3)


@pytest.mark.slow
@FIRST_THREE
def test_a_snapshot_of_a_release_leaves_the_tables_calico(old):
    old.node.exec("nft", "add table ip calico; add chain ip calico nat-cali-nat-outgoing")
    old.guard("rolled_back", "run-3")
    assert "nat-cali-nat-outgoing" in old.node.exec("nft", "list", "table", "ip", "calico")


@pytest.mark.parametrize("release", sorted(path.parent.name for path in RELEASES.glob("*/entries")))
def test_entries_that_name_no_pod_return_after_a_reboot(release, tmp_path):
    unpack(RELEASES / release / "entries", tmp_path)
    with node() as host:
        add_uplink(host)
        agent = Agent(host, tmp_path)
        agent.ok("restore")
        assert "--to-destination 10.244.1.26" in host.save("ipv4")
        table = host.exec("nft", "list", "table", "ip", "nodenet")
        assert all(text in table for text in ("192.0.2.26", "10.244.1.128/25", "192.0.2.23")), table
        has_filter = (tmp_path / "state/applied/ingress_filter.json").exists()
        assert ('drop comment "192.0.2.25:587/tcp"' in table) == has_filter, table


@pytest.mark.parametrize("release", ALL)
def test_a_plan_opens_but_pins_no_run(release):
    folder = RELEASES / release / "controller"
    path = str(folder / "plan.json")
    stored, plan = json.loads((folder / "plan.json").read_text()), read_plan(path)
    assert all(plan[key] == stored[key] for key in stored.keys() - {"plan_format", "snapshot", "losses"})
    assert load_items(snapshot_path(plan, path))
    with pytest.raises(StateError, match=f"made by version {stored['versions']['metal.nodenet']} .* Review again"):
        EnforcedPlan(path, current_endpoints=False)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "planned_input"), [(PREVIOUS_RELEASE, True), ("e3e5924", False)], indirect=["old"])
def test_a_run_with_an_old_plan_stops_until_it_is_reviewed_again(old, planned_input):
    old.guard("rolled_back", "run-3")
    pin = {"nodenet_plan": ".nodenet/plan.json", "nodenet_planned_input": planned_input}
    old.fleet.playbook("apply", **pin).failed("Review again with this version")
    old.check_has(2)
    old.fleet.playbook("plan").ok()
    old.fleet.playbook("apply", **pin).ok()
    old.check_has(3)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@FIRST
@pytest.mark.parametrize("task", [
    {"metal.nodenet.commit_guard": {"state": "rolled_back"}},
    {"metal.nodenet.kube_nat_chains": {"cluster": "cluster-1.json", "masquerade_all": True, "remember": True}}])
def test_the_agent_is_upgraded_before_a_new_format_is_stored(old, task):
    old.guard("rolled_back", "run-3")
    installed = old.install_old_agent()
    files = old.agent.files()
    assert old.module(objects(1), check=True)["changed"]
    assert "cannot read the files of this release" in old.module(objects(1))["msg"]
    assert old.agent.files() == files
    old.check_has(2)

    task = {**task, "args": {"state_dir": str(old.agent.folder)}}
    old.fleet.run(str(old.fleet.write("play.yml", [{"hosts": "all", "gather_facts": False, "tasks": [task]}]))).ok()
    old.reboot()
    old.node.exec(sys.executable, "-I", "-S", str(installed), "--state-dir", str(old.agent.folder), "restore")
    old.check_has(1)


@FIRST
def test_an_option_that_the_first_release_was_given_is_not_inherited(old):
    old.guard("confirmed", "run-3")
    assert old.module(objects(3))["detected"]["masquerade_all"]["value"] is False


@pytest.mark.seeded(cases=5)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "remember", "kept"), [
    ("e3e5924", True, True), ("e3e5924", False, True), ("947f4d8", True, False), ("ca1fb56", True, False),
    ("19d0fe81", True, False), ("c1f9cd1b", True, False), ("cb0dff40", True, False), ("fd690330", True, False),
    ("2c935d63", True, False), ("51e9a74a", True, False), ("eea313b5", True, False), ("f81c4ed7", True, False),
    ("05b6b2a1", True, False), ("e9595892", True, False), ("9a0e7121", True, False), ("55fe9483", True, False),
    ("aa167260", True, False), ("b4ca0c25", True, False)], indirect=["old"])
def test_floating_ips_stay_only_where_they_were_the_default(old, remember, kept):
    old.guard("confirmed", "run-3")
    if not remember:
        shutil.rmtree(old.agent.folder)
    content = {"kind": "List", "items": [{**one, "spec": {}} if one["kind"] == "FelixConfiguration" else one
                                         for one in objects(3)["items"]]}
    for _run in range(2):
        warnings = str(old.module(content, module=floating_ip, remember=remember)["warnings"])
        assert ("203.0.113.200" in old.node.save("ipv4")) == kept
        assert ("keeps its floating IPs" if kept else "shop/mail") in warnings
    old.module(content, module=floating_ip, remember=remember, enabled=False)
    assert "203.0.113.200" not in old.node.save("ipv4")


@pytest.mark.seeded(cases=3)
@FIRST
@pytest.mark.parametrize("name", ["applied/kube_nat_chains", "pending/kube_nat_chains", "guard/armed", "guard/last",
                                  "guard/snapshot", "guard/written", "previous/snapshot"])
@pytest.mark.slow
def test_files_of_a_newer_release_on_a_node_are_left_alone(old, name):
    old.edit(f"state/{name}.json", version=99)
    files = old.agent.files()
    messages = [one["msg"] for one in (
        old.agent.guard("confirmed", "run-3"), old.agent.guard("rolled_back"), old.agent.guard("armed", "run-4"),
        old.agent.install(), old.agent.install(state="absent"), old.module(objects(1), guard="run-3"))]
    for message in [*messages, old.agent.run("restore").stderr, old.agent.run("roll-back", "--run", "run-3").stderr]:
        assert f"{name}.json: a newer release" in message
    assert old.agent.files() == files
    old.check_has(3)


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("old", ["947f4d8"], indirect=True)
@pytest.mark.parametrize(("name", "key", "playbook"), [
    (".nodenet/plan.json", "plan_format", "apply"), (".nodenet/plan.json", "plan_format", "plan"),
    (".nodenet/snapshots/pods.json", "version", "plan"),
    ("cluster-3.json", "nodenet_format", "plan")])
def test_files_of_a_newer_release_on_the_controller_are_left_alone(old, name, key, playbook):
    old.edit(name, **{key: 99})
    content = old.fleet.read(name)
    old.fleet.playbook(playbook, nodenet_plan=".nodenet/plan.json").failed(f"{name}: a newer release")
    assert old.fleet.read(name) == content
