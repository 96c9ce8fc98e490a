# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A forbidden client connects every 20 ms while a node with systemd boots, and while its firewall is reloaded.

``nftables.service`` and ufw are Debian's. Both let everybody in, so only the ingress filter keeps the client out.
"""

from __future__ import annotations

import errno
import json
import shutil
import socket
import sys
import threading
import time
from collections import deque
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
from lab.pages import section_of
from support.harness.node import node
from support.harness.playbooks import run_playbook
from support.harness.systemd_machine import SITE, systemd_machine
from support.harness.waiting import wait_until

#: Each has an IPv4 and an IPv6 address.
OWN, OFFICE, STRANGER, OTHER_NODE = ((f"192.0.2.{number}", f"2001:db8::{number}") for number in (11, 20, 30, 40))
PORT, MAC, ROUNDS = 10250, "02:00:00:00:00:11", 5
UNPACKED = Path(sys.prefix) / "lab"
ADDRESSES = "; ".join(f"ip address add {address}/{length} dev eth0 nodad"
                      for address, length in zip(OWN, (24, 64), strict=True))
#: The wait for the network is as slow as DHCP can be. The other rules are restored only after it.
UNITS = {
    "network-pre.target": "[Unit]\n",
    "networking.service": "[Unit]\nDefaultDependencies=no\nAfter=network-pre.target\nBefore=network-online.target\n"
                          "[Service]\nType=oneshot\nRemainAfterExit=yes\n"
                          f"ExecStart=/bin/sh -ec '{ADDRESSES}; sleep 2'\n"}
#: A filter that does not wait for this firewall loses its rules.
SLOW_START = "[Service]\nExecStartPre=/bin/sleep 1\n"


def new_socket(host, address):
    return host.new_socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_STREAM)


class Knocker:
    """Opens a connection in each family every 20 ms, and gives each half a second."""

    def __init__(self, outside):
        self._outside, self._stopped = outside, threading.Event()
        self.attempts, self.resets, self.connections = 0, 0, []

    @contextmanager
    def knocking(self):
        thread = threading.Thread(target=self._run)
        thread.start()
        try:
            yield self
        finally:
            self._stopped.set()
            thread.join()

    def _run(self):
        waiting, next_time = deque(), time.monotonic()
        while not self._stopped.wait((next_time := next_time + 0.02) - time.monotonic()):
            for source, address in zip(STRANGER, OWN, strict=True):
                client = new_socket(self._outside, source)
                client.setblocking(False)
                client.bind((source, 0))
                waiting.append(client)
                self.resets += client.connect_ex((address, PORT)) == errno.ECONNREFUSED
            while len(waiting) > 50:
                self._judge(waiting.popleft())
        for client in waiting:
            self._judge(client)

    def _judge(self, client):
        self.attempts += 1
        self.resets += client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) in (errno.ECONNREFUSED, errno.ECONNRESET)
        try:
            client.getpeername()
            self.connections.append(client)
        except OSError:
            client.close()


class BootingNode:
    """Its server listens all the time. Its addresses come from a unit after ``network-pre.target``."""

    def __init__(self, stack, folder):
        self.folder, self.units = folder, folder / "node1.disk/etc/systemd/system"
        self.host, self.outside = stack.enter_context(node()), stack.enter_context(node())
        self.host.ip("link", "add", "eth0", "address", MAC, "up", "type", "veth", "peer", "name", "eth0",
                     "netns", self.outside.name)
        self.outside.ip("link", "set", "eth0", "up")
        for address in (*OFFICE, *STRANGER, *OTHER_NODE):
            self.outside.ip("address", "add", f"{address}/{64 if ':' in address else 24}", "dev", "eth0", "nodad")
        for address in OWN:
            self.outside.ip("neighbour", "replace", address, "lladdr", MAC, "dev", "eth0")
        self.server = stack.enter_context(new_socket(self.host, "::"))
        self.server.bind(("::", PORT))
        self.server.listen(4096)
        for path in (folder / "node1.disk/var/lib", self.units / "service.d", self.units / "multi-user.target.wants"):
            path.mkdir(parents=True)
        (self.units / "service.d/site.conf").write_text(f"[Service]\nEnvironment=PYTHONPATH={SITE}\n")
        for name, text in UNITS.items():
            self.add_unit(name, text)
        self._power = stack.enter_context(ExitStack())

    def add_unit(self, name, text):
        (self.units / name).write_text(text)
        if name.endswith(".service"):
            (self.units / "multi-user.target.wants" / name).symlink_to(f"../{name}")

    def add_nftables(self):
        self.add_unit("nftables.service", Path("/lib/systemd/system/nftables.service").read_text() + SLOW_START)

    def add_ufw(self):
        """The package is only unpacked, so its files get a root of their own."""
        root = self.folder / "ufw"
        for path in ("etc/ufw", "lib/ufw"):
            shutil.copytree(UNPACKED / path, root / path)
        shutil.copytree(UNPACKED / "usr/share/ufw/iptables", root / "etc/ufw", dirs_exist_ok=True)
        (root / "etc/ufw/ufw.conf").write_text("ENABLED=yes\nLOGLEVEL=off\n")
        (root / "etc/default").mkdir()
        (root / "etc/default/ufw").write_text((UNPACKED / "etc/default/ufw").read_text()
                                              + 'DEFAULT_INPUT_POLICY="ACCEPT"\nIPT_SYSCTL=\n')
        command = f"{root}/lib/ufw/ufw-init --rootdir {root} --datadir {root}"
        unit = (UNPACKED / "lib/systemd/system/ufw.service").read_text()
        self.add_unit("ufw.service", unit.replace("/lib/ufw/ufw-init", command) + SLOW_START)

    def switch_off(self):
        self._power.close()
        self.host.ip("address", "flush", "dev", "eth0", "scope", "global")
        self.host.exec("nft", "flush ruleset")
        self.host.exec("conntrack", "--flush")

    def switch_on(self, failing=()):
        self.machine = self._power.enter_context(systemd_machine("node1", self.host, self.folder))
        # This also renews the script with which Ansible enters the machine.
        self._variables = self.machine.host_variables()
        failed = self.machine.exec("systemctl", "--failed", "--no-legend", "--plain").splitlines()
        assert [line.split()[0] for line in failed] == [*failing], self.machine.log

    def write_filter(self):
        other = {"kind": "Node", "metadata": {"name": "node2"}, "spec": {"podCIDRs": ["10.244.2.0/24"]},
                 "status": {"addresses": [{"type": "InternalIP", "address": address} for address in OTHER_NODE]}}
        own = {**other, "metadata": {"name": "node1"}, "spec": {"podCIDRs": ["10.244.1.0/24"]},
               "status": {"addresses": [{"type": "InternalIP", "address": address} for address in OWN]}}
        (self.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": [own, other]}))
        (self.folder / "site.yml").write_text("[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.node]}]")
        (self.folder / "inventory.yml").write_text(json.dumps({"nodes": {"hosts": {"node1": {
            **self._variables, "ansible_pipelining": True, "ansible_become": False,
            "node_prerequisites": False, "node_cluster": "cluster.json", "node_kube_nat": False,
            "node_ingress": [{"ports": [PORT], "allow": OFFICE}]}}}}))
        run_playbook(self.folder, "site.yml").ok()

    def connect(self, sources):
        """Return a connection in each family."""
        clients = []
        for source, address in zip(sources, OWN, strict=True):
            clients.append(client := new_socket(self.outside, source))
            client.settimeout(10)
            client.bind((source, 0))
            client.connect((address, PORT))
        return clients

    def assert_allowed_clients_get_in(self):
        for client in (*self.connect(OFFICE), *self.connect(OTHER_NODE)):
            client.close()

    def sources_that_reach_the_server(self, clients):
        """Send on these connections, and close them."""
        self.server.setblocking(False)
        with ExitStack() as stack:
            served = []
            with suppress(BlockingIOError):
                while True:
                    served.append(self.server.accept())
                    stack.enter_context(served[-1][0])
            for client in map(stack.enter_context, clients):
                with suppress(OSError):
                    client.send(b"x")
            time.sleep(1)
            sources = set()
            for connection, peer in served:
                with suppress(OSError):
                    if connection.recv(1, socket.MSG_DONTWAIT):
                        sources.add(peer[0].removeprefix("::ffff:"))
            return sources


@pytest.fixture
def booting(tmp_path):
    with ExitStack() as stack:
        yield BootingNode(stack, tmp_path)


@pytest.mark.parametrize("firewall", ["none", "nftables", "ufw"])
def test_a_forbidden_client_gets_no_answer_during_a_boot(booting, firewall):
    if firewall != "none":
        getattr(booting, f"add_{firewall}")()
    booting.switch_on()
    booting.write_filter()
    for _boot in range(ROUNDS):
        booting.switch_off()
        with Knocker(booting.outside).knocking() as knocker:
            booting.switch_on()
            booting.assert_allowed_clients_get_in()
        print(f"{firewall}: {knocker.attempts} attempts, {len(knocker.connections)} connections")
        assert knocker.attempts > 100 and (knocker.connections, knocker.resets) == ([], 0), booting.machine.log
    sign = {"none": "nodenet", "nftables": "table inet filter", "ufw": "ufw-before-input"}[firewall]
    assert sign in booting.host.exec("nft", "list", "ruleset")


def test_a_forbidden_client_keeps_no_connection_from_a_reload(booting):
    booting.add_nftables()
    booting.switch_on()
    booting.write_filter()
    answers = 0
    for _reload in range(ROUNDS):
        allowed = booting.connect(OFFICE)
        with Knocker(booting.outside).knocking() as knocker:
            booting.machine.exec("systemctl", "reload", "nftables.service")
            time.sleep(2)
        print(f"{knocker.attempts} attempts, {knocker.resets} reset connections, {len(knocker.connections)} others")
        answers += knocker.resets + len(knocker.connections)
        assert booting.sources_that_reach_the_server([*allowed, *knocker.connections]) == {*OFFICE}, booting.machine.log
    assert answers, "no reload has opened the port"


def test_a_node_boots_with_a_firewall_that_waits_for_the_network(booting):
    booting.add_unit("nftables.service", "[Unit]\nWants=network-online.target\nAfter=network-online.target\n"
                                         "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n")
    booting.switch_on()
    booting.write_filter()
    booting.switch_off()
    with Knocker(booting.outside).knocking() as knocker:
        booting.switch_on()
        booting.machine.exec("systemctl", "is-active", "nftables.service")
        booting.assert_allowed_clients_get_in()
    assert (knocker.connections, knocker.resets) == ([], 0)


def test_the_network_starts_although_the_filter_hangs(booting):
    booting.switch_on()
    booting.write_filter()
    booting.switch_off()
    (booting.units / "nodenet-filter.service.d").mkdir()
    (booting.units / "nodenet-filter.service.d/hang.conf").write_text(
        "[Service]\nExecStartPre=/bin/sleep 999\nTimeoutStartSec=2s\n")
    booting.switch_on(failing=["nodenet-filter.service"])
    booting.assert_allowed_clients_get_in()
    wait_until(lambda: "nodenet" in booting.host.exec("nft", "list", "tables"), "the later unit loads the filter")


def test_an_opened_filter_fails_the_audit_until_the_next_run(booting):
    booting.switch_on()
    booting.write_filter()
    booting.machine.exec("sh", "-ec", section_of("ingress.md", "If you are locked out").split("```")[1][len("sh"):])
    for _boot in range(2):
        booting.machine.exec("systemctl", "start", "nodenet-heal.service")
        time.sleep(2)
        assert booting.sources_that_reach_the_server(booting.connect(STRANGER)) == {*STRANGER}
        booting.switch_off()
        booting.switch_on()
    run_playbook(booting.folder, "metal.nodenet.verify", nodenet_dir="reports").failed("port-open")
    assert run_playbook(booting.folder, "site.yml").ok().changed()
    booting.host.exec("nft", "flush ruleset")
    wait_until(lambda: "nodenet" in booting.host.exec("nft", "list", "tables"), "the service keeps the filter", 10)
