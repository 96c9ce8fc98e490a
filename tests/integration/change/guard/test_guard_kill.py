# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run with a guard that is killed at any moment leaves the complete old state or the complete new state."""

from __future__ import annotations

import contextlib
import functools
import json
import os
import random
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, kube_nat_chains
from fuzz.budget import sample_size
from support.drivers.calico import MASQ, everything
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, service
from support.samples.guarded import OTHER_MASQ


def cluster(pods: str, size: int) -> dict[str, Any]:
    names = [f"s{number}" for number in range(size)]
    return {"services": [service(name=name, clusterIP=f"10.96.0.{number + 1}") for number, name in enumerate(names)],
            "endpoint_slices": [endpoint_slice(f"{pods}.{number + 1}", name=name, service_name=name)
                                for number, name in enumerate(names)]}


OLD, NEW = cluster("10.244.1", 2), cluster("10.244.2", 3)
#: For a kill after some time: so many services that writing them takes a while.
LARGE_OLD, LARGE_NEW = cluster("10.244.1", 150), cluster("10.244.2", 170)


def start(action: Callable[[], object]) -> int:
    """Run ``action`` in a new process group, and return its id."""
    child = os.fork()
    if child:
        with contextlib.suppress(OSError):
            os.setpgid(child, child)
        return child
    os.setpgid(0, 0)
    try:
        action()
    finally:
        os._exit(0)


def kill(group: int, after: float) -> bool:
    """Kill the process group after some seconds. Return False if it had ended by itself."""
    time.sleep(after)
    done, _state = os.waitpid(group, os.WNOHANG)
    if done:
        return False
    os.killpg(group, signal.SIGKILL)
    os.waitpid(group, 0)
    return True


def prepare(agent: Agent, services: dict[str, Any] = OLD) -> dict[str, Any]:
    for module, arguments in ((kube_nat_chains, services), (calico_masq, MASQ)):
        result = agent.node.module(module=module, **arguments, **agent.options, backend=agent.node.backend)
        assert not result.get("failed"), result["msg"]
    return everything(agent.node)


def change(agent: Agent, services: dict[str, Any] = NEW, **options: Any) -> None:
    for module, arguments in ((kube_nat_chains, services), (calico_masq, OTHER_MASQ)):
        agent.node.module(module=module, **arguments, **agent.options, guard="run-1", **options)


def hold_after_write(shims: Shims, backend: str, tool: str) -> None:
    """After a write of iptables or ipset, let the tool create ``held``, and wait up to a minute for ``go``."""
    for name in ["ipset"] if tool == "ipset" else ["iptables-restore", f"iptables-{backend}-restore"]:
        shims.add(name, """
            case "$0 $*" in *--version*|*--test*) exec "$REAL" "$@" ;; *restore*) ;; *) exec "$REAL" "$@" ;; esac
            "$REAL" "$@" || exit
            touch "$HERE/held"
            for _ in $(seq 1200); do [ -e "$HERE/go" ] && break; sleep 0.05; done""")


def applied(agent: Agent) -> dict[str, bytes]:
    return {name: content for name, content in agent.files().items() if name.startswith(("applied/", "pending/"))}


def assert_no_guard_files(agent: Agent) -> None:
    """The guard has left no file but its outcome."""
    assert {name for name in agent.files() if not name.startswith(("applied/", "previous/", "cache/"))} <= {
        "guard/runs.json", "guard/places.json"}


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.both_backends
@pytest.mark.parametrize("tool", ["iptables", "ipset"])
def test_a_killed_apply_is_rolled_back_to_the_old_state(agent: Agent, shims: Shims, tool: str) -> None:
    """Kill the run after a write, before it has seen the tool end."""
    old = prepare(agent)
    configurations = applied(agent)
    agent.armed()
    hold_after_write(shims, agent.node.backend, tool)
    group = start(lambda: change(agent, environment=shims.environment))
    wait_until((shims.folder / "held").exists, "the run has written")
    assert kill(group, 0)
    (shims.folder / "go").touch()
    assert everything(agent.node) != old
    agent.ok("roll-back", "--run", "run-1")
    assert everything(agent.node) == old
    assert applied(agent) == configurations
    assert_no_guard_files(agent)
    agent.wait_until_disarmed()


