# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A test node with a real systemd, which starts in a moment because it has no image and no units."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from support.harness.node import Node
from support.harness.waiting import wait_until

_HERE = Path(__file__).parent
#: With this in PYTHONPATH, modules start faster. Machines see it, too.
SITE = _HERE.parent / "site"
_SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


class SystemdMachine:
    """Its changes of /etc, /run, /tmp and /var exist only in memory. It shares ``folder`` with the tests."""

    def __init__(self, name: str, network: Node, folder: Path, pid: int) -> None:
        self.name = name
        self.network = network
        self.pid = pid
        self._folder = folder
        self._enter = ["nsenter", f"--target={pid}", "--net", "--mount", "--uts", "--pid", "--ipc", "--cgroup",
                       "env", f"PATH={_SYSTEM_PATH}"]
        #: The machine's files, as the tests see them.
        self.root = Path(f"/proc/{pid}/root")

    @property
    def log(self) -> str:
        """The output of all services."""
        path = self._folder / f"{self.name}.log"
        return path.read_text() if path.exists() else ""

    def exec(self, *argv: str) -> str:
        """Run a command, which must succeed. Return its standard output."""
        done = subprocess.run([*self._enter, *argv], capture_output=True, text=True, check=False, timeout=60)
        assert done.returncode == 0, f"{self.name}: {' '.join(argv)}: exit {done.returncode}: {done.stderr}"
        return done.stdout

    def last_restart(self, unit: str) -> tuple[float, float]:
        """Return when a unit has last stopped, and when it has last become ready, as ``time.monotonic`` counts."""
        stopped, ready = (int(self.exec("systemctl", "show", "--value", f"--property={event}TimestampMonotonic", unit))
                          for event in ("ActiveExit", "ActiveEnter"))
        return stopped / 1e6, ready / 1e6

    def host_variables(self) -> dict[str, str]:
        """Return the variables with which Ansible reaches the machine."""
        # In place of "ip netns exec NAME", which would enter only the network namespace.
        script = self._folder / f"enter-{self.name}"
        script.write_text(f'#!/bin/sh\nshift 3\nexec {" ".join(self._enter)} "$@"\n')
        script.chmod(0o755)
        return {"ansible_connection": "metal.nodenet.netns", "ansible_netns_name": self.network.name,
                "ansible_netns_ip_executable": str(script), "ansible_remote_tmp": str(self._folder / self.name),
                # Units with ProtectHome may not see the Python of the tests.
                "ansible_python_interpreter": "/usr/bin/python3"}


@contextmanager
def systemd_machine(name: str, network: Node, folder: Path) -> Iterator[SystemdMachine]:
    """Run systemd in a network namespace. Its processes end with the block, and also if the tests are killed."""
    if not Path("/lib/systemd/systemd").exists():
        pytest.skip("systemd is not installed")
    with _cgroup(network.name) as cgroup:
        init = subprocess.Popen(
            ["sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', str(cgroup), "ip", "netns", "exec", network.name,
             "setpriv", "--pdeathsig=KILL", "unshare", "--mount", "--uts", "--pid", "--ipc", "--cgroup", "--kill-child",
             "bash", str(_HERE / "systemd_init.sh"), name, str(folder), str(SITE)],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, start_new_session=True)
        with init:
            try:
                assert init.stdout is not None
                pid = init.stdout.readline()
                assert pid, f"{name} did not boot, see the captured stderr"
                machine = SystemdMachine(name, network, folder, int(pid))
                wait_until((machine.root / "run/systemd/private").exists, f"systemd on {name} listens", 30)
                machine.exec("systemctl", "start", "multi-user.target")
                yield machine
            finally:
                init.kill()


@contextmanager
def _cgroup(name: str) -> Iterator[Path]:
    """Create a cgroup of version 2 below that of this process. systemd needs no controller in it."""
    mounts = [line.split()[1] for line in Path("/proc/mounts").read_text().splitlines() if " cgroup2 rw" in line]
    if not mounts:
        pytest.skip("systemd needs a writable hierarchy of cgroup v2")
    own = Path(mounts[0], Path("/proc/self/cgroup").read_text().partition("0::/")[2].strip())
    cgroup = (own if own.is_dir() else Path(mounts[0])) / name

    def remove() -> bool:
        with suppress(OSError):
            for path, _children, _files in os.walk(cgroup, topdown=False):
                os.rmdir(path)
        return not cgroup.exists()

    cgroup.mkdir()
    try:
        yield cgroup
    finally:
        wait_until(remove, f"{cgroup} has no processes", 30)
