# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the roles and the playbooks that write in one process, for a small part of the cost of a play.

``DrivenFleet`` is a ``Fleet``, and ``drive`` is ``run_playbook``. Ansible reads the inventory, the options and the
task files as usual, and the nodes run the real code of the archive, with real guards and agents. Only two things are
replaced (``role_process.py``): no task gets a process of its own, and no module of the collection is packed and sent.
The files of the collection are parsed once for all runs.

So the hosts take each step one after the other. Use a play for what needs several hosts at the same moment, for signals
to the controller, for how the code reaches a node, and for settings that Ansible reads when it is imported.
"""

from __future__ import annotations

import functools
import json
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from ansible.release import __version__ as ansible_version

from support.harness.ansible_cli import run_ansible
from support.harness.fleet import SETTINGS, Fleet
from support.harness.playbooks import PlaybookRun

#: What a hook can return instead of a result: the connection breaks, or the controller is killed.
UNREACHABLE, KILLED = "unreachable", "killed"
#: The driver uses private names of this version. With another one, as in ``make versions``, each run is a play.
_KNOWS_ANSIBLE = ansible_version.startswith("2.19.")


@dataclass
class Execution:
    """One module or command of the collection on a node."""

    host: str
    #: Such as ``steps``, ``trials`` or ``commit_guard``.
    command: str
    arguments: dict[str, Any]
    is_check: bool
    #: None until the node has answered.
    result: dict[str, Any] | None = None

    @property
    def steps(self) -> dict[str, dict[str, Any]]:
        """The options of each step, by its name. A command without steps is its only one."""
        if self.command != "steps":
            return {self.command: self.arguments}
        return {step["name"]: step["options"] for step in self.arguments["steps"]}

    @property
    def guard(self) -> str:
        """The ``state`` that it asks of the guard, such as ``armed`` or ``confirmed``; empty if none."""
        return str(self.steps.get("commit_guard", {}).get("state", ""))


#: Runs in the process of the test, while the run waits. It returns None to let the run go on, a result for the
#: controller, such as ``{"failed": True, "msg": "..."}``, ``UNREACHABLE`` or ``KILLED``.
Hook = Callable[[Execution], "Mapping[str, Any] | str | None"]


class DrivenRun(PlaybookRun):
    """The result of a run, with what it has asked of the nodes."""

    def __init__(self, code: int, stdout: str, stderr: str, executions: list[Execution],
                 batches: list[list[str]]) -> None:
        super().__init__(code, stdout, stderr)
        self.executions = executions
        #: The hosts of each batch that has begun, from the journal.
        self.batches = batches


def drive(folder: Path, playbook: str, *options: str, environment: Mapping[str, str] | None = None,
          namespace: str = "", before: Hook | None = None, after: Hook | None = None,
          inventory: str = "inventory.yml", **variables: Any) -> DrivenRun:
    """Run a playbook with an inventory in ``folder``. ``variables`` become extra variables.

    ``before`` gets each execution before the node does, and a fault keeps it from the node. ``after`` gets it with its
    result, and a fault replaces that answer. ``namespace``: the network namespace of the controller.
    """
    argv = ["ansible-playbook", "-i", inventory if "," in inventory else str(folder / inventory), playbook, *options,
            *(["-e", json.dumps(variables)] if variables else [])]
    if not _KNOWS_ANSIBLE:
        if before or after:
            pytest.skip(f"the driver has no hooks with ansible-core {ansible_version}")
        done = run_ansible(*argv, folder=folder, environment=environment, namespace=namespace)
        return DrivenRun(done.returncode, done.stdout, done.stderr, [], [])
    server, executions, batches = _server(), [], []
    with tempfile.TemporaryFile("w+") as stdout, tempfile.TemporaryFile("w+") as stderr:
        try:
            event = _ask(server, {
                "argv": argv, "folder": str(folder), "namespace": namespace,
                "environment": {**os.environ, **(environment or {})},
                "output": [f"/proc/{os.getpid()}/fd/{file.fileno()}" for file in (stdout, stderr)]})
            while "code" not in event:
                fault = None
                if "execution" in event:
                    executions.append(Execution(**event["execution"]))
                    fault = before and before(executions[-1])
                elif "result" in event:
                    executions[-1].result = event["result"]
                    fault = after and after(executions[-1])
                else:
                    batches = event["batches"]
                event = _ask(server, fault)
        except BaseException:
            # A hook has failed, or the test has reached its time limit. The next test must not get this run's events.
            _server.cache_clear()
            os.killpg(server.pid, signal.SIGKILL)
            server.wait()
            raise
        return DrivenRun(event["code"], stdout.read(), stderr.read(), executions, batches)


class DrivenFleet(Fleet):
    """A fleet whose ``run``, ``role`` and ``playbook`` use ``drive``, and also take its keyword arguments."""

    def run(self, playbook: str, *options: str, **variables: Any) -> DrivenRun:
        """Run any playbook."""
        environment = {**SETTINGS, **variables.pop("environment", {})}
        return drive(self.folder, playbook, "--forks=20", *options, environment=environment, **variables)


def driven_command(requests: str = "", events: str = "") -> str:
    """Return a script that stands for ``ansible-playbook``.

    A shell that cannot see this process starts its own ``role_process.py``, and names the pipes to and from it.
    """
    if not requests:
        server = _server()
        requests, events = (f"/proc/{os.getpid()}/fd/{pipe.fileno()}" for pipe in (server.stdin, server.stdout))
    client = Path(__file__).with_name("role_client.py")
    return f'#!/bin/sh\nexec {sys.executable} -IS {client} {requests} {events} "$@"\n'


def _ask(server: subprocess.Popen[str], message: object) -> dict[str, Any]:
    assert server.stdin and server.stdout
    server.stdin.write(json.dumps(message) + "\n")
    server.stdin.flush()
    return dict(json.loads(server.stdout.readline()))


@functools.cache
def _server() -> subprocess.Popen[str]:
    """Start the process that forks the runs. It ends with this one, when its standard input is closed."""
    return subprocess.Popen([sys.executable, "-m", "support.drivers.role_process"], cwd=Path(__file__).parents[2],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