@pytest.mark.both_backends
@pytest.mark.parametrize("part", [3, 0, 1, 2, 4, 5, 6, 7])
@pytest.mark.slow
@pytest.mark.seeded(cases=1)
def test_a_killed_rollback_is_repeated_by_the_next_program(agent: Agent, part: int) -> None:
    """Kill the whole process group of the rollback. No timer is left."""
    old = prepare(agent, LARGE_OLD)
    configurations = applied(agent)
    agent.armed()
    change(agent, LARGE_NEW)
    group = start(lambda: subprocess.run(agent.command("roll-back", "--run", "run-1"), check=False))
    kill(group, part * 0.1 + random.Random(part).random() * 0.1)
    agent.ok("restore")
    assert everything(agent.node) == old
    assert applied(agent) == configurations
    assert_no_guard_files(agent)


def hold_restore(shims: Shims, backend: str) -> None:
    """Let iptables-restore create the file ``started``, wait up to a minute for ``go``, run, and create ``done``."""
    for name in ("iptables", f"iptables-{backend}"):
        shims.add(name + "-restore", """
            case "$*" in *--version*) exec "$REAL" "$@" ;; esac
            cat >"$HERE/input$$"; touch "$HERE/started"
            for _ in $(seq 1200); do [ -e "$HERE/go" ] && break; sleep 0.05; done
            "$REAL" "$@" <"$HERE/input$$"; code=$?; touch "$HERE/done"; exit $code""")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("killed", ["parent", "child"])
def test_a_rollback_is_completed_if_one_of_its_processes_is_killed(agent: Agent, shims: Shims, killed: str) -> None:
    old = prepare(agent)
    agent.armed()
    change(agent)
    hold_restore(shims, agent.node.backend)
    with subprocess.Popen(agent.command("roll-back", "--run", "run-1"), stderr=subprocess.PIPE,
                          env={**os.environ, **shims.environment}) as process:
        wait_until((shims.folder / "started").exists, "the rollback writes")
        os.kill(process.pid if killed == "parent" else children(process.pid)[0], signal.SIGKILL)
        (shims.folder / "go").touch()
        assert process.stderr
        logged = process.stderr.read().decode()
    assert ("starting again" in logged) is (killed == "child")
    agent.wait_until_disarmed()
    assert everything(agent.node) == old


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("part", [1, 0, 2, 3, 4, 5])
def test_a_killed_confirmation_leaves_one_complete_state(nft_agent: Agent, part: int) -> None:
    agent = nft_agent
    old = prepare(agent, LARGE_OLD)
    configurations = applied(agent)
    agent.armed()
    change(agent, LARGE_NEW)
    new = everything(agent.node)
    kill(start(lambda: agent.guard("confirmed", "run-1")), part * 0.02)
    agent.ok("restore")
    now = everything(agent.node)
    assert now in (old, new)
    assert (now == old) is (applied(agent) == configurations)
    assert agent.status()["last"]["outcome"] == ("rolled_back" if now == old else "confirmed")
    assert_no_guard_files(agent)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("part", range(4))
def test_a_killed_rollback_of_a_confirmed_run_is_finished(nft_agent: Agent, part: int) -> None:
    agent = nft_agent
    old = prepare(agent, LARGE_OLD)
    configurations = applied(agent)
    agent.armed()
    change(agent, LARGE_NEW)
    new = everything(agent.node)
    agent.guard("confirmed", "run-1")
    kill(start(lambda: agent.guard("rolled_back")), 0.15 + part * 0.1)
    agent.ok("heal")
    now = everything(agent.node)
    assert now in (old, new)
    assert (now == old) is (applied(agent) == configurations)
    assert_no_guard_files(agent)


def test_healing_removes_the_file_of_a_rollback_that_was_killed_in_its_first_write(nft_agent: Agent) -> None:
    agent = nft_agent
    agent.armed()
    agent.node.module(module=calico_masq, **MASQ, **agent.options, guard="run-1")
    agent.guard("confirmed", "run-1")
    new = everything(agent.node)
    (agent.folder / "guard/.new-killed").write_text('{"since":')
    agent.ok("heal")
    assert everything(agent.node) == new
    assert_no_guard_files(agent)
    assert agent.guard("rolled_back")["restored"]


class Killed(Exception):
    """Simulates a kill before a step."""


#: Each step of arming, confirming and rolling back calls one of these methods of StateDir.
STEPS = ("write", "move", "remove")


def steps_until(limit: int, action: Callable[[], object], monkeypatch: pytest.MonkeyPatch) -> int:
    """Run ``action``, and kill it after ``limit`` steps. Return how many steps it has begun."""
    from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir

    count = 0

    def counted(real: Callable[..., Any]) -> Callable[..., Any]:
        def step(*arguments: Any) -> Any:
            nonlocal count
            count += 1
            if count > limit:
                raise Killed
            return real(*arguments)
        return step

    with monkeypatch.context() as patch:
        for name in STEPS:
            patch.setattr(StateDir, name, counted(getattr(StateDir, name)))
        with contextlib.suppress(Killed):
            action()
    return count


