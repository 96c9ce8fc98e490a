# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of ``node_ingress`` after a reboot, under a real systemd."""

from __future__ import annotations

import json
import socket
from contextlib import ExitStack, contextmanager, suppress

import pytest
from support.drivers.role import drive
from support.harness.node import node
from support.harness.systemd_machine import SITE, systemd_machine
from support.harness.waiting import wait_until

pytestmark = pytest.mark.slow

#: Each has an IPv4 and an IPv6 address.
OWN, OFFICE, STRANGER = ((f"192.0.2.{number}", f"2001:db8::{number}") for number in (11, 20, 30))
PORT = 10250
UNITS = {
    # It notes the rules with which the kubelet would start.
    "kubelet.service": "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'nft list ruleset >/run/at-start'\n",
    # A firewall flushes at boot. It is slow, so a restore that does not wait for it loses its rules.
    "nftables.service": "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'sleep 2; nft flush ruleset'\n",
}


def install_units(folder):
    units = folder / "node1.disk/etc/systemd/system"
    for path in (folder / "node1.disk/var/lib", units / "service.d", units / "multi-user.target.wants"):
        path.mkdir(parents=True)
    (units / "service.d/site.conf").write_text(f"[Service]\nEnvironment=PYTHONPATH={SITE}\n")
    for name, text in UNITS.items():
        (units / name).write_text(text)
        (units / "multi-user.target.wants" / name).symlink_to(f"../{name}")


@contextmanager
def booted(folder):
    """Start the machine with its disk, in a new network. Yield it and the host of the clients."""
    with node() as host, node() as outside, ExitStack() as stack:
        host.ip("link", "add", "eth0", "up", "type", "veth", "peer", "name", "eth0", "netns", outside.name)
        outside.ip("link", "set", "eth0", "up")
        for owner, addresses in ((host, OWN), (outside, OFFICE), (outside, STRANGER)):
            for address, length in zip(addresses, (24, 64), strict=True):
                owner.ip("address", "add", f"{address}/{length}", "dev", "eth0", "nodad")
        server = stack.enter_context(host.new_socket(socket.AF_INET6, socket.SOCK_STREAM))
        server.bind(("::", PORT))
        server.listen(1024)
        yield stack.enter_context(systemd_machine("node1", host, folder)), outside


def count_connections(outside, sources, seconds):
    """Connect once in each family, and return how many connections work."""
    count = 0
    for family, source, address in zip((socket.AF_INET, socket.AF_INET6), sources, OWN, strict=True):
        with outside.new_socket(family, socket.SOCK_STREAM) as client, suppress(TimeoutError):
            client.bind((source, 0))
            client.settimeout(seconds)
            client.connect((address, PORT))
            count += 1
    return count


def test_the_table_is_there_before_the_kubelet_and_is_watched_again(tmp_path):
    install_units(tmp_path)
    (tmp_path / "site.yml").write_text("[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.node]}]")
    with booted(tmp_path) as (machine, outside):
        assert count_connections(outside, STRANGER, 10) == 2
        (tmp_path / "inventory.yml").write_text(json.dumps({"nodes": {"hosts": {"node1": {
            **machine.host_variables(), "ansible_pipelining": True, "ansible_become": False,
            "node_prerequisites": False, "persistence_heal_interval": 3600,
            "node_ingress": [{"ports": [PORT], "allow": OFFICE}]}}}}))
        drive(tmp_path, "site.yml").ok()
        tables = [machine.exec("nft", "list", "table", family, "nodenet") for family in ("ip", "ip6")]

    with booted(tmp_path) as (machine, outside):
        at_start = (machine.root / "run/at-start").read_text()
        assert all(table in at_start for table in tables), machine.log
        assert machine.exec("systemctl", "--failed", "--no-legend") == "", machine.log
        assert count_connections(outside, OFFICE, 10) == 2
        assert count_connections(outside, STRANGER, 0.5) == 0

        machine.exec("systemctl", "start", "nftables.service")
        wait_until(lambda: count_connections(outside, STRANGER, 0.5) == 0, "the port is closed again", 10)
        assert count_connections(outside, OFFICE, 10) == 2
