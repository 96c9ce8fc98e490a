# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node of a ``TriedSite`` with systemd and sshd, and a controller that can be killed or frozen."""

from __future__ import annotations

import os
import signal
import subprocess
from contextlib import contextmanager, suppress

from support.harness.systemd_machine import systemd_machine
from support.harness.waiting import wait_until
from support.networks.path_network import INTERNAL
from support.packets.servers import working

SSH_PORT = 2222


def start_sshd(stack, site, number):
    """Boot systemd on a node, and return the variables with which Ansible reaches it over SSH."""
    folder, name, address = site.fleet.folder, f"node{number}", INTERNAL[4].format(number)
    for key in ("host", "user"):
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / key], check=True)
    (folder / "known_hosts").write_text(f"* {(folder / 'host.pub').read_text()}")
    (folder / "sshd_config").write_text(
        f"Port {SSH_PORT}\nHostKey {folder}/host\nAuthorizedKeysFile {folder}/user.pub\nStrictModes no\n"
        "PasswordAuthentication no\nSubsystem sftp internal-sftp\n")
    machine = stack.enter_context(systemd_machine(name, site.hosts[name], folder))
    # The machine has its own /run, so it finds its pod only by a process.
    pod = stack.enter_context(subprocess.Popen(["nsenter", f"--target={machine.pid}", "--pid",
                                                f"--net=/run/netns/{site.hosts[f'pod{number}'].name}", "sleep", "inf"]))
    stack.callback(pod.kill)
    machine.exec("systemd-run", "-pRuntimeDirectory=sshd", "/usr/sbin/sshd", "-D", "-f", f"{folder}/sshd_config")
    wait_until(lambda: working(site.hosts, {("router", address, SSH_PORT)}, 1), "sshd listens", 30)
    return {"ansible_connection": "ssh", "ansible_host": address, "ansible_port": SSH_PORT,
            "ansible_python_interpreter": "/usr/bin/python3", "ansible_remote_tmp": str(folder / "remote"),
            "ansible_ssh_args": f"-F none -i {folder}/user -o UserKnownHostsFile={folder}/known_hosts"}


@contextmanager
def running_controller(site, *options, output=None):
    """Run the role in the background. The end of the block, or ``kill``, ends all processes of the controller."""
    site.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
    command = ["ip", "netns", "exec", site.hosts["router"].name, "unshare", "--pid", "--kill-child", "--mount-proc",
               "ansible-playbook", "-i", "inventory.yml", "site.yml", *options]
    with subprocess.Popen(command, cwd=site.fleet.folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                          env={**os.environ, "ANSIBLE_LOCAL_TEMP": str(site.fleet.folder / "local")}) as controller:
        try:
            yield controller
        finally:
            controller.kill()


def controller_processes(site):
    """Return the processes on the router, which has only those of the controller."""
    return set(map(int, subprocess.check_output(["ip", "netns", "pids", site.hosts["router"].name]).split()))


@contextmanager
def frozen_controller(site):
    """Stop all processes of the controller until the end of the block. Yield their ids."""
    def send(number, receivers):
        for process in receivers:
            with suppress(ProcessLookupError):
                os.kill(process, number)

    stopped = set()
    try:
        # One of them may have started another one meanwhile.
        while running := controller_processes(site) - stopped:
            stopped |= running
            send(signal.SIGSTOP, running)
        yield stopped
    finally:
        send(signal.SIGCONT, stopped)
