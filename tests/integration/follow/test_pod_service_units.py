# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Entries follow their pods under a real systemd: by their own service, by healing, and by the role ``follow``."""

from __future__ import annotations

import json
import shutil
import socket
from contextlib import ExitStack, suppress

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import run_in
from support.drivers.role import drive
from support.fakes.cluster_api import HOST, PORT, TOKEN, cluster_api
from support.harness.fleet import TOP
from support.harness.node import node
from support.harness.playbooks import changed
from support.harness.systemd_machine import SITE, systemd_machine
from support.harness.waiting import wait_until

pytestmark = pytest.mark.slow

OWN, FLOATING_IP, BILLING, ROUTER = "192.0.2.11", "192.0.2.25", "192.0.2.31", "192.0.2.254"
PODS, FOLLOW = "nodenet-pods.service", "nodenet-follow.service"
ENTRIES = {"calico_nat_floating_ip_mappings": [{"external": FLOATING_IP, "endpoint": "mail/smtp-0", "announce": True,
                                                "outgoing": True, "ports": [25]}],
           "node_egress": [{"from": "billing/*", "address": BILLING}]}
#: It notes which service follows the pods when the first one could start.
KUBELET = f"""\
[Service]
Type=oneshot
ExecStart=-/bin/sh -c 'systemctl is-active {PODS} {FOLLOW} >/run/at-start; ls /run/nodenet >/run/files-at-start'
ExecStart=/bin/mkdir -p /var/log/pods
"""


class PodSite:
    """A node without an export of its cluster, and a router that has no route to the pods."""

    def __init__(self, stack, folder):
        self.folder = folder
        disk = folder / "node1.disk"
        units = disk / "etc/systemd/system"
        for path in (disk / "var/lib", units / "service.d", units / "multi-user.target.wants"):
            path.mkdir(parents=True)
        (units / "service.d/site.conf").write_text(f"[Service]\nEnvironment=PYTHONPATH={SITE}\n")
        (units / "kubelet.service").write_text(KUBELET)
        (units / "multi-user.target.wants/kubelet.service").symlink_to("../kubelet.service")
        shutil.copy(TOP / "tests/support/fakes/systemd_pod.sh", disk / "var/lib")
        (folder / "site.yml").write_text("[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.node]}]")
        self.power = stack.enter_context(ExitStack())
        self.boot()

    def boot(self, has_silent_api=False):
        """Start the machine with its disk, but with a new network and no pods."""
        self.power.close()
        self.node, self.router = (self.power.enter_context(node()) for _host in range(2))
        self.node.ip("link", "add", "eth0", "up", "type", "veth", "peer", "name", "eth0", "netns", self.router.name)
        for host, address in ((self.node, OWN), (self.node, BILLING), (self.router, ROUTER)):
            host.ip("address", "add", f"{address}/24", "dev", "eth0")
        self.router.ip("link", "set", "eth0", "up")
        self.node.ip("route", "add", "default", "via", ROUTER)
        self.node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        if has_silent_api:
            self.power.enter_context(self.node.listen(HOST, PORT))
        self.machine = self.power.enter_context(systemd_machine("node1", self.node, self.folder))
        self._sandboxes = {}
        (self.folder / "inventory.yml").write_text(json.dumps({"nodes": {"hosts": {"node1": {
            **self.machine.host_variables(), **ENTRIES, "node_pod_networks": ["10.244.0.0/16"],
            "ansible_pipelining": True, "ansible_become": False, "node_prerequisites": False,
            "persistence_heal_interval": 3600, "follow_kubeconfig": str(self.folder / "pki/kubeconfig"),
            "follow_token": TOKEN, "follow_check_credentials": False}}}}))

    def play(self, playbook="site.yml", *options, **variables):
        return drive(self.folder, playbook, *options, **variables).ok()

    def start_pod(self, name, address, source="cache"):
        self._sandboxes[name] = self._script(source, *name.split("/"), address).strip()

    def end_pod(self, name):
        self._script("end", *name.split("/"))

    def _script(self, *words):
        return self.machine.exec("sh", "/var/lib/systemd_pod.sh", *words)

    def _socket_of(self, name):
        with open(self.machine.root / "run/netns" / self._sandboxes[name], "rb") as namespace:
            return run_in(namespace.fileno(), socket.socket)

    def seen_as(self, name):
        """Return the source of a pod's connection at the router; None if it gets no reply."""
        with self.router.listen(ROUTER, 80) as server, self._socket_of(name) as client, suppress(TimeoutError):
            client.settimeout(0.3)
            client.connect((ROUTER, 80))
            with server.accept()[0] as connection:
                return connection.getpeername()[0]
        return None

    def wait_for_source(self, name, address):
        try:
            wait_until(lambda: self.seen_as(name) == address, f"{name} is seen as {address}", 30)
        finally:
            print(self.machine.log)

    def check_new_pods(self):
        """Start the pods of both entries, and give their addresses to other pods afterwards."""
        for name, address, source, seen in (("mail/smtp-0", "10.244.1.25", "cache", FLOATING_IP),
                                            ("billing/job", "10.244.1.31", "logs", BILLING)):
            self.start_pod(name, address, source)
            self.wait_for_source(name, seen)
            if seen == FLOATING_IP:
                with self._socket_of(name) as server:
                    server.bind((address, 25))
                    server.listen()
                    wait_until(lambda: FLOATING_IP in self.node.ip("neigh", "show", "proxy"), "the announcement", 30)
                    self.router.connect(FLOATING_IP, 25).close()
            self.end_pod(name)
            self.start_pod("shop/app", address, source)
            self.wait_for_source("shop/app", None)
            self.end_pod("shop/app")

    def property_of(self, unit, name):
        return self.machine.exec("systemctl", "show", "--value", f"--property={name}", unit).strip()

    def has_pod_service(self):
        return self.property_of(PODS, "LoadState") != "not-found" or bool(self.node.pod_followers())

    def check_start_of_kubelet(self, unit):
        states = dict(zip((PODS, FOLLOW), (self.machine.root / "run/at-start").read_text().split()))
        assert states[unit] == "active", self.machine.log
        # A service writes this file after its first update.
        assert "pods-status" in (self.machine.root / "run/files-at-start").read_text()
        assert self.machine.exec("systemctl", "--failed", "--no-legend") == "", self.machine.log


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield PodSite(stack, tmp_path)


