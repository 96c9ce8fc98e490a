# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A playbook that a signal ends names the guard that it leaves armed, wherever its output goes."""

from __future__ import annotations

import json
import os
import pty
import select
import shlex
import signal
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import commit_guard
from support.harness.agent import Agent
from support.harness.fleet import Fleet, cluster
from support.harness.node import node
from support.harness.waiting import wait_until

pytestmark = pytest.mark.play
CTRL_C = b"\x03"


class Window:
    """A run of apply whose probe waits, started by a shell in its own session."""

    def __init__(self, fleet, agent):
        self.fleet, self.agent = fleet, agent
        self.keyboard, self._terminal = pty.openpty()
        os.set_blocking(self.keyboard, False)
        self._screen = b""

    @contextmanager
    def probing(self, redirection, has_terminal=True, prefix=""):
        """Yield the shell while the probe runs. ``redirection``: the end of its command line."""
        folder = self.fleet.folder
        script = f"cd {folder}; touch probing; until [ -e end ]; do sleep 0.1; done; cat end"
        variables = {"nodenet_probes": [{"name": "wait", "command": ["sh", "-c", script]}],
                     "nodenet_commit_confirm_timeout": 3000}
        command = shlex.join(["ansible-playbook", "-i", "inventory.yml", "metal.nodenet.apply",
                              "-e", json.dumps(variables)])
        # The shell leads the session. It outlives the signal, as an interactive one does.
        shell = subprocess.Popen(
            ["env", "--default-signal", "ANSIBLE_PIPELINING=1", "setsid", *(["--ctty"] if has_terminal else []),
             "sh", "-c", f"trap : INT TERM HUP; {prefix} {command} {redirection}; touch ended; exec sleep 600"],
            cwd=folder, stdin=self._terminal, stdout=self._terminal, stderr=self._terminal)
        try:
            wait_until(lambda: self.has_ended() or (folder / "probing").exists(), "the probe runs", 300)
            assert not self.has_ended(), self.screen()
            yield shell
            wait_until(self.has_ended, "the playbook has ended")
        finally:
            (folder / "end").touch()
            os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()

    def has_ended(self):
        # A terminal that nobody reads blocks its programs.
        self.screen()
        return (self.fleet.folder / "ended").exists()

    def screen(self):
        """Return what the terminal has shown so far."""
        with suppress(BlockingIOError):
            while True:
                self._screen += os.read(self.keyboard, 65536)
        return self._screen.decode()

    def note(self):
        """Return the sentence about the guard that the node has."""
        guard = self.agent.status()["guard"]
        return (f"node1: the guard of run {guard['run_id']} from {guard['controller']} is armed. Unless the run is "
                f"confirmed, it restores the old rules at {guard['deadline']}")

    def close(self):
        os.close(self.keyboard)
        os.close(self._terminal)


@pytest.fixture
def window(tmp_path):
    with node() as namespace:
        fleet = Fleet(tmp_path, {"node1": namespace}, nodenet_cluster_file="cluster.json", node_name="node1",
                      node_prerequisites=False, node_persistence=False)
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        (tmp_path / "node1/state").mkdir(mode=0o700, parents=True)
        (tmp_path / "state").mkdir(mode=0o700)
        fleet.state_dir("node1").symlink_to(tmp_path / "node1/state")
        opened = Window(fleet, Agent(namespace, tmp_path / "node1"))
        yield opened
        opened.close()
        namespace.module(module=commit_guard, state="rolled_back", state_dir=str(fleet.state_dir("node1")))
        opened.agent.kill_timer()


@pytest.mark.parametrize("redirection", ["2>&1 | tee log", ""])
def test_ctrl_c_names_the_guard_once_on_the_terminal(window, redirection):
    with window.probing(redirection):
        os.write(window.keyboard, CTRL_C)
    assert window.screen().count(window.note()) == 1, window.screen()
    assert "metal.nodenet.rollback -e nodenet_rollback_run=" in window.screen()


def only_child(pid):
    (child,) = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return int(child)


def test_a_task_ends_whichever_of_its_threads_gets_the_signal(window):
    with window.probing("") as shell:
        worker = only_child(only_child(shell.pid))
        (watchdog,) = set(map(int, os.listdir(f"/proc/{worker}/task"))) - {worker}
        # The kernel prefers this thread. It does the same for the second of two signals in quick succession.
        os.kill(watchdog, signal.SIGTERM)
    assert window.note() in window.screen()


def test_ctrl_c_kills_a_task_that_does_not_react(window):
    with window.probing("") as shell:
        worker = only_child(only_child(shell.pid))
        command = os.pidfd_open(only_child(worker))
        os.kill(worker, signal.SIGSTOP)
        os.write(window.keyboard, CTRL_C)
        wait_until(lambda: select.select([command], [], [], 0)[0], "the command of the task has ended")
        os.close(command)
    assert window.screen().count(window.note()) == 1, window.screen()


def test_ctrl_c_while_a_task_sends_its_result(window):
    """The task dies with the lock of Ansible's queue, which Ansible needs to end its play."""
    with window.probing("") as shell:
        playbook = only_child(shell.pid)
        worker = only_child(playbook)
        os.kill(playbook, signal.SIGSTOP)
        (window.fleet.folder / "output").write_text("more than a pipe holds " * 100_000)
        (window.fleet.folder / "output").rename(window.fleet.folder / "end")
        wait_until(lambda: "pipe_w" in Path(f"/proc/{worker}/wchan").read_text(), "the task sends its result")
        os.kill(worker, signal.SIGINT)
        os.kill(playbook, signal.SIGINT)
        os.kill(playbook, signal.SIGCONT)
    assert window.screen().count(window.note()) == 1, window.screen()


@pytest.mark.ci
def test_a_cancelled_job_without_a_terminal_names_the_guard_on_standard_error(window):
    with window.probing("2>errors | tee log", has_terminal=False) as shell:
        os.killpg(shell.pid, signal.SIGTERM)
    assert window.note() in (window.fleet.folder / "errors").read_text()


def test_a_hangup_names_the_guard_in_the_log_and_on_the_terminal(window):
    with window.probing(">log 2>&1") as shell:
        os.killpg(shell.pid, signal.SIGHUP)
    assert window.note() in (window.fleet.folder / "log").read_text()
    assert window.note() in window.screen()


def test_a_run_under_nohup_survives_a_hangup(window):
    with window.probing(">log 2>&1", prefix="nohup") as shell:
        os.killpg(shell.pid, signal.SIGHUP)
        (window.fleet.folder / "end").touch()
    log = (window.fleet.folder / "log").read_text()
    assert "1 node: 1 changed" in log and "is armed" not in log
    assert window.agent.status()["guard"] is None
