# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The units and the guard under Debian's enforcing SELinux policy. Each test starts a machine, so it runs outside."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import ansible
import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.launcher import UNIT_LAUNCHER
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive
from jinja2 import Template
from support.fakes import cluster_api
from support.harness.fleet import TOP

pytestmark = pytest.mark.timeout(4000)
GUEST = TOP / "tests/vm/selinux"
CHECKS = ["timer after a first write", "timer after a change", "healing", "pods", "reboot", "pods after the reboot",
          "follower", "pods with the follower", "a tool keeps the lock"]


def write_guest_files(folder: Path) -> None:
    """Write the agent, what its modules need of Ansible, an API server and the unit of the follower."""
    (folder / "agent.pyz").write_bytes(agent_archive()[0])
    source = Path(ansible.__path__[0])
    shutil.copytree(source / "module_utils", folder / "ansible/module_utils",
                    ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(source / "release.py", folder / "ansible")
    (folder / "ansible/__init__.py").touch()
    shutil.copy(GUEST / "guest.py", folder)
    shutil.copy(cluster_api.__file__, folder)
    shutil.copy(TOP / "tests/support/fakes/systemd_pod.sh", folder)
    cluster_api.create_certificates(folder / "pki")
    unit = Template((TOP / "roles/follow/templates/nodenet-follow.service.j2").read_text()).render(
        follow_python="", follow_new_agent={"launcher": UNIT_LAUNCHER}, follow_state_dir="/var/lib/nodenet",
        follow_command="/usr/bin/python3 /var/lib/nodenet/agent/nodenet.pyz --state-dir /var/lib/nodenet follow")
    (folder / "nodenet-follow.service").write_text(f"{unit}\n")


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_the_node_protects_itself(tmp_path: Path, mode: str) -> None:
    folder, log = tmp_path / "guest", tmp_path / "console"
    folder.mkdir()
    write_guest_files(folder)
    (folder / "mode").write_text(mode)
    with log.open("wb") as output:
        subprocess.run([GUEST / "boot.sh", folder], stdout=output, stderr=output, check=False)
    console = log.read_text(errors="replace")
    print(console)
    assert re.findall(rf"PASSED {mode}: (.*) \(", console) == CHECKS
