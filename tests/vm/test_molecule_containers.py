# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The containers of all Molecule scenarios on Debian's kernel, with AppArmor and cgroup v2.

The emulator has no network, so ``make vm`` builds the image before it starts.
"""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest
from support.samples.user_repository import TOP, write_files

CONTAINER_FILES = TOP / "playbooks/molecule/containers"
NETWORK = {
    "client": {"links": [{"name": "eth0", "to": "node", "port": "eth0"}], "addresses": {"eth0": ["192.0.2.100/24"]},
               "routes": ["default via 192.0.2.1"]},
    "node": {"addresses": {"eth0": ["192.0.2.1/24"]}, "routes": ["default via 192.0.2.100"],
             "pods": [{"name": "web", "addresses": ["10.244.1.11"]}]}}
SERVICE = """table ip test { chain services { type nat hook prerouting priority dstnat
ip daddr 10.96.0.80 tcp dport 80 dnat to 10.244.1.11:8080; }; }
"""


def run(*argv, stdin=""):
    done = subprocess.run(argv, input=stdin, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{argv}:\n{done.stdout}{done.stderr}"
    return done.stdout


def inside(container, *argv, stdin=""):
    return run("podman", "exec", "--interactive", container, *argv, stdin=stdin)


@pytest.fixture
def _podman(tmp_path, monkeypatch):
    """Mount what a booted Debian has. podman keeps its containers in memory, and only reads the machine's images."""
    write_files(tmp_path, {
        "storage.conf": f'[storage]\ndriver = "overlay"\nrunroot = "/run/podman-run"\ngraphroot = "{tmp_path}/graph"\n'
                        '[storage.options]\nadditionalimagestores = ["/var/lib/containers/storage"]\n',
        # The emulator runs no systemd.
        "containers.conf": '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"\n'
                           '[containers]\nlog_driver = "k8s-file"\n'})
    monkeypatch.setenv("CONTAINERS_STORAGE_CONF", str(tmp_path / "storage.conf"))
    monkeypatch.setenv("CONTAINERS_CONF", str(tmp_path / "containers.conf"))
    monkeypatch.setenv("ANSIBLE_CONFIG", str(CONTAINER_FILES / "ansible.cfg"))
    Path("/run/lock").mkdir(exist_ok=True)
    with ExitStack() as stack:
        for kind, path in (("securityfs", "/sys/kernel/security"), ("cgroup2", "/sys/fs/cgroup")):
            run("mount", "-t", kind, kind, path)
            stack.callback(run, "umount", "--lazy", path)
        stack.callback(run, "podman", "rm", "--force", "--ignore", "--time=0", *NETWORK)
        yield


@pytest.mark.timeout(3600)
@pytest.mark.usefixtures("_podman")
def test_a_packet_reaches_a_pod_although_podman_confines_containers(tmp_path):
    write_files(tmp_path, {
        "hosts.yml": {"containers": {
            "hosts": {name: {"container": name, "container_init": name == "node"} for name in NETWORK},
            "vars": {"checkout_id": "vm"}}},
        "variables.yml": {"debian_release": "bookworm",
                          "scenario_directory": str(TOP / "playbooks/files/molecule")},
        "network.json": json.dumps([[name, name, description] for name, description in NETWORK.items()])})
    run("ansible-playbook", "-i", tmp_path / "hosts.yml", "-e", f"@{tmp_path}/variables.yml",
        CONTAINER_FILES / "create.yml")
    image = run("podman", "inspect", "--format={{.ImageName}}", "node").strip()
    assert "(enforce)" in run("podman", "run", "--rm", "--network=none", image, "cat", "/proc/self/attr/current")

    run(sys.executable, CONTAINER_FILES / "files/network.py", tmp_path / "network.json")
    state = inside("node", "sh", "-c", "systemctl is-system-running --wait; systemctl --failed --no-legend")
    assert state.strip() == "running"
    assert inside("node", "stat", "--file-system", "--format=%T", "/sys/fs/cgroup").strip() == "cgroup2fs"

    # The role prerequisites sets this in the container, too. Without it, the node does not forward the packet.
    inside("node", "sysctl", "--write", "net.ipv4.ip_forward=1")
    inside("node", "nft", "--file", "-", stdin=SERVICE)
    check = {"from": "client", "to": "tcp 10.96.0.80 80", "timeout": 60, "replies_from": ["web"],
             "client_addresses": ["192.0.2.100"]}
    [(has_passed, result)] = json.loads(inside("client", "packets.py", "results", stdin=json.dumps([check])))
    assert has_passed, result
