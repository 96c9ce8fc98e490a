# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A machine of the lab: a network namespace with its own processes, host name and system directories."""

from __future__ import annotations

import json
import secrets
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from support.harness.node import Node

#: Each machine sees the directory of the lab under this path.
SHARED = Path("/run/lab")
SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
_NAMESPACES = ("--mount", "--uts", "--pid", "--ipc", "--cgroup")


class Machine:
    """Runs commands as root, in the directory ``HOME`` of ``environment``."""

    def __init__(self, name: str, network: Node, folder: Path, pid: int, cgroups: Sequence[Path]) -> None:
        self.name = name
        self.network = network
        #: The directory of the lab, as the tests see it.
        self.folder = folder
        self.environment = {"HOME": "/root", "LANG": "C.UTF-8", "PATH": SYSTEM_PATH}
        self._pid = pid
        self._cgroups = cgroups

    def run(self, *argv: str, text: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command with ``text`` as its input. Return its result, also if it failed."""
        return subprocess.run(self._command(argv), input=text, capture_output=True, text=True, check=False)

    def exec(self, *argv: str, text: str = "") -> str:
        """Run a command, which must succeed. Return its standard output."""
        done = self.run(*argv, text=text)
        assert done.returncode == 0, f"{self.name}: {' '.join(argv)}: exit {done.returncode}: {done.stderr}"
        return done.stdout

    def write(self, path: str, text: str) -> None:
        """Write a file, and create its directory."""
        self.exec("install", "-D", "--mode=644", "/dev/stdin", path, text=text)

    def start(self, name: str, *argv: str) -> str:
        """Start a daemon that writes to ``MACHINE-NAME.log`` in the lab's directory. Return its process id."""
        log = SHARED / f"{self.name}-{name}.log"
        return self.exec("setsid", "--fork", "sh", "-c", f'echo $$; exec "$@" </dev/null >>{log} 2>&1', "sh",
                         *argv).strip()

    def add_pod(self, network: Node) -> None:
        """Start a process in the network namespace of a pod, so that the machine can find that namespace."""
        subprocess.run(["nsenter", f"--target={self._pid}", f"--net=/run/netns/{network.name}", *_NAMESPACES,
                        "setsid", "--fork", "sleep", "infinity"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, check=True)

    def show_pod(self, name: str, network: Node | None, address: str = "") -> None:
        """Show a namespace as the pod NAMESPACE/NAME, as a kubelet and a CNI do. Without one, the pod has ended."""
        namespace, _slash, pod = name.partition("/")
        self.exec("sh", "-ec", f"mkdir -p /var/log/pods; rm -f /var/lib/cni/results/{pod}-*; "
                               "ip link add name ended type veth; ip link delete ended")
        if network:
            sandbox = f"{pod}-{secrets.token_hex(4)}"
            path = f"/run/netns/{sandbox}"
            subprocess.run(["nsenter", f"--target={self._pid}", f"--net=/run/netns/{network.name}", *_NAMESPACES, "sh",
                            "-ec", f"mkdir -p /run/netns; touch {path}; mount --bind /proc/self/ns/net {path}"],
                           check=True)
            self.write(f"/var/lib/cni/results/{sandbox}", json.dumps({
                "containerId": sandbox, "ifName": "eth0", "netns": path,
                "cniArgs": [["K8S_POD_NAMESPACE", namespace], ["K8S_POD_NAME", pod]],
                "result": {"ips": [{"address": f"{address}/32"}]}}))

    def is_running(self, pid: str) -> bool:
        """Return whether a process of this machine exists."""
        return Path(f"/proc/{self._pid}/root/proc/{pid}").exists()

    def assert_running(self, name: str, pid: str) -> None:
        """Fail the test with the end of a daemon's log if it has ended."""
        log = self.folder / f"{self.name}-{name}.log"
        assert self.is_running(pid), f"{name} on {self.name} has ended:\n{log.read_text()[-5000:]}"

    def _command(self, argv: Sequence[str]) -> list[str]:
        return [*_join(self._cgroups), "nsenter", f"--target={self._pid}", "--net", *_NAMESPACES,
                "/usr/bin/env", "--ignore-environment", f"--chdir={self.environment['HOME']}",
                *(f"{name}={value}" for name, value in self.environment.items()), *argv]


@contextmanager
def boot(name: str, network: Node, folder: Path, empty: Sequence[str] = (),
         cgroups: Sequence[Path] = ()) -> Iterator[Machine]:
    """Run a machine. Its processes end with the block, and also if the tests are killed.

    Its changes of /etc, /run, /usr/local, /var/cache, /var/lib, /var/log and the directories ``empty`` exist only in
    memory. All other directories are those of the real machine. Its processes are in ``cgroups``, which it sees as the
    roots.
    """
    command = [*_join(cgroups), "ip", "netns", "exec", network.name, "unshare", *_NAMESPACES, "--kill-child",
               "bash", str(Path(__file__).with_name("init.sh")), name, str(folder), *empty]
    init = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
    try:
        assert init.stdout is not None
        pid = init.stdout.readline()
        assert pid, f"{name} did not boot, see the captured stderr"
        yield Machine(name, network, folder, int(pid), cgroups)
    finally:
        try:
            init.communicate(timeout=60)
        finally:
            init.kill()
            init.wait()


def _join(cgroups: Sequence[Path]) -> list[str]:
    """Return the words that run the command after them in these cgroups."""
    if not cgroups:
        return []
    script = 'while [ "$1" != -- ]; do echo $$ >"$1/cgroup.procs"; shift; done; shift; exec "$@"'
    return ["sh", "-ec", script, "sh", *map(str, cgroups), "--"]
