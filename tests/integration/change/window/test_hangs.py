# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A tool or a program hangs: in a module, in a rollback, and while the node follows the cluster."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import locked
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process_tree import (
    open_files,
    read_process,
)
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, kube_nat_chains
from fuzz.budget import sample
from support.drivers.calico import MASQ, everything
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.follower import followed_cluster, follower
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, kubernetes_node, service
from support.samples.guarded import NEW, OLD, OTHER_MASQ, run

SHORT = {"_NODENET_TEST_IDLE_SECONDS": "2"}
LONG = {"_NODENET_TEST_IDLE_SECONDS": "600"}
CLUSTER = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5")]
RESTORE, SAVE = ("iptables-restore", "iptables-nft-restore"), ("iptables-save", "iptables-nft-save")


def hang_once(shims: Shims, tools: tuple[str, ...], arguments: str = "*", after_work: bool = False) -> None:
    """Let the next call with these arguments hang. The file ``hung`` gets the ids of the tool and its caller."""
    for tool in tools:
        shims.add(tool, f"""
            case "$*" in *--version*) ;; {arguments}) if rm "$HERE/on" 2>/dev/null; then
                {'"$REAL" "$@"' if after_work else ":"}
                printf '%s\\n' $$ $PPID >"$HERE/hung"; exec sleep 200
            fi ;; esac
            exec "$REAL" "$@" """)
    (shims.folder / "on").touch()


def hung_processes(shims: Shims) -> list[int]:
    return list(map(int, wait_until(lambda: shims.log("hung"), "the tool hangs")))


def is_alive(pid: int) -> bool:
    process = read_process(pid)
    return process is not None and process.state != "Z"


def expire(agent: Agent) -> None:
    """Move the deadline to the past, and end the timer, which would not notice."""
    agent.kill_timer()
    path = agent.folder / "guard/armed.json"
    path.write_text(json.dumps({**json.loads(path.read_text()), "deadline": time.time() - 1}))


@contextlib.contextmanager
def hanging_writer(agent: Agent, shims: Shims) -> Iterator[tuple[int, int]]:
    """Run a module under the guard, whose tool hangs after it has written. Yield the ids of tool and module."""
    hang_once(shims, RESTORE, "-w*", after_work=True)
    with ThreadPoolExecutor(1) as thread:
        writer: Future[Any] = thread.submit(run, agent, **NEW, environment={**shims.environment, **LONG})
        tool, module = hung_processes(shims)
        try:
            yield tool, module
        finally:
            for pid in () if writer.done() else filter(is_alive, (module, tool)):
                os.kill(pid, signal.SIGKILL)


WRITES = {
    "iptables": (RESTORE, "-w*", kube_nat_chains, OLD, NEW),
    "nftables": (("nft",), "-f*", kube_nat_chains, {**OLD, "mode": "nftables"}, {**NEW, "mode": "nftables"}),
    "ipset": (("ipset",), "*restore*", calico_masq, MASQ, OTHER_MASQ),
    "shared table": (("nft",), "-f*", calico_masq, {**MASQ, "dataplane": "nftables"},
                     {**OTHER_MASQ, "dataplane": "nftables"})}


@pytest.mark.guarantee(6)
@pytest.mark.seeded
@pytest.mark.parametrize(("write", "after_work"), [
    ("iptables", False), ("nftables", True), ("ipset", True), ("shared table", False),
    *sample([("iptables", True), ("nftables", False), ("ipset", False), ("shared table", True)], 0)])
def test_a_module_whose_write_hangs_ends_with_one_complete_state(nft_agent: Agent, shims: Shims, write: str,
                                                                 after_work: bool) -> None:
    tools, pattern, module, old, new = WRITES[write]
    run(nft_agent, module, guard=None, **old)
    hang_once(shims, tools, pattern, after_work)
    result = nft_agent.node.module(module=module, **new, **nft_agent.options,
                                   backend="nft", environment={**shims.environment, **SHORT})
    assert not is_alive(hung_processes(shims)[0])
    # A run that finds its rules in the kernel afterwards may succeed.
    assert not result.get("failed") or "did nothing for 2 seconds and was ended" in result["msg"]
    expected = old if result.get("failed") else new
    assert not run(nft_agent, module, guard=None, check=True, **expected)["changed"], result.get("msg")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("fault", [0, signal.SIGSTOP, signal.SIGKILL], ids=["waits", "is stopped", "was killed"])
def test_a_guard_ends_the_writer_of_its_run(nft_agent: Agent, shims: Shims, fault: int) -> None:
    agent = nft_agent
    run(agent, guard=None, **OLD)
    old = everything(agent.node)
    agent.armed()
    with hanging_writer(agent, shims) as (tool, module), subprocess.Popen(
            ["flock", "-w", "100", agent.folder / "lock", "true"]) as waiting:
        os.kill(module, fault)
        assert everything(agent.node) != old
        expire(agent)
        log = agent.run_timer(environment=SHORT)
        assert not any(map(is_alive, (tool, module)))
    assert waiting.returncode == 0
    assert everything(agent.node) == old
    assert f"module kube_nat_chains (pid {module}) writes for the run that is to be rolled back" in log
    assert f"sleep (pid {tool})" in log