def test_the_service_survives_a_kill_and_a_reboot_and_remove_leaves_nothing(site):
    site.play()
    site.check_new_pods()

    killed = site.property_of(PODS, "MainPID")
    site.machine.exec("systemctl", "kill", "--signal=KILL", PODS)
    site.start_pod("billing/early", "10.244.1.25")
    site.wait_for_source("billing/early", BILLING)
    assert site.property_of(PODS, "MainPID") not in ("0", killed)
    killed = site.property_of(PODS, "MainPID")
    site.machine.exec("systemctl", "kill", "--signal=TERM", PODS)
    wait_until(lambda: site.property_of(PODS, "MainPID") not in ("0", killed), "the service has restarted", 30)
    # The cache of the CNI has had all pods so far.
    site.start_pod("billing/uncached", "10.244.1.27", "logs")
    site.wait_for_source("billing/uncached", BILLING)

    site.boot()
    site.check_start_of_kubelet(PODS)
    assert "10.244.1.25" not in site.node.exec("nft", "list", "ruleset")
    site.check_new_pods()

    site.play("metal.nodenet.remove")
    wait_until(lambda: not site.has_pod_service(), "the service has ended", 10)
    assert "nodenet" not in site.node.exec("nft", "list", "ruleset")
    assert site.machine.exec("find", "/var/lib", "/etc/systemd", "/run/systemd/transient", "-name", "nodenet*") == ""
    assert site.machine.exec("find", "/run/nodenet", "-name", "*pods*", "-size", "+0") == ""


def test_check_mode_starts_nothing_and_the_service_ends_with_the_last_entry(site):
    site.play("site.yml", "--check")
    assert not site.has_pod_service()
    site.play()
    process = site.property_of(PODS, "MainPID")
    site.start_pod("billing/job", "10.244.1.31")
    assert changed(site.play()) == {"node1": 0}
    site.play(calico_nat_floating_ip_mappings=[])
    assert site.property_of(PODS, "MainPID") == process != "0"
    site.end_pod("billing/job")
    site.play(calico_nat_floating_ip_mappings=[], node_egress=[])
    wait_until(lambda: not site.has_pod_service(), "the service has ended", 10)
    site.boot()
    assert not site.has_pod_service()


def test_healing_finds_the_pods_and_starts_a_stopped_service(site):
    site.play()
    site.machine.exec("systemctl", "stop", PODS)
    site.start_pod("mail/smtp-0", "10.244.1.25")
    site.start_pod("billing/job", "10.244.1.31", "logs")
    assert site.seen_as("billing/job") is None
    site.machine.exec("systemctl", "start", "nodenet-heal")
    assert [site.seen_as(name) for name in ("mail/smtp-0", "billing/job")] == [FLOATING_IP, BILLING]
    assert site.property_of(PODS, "ActiveState") == "active"
    site.machine.exec("systemctl", "stop", PODS)
    assert changed(site.play("site.yml", "--check")) == {"node1": 1}
    assert not site.has_pod_service()
    site.play()
    assert site.property_of(PODS, "ActiveState") == "active"


def test_the_follower_takes_the_pods_over_needs_no_api_for_them_and_gives_them_back(site):
    site.play()
    site.power.enter_context(cluster_api(site.node, site.folder / "pki"))
    site.play("metal.nodenet.follow", follow_service_manager="none")
    site.check_new_pods()
    site.play("metal.nodenet.follow")
    wait_until(lambda: not site.has_pod_service(), "the service for pods has ended", 10)
    site.check_new_pods()
    assert "pods-status" in site.machine.exec("ls", "/run/nodenet")

    site.boot(has_silent_api=True)
    site.check_start_of_kubelet(FOLLOW)
    wait_until(lambda: not site.has_pod_service(), "the service for pods has ended", 10)
    site.check_new_pods()

    site.machine.exec("systemctl", "stop", FOLLOW)
    site.check_new_pods()
    site.machine.exec("systemctl", "start", FOLLOW)
    wait_until(lambda: not site.has_pod_service(), "the service for pods has ended", 10)

    site.play("metal.nodenet.follow", follow_state="absent")
    assert site.property_of(PODS, "ActiveState") == "active"
    site.check_new_pods()
