# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A loss says what decides it, and how many real connections would fail if they were opened again."""

from __future__ import annotations

import functools
import socket
import struct
from contextlib import ExitStack
from itertools import count

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile import use
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.entries import terminal_lines
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_markdown, plan_data
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.page import plan_page
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.page.render import render_page
from support.drivers.planning import ForkedModules, record_plan
from support.fakes.kubelet import shown_name
from support.harness.fleet import Fleet
from support.harness.node import node
from support.networks.window_network import CLIENT, FAR, NODES, WindowNetwork
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow
POOLS = ["10.244.0.0/16", "10.245.0.0/16", "10.246.0.0/16", "fd00:244::/32"]
BALANCER, FLOATING = "198.51.100.10", "198.51.100.70"


def served(name, number, address, protocol="TCP", **spec):
    pod = {**endpoint(address, node=f"node{address.split('.')[2]}"), "targetRef": {"kind": "Pod", "name": f"{name}-0"}}
    port = {"name": "http", "port": 80, "protocol": protocol, **({"nodePort": 30000 + number} if "lb" in spec else {})}
    return [service(name, "shop", [port], clusterIP=f"10.96.0.{number}", **spec),
            endpoint_slice(pod, name=name, service_name=name, namespace="shop", protocol=protocol)]


SERVICES = {"report": served("report", 1, "10.244.1.10"), "web": served("web", 2, "10.244.2.10", lb=[BALANCER]),
            "idle": served("idle", 3, "10.244.2.10"), "logs": served("logs", 4, "10.244.2.10", "UDP"),
            "postgres": served("postgres", 5, FAR[4]),
            "public": served("public", 6, "10.244.2.10", lb=["198.51.100.11"], externalTrafficPolicy="Local")}


class TwoNodes:
    def __init__(self, stack, folder, kind):
        self.network, self._folder, self._kind = WindowNetwork(stack), folder, kind
        self._numbers, self._undo = count(), ExitStack()
        self.network.route({BALANCER: "node1", FLOATING: "node2"})
        self.write()

    def modules(self, host, pools=tuple(POOLS), ranges=(), detect_local=None, pod="10.244.2.10", **services):
        nodes = [{**kubernetes_node(name), "spec": {"podCIDRs": [f"10.244.{name[-1]}.0/24"]}} for name in NODES]
        items = [item for objects in {**SERVICES, **services}.values() for item in objects]
        export = Fleet(self._folder, {}).write(f"{next(self._numbers)}.json", {"kind": "List", "items": nodes + items})
        reduced = reduce_files([str(export)], str(self._folder), print)
        calico = {"calico_masq": {"pools": [{"cidr": cidr, "masquerade": True} for cidr in pools]},
                  "floating_ip": {"mappings": [{"external": FLOATING, "internal": pod}] if host == "node2" else []},
                  "service_loop_block": {"cidrs": ["10.96.0.0/12", *ranges]}}
        options = {"kube_nat_chains": {"cluster": reduced.path, "cluster_sha256": reduced.sha256, "mode": self._kind,
                                       "node_name": host, "detect_local": detect_local or {"cidrs": POOLS[:1]},
                                       "nodeport_addresses": ["192.0.2.0/24"], "allow_empty": True},
                   **{name: {**own, "dataplane": self._kind} for name, own in calico.items()}}
        return ForkedModules(self.network.hosts[host], {
            name: {**own, "backend": "nft", "state_dir": str(self._folder / host), "remember": True}
            for name, own in options.items()})

    def write(self, only="", **edits):
        for host in NODES:
            modules = self.modules(host, **edits)
            if only:
                modules.sent = {only: modules.sent[only]}
            modules.results(check=False)

    def review(self, **edits):
        folder = self._folder / f"results{next(self._numbers)}"
        for host in NODES:
            record_plan(self.modules(host, **edits).plan(), folder, host, Gate(["losses"]))
        fleet = read_fleet(folder, NODES, {})
        print(*(line for line, _is_red in terminal_lines(fleet.entries)), "", sep="\n")
        return fleet

    def connect(self, client, address, times=1):
        for _time in range(times):
            connection = self._undo.enter_context(self.network.hosts[client].connect(address, 80))
            # It sends nothing after its end, when the next test counts connections.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def insert_rule(self, host, *rule):
        self.network.hosts[host].iptables("-I", *rule)
        self._undo.callback(self.network.hosts[host].iptables, "-D", *rule)

    def write_pools(self, pools):
        self.write(only="calico_masq", pools=pools)
        self._undo.callback(self.write, only="calico_masq")

    def reset(self):
        """Take back what a test has done."""
        self._undo.close()
        for host in NODES:
            self.network.hosts[host].exec("conntrack", "--flush")


