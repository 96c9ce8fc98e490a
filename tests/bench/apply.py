# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Time apply over SSH against one ping task: ``python tests/bench/apply.py [COMMIT]`` (as root, with podman).

With a commit, that version and this checkout run in turn, so both meet the same changes of the machine's speed.
Each has three nodes of its own. These are containers with systemd and sshd, and the user needs sudo.
Ansible has its default settings, except for pipelining. This machine does the work of all of them.
"""

from __future__ import annotations

import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.commits import export_collection
from support.harness.fleet import TOP, cluster
from support.harness.node import Node, node

_HOSTS = ("node1", "node2", "node3")
_SERVICES = 100
#: The hosts of a measurement, and how many runs give its median.
_SERIES = ((_HOSTS[:1], 3), (_HOSTS, 1))
_VARIANTS = {"default": {}, "node_calico_nat": {"node_calico_nat": True}}
_ROW = "{:<16} {:>5} {:>7} {:>7} {:>6} {:>6} {:>6}"
_SET_UP = """
until systemctl is-system-running 2>&1 | grep -qE 'running|degraded'; do sleep 0.2; done
useradd --create-home --password='*' admin
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin
echo "127.0.1.1 $(uname -n)" >>/etc/hosts
install -D --owner=admin /dev/stdin /home/admin/.ssh/authorized_keys
systemctl start ssh
cat /etc/ssh/ssh_host_ed25519_key.pub
"""


def main(commit: str = "") -> None:
    # The containers are removed after SIGTERM, too.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with ExitStack() as cleanup:
        controllers = {}
        for version in dict.fromkeys((commit, "")):
            folder, network = Path(cleanup.enter_context(tempfile.TemporaryDirectory())), cleanup.enter_context(node())
            _start_nodes(folder, network, cleanup)
            controllers[version or "checkout"] = Controller(folder, network, version)
        print(f"{_SERVICES} services. ping, apply: seconds of ansible-playbook on nodes without changes. "
              "lines, tasks: its output")
        for variant, variables in _VARIANTS.items():
            print(f"\nvariables: {variant}")
            for version, controller in controllers.items():
                seconds, output = controller.run("metal.nodenet.apply", _HOSTS, variables)
                assert f": {len(_HOSTS)} changed" in output, output[-5000:]
                lines, tasks = _size(output)
                print(f"{version}, first apply on {len(_HOSTS)} nodes: {lines} lines, {tasks} tasks, {seconds:.1f} s")
            print(_ROW.format("version", "nodes", "ping", "apply", "/ping", "lines", "tasks"), flush=True)
            for hosts, runs in _SERIES:
                _compare(controllers, hosts, variables, runs)


def _compare(controllers: dict[str, Controller], hosts: Sequence[str], variables: dict[str, Any], runs: int) -> None:
    """Print the medians of each version."""
    rounds = [{version: controller.measure(hosts, variables) for version, controller in controllers.items()}
              for _run in range(runs)]
    for version in controllers:
        pings, applies, outputs = zip(*(results[version] for results in rounds))
        ping, apply = statistics.median(pings), statistics.median(applies)
        print(_ROW.format(version, len(hosts), f"{ping:.2f}", f"{apply:.2f}", f"{apply / ping:.1f}",
                          *_size(outputs[-1])), flush=True)


class Controller:
    """Runs playbooks of one version of the collection, in the network namespace that reaches the nodes."""

    def __init__(self, folder: Path, network: Node, commit: str) -> None:
        self._folder, self._network = folder, network
        collections = [os.environ["ANSIBLE_COLLECTIONS_PATH"]]
        tree = TOP
        if commit:
            tree = export_collection(commit, folder / "collections")
            collections.insert(0, str(folder / "collections"))
        self._environment = {
            **{name: text for name, text in os.environ.items() if not name.startswith("ANSIBLE_")},
            "ANSIBLE_COLLECTIONS_PATH": os.pathsep.join(collections), "ANSIBLE_HOME": str(folder / "ansible"),
            # The nodes of both versions have the same addresses.
            "ANSIBLE_SSH_CONTROL_PATH_DIR": str(folder / "ssh")}
        (folder / "cluster.json").write_text(json.dumps(cluster(["10.244.1.5", "10.244.2.5"], _SERVICES, _HOSTS)))
        (folder / "ping.json").write_text(json.dumps(
            [{"hosts": "all", "gather_facts": False, "become": True, "tasks": [{"ansible.builtin.ping": None}]}]))
        (folder / "inventory.json").write_text(json.dumps({"all": {
            "hosts": {host: {"ansible_host": _address(host, 2)} for host in _HOSTS},
            "vars": {"ansible_user": "admin", "ansible_private_key_file": str(folder / "key"),
                     "ansible_ssh_common_args": f"-o UserKnownHostsFile={folder}/known_hosts",
                     "ansible_pipelining": True, "ansible_python_interpreter": "/usr/bin/python3",
                     "nodenet_cluster_file": "cluster.json", "nodenet_commit_confirm_timeout": 900}}}))
        listing = self.run("metal.nodenet.apply", _HOSTS, {}, "--list-tasks")[1]
        assert Path(re.findall(r"playbook: (.*)", listing)[0]).resolve().is_relative_to(tree.resolve()), listing

    def run(self, playbook: str, hosts: Sequence[str], variables: dict[str, Any], *options: str) -> tuple[float, str]:
        """Return the seconds and the output of a playbook, which must succeed."""
        started = time.monotonic()
        done = subprocess.run(
            ["ip", "netns", "exec", self._network.name, "ansible-playbook", "-i", "inventory.json", playbook,
             "--limit", ",".join(hosts), "-e", json.dumps(variables), *options], cwd=self._folder, text=True,
            env=self._environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            timeout=900, check=False)
        assert done.returncode == 0, done.stdout[-5000:]
        return time.monotonic() - started, done.stdout

    def measure(self, hosts: Sequence[str], variables: dict[str, Any]) -> tuple[float, float, str]:
        """Return the seconds of ping and of apply, and the output of apply, which must change nothing."""
        # The SSH connections can have ended while the other version ran.
        self.run("ping.json", hosts, {})
        ping, _output = self.run("ping.json", hosts, {})
        apply, output = self.run("metal.nodenet.apply", hosts, variables)
        assert re.findall(r" changed=(\d+)", output) == ["0"] * len(hosts), output[-5000:]
        return ping, apply, output


def _start_nodes(folder: Path, network: Node, cleanup: ExitStack) -> None:
    """Start a container for each host, and connect it to ``network``. Write the files ``key`` and ``known_hosts``."""
    image, settings = subprocess.check_output(
        [TOP / "playbooks/molecule/containers/image/build.sh", "bookworm", Path(__file__).with_suffix(".packages")],
        text=True).splitlines()
    if settings:
        os.environ["CONTAINERS_CONF"] = settings
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    host_keys = []
    for host in _HOSTS:
        container = f"nodenet-bench-{folder.name}-{host}"
        cleanup.callback(_podman, "rm", "--force", "--ignore", "--time=0", container)
        _podman("run", "--detach", f"--name={container}", f"--hostname={host}", "--network=none", "--systemd=always",
                "--cap-add=NET_ADMIN,NET_RAW,SYS_ADMIN,AUDIT_WRITE", "--security-opt=apparmor=unconfined", image,
                "/sbin/init")
        pid = _podman("inspect", "--format={{.State.Pid}}", container).strip()
        network.ip("link", "add", host, "up", "type", "veth", "peer", "name", "eth0", "netns", pid)
        network.ip("address", "add", f"{_address(host, 1)}/30", "dev", host)
        connect = (f"ip address add {_address(host, 2)}/30 dev eth0; ip link set eth0 up; "
                   f"ip route add default via {_address(host, 1)}; touch /run/network-ready")
        host_key = _podman("exec", "--interactive", container, "sh", "-ec", connect + _SET_UP,
                           text=(folder / "key.pub").read_text())
        host_keys.append(f"{_address(host, 2)} {host_key}")
    (folder / "known_hosts").write_text("".join(host_keys))


def _podman(*arguments: str, text: str = "") -> str:
    return subprocess.run(["podman", *arguments], input=text, text=True, stdout=subprocess.PIPE, timeout=300,
                          check=True).stdout


def _address(host: str, end: int) -> str:
    """Return the address of the controller's end of a host's link (1), or of the host's end (2)."""
    return f"192.0.2.{4 * _HOSTS.index(host) + end}"


def _size(output: str) -> tuple[int, int]:
    """Return the number of lines and of task headers."""
    return len(output.splitlines()), len(re.findall(r"(?m)^(?:TASK|RUNNING HANDLER) \[", output))


if __name__ == "__main__":
    main(*sys.argv[1:])
