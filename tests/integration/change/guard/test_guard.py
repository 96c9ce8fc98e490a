# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Guards: arm, confirm, roll back by hand or after the deadline, and refuse other runs."""

from __future__ import annotations

import json
import os
import signal
import time
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, commit_guard, floating_ip, kube_nat_chains
from support.drivers.calico import MASQ, everything
from support.fakes.foreign import load_foreign
from support.harness.agent import Agent, read_only
from support.harness.node import Node, node
from support.harness.waiting import wait_until
from support.samples.guarded import NEW, OLD, OTHER_FLOATING, OTHER_MASQ, new_state, old_state, run

#: The time of a guard that a test lets expire. One write must fit into it, also on a busy machine.
SECONDS = 8


def old_services(agent: Agent) -> dict[str, Any]:
    """Write the old state of one module without a guard, and return the rules."""
    run(agent, **OLD, guard=None)
    return everything(agent.node)


def new_services(agent: Agent) -> dict[str, Any]:
    """Write its new state under a guard, and return the rules."""
    run(agent, **NEW)
    return everything(agent.node)


@pytest.mark.usefixtures("real_timer")
def test_a_confirmed_run_can_still_be_rolled_back(agent: Agent) -> None:
    old = old_state(agent)
    configurations = agent.files()
    assert agent.guard("armed", "run-1", check=True)["changed"]
    assert agent.files() == configurations
    armed = agent.armed()
    assert armed["guard"]["timer"] == "process"
    assert agent.timer_processes()
    assert not agent.armed()["changed"]
    new = new_state(agent)
    assert agent.status()["pending"] == ["calico_masq", "floating_ip", "kube_nat_chains", "service_loop_block"]
    assert agent.guard("confirmed", "run-1", check=True)["changed"]
    assert agent.guard("confirmed", "run-1")["changed"]
    assert not agent.guard("confirmed", "run-1")["changed"]
    agent.wait_until_disarmed()
    assert everything(agent.node) == new
    assert agent.status() == {
        "guard": None, "written": False, "unfinished": [], "pending": [], "previous": True, "follow": None,
        "applied": ["calico_masq", "kube_nat_chains", "service_loop_block"], "last": agent.status()["last"]}
    assert set(agent.files()) == {"applied/calico_masq.json", "applied/kube_nat_chains.json",
                                  "applied/service_loop_block.json", "guard/runs.json", "guard/places.json",
                                  "/".join(agent.records()[-1]["snapshot"])}
    predicted = agent.guard("rolled_back", check=True)
    assert everything(agent.node) == new
    back = agent.guard("rolled_back")
    assert (back["changed"], back["restored"], back["diff"]) == (True, predicted["restored"], predicted["diff"])
    assert back["diff"]
    assert everything(agent.node) == old
    assert {name: content for name, content in agent.files().items() if name in configurations} == configurations
    assert {name for name in agent.files() if name.startswith("applied/")} <= configurations.keys()
    assert not agent.guard("rolled_back")["changed"]


@pytest.mark.usefixtures("real_timer")
@pytest.mark.slow
def test_an_armed_run_can_be_rolled_back_by_hand(agent: Agent) -> None:
    old = old_state(agent)
    configurations = agent.files()
    agent.armed()
    new = new_state(agent)
    predicted = agent.guard("rolled_back", "run-1", check=True)
    assert everything(agent.node) == new
    result = agent.guard("rolled_back", "run-1")
    assert not result.get("failed"), result["msg"]
    assert result["diff"] == predicted["diff"]
    assert everything(agent.node) == old
    agent.wait_until_disarmed()
    files = agent.files()
    [record] = json.loads(files.pop("guard/runs.json"))["runs"]
    assert record["outcome"] == "rolled_back" and record["modules"]
    assert files == configurations
    assert not agent.guard("rolled_back", "run-1")["changed"]
    failed = agent.guard("confirmed", "run-1")
    assert failed["failed"]
    assert "The node has its old state" in failed["msg"]


