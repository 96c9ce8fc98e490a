# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The state directory, the node agent and the guard of a test node."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.modules import commit_guard, node_agent
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive

from support.harness import preloading
from support.harness.node import Node, Result

_SBIN = "/usr/local/sbin:/usr/sbin:/sbin"
_SITE = str(Path(__file__).parents[1] / "site")
#: Runs an archive with the cache for compiled code. Otherwise, the agent spends most of its time compiling itself.
_LAUNCHER = f"""
import runpy, sys
sys.path.insert(0, {_SITE!r})
import sitecustomize
del sys.path[0], sys.argv[0]
runpy.run_path(sys.argv[0], run_name="__main__")
"""


class Agent:
    """The state directory ``folder/state`` of a node, and the node agent."""

    def __init__(self, one: Node, folder: Path) -> None:
        self.node = one
        self.folder = folder / "state"
        self.state = StateDir(str(self.folder))
        data, self.sha256 = agent_archive()
        self.sent = folder / "sent.pyz"
        self.sent.write_bytes(data)
        #: Options for every module.
        self.options: dict[str, Any] = {"state_dir": str(self.folder), "remember": True}

    def on(self, one: Node) -> Agent:
        """Return the agent of a node with this state directory. A new node with it is like a rebooted one."""
        return Agent(one, self.folder.parent)

    def command(self, *words: str) -> list[str]:
        """Return the command line of the agent on its node."""
        return ["ip", "netns", "exec", self.node.name, sys.executable, "-I", "-S", "-c", _LAUNCHER, str(self.sent),
                "--state-dir", str(self.folder), *words]

    def run(self, *words: str, environment: Mapping[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        """Run the agent in a fork of ``node_python.py``, or else in a Python that has only its standard library."""
        command = self.command(*words)
        if preloading.is_allowed:
            del command[command.index("-I"):command.index(str(self.sent))]
        return subprocess.run(
            command, capture_output=True, text=True, check=False,
            env={**os.environ, "PATH": f"{os.environ['PATH']}:{_SBIN}", **(environment or {})})

    def ok(self, *words: str, environment: Mapping[str, str] | None = None) -> str:
        """Run the agent, which must succeed, and return its log."""
        done = self.run(*words, environment=environment)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stderr

    def run_timer(self, run_id: str = "run-1", environment: Mapping[str, str] | None = None) -> str:
        """Run the command of the armed guard's timer, which waits for the deadline, and return its output."""
        deadline = json.loads((self.folder / "guard/armed.json").read_text())["deadline"]
        return self.ok("roll-back", "--run", run_id, "--deadline", repr(deadline), environment=environment)

    def status(self) -> dict[str, Any]:
        """Return the output of the command ``status``."""
        found: dict[str, Any] = json.loads(self.run("status").stdout)
        return found

    def install(self, check: bool = False, **arguments: Any) -> Result:
        """Run the module ``node_agent``."""
        return self.node.module(module=node_agent, check=check, state_dir=str(self.folder), agent=str(self.sent),
                                agent_sha256=self.sha256, **arguments)

    def guard(self, state: str, run_id: str | None = None, check: bool = False, **arguments: Any) -> Result:
        """Run the module ``commit_guard``."""
        arguments = {**({"run_id": run_id} if run_id else {}), **arguments}
        if state == "armed":
            arguments.update(agent=str(self.sent), agent_sha256=self.sha256)
            # The process that waits for the deadline inherits this.
            arguments["environment"] = {"PYTHONPATH": _SITE, **arguments.get("environment", {})}
        return self.node.module(module=commit_guard, check=check, state=state, state_dir=str(self.folder), **arguments)

    def armed(self, run_id: str = "run-1", **arguments: Any) -> Result:
        """Arm a guard. This must succeed."""
        result = self.guard("armed", run_id, **arguments)
        assert not result.get("failed"), result["msg"]
        return result

    def timer_processes(self) -> list[int]:
        """Return the processes that wait for the deadline of a guard."""
        found = []
        for entry in Path("/proc").iterdir():
            if entry.name.isdigit():
                try:
                    words = (entry / "cmdline").read_bytes().split(b"\0")
                except OSError:
                    continue
                if b"roll-back" in words and str(self.folder).encode() in words:
                    found.append(int(entry.name))
        return found

    def kill_timer(self) -> None:
        """Kill the processes that wait for the deadline of a guard."""
        # One of them starts the other one again, unless it is killed first.
        while processes := sorted(self.timer_processes()):
            for process in processes:
                # They end by themselves when their guard is no longer armed.
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process, signal.SIGKILL)

    def wait_until_disarmed(self, seconds: float = 60) -> None:
        """Wait until no guard is armed, and no process waits for a deadline."""
        end = time.monotonic() + seconds
        while (self.folder / "guard/armed.json").exists() or self.timer_processes():
            assert time.monotonic() < end, (self.folder / "guard.log").read_text()
            time.sleep(0.05)

    def records(self):
        """Return the stored record of each run."""
        return json.loads((self.folder / "guard/runs.json").read_text())["runs"]

    def files(self) -> dict[str, bytes]:
        """Return the content of all files in the state directory, except the lock, the log and the agent."""
        return {str(path.relative_to(self.folder)): path.read_bytes() for path in sorted(self.folder.rglob("*"))
                if path.is_file() and path.name not in ("lock", "guard.log") and "agent" not in path.parts}


@contextlib.contextmanager
def read_only(folder: Path) -> Iterator[None]:
    """Make a folder read-only, as the kernel does after disk errors."""
    subprocess.run(["mount", "--bind", folder, folder], check=True)
    try:
        subprocess.run(["mount", "-o", "remount,ro,bind", folder], check=True)
        yield
    finally:
        subprocess.run(["umount", folder], check=True)
