# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each write to the state directory fails in turn. The result must tell what the node has, and a flush must heal to it.

No disk can fail at a chosen write, so the system calls fail in the processes that the test forks.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import os
import shutil
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.healing.heal import heal
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import FleetRuns
from support.harness.agent import Agent
from support.harness.node import node

OLD, NEW = "10.244.1.5", "10.244.1.6"
#: Only one write fails; all fail from then on that need space; all fail from then on.
ONCE, FULL, READ_ONLY = "once", "full", "read-only"
#: One case lets one of so many writes fail.
_STRIDE = 4


class Disk:
    """Lets the writes to a state directory fail, beginning with that of a number. They are counted across forks."""

    def __init__(self, folder: Path, fault: str, number: int) -> None:
        self._folder, self._fault, self._number = str(folder), fault, number
        self._writes = folder.with_name("writes")
        self._writes.write_text("")

    @property
    def has_failed(self) -> bool:
        return len(self._writes.read_text().splitlines()) >= self._number

    @contextlib.contextmanager
    def failing(self):
        with pytest.MonkeyPatch.context() as patch:
            for name in ("replace", "unlink", "mkdir", "symlink"):
                patch.setattr(os, name, self._checked(name, getattr(os, name)))
            yield

    def _checked(self, name, real):
        def call(*paths, **options):
            path = str(paths[name in ("replace", "symlink")])
            is_temporary = "/.new-" in str(paths[0])
            is_write = {"unlink": os.path.lexists(path) and not is_temporary, "mkdir": not os.path.exists(path)}
            if path.startswith(self._folder) and is_write.get(name, True):
                self._count(f"{name} {path}", needs_space=is_temporary or name in ("mkdir", "symlink"))
            return real(*paths, **options)
        return call

    def _count(self, write: str, needs_space: bool) -> None:
        if self._fault == FULL and not needs_space:
            return
        had_failed = self.has_failed
        with self._writes.open("a") as file:
            print(write, file=file)
        if self.has_failed and not (had_failed and self._fault == ONCE):
            code = errno.EROFS if self._fault == READ_ONLY else errno.ENOSPC
            raise OSError(code, os.strerror(code))


def write(agent, pod, **options):
    return agent.node.module(module=floating_ip, mappings=[{"external": "198.51.100.10", "internal": pod}],
                             families=["ipv4"], **agent.options, **options)


def pod_of(agent):
    saved = agent.node.exec("iptables-nft-save", "-t", "nat")
    return "".join(pod for pod in (OLD, NEW) if pod in saved)


def apply(agent, pod, run_id, probes_pass=True):
    """Take the steps of the playbook. Return whether it reports the new rules."""
    if agent.guard("armed", run_id).get("failed"):
        return False
    if not write(agent, pod, guard=run_id).get("failed") and probes_pass and (
            not agent.guard("confirmed", run_id).get("failed")):
        return True
    result = agent.guard("rolled_back", run_id)
    assert not result.get("failed"), result["msg"]
    return False


def roll_back_newest(agent):
    """Take the steps of the playbook. Return whether it has rolled back."""
    runs = FleetRuns({"node": agent.guard("gathered")})
    choice = runs.choose(runs.newest())["node"]
    if not choice.undo:
        return False
    result = agent.guard("rolled_back", choice.run_id, undo_confirmed=True)
    assert not (result.get("failed") and result["changed"]), result["msg"]
    return not result.get("failed")


def check_heals(agent, pod):
    assert pod_of(agent) == pod
    agent.node.exec("nft", "flush", "ruleset")
    agent.node.run_inside(lambda: heal(agent.state, lambda _text: None))
    assert pod_of(agent) == pod


#: Each returns whether it reports the new rules.
ACTIONS = {
    "apply": lambda agent: apply(agent, NEW, "new"),
    "failed probe": lambda agent: apply(agent, NEW, "new", probes_pass=False),
    "rollback": lambda agent: not roll_back_newest(agent),
    "no guard": lambda agent: not write(agent, NEW).get("failed"),
}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("fault", [FULL, ONCE, READ_ONLY])
@pytest.mark.parametrize("first", range(1, _STRIDE + 1))
@pytest.mark.parametrize("action", ["rollback", "apply", "failed probe", "no guard"])
def test_the_result_is_what_the_node_has_and_a_flush_heals(tmp_path, action, first, fault):
    for number in itertools.count(first, _STRIDE):
        shutil.rmtree(tmp_path / "state", ignore_errors=True)
        with node() as host:
            agent = Agent(host, tmp_path)
            assert apply(agent, OLD, "old")
            assert action != "rollback" or apply(agent, NEW, "new")
            disk = Disk(agent.folder, fault, number)
            with disk.failing():
                pod = NEW if ACTIONS[action](agent) else OLD
                if not disk.has_failed:
                    break
                print((tmp_path / "writes").read_text().splitlines()[number - 1], pod)
                check_heals(agent, pod)
            if action != "no guard":
                check_next_rollback(agent, pod)
            assert apply(agent, NEW, "next")
            check_heals(agent, NEW)
    assert number > (1 if action == "no guard" else 3)


def check_next_rollback(agent, pod):
    """With a working disk, a rollback undoes the new run if the node has it, and never the run before it."""
    knows_run = "new" in [run["run_id"] for run in agent.guard("gathered")["runs"]]
    assert knows_run or pod == OLD
    # A run that could not arm its guard is no run of this node.
    if knows_run:
        roll_back_newest(agent)
        assert not roll_back_newest(agent)
        check_heals(agent, OLD)