@pytest.mark.seeded
@pytest.mark.parametrize("shift", range(sample_size(1, 4)))
@pytest.mark.slow
def test_a_confirmation_that_was_killed_before_any_step_is_finished(
        nft_agent: Agent, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, shift: int) -> None:
    """The four programs that finish it take turns."""
    from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import confirm as confirmation
    from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import guard

    agent = nft_agent
    prepare(agent)
    agent.armed()
    change(agent)
    new = everything(agent.node)
    kept = tmp_path / "kept"
    shutil.copytree(agent.folder, kept)
    armed = guard.read_armed(agent.state)
    assert armed

    def confirm() -> None:
        confirmation.confirm(agent.state, armed)
        confirmation.finish_confirmation(agent.state)

    def files():
        return {**agent.files(), "guard/runs.json": [{**record, "ended": 0} for record in agent.records()]}

    total = steps_until(999, confirm, monkeypatch)
    whole = files()
    assert total > 6
    for limit in range(1, total):
        shutil.rmtree(agent.folder)
        shutil.copytree(kept, agent.folder)
        assert steps_until(limit, confirm, monkeypatch) == limit + 1
        how = ("restore", "heal", "confirm again", "another run")[(limit + shift) % 4]
        if how == "confirm again":
            assert not agent.guard("confirmed", "run-1").get("failed")
        elif how == "another run":
            assert not agent.node.module(**NEW, **agent.options)["changed"]
        else:
            agent.ok(how)
        assert files() == whole, limit
        assert agent.status()["last"]["outcome"] == "confirmed"
        assert everything(agent.node) == new


@pytest.mark.slow
def test_the_files_of_a_rollback_that_was_killed_at_its_end_are_removed(nft_agent: Agent) -> None:
    agent = nft_agent
    prepare(agent)
    configurations = applied(agent)
    agent.armed()
    change(agent)
    left = {path: path.read_bytes() for path in (*agent.folder.glob("pending/*"), agent.folder / "guard/snapshot.json")}
    agent.ok("roll-back", "--run", "run-1")
    for path, content in left.items():
        path.write_bytes(content)
    agent.ok("restore")
    assert applied(agent) == configurations
    assert_no_guard_files(agent)


@pytest.mark.slow
def test_arming_that_was_killed_before_any_step_leaves_no_guard_or_a_complete_one(
        nft_agent: Agent, monkeypatch: pytest.MonkeyPatch) -> None:
    from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import arming

    agent = nft_agent
    old = prepare(agent)
    configurations = applied(agent)
    agent.install()

    def arm(limit: int) -> None:
        steps_until(limit, lambda: arming.arm(agent.state, "run-1", 5, str(agent.sent), "tests", 10), monkeypatch)

    for limit in range(8):
        agent.node.run_inside(functools.partial(arm, limit))
        status = agent.status()
        if status["guard"]:
            path = agent.folder / "guard/armed.json"
            path.write_text(json.dumps({**json.loads(path.read_text()), "deadline": time.time() - 100}))
        result = agent.armed("run-2")
        assert bool(result["warnings"]) is bool(status["guard"])
        agent.guard("rolled_back", "run-2")
        assert everything(agent.node) == old
        assert applied(agent) == configurations
        assert_no_guard_files(agent)


@pytest.mark.slow
def test_a_rollback_waits_for_the_tools_of_a_killed_run(nft_agent: Agent, shims: Shims) -> None:
    agent = nft_agent
    old = prepare(agent)
    agent.armed()
    hold_restore(shims, "nft")
    arguments = {**NEW, **agent.options, "guard": "run-1", "environment": shims.environment}
    group = start(lambda: agent.node.module(**arguments))
    wait_until((shims.folder / "started").exists, "the run writes")
    # Kill only the run, not the tool that it has started.
    for process in [*children(group), group]:
        os.kill(process, signal.SIGKILL)
    os.waitpid(group, 0)
    assert not (shims.folder / "done").exists()
    assert everything(agent.node) == old
    # A rollback that does not wait would end within this time.
    threading.Timer(2, (shims.folder / "go").touch).start()
    agent.ok("roll-back", "--run", "run-1")
    assert (shims.folder / "done").exists()
    assert everything(agent.node) == old
    assert_no_guard_files(agent)


def children(process: int) -> list[int]:
    """Return the child processes."""
    return [int(word) for word in Path(f"/proc/{process}/task/{process}/children").read_text().split()]