@pytest.mark.slow
def test_the_controller_ends_the_writer_only_of_the_run_that_it_rolls_back(nft_agent: Agent, shims: Shims) -> None:
    agent = nft_agent
    run(agent, guard=None, **OLD)
    old = everything(agent.node)
    agent.armed()
    with hanging_writer(agent, shims) as (_tool, module):
        with subprocess.Popen(agent.command("roll-back", "--run", "run-0"), env={**os.environ, **SHORT}) as other:
            with pytest.raises(subprocess.TimeoutExpired):
                other.wait(4)
            assert is_alive(module)
            result = agent.guard("rolled_back", "run-1", environment=SHORT)
        assert not is_alive(module)
    assert everything(agent.node) == old
    assert any("Killed" in message for message in result["messages"])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("lock", "name", "text"), [
    ("locked", "follow", "follow (pid {}) has not begun to write"),
    ("module_locked", "egress_nat", "the service for pods updates an entry")], ids=["node", "module"])
def test_a_guard_ends_a_stopped_program_that_has_not_written(nft_agent: Agent, lock, name, text) -> None:
    agent = nft_agent
    agent.armed()
    run(agent, **NEW)
    expire(agent)
    program = ("import os, signal, sys\n"
               f"from {locked.__module__} import StateDir, {lock}\n"
               f"with {lock}(StateDir(sys.argv[1]), {name!r}): os.kill(os.getpid(), signal.SIGSTOP)")
    with subprocess.Popen([sys.executable, "-c", program, agent.folder],
                          env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}) as stopped:
        try:
            os.waitid(os.P_PID, stopped.pid, os.WSTOPPED)
            log = agent.ok("roll-back", "--run", "run-1", environment=SHORT)
            assert stopped.wait(60) == -signal.SIGKILL
        finally:
            stopped.kill()
    assert text.format(stopped.pid) in log
    assert "KUBE-" not in str(everything(agent.node))


@pytest.mark.slow
def test_a_guard_names_a_foreign_holder_of_the_lock_and_leaves_it_alone(nft_agent: Agent) -> None:
    agent = nft_agent
    agent.armed()
    run(agent, **NEW)
    expire(agent)
    with subprocess.Popen(["flock", "-F", agent.folder / "lock", "cat"], stdin=subprocess.PIPE) as foreign:
        wait_until(lambda: getattr(read_process(foreign.pid), "name", "") == "cat", "the lock is held")
        # The id of the last holder has been used again.
        (agent.folder / "lock").write_text(f"module kube_nat_chains (pid {foreign.pid})\n")
        with subprocess.Popen(agent.command("roll-back", "--run", "run-1"), stderr=subprocess.PIPE, text=True,
                              env={**os.environ, **SHORT}) as guard:
            try:
                assert guard.stderr
                assert f"cat (pid {foreign.pid}) holds" in guard.stderr.readline()
                with pytest.raises(subprocess.TimeoutExpired):
                    foreign.wait(4)
            finally:
                foreign.communicate()
                guard.communicate()
    assert (foreign.returncode, guard.returncode) == (0, 0)
    assert "KUBE-" not in str(everything(agent.node))


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("who", "tools"), [("guard", RESTORE), ("controller", SAVE),
                                            *sample([("guard", SAVE), ("controller", RESTORE)], 0)])
def test_a_rollback_whose_tool_hangs_is_completed(nft_agent: Agent, shims: Shims, tools: tuple[str, ...],
                                                  who: str) -> None:
    agent = nft_agent
    run(agent, guard=None, **OLD)
    old = everything(agent.node)
    agent.armed()
    run(agent, **NEW)
    expire(agent)
    hang_once(shims, tools)
    environment = {**shims.environment, **SHORT}
    if who == "guard":
        agent.ok("roll-back", "--run", "run-1", environment=environment)
    else:
        assert "msg" not in agent.guard("rolled_back", "run-1", environment=environment)
    assert not is_alive(hung_processes(shims)[0])
    assert everything(agent.node) == old


@pytest.mark.slow
def test_follow_reports_a_tool_that_hangs_and_goes_on(nft_agent: Agent, shims: Shims) -> None:
    hang_once(shims, RESTORE, "-w*")
    with followed_cluster(nft_agent, CLUSTER) as api, follower(nft_agent, {**shims.environment, **SHORT}) as program:
        program.wait_for_update()
        api.put(endpoint_slice("10.244.9.9"))
        program.wait_for_log("did nothing for 2 seconds and was ended")
        (shims.folder / "on").touch()
        program.wait(lambda: "did nothing" in str(nft_agent.status()["follow"]["errors"]))
        (shims.folder / "on").unlink(missing_ok=True)
        program.wait_until_current(api)
        program.wait(lambda: not nft_agent.status()["follow"]["errors"])


@pytest.mark.slow
def test_follow_stops_while_a_tool_hangs(nft_agent: Agent, shims: Shims) -> None:
    hang_once(shims, RESTORE, "-w*")
    with followed_cluster(nft_agent, CLUSTER) as api, follower(nft_agent, {**shims.environment, **LONG}) as program:
        program.wait_for_update()
        old = everything(nft_agent.node)
        api.put(endpoint_slice("10.244.9.9"))
        tool = hung_processes(shims)[0]
        program.process.terminate()
        assert program.process.wait(60) == 0
    assert not is_alive(tool)
    with locked(nft_agent.state, "test", wait=0):
        assert everything(nft_agent.node) == old


@pytest.mark.slow
def test_follow_stops_while_it_waits_for_the_lock(nft_agent: Agent) -> None:
    with followed_cluster(nft_agent, CLUSTER), locked(nft_agent.state, "test"), follower(nft_agent) as program:
        lock = str(nft_agent.folder / "lock")
        program.wait(lambda: lock in open_files(program.process.pid).values())
        program.process.terminate()
        assert program.process.wait(50) == 0
