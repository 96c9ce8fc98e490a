# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A followed node with systemd boots with its rules: after an upgrade of Python, and after the return to kube-proxy."""

from __future__ import annotations

import json
import re
import shlex
from contextlib import ExitStack

import pytest
import yaml
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, cluster_api
from support.harness.ansible_cli import run_ansible
from support.harness.first_steps import CALICO, PLAIN_FILES
from support.harness.fleet import TOP
from support.harness.node import node
from support.harness.playbooks import PlaybookRun, changed
from support.harness.systemd_machine import SITE, systemd_machine
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, kubernetes_node, running_pod, service

pytestmark = pytest.mark.slow

OWN, OUTSIDE, POD, FLOATING_POD, FLOATING_IP = "192.0.2.11", "192.0.2.1", "10.244.1.5", "10.244.1.6", "198.51.100.10"
KUBELET = """*filter
:KUBE-FIREWALL - [0:0]
:KUBE-KUBELET-CANARY - [0:0]
-A INPUT -j KUBE-FIREWALL
-A OUTPUT -j KUBE-FIREWALL
-A KUBE-FIREWALL ! -s 127.0.0.0/8 -d 127.0.0.0/8 -m comment --comment "block incoming localnet connections" \
-m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP
COMMIT
*mangle
:KUBE-IPTABLES-HINT - [0:0]
:KUBE-KUBELET-CANARY - [0:0]
COMMIT
"""


