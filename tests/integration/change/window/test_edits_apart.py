# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An edit is judged and undone apart from what the cluster does, through the role and with real pods.

``NODENET_EDIT_ROUNDS=100`` runs that many rounds, and ``NODENET_EDIT_FIRST`` is the first seed.
"""

from __future__ import annotations

import copy
import os
import random
import re
import shlex
import subprocess
import sys
from itertools import count

import pytest
from fuzz.budget import sample_size
from support.fakes.kubelet import Kubelet
from support.harness.node import node
from support.harness.waiting import wait_until
from support.networks.small_fleet import SmallFleet
from support.samples.builders import endpoint, endpoint_slice, running_pod, service

FIRST = int(os.environ.get("NODENET_EDIT_FIRST", "0"))
ROUNDS = int(os.environ.get("NODENET_EDIT_ROUNDS", sample_size(1, 100)))
MAIL = {"external": "198.51.100.25", "endpoint": "default/smtp-0"}
BILLING = {"from": "default/billing", "to": ["203.0.113.10/32"], "address": "192.0.2.21"}
BOTH = ("node1", "node2")
POOL = {"cidr": "10.244.0.0/16", "masquerade": True}
SERVICES = {"node_cluster": "cluster.json", "node_families": ["ipv4"], "node_prerequisites": False,
            "persistence_units": "never", "node_probe_expectations": False}
ALL_MODULES = {**SERVICES, "calico_nat_masq_pools": [POOL], "calico_nat_floating_ip_mappings": [MAIL],
               "node_egress": [BILLING]}
#: Each edit, and whether it is refused.
EDITS = {
    "misspelled pod": ({"calico_nat_floating_ip_mappings": [{**MAIL, "endpoint": "default/smpt-0"}],
                        "calico_nat_floating_ip_allow_empty": True}, True),
    "masquerade all": ({"kube_nat_masquerade_all": True}, False),
    "no egress": ({"node_egress": []}, True),
    "nat ports": ({"calico_nat_masq_nat_port_range": "40000:50000"}, False),
    "no node ports": ({"kube_nat_nodeport_addresses": ["198.18.0.0/24"]}, True),
    "second floating IP": ({"calico_nat_floating_ip_mappings": [MAIL, {"external": "198.51.100.26",
                                                                       "endpoint": "default/billing"}]}, False),
    "no floating IP": ({"calico_nat_floating_ip_mappings": []}, True),
    "unused range": ({"calico_nat_service_loop_block_cidrs": ["10.96.0.0/16"]}, False),
    "no masquerading": ({"calico_nat_masq_pools": [{**POOL, "masquerade": False}]}, True),
    "nftables": ({"kube_nat_mode": "nftables"}, True)}

pytestmark = pytest.mark.slow


class Site:
    """Two nodes, of which only node1 has pods of entries. ``managed``: those in the inventory."""

    def __init__(self, stack, folder, shows_names=True, managed=("node1",)):
        self.hosts = {f"node{number}": stack.enter_context(node()) for number in (1, 2)}
        self.fleet, self.shows_names = SmallFleet(folder, {name: self.hosts[name] for name in managed}), shows_names
        self.kubelets, self.pods, self.services = {}, {}, {"web": ["web-1", "web-2"]}
        self._numbers = count(10)
        for number, (name, host) in enumerate(self.hosts.items(), 1):
            host.add_interface("eth0", [f"192.0.2.1{number}/24", *(["192.0.2.21/24"] if number == 1 else [])])
            host.ip("route", "add", "default", "via", "192.0.2.1")
            host.ip("route", "add", f"10.244.{3 - number}.0/24", "via", f"192.0.2.1{3 - number}")
            host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
            self.kubelets[name] = Kubelet(host)
            stack.callback(self.kubelets[name].close)
        for name, host in (("web-1", "node1"), ("web-2", "node2"), ("smtp-0", "node1"), ("billing", "node1")):
            self.start(name, host)
        (folder / "site.yml").write_text("[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.node]}]")
        stack.callback(self.end_services)

    def end_services(self):
        for host in self.hosts.values():
            host.status("sh", "-c", f"ip netns pids {host.name} | grep -vx $$ | xargs -r kill")

    def start(self, name, host, address=None):
        address = address or f"10.244.{host[-1]}.{next(self._numbers)}"
        self.kubelets[host].start(f"default/{name}", address, shown=self.shows_names)
        self.pods[name] = host, address

    def end(self, name):
        host, address = self.pods.pop(name)
        self.kubelets[host].end(f"default/{name}")
        return host, address

    def restart(self, name, with_stranger=False):
        host, address = self.end(name)
        if with_stranger:
            self.start(f"stranger-{next(self._numbers)}", host, address)
        self.start(name, host)

    def change_cluster(self, chance):
        """Restart some pods, and create or delete a Service."""
        for name in chance.sample(["web-1", "web-2", "smtp-0", "billing"], chance.randint(1, 4)):
            self.restart(name, with_stranger=chance.random() < 0.4)
        if chance.random() < 0.5 and self.services.pop("cart", None):
            place = self.end("cart-1")
            if chance.random() < 0.5:
                self.start(f"stranger-{next(self._numbers)}", *place)
        elif "cart" not in self.services and chance.random() < 0.5:
            self.start("cart-1", chance.choice(list(self.hosts)))
            self.services["cart"] = ["cart-1"]

    def export(self):
        items = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"node{number}"},
                  "spec": {"podCIDRs": [f"10.244.{number}.0/24"]},
                  "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}}
                 for number in (1, 2)]
        for name, (host, address) in self.pods.items():
            items.append(running_pod(f"default/{name}", host, address))
            items[-1]["metadata"]["uid"] = f"{name}-{address}"
        for number, (name, pods) in enumerate(self.services.items()):
            ports = [{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080 + number}]
            items += [service(name, clusterIP=f"10.96.0.{10 + number}", type="NodePort", ports=ports),
                      endpoint_slice(*(endpoint(self.pods[pod][1], node=self.pods[pod][0]) for pod in pods),
                                     name=name, service_name=name)]
        self.fleet.write("cluster.json", {"apiVersion": "v1", "kind": "List", "items": items})

    def run(self, variables, *options):
        self.export()
        self.fleet.set_variables(**copy.deepcopy(variables))
        return self.fleet.run("site.yml", *options)

    def printed_undo(self):
        """Return the options of the command that the last write has printed."""
        words = shlex.split(self.fleet.read(".nodenet/result.json")["undo"][0]["command"])
        return words[words.index("metal.nodenet.rollback") + 1:]

    def undo(self, options=()):
        return self.fleet.playbook("rollback", *options)

    def changes_for(self, variables):
        """Return the lines of the diff that a review with the present cluster shows."""
        return re.findall(r"(?m)^[-+].*", self.run(variables, "--check", "--diff").ok().stdout)


def refused_names(run):
    """Return the option that accepts what a run has refused, and the subjects in it."""
    option = re.search(r"accept it with: -e '?(nodenet_accept=[^\s']+)", run.stdout)
    assert bool(option) == bool(run.code), run.text
    names = option[1].partition("=")[2].split(",") if option else []
    return ("-e", option[1]) if option else (), {name.partition("@")[0].removeprefix("default/cart") for name in names}


@pytest.mark.seeded
@pytest.mark.parametrize("seed", range(FIRST, FIRST + ROUNDS))
def test_an_edit_is_judged_and_undone_alone(stack, tmp_path, seed):
    chance = random.Random(seed)
    edit, is_refused = list(EDITS.values())[seed % len(EDITS)]
    site = Site(stack, tmp_path, shows_names=chance.random() < 0.5, managed=BOTH)
    old = {**ALL_MODULES, "kube_nat_mode": "iptables", "node_persistence": chance.random() < 0.7}
    new = {**old, **edit}
    site.run(old).ok()
    alone = refused_names(site.run(new, "--check"))[1]
    assert bool(alone) == is_refused
    site.change_cluster(chance)
    window = site.run(new)
    accept, with_cluster = refused_names(window)
    assert with_cluster - {""} == alone, window.stdout
    assert "drift" not in window.stdout
    if accept:
        site.run(new, *accept).ok()
    undo = site.printed_undo()
    for _night in range(chance.choice([0, 1, 1, 2, 3])):
        site.change_cluster(chance)
        assert "drift" not in site.run(new).ok().stdout
    site.undo(undo).ok()
    assert site.changes_for(old) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("has_record", [True, False])
def test_a_dropped_entry_is_refused_while_its_restarted_pod_has_no_rule(stack, tmp_path, has_record):
    site, old = Site(stack, tmp_path, shows_names=False), {**SERVICES, "calico_nat_floating_ip_mappings": [MAIL]}
    site.run(old).ok()
    site.restart("smtp-0")
    wait_until(lambda: MAIL["external"] not in site.fleet.saves()["node1"]["ipv4"], "the end of the rule")
    if not has_record:
        site.end_services()
        site.hosts["node1"].exec(sys.executable, "-c", (
            "from ansible_collections.metal.nodenet.plugins.module_utils.pods.records import write_pod_record\n"
            "write_pod_record('floating_ip', {})"))
    refused = site.run({**old, "calico_nat_floating_ip_mappings": []})
    assert refused_names(refused)[1] == {MAIL["external"]}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("shows_names", [True, False])
def test_a_missing_service_is_deleted_once_another_pod_has_its_endpoint(stack, tmp_path, shows_names):
    site = Site(stack, tmp_path, shows_names)
    site.services["mail"] = ["smtp-0"]
    site.run(SERVICES).ok()
    del site.services["mail"]
    assert refused_names(site.run(SERVICES, "--check"))[1] == {"default/mail"}
    site.start("stranger", *site.end("smtp-0"))
    site.run(SERVICES).ok()
    assert "default/mail" not in str(site.fleet.saves())


def test_a_later_edit_of_the_same_module_is_undone_first(stack, tmp_path):
    site, undos = Site(stack, tmp_path), []
    first = {**SERVICES, "kube_nat_masquerade_all": False, "kube_nat_masquerade_bit": 14}
    second = {**first, "kube_nat_masquerade_all": True}
    for variables in (first, second, {**second, "kube_nat_masquerade_bit": 13}):
        site.run(variables).ok()
        undos.append(site.printed_undo())
    site.undo(undos[1]).failed("has edited the same modules since", "first, then repeat this command")
    site.undo(undos[2]).ok()
    site.undo(undos[1]).ok()
    site.undo(["-e", "nodenet_rollback_run=last_per_node"]).ok()
    assert site.changes_for(first) == []


def test_an_undo_that_brings_old_endpoints_back_fails(stack, tmp_path):
    site = Site(stack, tmp_path, managed=BOTH)
    site.run(SERVICES).ok()
    old = site.fleet.saves(), site.pods["web-1"][1], site.pods["web-2"][1]
    site.restart("web-1", with_stranger=True)
    site.restart("web-2")
    site.run(SERVICES).ok()
    site.undo().failed("dead endpoints on node[1-2]")
    hosts = site.fleet.read(".nodenet/result.json")["hosts"]
    assert f"default/web leads to {old[1]}, which another pod has now" in hosts["node1"]["details"]
    assert f"default/web leads to {old[2]}, whose pod has ended" in hosts["node2"]["details"]
    assert site.fleet.saves() == old[0]


def test_a_pod_without_its_egress_address_fails_the_run_after_the_services_are_written(stack, tmp_path):
    site, variables = Site(stack, tmp_path, managed=BOTH), {**SERVICES, "node_egress": [BILLING]}
    site.run(variables).ok()
    site.end("billing")
    site.start("billing", "node2")
    site.restart("web-1")
    site.run(variables).failed("node2: all else is up to date, but an entry is left out. node_egress[0]: address")
    assert all(site.pods["web-1"][1] in saves["ipv4"] for saves in site.fleet.saves().values())
    edited = {**variables, "node_egress": [{**BILLING, "address": "192.0.2.22"}]}
    assert "all else is up to date" not in site.run(edited).failed("is not an address of this node").stdout


def open_connection(stack, site, client, address, port):
    """Let a client connect to web-1, and keep the connection."""
    server = site.kubelets["node1"].pods["default/web-1"]
    listen = "import socket, time; s = socket.create_server(('', 8080)); print(flush=True); time.sleep(300)"
    connect = listen.replace("create_server(('', 8080))", f"create_connection({address, port}, 9)")
    for host, code in ((server, listen), (client, connect)):
        process = stack.enter_context(subprocess.Popen(["ip", "netns", "exec", host.name, sys.executable, "-c", code],
                                                       stdout=subprocess.PIPE))
        stack.callback(process.kill)
        assert process.stdout.readline()


def test_remove_refuses_to_end_services_in_use(stack, tmp_path):
    site = Site(stack, tmp_path)
    site.services["web"] = ["web-1"]
    site.run(SERVICES).ok()
    written = site.fleet.saves()
    open_connection(stack, site, site.kubelets["node1"].pods["default/billing"], "10.96.0.10", 80)
    accept, names = refused_names(site.fleet.playbook("remove"))
    assert names == {"removal"} and site.fleet.saves() == written
    site.fleet.playbook("remove", *accept).ok()
    assert "KUBE-SERVICES" not in str(site.fleet.saves())


def test_node_ports_on_localhost_are_not_closed_while_they_are_in_use(stack, tmp_path):
    site = Site(stack, tmp_path)
    site.services["web"] = ["web-1"]
    variables = {**SERVICES, "node_prerequisites": True, "prerequisites_install": False, "kube_nat_mode": "iptables",
                 "prerequisites_br_netfilter": False, "kube_nat_localhost_nodeports": True,
                 "prerequisites_sysctl_file": f"{tmp_path}/sysctl-{{{{ inventory_hostname }}}}.conf"}
    site.run(variables).ok()
    closing = {**variables, "prerequisites_route_localnet": "never"}
    site.run(closing, "--check").ok()
    open_connection(stack, site, site.hosts["node1"], "127.0.0.1", 30080)
    assert refused_names(site.run(closing))[1] == {"localhost-node-ports"}
    del variables["kube_nat_localhost_nodeports"]
    assert refused_names(site.run({**variables, "kube_nat_mode": "nftables"}))[1] == {"default/web"}