@pytest.mark.usefixtures("real_timer")
@pytest.mark.slow
def test_a_node_rolls_back_after_the_deadline(agent: Agent) -> None:
    old = old_state(agent)
    configurations = agent.files()
    agent.armed(timeout=15)
    new_state(agent)
    for family in ("ipv4", "ipv6"):
        agent.node.iptables("-A", "FORWARD", "-p", "tcp", "--dport", "4", "-j", "DROP", family=family)
    agent.wait_until_disarmed()
    for family in ("ipv4", "ipv6"):
        # Foreign rules that were added meanwhile still exist.
        agent.node.iptables("-D", "FORWARD", "-p", "tcp", "--dport", "4", "-j", "DROP", family=family)
    assert everything(agent.node) == old
    files = agent.files()
    del files["guard/runs.json"]
    assert files == configurations
    failed = agent.guard("confirmed", "run-1")
    assert failed["failed"]
    assert "was rolled back at" in failed["msg"]
    late = agent.node.module(**NEW, **agent.options, guard="run-1")
    assert late["failed"]
    assert "was rolled back at" in late["msg"]


def wait_for_timer(agent: Agent) -> set[int]:
    """Return the two processes that wait for the deadline, once one of them sleeps."""

    def waiting() -> set[int]:
        processes = set(agent.timer_processes())
        if len(processes) == 2 and any("nanosleep" in Path(f"/proc/{one}/wchan").read_text() for one in processes):
            return processes
        return set()

    return wait_until(waiting, "two processes wait for the deadline")


@pytest.mark.usefixtures("real_timer")
@pytest.mark.parametrize("fault", ["read-only", "damaged armed.json"])
@pytest.mark.slow
def test_a_node_rolls_back_whatever_happens_to_its_disk(agent: Agent, fault: str) -> None:
    old = old_services(agent)
    agent.armed(timeout=SECONDS)
    new = new_services(agent)
    if fault == "read-only":
        with read_only(agent.folder):
            wait_until_equal(agent, old)
            assert agent.timer_processes() == []
        # The guard could not be disarmed.
        assert agent.status()["guard"]["run_id"] == "run-1"
        assert agent.armed("run-2")["changed"]
    else:
        (agent.folder / "guard/armed.json").write_text("{")
        wait_until_equal(agent, old)
        agent.wait_until_disarmed()
    assert new != old
    assert everything(agent.node) == old


def wait_until_equal(agent: Agent, state: dict[str, Any]) -> None:
    """Wait until no process waits for a deadline. The node must have this state then."""
    end = time.monotonic() + 60
    while agent.timer_processes():
        assert time.monotonic() < end, (agent.folder / "guard.log").read_text()
        time.sleep(0.1)
    assert everything(agent.node) == state, (agent.folder / "guard.log").read_text()


@pytest.mark.slow
def test_a_damaged_file_does_not_prevent_a_rollback_by_a_new_process(nft_agent: Agent) -> None:
    # This is what a systemd timer starts, and what a process without systemd does if it starts slowly.
    old = old_services(nft_agent)
    nft_agent.armed()
    new_services(nft_agent)
    (nft_agent.folder / "guard/armed.json").write_text("{")
    assert "run run-1 is rolled back" in nft_agent.ok("roll-back", "--run", "run-1")
    assert everything(nft_agent.node) == old
    assert nft_agent.status()["guard"] is None


@pytest.mark.usefixtures("real_timer")
@pytest.mark.parametrize("killed", [0, 1])
@pytest.mark.slow
def test_a_node_rolls_back_if_one_of_the_waiting_processes_is_killed(nft_agent: Agent, killed: int) -> None:
    old = old_services(nft_agent)
    nft_agent.armed(timeout=SECONDS)
    os.kill(sorted(wait_for_timer(nft_agent))[killed], signal.SIGKILL)
    new_services(nft_agent)
    nft_agent.wait_until_disarmed()
    assert everything(nft_agent.node) == old