class BootedSite:
    """The manual's inventory without kube-proxy, a floating IP, pods on a bridge, and a cluster without Calico."""

    def __init__(self, stack, folder):
        self.folder = folder
        self.node, self.outside, self.pods = (stack.enter_context(node()) for _host in range(3))
        self.node.ip("link", "add", "cni0", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        for link, far, gateway, address in (("eth0", self.outside, OWN, OUTSIDE),
                                            ("veth0", self.pods, "10.244.1.1", POD)):
            self.node.ip("link", "add", link, "up", "type", "veth", "peer", "name", "eth0", "netns", far.name)
            self.node.ip("address", "add", f"{gateway}/24", "dev", link.replace("veth", "cni"))
            far.ip("address", "add", f"{address}/24", "dev", "eth0")
            far.ip("link", "set", "eth0", "up")
            far.ip("route", "add", "default", "via", gateway)
        self.pods.ip("address", "add", f"{FLOATING_POD}/24", "dev", "eth0")
        self.node.ip("link", "set", "veth0", "master", "cni0")
        self.node.ip("route", "add", "default", "via", OUTSIDE)
        self.node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        self.api = stack.enter_context(cluster_api(self.node, folder / "pki"))
        self.api.paths = {path: kind for path, kind in self.api.paths.items() if "calico" not in path}
        self.export(POD)
        disk = folder / "node1.disk"
        for path in ("var/lib", "etc/systemd/system/service.d"):
            (disk / path).mkdir(parents=True)
        (disk / "etc/systemd/system/service.d/site.conf").write_text(f"[Service]\nEnvironment=PYTHONPATH={SITE}\n")
        self.python = disk / "var/lib/python3.13"
        self.python.symlink_to("/usr/bin/python3")
        self._power = stack.enter_context(ExitStack())
        self.boot()
        wait_until(lambda: not self.node.ip("address", "show", "tentative"), "the node has its addresses")

    def boot(self):
        self._power.close()
        self.node.exec("nft", "flush", "ruleset")
        wait_until(lambda: self.node.status("ipset", "destroy") == 0, "the sets are gone")
        self.node.load("ipv4", KUBELET)
        self.machine = self._power.enter_context(systemd_machine("node1", self.node, self.folder))
        inventory = yaml.safe_load(PLAIN_FILES["inventory.yml"])
        inventory["nodes"]["hosts"] = {"node1": {
            **yaml.safe_load(CALICO.text),
            **self.machine.host_variables(), "ansible_python_interpreter": "/var/lib/python3.13",
            "ansible_pipelining": True, "ansible_become": False, "node_prerequisites": False,
            "calico_nat_floating_ip_mappings": [{"external": FLOATING_IP, "internal": FLOATING_POD}],
            "follow_kubeconfig": str(self.folder / "pki/kubeconfig"), "follow_token": TOKEN,
            "follow_check_credentials": False, "persistence_heal_interval": 3600}}
        (self.folder / "inventory.yml").write_text(json.dumps(inventory))

    def export(self, address):
        dns = [service("kube-dns"), endpoint_slice(address, service_name="kube-dns")]
        for item in dns:
            item["metadata"]["namespace"] = "kube-system"
        self.api.put({**kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": OWN}]),
                      "spec": {"podCIDRs": ["10.244.1.0/24"]}}, *dns)
        (self.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": [*self.api.objects.values()]}))

    def move_pod(self, address):
        self.export(address)
        wait_until(lambda: f"{address}:" in self.node.save("ipv4"), "the node follows the cluster")

    def play(self, *roles, tasks=(), **variables):
        (self.folder / "site.yml").write_text(json.dumps([{
            "hosts": "nodes", "gather_facts": False, "roles": [f"metal.nodenet.{role}" for role in roles],
            "tasks": tasks}]))
        return drive(self.folder, "site.yml", **variables).ok()

    def check_packets(self):
        with self.outside.listen(OUTSIDE, 80) as server, self.pods.connect(OUTSIDE, 80), server.accept()[0] as peer:
            assert peer.getpeername()[0] == OWN, self.machine.log
        with self.pods.listen(FLOATING_POD, 80):
            self.outside.connect(FLOATING_IP, 80).close()


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield BootedSite(stack, tmp_path)


def test_all_units_work_after_their_python_is_gone(site):
    site.play("node", "follow", tasks=[{"metal.nodenet.commit_guard": {"state": "armed", "run_id": "run-1"}}])
    site.python.unlink()
    site.boot()
    assert site.machine.exec("systemctl", "--failed", "--no-legend") == "", site.machine.log
    assert not (site.machine.root / "var/lib/nodenet/guard/armed.json").exists()
    site.check_packets()
    site.move_pod("10.244.1.11")
    site.machine.exec("systemctl", "stop", "nodenet-follow")
    site.node.exec("nft", "flush", "ruleset")
    site.machine.exec("systemctl", "start", "nodenet-heal")
    site.check_packets()


def test_a_guard_rolls_back_after_its_python_is_gone(site):
    site.play(tasks=[{"metal.nodenet.commit_guard": {"state": "armed", "run_id": "run-1", "timeout": 10}}])
    site.python.unlink()
    site.machine.exec("systemctl", "daemon-reload")
    wait_until(lambda: not (site.machine.root / "var/lib/nodenet/guard/armed.json").exists(), "the rollback", 60)


def test_the_unit_lets_the_follower_find_a_pod_and_announce_it_and_remove_leaves_nothing(site):
    announced, address = "192.0.2.25", "10.244.1.25"
    variables = {"node_egress": [{"from": "mail/*", "to": ["203.0.113.0/24"], "address": "keep"}],
                 "calico_nat_floating_ip_mappings": [
                     {"external": announced, "endpoint": "mail/smtp-0", "announce": True, "ports": [25]}]}
    site.api.put(running_pod("mail/smtp-0", "node2", "10.244.2.25"))
    site.export(POD)
    site.machine.exec("mkdir", "-p", "/var/lib/cni/results", "/var/log/pods")
    site.play("node", "follow", **variables)
    site.outside.ip("neigh", "add", announced, "dev", "eth0", "lladdr", "02:00:00:00:00:99", "nud", "stale")
    site.machine.exec("sh", "-ec", "ip netns add mail; ip link add veth25 up master cni0 type veth peer eth0 netns mail"
                                   f"; ip -n mail address add {address}/24 dev eth0")
    site.machine.exec("sh", "-c", 'echo "$0" >/var/lib/cni/results/mail-eth0', json.dumps({
        "kind": "cniCacheV1", "containerId": "mail", "ifName": "eth0",
        "cniArgs": [["K8S_POD_NAMESPACE", "mail"], ["K8S_POD_NAME", "smtp-0"], ["K8S_POD_UID", "mail"]],
        "result": {"interfaces": [{"name": "eth0", "sandbox": "/run/netns/mail"}],
                   "ips": [{"address": f"{address}/24"}]}}))
    wait_until(lambda: f"saddr {address} ip daddr 203.0.113.0/24" in site.node.exec("nft", "list", "ruleset"),
               "the pod has its entry")
    wait_until(lambda: "00:99" not in site.outside.ip("neigh", "show", announced), "the router is told")
    site.machine.exec("cp", "/bin/sleep", "/var/lib/calico-node")
    site.machine.exec("systemd-run", "/var/lib/calico-node", "600")
    drive(site.folder, "metal.nodenet.remove", **variables).ok()
    assert "nodenet" not in site.node.exec("nft", "list", "tables")
    assert site.node.ip("neigh", "show", "proxy") == site.node.ip("route", "show", "table", "all", announced) == ""
    assert not re.search("egress|announce", site.machine.exec("ls", "/run/nodenet"))


@pytest.mark.play
def test_a_node_that_returns_to_kube_proxy_restores_all_but_the_services(site):
    site.play("node", "follow")
    site.node.add_interface("veth1", ["fe80::11/64"])
    site.node.ip("link", "set", "veth1", "master", "cni0")
    site.node.ip("link", "set", "veth1-far", "netns", site.pods.name)
    site.move_pod("10.244.1.11")
    moved = site.play("node")
    assert changed(moved) == {"node1": 0} and "outdated" not in moved.text, moved.text

    section = (TOP / "docs/follow.md").read_text().partition("\n## Back to kube-proxy\n")[2].replace("\\\n", "")
    commands = re.findall(r"```\n(.*?)```", section, re.DOTALL)[1]
    before = site.node.saves()
    site.machine.exec("cp", "/bin/sleep", "/var/lib/kube-proxy")
    site.machine.exec("systemd-run", "/var/lib/kube-proxy", "600")
    for command in commands.strip().splitlines():
        done = run_ansible(*shlex.split(command), folder=site.folder)
        PlaybookRun(done.returncode, done.stdout, done.stderr).ok()
    site.play("node", node_kube_nat=False)
    assert site.node.saves() == before
    site.boot()
    site.check_packets()
    assert "KUBE-SERVICES" not in site.node.save("ipv4")


def test_a_follower_without_persistence_has_the_unit_of_the_filter(site):
    variables = {"node_persistence": False, "node_remember": True, "node_ingress": [{"ports": [9100], "allow": []}]}
    site.play("node", "follow", **variables)
    assert not site.play("node", "follow", **variables).changed()
    site.boot()
    wait_until(lambda: re.search("ingress_filter: (restored|nothing was missing)", site.machine.log), "it runs", 30)
    assert site.machine.exec("systemctl", "is-enabled", "nodenet-filter").strip() == "enabled"
    site.play("follow", follow_state="absent")
    assert not [*(site.machine.root / "etc/systemd/system").rglob("nodenet*")]
