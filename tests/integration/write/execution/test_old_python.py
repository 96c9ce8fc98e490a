# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Nodes whose Python is too old, with the real Python 3.6 and 3.8 of conda-forge, and nodes without any."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from live.binaries import binary
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster, make_nodes

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba")]
RHEL_8, UBUNTU_20 = "3.6.15", "3.8.20"
RELEASES = {RHEL_8: 'ID="rocky"\nID_LIKE="rhel centos fedora"\nVERSION_ID="8.10"\n',
            UBUNTU_20: 'ID=ubuntu\nID_LIKE=debian\nVERSION_ID="20.04"\n'}
NEWER = f"python3.{sys.version_info.minor}"


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[DrivenFleet]:
    nodes = make_nodes([f"node{number}" for number in range(1, 7)])
    try:
        fleet = DrivenFleet(tmp_path, nodes, nodenet_cluster_file="cluster.json", node_name="{{ inventory_hostname }}",
                            node_calico_nat=False, persistence_units="never", prerequisites_br_netfilter=False,
                            prerequisites_sysctl_file=f"{tmp_path}/sysctl.conf", persistence_unit_dir=str(tmp_path),
                            prerequisites_modules_file=f"{tmp_path}/modules.conf", follow_unit_dir=str(tmp_path))
        fleet.write("cluster.json", cluster(["10.244.1.5"], nodes=list(nodes)))
        yield fleet
    finally:
        for node in nodes.values():
            node.close()


def install(fleet: DrivenFleet, host: str, version: str | None, has_newer: bool = False, interpreter: str = "") -> Path:
    """Give a host a shell that sees only these Pythons, and that logs its commands. Return the host's directory."""
    folder = fleet.folder / host
    folder.mkdir()
    (folder / "os-release").write_text(RELEASES.get(version, ""))
    if version:
        (folder / "python3").symlink_to(binary("python3", version))
    if has_newer:
        (folder / NEWER).symlink_to(sys.executable)
    # Everything of this machine's PATH but Python.
    tools = fleet.folder / "tools"
    if not tools.exists():
        tools.mkdir()
        programs = {path.name: path for top in ("/usr/bin", "/usr/sbin") for path in Path(top).iterdir()}
        for name, path in programs.items():
            if not name.startswith("python"):
                (tools / name).symlink_to(path)
    hidden = {os.path.realpath(path) for top in ("/usr/bin", "/usr/local/bin") for path in Path(top).glob("python*")}
    mounts = [f"mount --bind {folder}/os-release /etc/os-release",
              *(f"mount --bind /dev/null {path}" for path in hidden if os.path.exists(path) and not has_newer)]
    script = "; ".join([*mounts, 'exec /bin/sh "$@"'])
    (folder / "sh").write_text(f'#!/bin/sh\necho "$2" | head -n 1 >>{folder}/commands\nPATH={folder}:{tools}\n'
                               f"""exec unshare --mount /bin/sh -ec '{script}' sh "$@"\n""")
    (folder / "sh").chmod(0o755)
    inventory = yaml.safe_load((fleet.folder / "inventory.yml").read_text())
    inventory["all"]["children"]["nodes"]["hosts"][host].update(
        ansible_shell_executable=str(folder / "sh"), ansible_python_interpreter=interpreter or str(folder / "python3"))
    (fleet.folder / "inventory.yml").write_text(yaml.safe_dump(inventory))
    return folder