@pytest.mark.slow
@pytest.mark.both_backends
def test_a_rollback_of_the_first_run_removes_everything(agent: Agent) -> None:
    foreign = load_foreign(agent.node)
    before = everything(agent.node)
    agent.armed()
    new_state(agent)
    run(agent, floating_ip, **OTHER_FLOATING)
    result = agent.guard("rolled_back", "run-1")
    assert not result.get("failed"), result["msg"]
    assert everything(agent.node) == before
    assert foreign
    assert not (agent.folder / "applied").exists() or not list((agent.folder / "applied").iterdir())


@pytest.mark.usefixtures("real_timer")
@pytest.mark.slow
def test_the_timer_of_an_earlier_guard_ignores_the_next_one_of_the_same_run(agent: Agent) -> None:
    old_services(agent)
    agent.armed(timeout=10)
    first = wait_for_timer(agent)
    # While the processes are stopped, their guard is confirmed, and another one is armed for the same run id.
    for process in first:
        os.kill(process, signal.SIGSTOP)
    agent.guard("confirmed", "run-1")
    agent.armed(timeout=600)
    new = new_services(agent)
    second = set(agent.timer_processes()) - first
    for process in first:
        os.kill(process, signal.SIGCONT)
    end = time.monotonic() + 60
    while first & set(agent.timer_processes()):
        assert time.monotonic() < end
        time.sleep(0.05)
    assert second <= wait_for_timer(agent)
    assert agent.status()["guard"]["run_id"] == "run-1"
    assert everything(agent.node) == new
    assert agent.guard("confirmed", "run-1")["changed"]
    agent.wait_until_disarmed()


def test_a_guard_refuses_all_other_runs(agent: Agent) -> None:
    old_services(agent)
    agent.armed("run-1", controller="alice@control")
    for state in ("armed", "confirmed"):
        for check in (False, True):
            result = agent.guard(state, "run-2", check=check)
            assert result["failed"]
            for word in ("run-1", "alice@control", "until"):
                assert word in result["msg"]
    assert not agent.guard("rolled_back", "run-2")["changed"]
    before = everything(agent.node)
    assert agent.node.module(**NEW, **agent.options, guard="run-2")["failed"]
    assert agent.node.module(**NEW, **agent.options)["failed"]
    assert agent.install(state="absent")["failed"]
    assert everything(agent.node) == before


@pytest.mark.parametrize("by", ["next run", "heal"])
@pytest.mark.slow
def test_an_expired_guard_without_a_timer_is_rolled_back(agent: Agent, by: str) -> None:
    old = old_services(agent)
    agent.armed()
    new = new_services(agent)
    expire(agent, 60)
    assert agent.guard("confirmed", "run-1")["failed"]
    assert everything(agent.node) == new
    if by == "heal":
        assert "rolling back run run-1" in agent.ok("heal")
    else:
        predicted = agent.guard("armed", "run-2", check=True)
        assert everything(agent.node) == new
        result = agent.armed("run-2")
        assert "run-1" in result["warnings"][0]
        assert predicted["changed"]
    assert everything(agent.node) == old


def expire(agent: Agent, seconds: float) -> None:
    """Move the deadline of the guard into the past."""
    path = agent.folder / "guard/armed.json"
    armed = json.loads(path.read_text())
    path.write_text(json.dumps({**armed, "deadline": time.time() - seconds}))


@pytest.mark.slow
def test_a_run_without_changes_keeps_the_previous_snapshot(agent: Agent) -> None:
    old = old_services(agent)
    agent.armed()
    new_services(agent)
    agent.guard("confirmed", "run-1")
    agent.armed("run-2")
    assert not run(agent, **NEW, guard="run-2")["changed"]
    agent.guard("confirmed", "run-2")
    agent.guard("rolled_back")
    assert everything(agent.node) == old


@pytest.mark.slow
def test_a_flush_while_armed_is_rolled_back_and_not_healed(agent: Agent) -> None:
    old = old_state(agent)
    agent.armed()
    new_state(agent)
    for family in ("ipv4", "ipv6"):
        for table in ("nat", "mangle"):
            for word in ("-F", "-X"):
                agent.node.iptables("-t", table, word, family=family)
    flushed = everything(agent.node)
    assert agent.ok("heal") == ""
    assert everything(agent.node) == flushed
    agent.guard("rolled_back", "run-1")
    now = everything(agent.node)
    for family in ("ipv4", "ipv6"):
        assert [line for line in now[family].splitlines() if "KUBE-" in line or "cali" in line] == [
            line for line in old[family].splitlines() if "KUBE-" in line or "cali" in line]
    assert now["sets"] == old["sets"]


