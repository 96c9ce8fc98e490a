# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A review knows where a connection ends: at a DNS cache, on a bridge, or at a rule of another program."""

from __future__ import annotations

import socket
from contextlib import ExitStack
from itertools import count

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.review import causes
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = pytest.mark.slow
POD, CLUSTER_IP, SERVER = "10.244.1.10", "10.96.0.20", "198.51.100.7"
POOL = {"cidr": "10.244.0.0/16", "masquerade": True}
WEB = {"from": "pods", "to": "default/web", "frontend": "cluster_ip"}


class BridgeNode:
    """A node with the pod of a Service and a client on a bridge, and a server behind its router."""

    def __init__(self, stack, folder):
        self._stack, self._folder, self._numbers = stack, folder, count()
        self.host, self.router, self.pod, self.client = (stack.enter_context(node()) for _number in range(4))
        self.host.exec("sh", "-ec", f"""
            sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
            ip link add eth0 up type veth peer name eth0 netns {self.router.name}
            ip addr add 192.0.2.11/24 dev eth0; ip addr add 192.0.2.21/32 dev eth0; ip route add default via 192.0.2.1
            ip link add cni0 up type bridge; ip addr add 10.244.1.1/24 dev cni0
            ip link add veth1 up master cni0 type veth peer name eth0 netns {self.pod.name}
            ip link add veth2 up master cni0 type veth peer name eth0 netns {self.client.name}""")
        for pod, address in ((self.pod, POD), (self.client, "10.244.1.5")):
            pod.exec("sh", "-ec", f"ip link set eth0 up; ip addr add {address}/24 dev eth0;"
                     "ip route add default via 10.244.1.1")
        self.router.exec("sh", "-ec", f"""ip link set eth0 up; ip addr add 192.0.2.1/24 dev eth0
            ip addr add {SERVER} dev lo; ip route add 192.0.2.11 dev eth0 src {SERVER}""")
        self.listen(self.pod, POD, 8080)
        self.server = self.listen(self.router, SERVER, 8080)

    def listen(self, host, *address):
        server = self._stack.enter_context(host.new_socket(socket.AF_INET, socket.SOCK_STREAM))
        server.bind(address)
        server.listen()
        return server

    def connects(self, host, *address, seconds=10):
        client = self._stack.enter_context(host.new_socket(socket.AF_INET, socket.SOCK_STREAM))
        client.settimeout(seconds)
        return not client.connect_ex(address)

    def _modules(self, expect=(), pods=(POD,), ranges=(), masq=None, **proxy):
        web = service("web", ports=[{"name": "http", "port": 80, "nodePort": 30080}], clusterIP=CLUSTER_IP,
                      type="NodePort")
        pods = endpoint_slice(*(endpoint(pod, node="node1") for pod in pods), service_name="web")
        options = {"kube_nat_chains": {"services": [web], "endpoint_slices": [pods], "allow_empty": True,
                                       "detect_local": {"cidrs": [POOL["cidr"]]}, **proxy},
                   "calico_masq": {"pools": [POOL], **(masq or {})}, "service_loop_block": {"cidrs": list(ranges)}}
        common = {"node_name": "node1", "state_dir": str(self._folder / "state"), "families": ["ipv4"],
                  "remember": True}
        return ForkedModules(self.host, {name: {**own, **common} for name, own in options.items()}, expect)

    def write(self, **edits):
        self._modules(**edits).results(check=False)

    def review(self, *expect, **edits):
        """Return the state of each entry. ``text`` is then the summary."""
        folder = self._folder / str(next(self._numbers))
        record_plan(self._modules(expect, **edits).plan(), folder, "node1", Gate(["losses"]))
        fleet = read_fleet(folder, ["node1"], {})
        self.lines = [line for line, _is_red in terminal_lines(fleet.entries)]
        self.text = " ".join(word for line in self.lines for word in line.split())
        print(self.text)
        return [expectation.state for expectation in fleet.expectations]


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        yield BridgeNode(stack, tmp_path)


def test_a_dns_cache_meets_the_entry_and_its_range_can_be_blocked(site):
    site.host.exec("sh", "-ec", f"""ip link add nodelocaldns type bridge; ip addr add {CLUSTER_IP} dev nodelocaldns
        for chain in PREROUTING OUTPUT; do iptables -t raw -A $chain -d {CLUSTER_IP} -j NOTRACK; done""")
    site.write()
    assert site.review(WEB) == ["unmet"]
    site.listen(site.host, CLUSTER_IP, 80)
    assert site.review(WEB, ranges=["10.96.0.0/12"]) == ["met"] and "LOSS" not in site.text
    site.write(ranges=["10.96.0.0/12"])
    assert site.connects(site.client, CLUSTER_IP, 80)


def test_a_bridge_needs_hairpin_mode_and_netfilter(site):
    entries = WEB, {**WEB, "from": POD}, {"from": "pods", "to": f"{CLUSTER_IP}:8080"}
    site.write()
    assert site.review(*entries) == ["met", "unmet", "unmet"] and "hairpin mode is off" in site.text
    assert site.connects(site.client, CLUSTER_IP, 80) and not site.connects(site.pod, CLUSTER_IP, 80, seconds=0.3)
    site.host.exec("sysctl", "-qw", "net.bridge.bridge-nf-call-iptables=0")
    assert site.review(*entries) == ["unmet", "met", "unmet"]
    assert site.connects(site.pod, CLUSTER_IP, 80) and not site.connects(site.client, CLUSTER_IP, 80, seconds=0.3)