def test_verify_uses_a_newer_python_or_names_what_to_install(fleet: DrivenFleet) -> None:
    install(fleet, "node1", UBUNTU_20, has_newer=True)
    install(fleet, "node2", UBUNTU_20)
    install(fleet, "node3", UBUNTU_20, interpreter="auto_silent")
    install(fleet, "node4", RHEL_8)
    install(fleet, "node5", None, interpreter="auto_silent")
    healthy = install(fleet, "node6", None, has_newer=True, interpreter=str(fleet.folder / "node6" / NEWER))
    fleet.playbook("verify", ansible_become=False).failed(
        "Drift on: node[1,6]",
        "node[2-3] the node has Python 3.8, but 3.9 or newer is needed. Install the package python3.9 ",
        "node4 the node has Python 3.6, but 3.9 or newer is needed. Install the package python3.12 ",
        "node5 the node has no Python. Install Python 3.9 or newer, or set nodenet_access: pod")
    assert len((healthy / "commands").read_text().splitlines()) == 1


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("version", RELEASES)
def test_a_change_window_uses_the_newer_python_also_for_guard_and_agent(fleet: DrivenFleet, version: str) -> None:
    folder, state = install(fleet, "node1", version, has_newer=True), fleet.state_dir("node1")
    # Each case lets another task be the first that needs Python for a module of Ansible itself.
    applied = fleet.playbook("apply", "--limit=node1", node_prerequisites=version == UBUNTU_20, nodenet_probes=[
        {"name": "works", "command": ["true"]},
        {"name": "guard", "command": ["pgrep", "-f", f"^{folder / NEWER} .*{state}"]}]).ok()
    assert "KUBE-SVC-" in fleet.nodes["node1"].save("ipv4")
    assert f"{folder / NEWER} {state}/agent/nodenet.pyz" in applied.flat
    by_hand = [str(folder / "python3"), str(state / "agent/nodenet.pyz"), "--help"]
    assert "heal" in subprocess.run(by_hand, env={"PATH": str(folder)}, check=True, capture_output=True,
                                    text=True).stdout
    assert "\n1 node: 1 changed\n" in fleet.playbook("remove", "--limit=node1").ok().stdout
    assert "KUBE-SVC-" not in fleet.nodes["node1"].save("ipv4")
    assert not state.exists()


def test_prepare_goes_on_with_the_nodes_that_have_a_newer_python(fleet: DrivenFleet) -> None:
    install(fleet, "node1", RHEL_8, has_newer=True)
    install(fleet, "node2", RHEL_8)
    run = fleet.playbook("prepare", "--limit=node1,node2").failed("the node has Python 3.6, but 3.9 or newer")
    assert run.count("failed") == {"node1": 0, "node2": 1}
    assert "net.ipv4.ip_forward" in (fleet.folder / "sysctl.conf").read_text()


def test_packages_are_installed_with_the_newer_python(fleet: DrivenFleet) -> None:
    folder = install(fleet, "node1", RHEL_8, has_newer=True)
    (fleet.folder / "library").mkdir()
    (fleet.folder / "library/packages.py").write_text(
        "import sys\nfrom ansible.module_utils.basic import AnsibleModule\n"
        "AnsibleModule({'name': {'type': 'list'}, 'state': {}}).fail_json(msg='runs with ' + sys.executable)\n")
    fleet.role("prerequisites", "--limit=node1", prerequisites_packages=["ipset"],
               ansible_package_use="ansible.legacy.packages").failed(f"runs with {folder / NEWER}")


def test_a_delegated_task_uses_the_newer_python_of_its_node(fleet: DrivenFleet) -> None:
    install(fleet, "node1", RHEL_8, has_newer=True)
    fleet.write("play.json", [{"hosts": "node2", "gather_facts": False, "tasks": [
        {"metal.nodenet.packet_trace": {"source": "10.244.1.9", "destination": "10.96.0.1", "destination_port": 80},
         "delegate_to": "node1", "register": "traced", "failed_when": "not traced.tree"}]}])
    fleet.run("play.json").ok()


def test_follow_is_removed_from_a_node_with_an_old_python(fleet: DrivenFleet) -> None:
    install(fleet, "node1", RHEL_8, has_newer=True)
    credentials = fleet.folder / "old-state/follow"
    credentials.mkdir(parents=True)
    fleet.write("play.json", [{"hosts": "node1", "gather_facts": False, "roles": [
        {"role": "metal.nodenet.follow", "follow_state": "absent", "follow_state_dir": str(credentials.parent)}]}])
    assert fleet.run("play.json").ok().changed()
    assert not credentials.exists()