@pytest.mark.slow
def test_without_a_confirmed_run_there_is_no_previous_state(agent: Agent) -> None:
    old_services(agent)
    result = agent.guard("rolled_back")
    assert result["failed"]
    assert "no previous state" in result["msg"]


@pytest.mark.parametrize(("arguments", "words"), [
    ({"run_id": "a b"}, ["a b"]), ({"run_id": "x" * 65}, ["run id"]), ({"run_id": "-x"}, ["-x"]),
    ({"run_id": "r", "timeout": 4}, ["timeout", "4"]), ({"run_id": "r", "timeout": 100000}, ["timeout", "100000"]),
    ({"run_id": "r", "agent_sha256": "0" * 64}, ["agent", "0000"]),
])
def test_invalid_options_are_named(nft_agent: Agent, arguments: dict[str, Any], words: list[str]) -> None:
    result = nft_agent.node.module(module=commit_guard, state="armed",
                                   **{"state_dir": str(nft_agent.folder), "agent": str(nft_agent.sent),
                                      "agent_sha256": nft_agent.sha256, **arguments})
    assert result["failed"]
    for word in words:
        assert word in result["msg"]
    assert nft_agent.status()["guard"] is None


@pytest.mark.slow
def test_with_a_damaged_snapshot_the_rollback_fails_and_the_guard_stays_armed(agent: Agent) -> None:
    old_services(agent)
    agent.armed()
    run(agent, **NEW)
    path = agent.folder / "guard/snapshot.json"
    whole = path.read_text()
    for content in (None, whole[:-10], "{}", whole.replace('"version":', '"version":9', 1)):
        path.unlink(missing_ok=True)
        if content is not None:
            path.write_text(content)
        result = agent.guard("rolled_back", "run-1")
        assert result["failed"]
        assert str(path) in result["msg"]
        assert agent.status()["guard"]
    path.write_text(whole)
    assert agent.guard("rolled_back", "run-1")["changed"]


@pytest.mark.slow
def test_a_rollback_returns_rules_to_their_old_backend(tmp_path: Any) -> None:
    with node("legacy") as one:
        one.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
        agent = Agent(one, tmp_path)
        try:
            for module, arguments in ((kube_nat_chains, OLD), (calico_masq, MASQ)):
                assert one.module(module=module, backend="legacy", **arguments)["changed"]
            old = everything(one)
            agent.armed()
            for module in (kube_nat_chains, calico_masq):
                one.module(module=module, state="absent", **agent.options, guard="run-1")
            for module, arguments in ((kube_nat_chains, NEW), (calico_masq, OTHER_MASQ)):
                moved = one.module(module=module, backend="nft", **agent.options, guard="run-1", **arguments)
                assert not moved.get("failed"), moved["msg"]
            result = agent.guard("rolled_back", "run-1")
            assert not result.get("failed"), result["msg"]
            assert everything(one) == old
            assert "KUBE-" not in one.exec("iptables-nft-save")
            assert "cali" not in one.exec("iptables-nft-save")
        finally:
            agent.kill_timer()


def test_a_rollback_keeps_the_chains_of_a_kubelet(kube_node: Node, agent: Agent) -> None:
    for family in ("ipv4", "ipv6"):
        kube_node.load(family, "*mangle\n:KUBE-KUBELET-CANARY - [0:0]\n:KUBE-IPTABLES-HINT - [0:0]\nCOMMIT\n"
                               "*filter\n:KUBE-FIREWALL - [0:0]\n-A INPUT -j KUBE-FIREWALL\n"
                               "-A KUBE-FIREWALL -m mark --mark 0x8000/0x8000 -j DROP\nCOMMIT\n")
    before = everything(kube_node)
    agent.armed()
    run(agent, **OLD)
    agent.guard("rolled_back", "run-1")
    assert everything(kube_node) == before
