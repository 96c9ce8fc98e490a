# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With real sshd and systemd, a node of the role comes back by itself if the controller cannot confirm it."""

from __future__ import annotations

import os
import subprocess
from contextlib import ExitStack

import pytest
from support.harness.systemd_machine import systemd_machine
from support.harness.waiting import wait_until
from support.networks.path_network import INTERNAL
from support.networks.tried_site import CLUSTER_IP, SPARE, SiteService, TriedSite, pods
from support.packets.servers import working

pytestmark = pytest.mark.play

SSH = {("router", INTERNAL[4].format(2), 2222)}


@pytest.fixture
def site(tmp_path):
    """A site whose node2, the first after the canary, is reached over SSH. Its guard is a unit of systemd."""
    for name in ("host", "user"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / name], check=True)
    (tmp_path / "known_hosts").write_text(f"* {(tmp_path / 'host.pub').read_text()}")
    (tmp_path / "sshd_config").write_text(
        f"Port 2222\nHostKey {tmp_path}/host\nAuthorizedKeysFile {tmp_path}/user.pub\nStrictModes no\n"
        "PasswordAuthentication no\nSubsystem sftp internal-sftp\n")
    with ExitStack() as stack:
        created = TriedSite(stack, tmp_path)
        machine = stack.enter_context(systemd_machine("node2", created.hosts["node2"], tmp_path))
        machine.exec("systemd-run", "-pRuntimeDirectory=sshd", "/usr/sbin/sshd", "-D", "-f", f"{tmp_path}/sshd_config")
        wait_until(lambda: working(created.hosts, SSH, 1), "sshd listens", 30)
        yield created


def prepare(site, **variables):
    folder = site.fleet.folder
    over_ssh = {"ansible_connection": "ssh", "ansible_host": INTERNAL[4].format(2), "ansible_port": 2222,
                "ansible_python_interpreter": "/usr/bin/python3", "ansible_remote_tmp": str(folder / "remote"),
                "ansible_ssh_args": f"-F none -i {folder}/user -o UserKnownHostsFile={folder}/known_hosts"}
    site.set([{"from": "pods", "to": "shop/db"}], {"node2": {**over_ssh, **variables}}, ansible_pipelining=True,
             nodenet_commit_confirm_timeout=40, nodenet_accept=["shop/git"])


def wait_for_guard(site, rules):
    """Check that only the canary keeps its new rules."""
    assert site.fleet.saves()["node2"] != rules["node2"]
    wait_until(lambda: site.fleet.saves()["node2"] == rules["node2"] and not site.has_guards(),
               "the guard has rolled back", 90)
    assert [name for name, now in site.fleet.saves().items() if now != rules[name]] == ["node1"]
    # Without systemd, the guard has this log.
    assert not (site.fleet.state_dir("node2") / "guard.log").exists()


def test_after_a_lockout_in_the_second_batch(site):
    """A node port takes Ansible's port, and the operator accepts that by mistake."""
    rules = site.fleet.saves()
    site.services["git"] = SiteService(22, 8080, pods(3), node_port=2222)
    prepare(site)
    site.run("role").failed("changed node1", "unconfirmed node2", "not reached node3", "rolls back by itself",
                            "To roll back now", "To take node1 back, too")
    assert not working(site.hosts, SSH, 1)
    wait_for_guard(site, rules)
    assert working(site.hosts, SSH, 1)


@pytest.mark.ci
def test_after_the_controller_is_killed(site):
    rules = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    prepare(site, nodenet_probes=[{"name": "slow", "from": "controller", "command": ["sleep", "200"]}])
    site.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
    command = ["ip", "netns", "exec", site.hosts["router"].name, "unshare", "--pid", "--kill-child", "--mount-proc",
               "ansible-playbook", "-i", "inventory.yml", "site.yml"]
    with subprocess.Popen(command, cwd=site.fleet.folder, stdin=subprocess.DEVNULL,
                          env={**os.environ, "ANSIBLE_LOCAL_TEMP": str(site.fleet.folder / "local")}) as controller:
        try:
            wait_until(lambda: SPARE[6] in site.hosts["node2"].save("ipv6"), "the role has written", 240)
        finally:
            controller.kill()
    wait_for_guard(site, rules)
    assert working(site.hosts, {("pod2", CLUSTER_IP[4].format(11), 5432)})
