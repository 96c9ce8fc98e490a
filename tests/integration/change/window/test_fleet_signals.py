# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A playbook that a signal ends names the guard that it leaves armed, wherever its output goes."""

from __future__ import annotations

import json
import os
import pty
import re
import select
import shlex
import signal
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import commit_guard
from support.harness.agent import Agent
from support.harness.fleet import cluster
from support.harness.node import node
from support.harness.waiting import wait_until
from support.networks.small_fleet import SmallFleet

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
    def probing(self, redirection, has_terminal=True, prefix="", later_probes=()):
        """Yield the shell while the first probe runs. ``redirection``: the end of its command line."""
        folder = self.fleet.folder
        script = f"cd {folder}; touch probing; until [ -e end ]; do sleep 0.1; done; cat end"
        variables = {"nodenet_probes": [{"name": "wait", "command": ["sh", "-c", script]}, *later_probes],
                     "nodenet_commit_confirm_timeout": 3000, "api_secret": "do-not-repeat"}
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
        fleet = SmallFleet(tmp_path, {"node1": namespace}, nodenet_cluster_file="cluster.json", node_name="node1",
                           node_prerequisites=False, node_persistence=False, node_families=["ipv4"])
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        (tmp_path / "node1/state").mkdir(mode=0o700, parents=True)
        (tmp_path / "state").mkdir(mode=0o700)
        fleet.state_dir("node1").symlink_to(tmp_path / "node1/state")
        opened = Window(fleet, Agent(namespace, tmp_path / "node1"))
        yield opened
        opened.close()
        namespace.module(module=commit_guard, state="rolled_back", state_dir=str(fleet.state_dir("node1")))
        opened.agent.kill_timer()


def test_ctrl_c_names_the_guard_once_on_the_terminal_and_so_does_the_next_run(window):
    fleet = window.fleet
    with window.probing("2>&1 | tee log"):
        os.write(window.keyboard, CTRL_C)
    screen, run_id = window.screen().replace("\r", ""), window.agent.status()["guard"]["run_id"]
    assert screen.count(window.note()) == 1 and "do-not-repeat" not in screen, screen

    # The rules are already as this run wants them.
    second = fleet.playbook("apply").failed(window.note())
    subprocess.run(re.findall(r"(?m)^  (ansible .*)", second.stdout)[-1], shell=True, cwd=fleet.folder, check=True,
                   stdin=subprocess.DEVNULL, env={**os.environ, "ANSIBLE_PIPELINING": "1"})
    [run] = window.agent.guard("gathered")["runs"]
    assert (run["run_id"], run["outcome"], run["has_snapshot"]) == (run_id, "confirmed", True)
    fleet.paste(screen).ok()
    assert ":KUBE-" not in window.agent.node.save("ipv4")


def only_child(pid):
    (child,) = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return int(child)


def signal_another_thread(_window, _playbook, worker):
    (watchdog,) = set(map(int, os.listdir(f"/proc/{worker}/task"))) - {worker}
    # The kernel prefers this thread. It does the same for the second of two signals in quick succession.
    os.kill(watchdog, signal.SIGTERM)


def interrupt_a_task_that_does_not_react(window, _playbook, worker):
    command = os.pidfd_open(only_child(worker))
    os.kill(worker, signal.SIGSTOP)
    os.write(window.keyboard, CTRL_C)
    wait_until(lambda: select.select([command], [], [], 0)[0], "the command of the task has ended")
    os.close(command)


def interrupt_a_task_that_sends_its_result(window, playbook, worker):
    """The task dies with the lock of Ansible's queue, which Ansible needs to end its play."""
    os.kill(playbook, signal.SIGSTOP)
    (window.fleet.folder / "output").write_text("more than a pipe holds " * 100_000)
    (window.fleet.folder / "output").rename(window.fleet.folder / "end")
    wait_until(lambda: "pipe_w" in Path(f"/proc/{worker}/wchan").read_text(), "the task sends its result")
    os.kill(worker, signal.SIGINT)
    os.kill(playbook, signal.SIGINT)
    os.kill(playbook, signal.SIGCONT)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("disturb", [
    signal_another_thread, interrupt_a_task_that_does_not_react, interrupt_a_task_that_sends_its_result])
def test_a_signal_ends_the_run_whatever_its_task_does(window, disturb):
    with window.probing("") as shell:
        playbook = only_child(shell.pid)
        disturb(window, playbook, only_child(playbook))
    assert window.screen().count(window.note()) == 1, window.screen()


def test_a_job_under_nohup_survives_a_hangup_and_names_the_guard_on_standard_error_when_it_is_cancelled(window):
    folder = window.fleet.folder
    second = {"name": "go on", "command": ["sh", "-c", f"touch {folder}/survived; exec sleep 600"]}
    with window.probing("2>errors | nohup tee log", has_terminal=False, prefix="nohup", later_probes=[second]) as shell:
        os.killpg(shell.pid, signal.SIGHUP)
        (folder / "end").touch()
        wait_until(lambda: window.has_ended() or (folder / "survived").exists(), "the next probe runs")
        assert not window.has_ended() and "is armed" not in (folder / "errors").read_text()
        os.killpg(shell.pid, signal.SIGTERM)
    assert window.note() in (folder / "errors").read_text()


def test_a_hangup_names_the_guard_in_the_log_and_on_the_terminal(window):
    with window.probing(">log 2>&1") as shell:
        os.killpg(shell.pid, signal.SIGHUP)
    log = (window.fleet.folder / "log").read_text()
    assert window.note() in log and "1 node: 1 interrupted" in log and "do-not-repeat" not in log
    assert window.note() in window.screen()