@pytest.fixture(scope="module")
def nodes_with(tmp_path_factory):
    """Return the nodes with a dataplane. The tests share them."""
    with ExitStack() as stack:
        yield functools.cache(lambda kind: TwoNodes(stack, tmp_path_factory.mktemp(kind), kind))


@pytest.fixture(params=["iptables", "nftables"])
def nodes(request, nodes_with):
    yield nodes_with(request.param)
    nodes_with(request.param).reset()


def uses(fleet):
    return [(entry.title, entry.use.text) for entry in fleet.entries if entry.is_loss]


def lines(fleet):
    return [effect.text for entry in fleet.entries for effect in entry.effects]


@pytest.mark.seeded(cases=1)
def test_losses_in_use_come_first_and_change_no_verdict(nodes):
    edits = {"idle": [], "web": [], "logs": [], "pools": POOLS[:1]}
    quiet = nodes.review(**edits)
    assert ("pool 10.246.0.0/16", "no pods, and no recent connections") in uses(quiet)
    assert ("pools 10.245.0.0/16, fd00:244::/32", "it has pods, but no recent connections") in uses(quiet)
    nodes.connect("pod1-244", "10.96.0.2", 5)
    nodes.connect("outside", BALANCER, 2)
    nodes.connect("pod2-245", FAR[4])
    nodes.connect("pod1-244", FAR[6], 3)
    with nodes.network.hosts["pod1-244"].new_socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.sendto(b"no reply", ("10.96.0.4", 80))
    nodes.insert_rule("outside", "INPUT", "-d", CLIENT[4], "-j", "DROP")
    with nodes.network.hosts["pod2-245"].new_socket(socket.AF_INET, socket.SOCK_STREAM) as unanswered:
        unanswered.setblocking(False)
        unanswered.connect_ex((CLIENT[4], 80))
        busy = nodes.review(**edits)
    assert uses(busy) == [("pool 10.245.0.0/16", "in use: 1 connection from 10.245.2.10"),
                          ("pool fd00:244::/32", "in use: 3 connections from fd00:244:1::10"),
                          ("Service shop/logs", "in use: 1 connection from shop/report-0"),
                          ("Service shop/web", "in use: 7 connections from shop/report-0 and 1 client outside"),
                          ("pool 10.246.0.0/16", "no pods, and no recent connections"),
                          ("Service shop/idle", "no recent connections")]
    assert (busy.verdict.exact_names, busy.hashes, busy.losses) == (quiet.verdict.exact_names, quiet.hashes,
                                                                    quiet.losses)
    assert "100.64.0.2" not in f"{plan_data(busy)} {format_markdown(busy, {})} {render_page(plan_page(busy, {}))}"


@pytest.mark.seeded(cases=1)
def test_a_connection_over_two_nodes_counts_once(nodes):
    for client, address in (("pod1-244", "10.244.2.10"), ("pod1-244", "10.96.0.2"), ("pod1-244", "10.96.0.3")):
        nodes.connect(client, address)
    fleet = nodes.review(ranges=["10.244.2.0/24"])
    assert uses(fleet) == [("blocked range 10.244.2.0/24", "in use: 3 connections from shop/report-0, "
                                                           "to 10.244.2.10:80, 10.96.0.2:80, 10.96.0.3:80")]
    assert "it contains the endpoint 10.244.2.10" in lines(fleet)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("limit", "text"), [
    ("_SECONDS", "the use on node[1-2] is unknown: the kernel's connection tracking table could not be read in time"),
    ("_MOST_PATHS", "in use: 2 connections from further clients")])
def test_a_limit_never_reads_as_no_use(nodes, monkeypatch, limit, text):
    nodes.connect("pod1-244", "10.96.0.2", 2)
    monkeypatch.setattr(use, limit, 0)
    assert uses(nodes.review(web=[])) == [("Service shop/web", text)]


@pytest.mark.parametrize(("rule", "text"), [
    ("-m comment --comment no-masquerade -j ACCEPT",
     "the use on node1 is unknown: the node may not track connections yet"),
    ("-j MASQUERADE", "no recent connections")])
