# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The operating system of a node: the backend of iptables, a user with sudo, and sshd."""

from __future__ import annotations

from pathlib import Path

from lab.machine import Machine
from lab.readme import USER

_SSHD = """\
HostKey /run/host_key
AuthorizedKeysFile /etc/ssh/authorized_keys/%u
PasswordAuthentication no
Subsystem sftp internal-sftp
"""


def set_up_node(node: Machine, address: str, ssh_folder: Path) -> None:
    """Set up a node. ``ssh_folder`` is the controller's: the node accepts its key, and is added to its known hosts."""
    for tool in ("iptables", "ip6tables"):
        node.exec("update-alternatives", "--quiet", "--set", tool, f"/usr/sbin/{tool}-{node.network.backend}")

    # The real machine may have a user with this name.
    node.exec("sed", "-i", f"/^{USER}:/d", "/etc/passwd", "/etc/shadow")
    node.exec("useradd", "--create-home", "--no-user-group", "--password=*", "--shell=/bin/bash", USER)
    node.write(f"/etc/sudoers.d/{USER}", f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
    node.write(f"/etc/ssh/authorized_keys/{USER}", (ssh_folder / "id_ed25519.pub").read_text())

    node.exec("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/run/host_key")
    with open(ssh_folder / "known_hosts", "a", encoding="utf-8") as known_hosts:
        known_hosts.write(f"{address} {node.exec('cat', '/run/host_key.pub')}")
    node.write("/run/sshd_config", _SSHD)
    node.exec("/usr/sbin/sshd", "-f", "/run/sshd_config")


def add_kubelet_chains(node: Machine) -> None:
    """Create the chains of a kubelet on a node that has none."""
    for tool in ("iptables", "ip6tables"):
        for chain in ("KUBE-IPTABLES-HINT", "KUBE-KUBELET-CANARY"):
            node.exec(tool, "-t", "mangle", "-N", chain)