def test_only_the_cluster_excuses_the_loss_of_a_pod_on_a_bridge(site):
    entry, ranges = {**WEB, "from": "192.0.2.1"}, ["10.96.0.0/12"]
    site.write(ranges=ranges)
    assert site.review(entry, pods=["10.244.1.77"], ranges=ranges) == ["broken"]
    assert site.review(entry, pods=[], ranges=ranges) == ["unmet"] and "has no ready endpoints" in site.text
    site.host.ip("link", "delete", "veth1")
    assert site.review(entry, pods=["10.244.1.77"], ranges=ranges) == ["unmet"]


def test_a_node_port_is_checked_where_it_is_open(site):
    entry, second = {"from": "outside", "to": "default/web"}, {"nodeport_addresses": ["192.0.2.21/32"]}
    assert site.review(entry, **second) == ["met"]
    site.write(**second)
    assert site.connects(site.router, "192.0.2.21", 30080)
    assert site.review(entry, nodeport_addresses=["192.0.2.11/32"]) == ["broken"]


def test_a_new_source_is_a_warning_with_its_use(site):
    site.review(masq={"pools": [POOL, {**POOL, "cidr": "192.0.0.0/16"}]})
    assert "it covers the nodes' own network (192.0.2.11" in site.text
    site.write()
    assert site.connects(site.client, SERVER, 8080)
    for masq, text in (({"nat_outgoing_address": "192.0.2.21"}, "the outside will see 192.0.2.21 as the source"),
                       ({"pools": [POOL, {"cidr": "198.51.100.0/27", "masquerade": False}]},
                        "198.51.100.0/27 will see the addresses of pods")):
        site.review(masq=masq)
        assert text in site.text and "in use: 1 connection from 10.244.1.5" in site.text and "LOSS" not in site.text


def test_no_recent_connections_needs_proof(site, monkeypatch):
    site.write()
    assert site.connects(site.router, "192.0.2.11", 30080)
    site.review(ranges=["198.51.100.0/24"])
    assert "in use: 1 connection from 1 client outside, to 192.0.2.11:30080" in site.text
    site.host.iptables("-t", "raw", "-A", "PREROUTING", "-d", "198.18.0.9", "-j", "NOTRACK")
    for network, text in (("198.18.0.0/24", "is unknown: a rule exempts"), ("198.18.1.0/24", "no recent connections")):
        site.review(ranges=[network])
        assert text in site.text
    monkeypatch.setattr(causes, "_TIME_LIMIT", 0)
    site.review(ranges=["198.18.1.0/24"])
    assert "the use on node1 is unknown: the search took" in site.text


def test_an_endpoint_that_a_native_table_drops_is_a_loss(site):
    site.host.exec("nft", "table inet site { chain f { type filter hook forward priority 5; iifname lo accept;"
                   f"ct state established accept; ip daddr {SERVER} drop; }}; }}")
    site.write()
    site.review(pods=["10.244.1.5"])
    assert "LOSS" not in site.text
    site.review(pods=[SERVER])
    assert "LOSS" in site.text and "in chain f of table inet site" in site.text
    site.write(pods=[SERVER])
    assert not site.connects(site.client, CLUSTER_IP, 80, seconds=0.3)


def test_no_source_is_promised_that_an_earlier_rule_prevents(site):
    masq = {"nat_outgoing_address": "192.0.2.21", "insert_mode": "append"}
    site.host.iptables("-t", "nat", "-A", "POSTROUTING", "-o", "eth0", "-j", "MASQUERADE")
    site.write()
    site.review(masq=masq)
    assert "the outside" not in site.text and "pool 10.244.0.0/16: without effect" in site.text
    site.write(masq=masq)
    assert site.connects(site.client, SERVER, 8080)
    connection, (source, _port) = site.server.accept()
    connection.close()
    assert source == "192.0.2.11"


def test_a_table_that_cannot_be_read_may_drop_a_new_endpoint(site, monkeypatch):
    def refuse(_state, family, name):
        raise NetfilterError(f"nft cannot list the table {family} {name}")

    site.write(pods=[POD, "10.244.1.5"])
    site.host.exec("nft", "table inet site { chain f { type filter hook forward priority 5; }; }")
    monkeypatch.setattr(KernelState, "_list_table", refuse)
    site.review(pods=[POD])
    # The effect of the pool is unknown in both reviews.
    assert "inet site" not in site.text.partition("? pool")[0]
    site.review(pods=[SERVER])
    assert "nft cannot list the table inet site" in site.text.partition("? pool")[0]


def test_a_new_endpoint_in_a_blocked_range_is_a_loss_in_use(site):
    site.write(ranges=["10.96.0.0/12"])
    assert all(site.connects(site.client, CLUSTER_IP, 80) for _number in range(3))
    site.review(ranges=["10.96.0.0/12"], pods=["10.100.0.10"])
    assert site.lines == [
        "LOSS  ~ Service default/web: endpoints 10.244.1.10 → 10.100.0.10  node1",
        "          10.96.0.20:80, node port 30080 from pods, outside: connections are dropped by the blocked range "
        "10.96.0.0/12",
        "          in use: 3 connections from 10.244.1.5"]