def test_an_empty_table_shows_no_use_only_if_a_rule_needs_tracking(tmp_path, rule, text):
    with node() as host:
        host.add_interface("eth0", ["192.0.2.11/24"])
        host.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "172.17.0.0/16", *rule.split())
        old, new = (ForkedModules(host, {"service_loop_block": {
            "cidrs": cidrs, "backend": "nft", "state_dir": str(tmp_path / "state"), "remember": True}})
            for cidrs in (["10.96.0.0/12"], ["10.96.0.0/12", "192.0.2.0/24"]))
        old.results(check=False)
        record_plan(new.plan(), tmp_path / "results", "node1", Gate(["losses"]))
    assert uses(read_fleet(tmp_path / "results", ["node1"], {})) == [("blocked range 192.0.2.0/24", text)]


def test_a_pod_on_a_bridge_is_no_client_outside(tmp_path):
    with node() as host, node() as pod, node() as server, shown_name(pod, "shop/cart", ["10.244.1.5"]):
        host.exec("ip", "-batch", "-", text=(
            f"link add cni0 up type bridge\naddr add 10.244.1.1/24 dev cni0\n"
            f"link add veth1 up master cni0 type veth peer name eth0 netns {pod.name}\n"
            f"link add eth0 up type veth peer name eth0 netns {server.name}\naddr add 192.0.2.11/24 dev eth0"))
        pod.exec("ip", "-batch", "-", text="link set eth0 up\naddr add 10.244.1.5/24 dev eth0\n"
                                           "route add default via 10.244.1.1")
        server.exec("ip", "-batch", "-", text="link set eth0 up\naddr add 192.0.2.50/24 dev eth0")
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        host.iptables("-t", "nat", "-A", "POSTROUTING", "-s", "10.244.1.0/24", "-j", "MASQUERADE")
        old, new = (ForkedModules(host, {"service_loop_block": {
            "cidrs": cidrs, "backend": "nft", "state_dir": str(tmp_path / "state"), "remember": True}})
            for cidrs in (["10.96.0.0/12"], ["10.96.0.0/12", "192.0.2.48/28"]))
        old.results(check=False)
        with server.listen("192.0.2.50", 80), pod.connect("192.0.2.50", 80):
            record_plan(new.plan(), tmp_path / "results", "node1", Gate(["losses"]))
    assert uses(read_fleet(tmp_path / "results", ["node1"], {})) == [
        ("blocked range 192.0.2.48/28", "in use: 1 connection from 10.244.1.5, to 192.0.2.50:80")]


@pytest.mark.seeded(cases=1)
def test_each_loss_has_its_reason(nodes):
    nodes.connect("pod1-244", FLOATING)
    for host in NODES:
        nodes.insert_rule(host, "FORWARD", "-d", "172.20.0.50", "-j", "REJECT")
    fleet = nodes.review(postgres=served("postgres", 5, "10.100.0.10"), ranges=["198.51.100.64/28"],
                         idle=served("idle", 3, "10.244.2.10", internalTrafficPolicy="Local"),
                         report=served("report", 1, "172.20.0.50"),
                         web=served("web", 2, "10.244.2.10", lb=[BALANCER], loadBalancerSourceRanges=["10.0.0.0/8"]))
    for reason in ("dropped by the blocked range 10.96.0.0/12", "the traffic policy Local finds no endpoint",
                   "dropped by loadBalancerSourceRanges", "rejected by the rule `-d 172.20.0.50/32 -j REJECT",
                   f"it contains the floating IP {FLOATING} of node2"):
        assert any(reason in line for line in lines(fleet)), reason
    assert uses(fleet)[0] == ("blocked range 198.51.100.64/28",
                              f"in use: 1 connection from 10.244.1.10, to {FLOATING}:80")


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("is_masqueraded", [True, False])
def test_pods_of_other_nodes_lose_only_what_they_can_reach(nodes, monkeypatch, is_masqueraded):
    pools = POOLS if is_masqueraded else POOLS[1:]
    if is_masqueraded:
        # A run without losses reads no connections.
        monkeypatch.setattr(use, "working_paths", None)
    else:
        nodes.write_pools(pools)
    [entry] = nodes.review(pools=pools, detect_local={"mode": "node_cidr"}).entries
    assert entry.head.endswith("→ {mode: node_cidr}")
    lost = [target for effect in entry.effects if effect.is_loss for target in effect.targets]
    assert lost == ([] if is_masqueraded else ["shop/public node port 30006"])


@pytest.mark.seeded(cases=1)
def test_the_page_shows_a_floating_ip_without_a_pod_in_red(nodes):
    page = render_page(plan_page(nodes.review(pod="10.244.2.99"), {}))
    assert 'class="effect warning"' in page and 'class="failure">10.244.2.99' in page
