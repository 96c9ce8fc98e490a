# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write, healing and audit agree on what is inside the cluster, and real packets to it keep their source."""

from __future__ import annotations

import socket
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.inside import ClusterAddresses
from ansible_collections.metal.nodenet.plugins.module_utils.commands import node_audit as command
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.own_table import inner_addresses
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip, node_audit
from support.drivers.audits import alarms
from support.drivers.calico_audits import findings_in, request_for
from support.drivers.role import DrivenFleet
from support.fakes.programs import running
from support.harness.agent import Agent
from support.harness.node import node
from support.networks.cni_node import ADDRESSES
from support.networks.own_addresses import SOURCES, address_of, own_addresses
from support.networks.own_pods import own_pods
from support.samples.builders import kubernetes_node, running_pod

ALL, PARTNER = "10.244.0.0/16", "198.51.100.0/24"
ENTRIES = [{"from": ALL, "address": "keep"}]
#: This entry does not show the network of all pods.
OF_SOME_PODS = {"from": "10.244.1.0/25", "address": "keep"}
MODULES = {"egress_nat": (egress_nat, {"entries": ENTRIES}), "floating_ip": (floating_ip, {
    "mappings": [{"external": "192.0.2.25", "internal": "10.244.1.10", "outgoing": True}]})}


def new_host(stack, number):
    host = stack.enter_context(node())
    host.add_interface("eth0", [f"192.0.2.1{number}/24"])
    host.add_interface("cni0", [f"10.244.{number}.1/24"])
    host.ip("route", "replace", "default", "via", "192.0.2.1")
    host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
    return host


@pytest.fixture
def host():
    with ExitStack() as stack:
        yield new_host(stack, 1)


def masquerade(host, chain, *rules):
    host.iptables("-t", "nat", "-N", chain)
    for rule in rules:
        host.iptables("-t", "nat", "-A", chain, *rule.split())


def flannel(host):
    masquerade(host, "FLANNEL-POSTRTG", f"-d {PARTNER} -j RETURN", f"-s {ALL} ! -d 224.0.0.0/4 -j MASQUERADE")


def inside_of(host, module="egress_nat"):
    networks, nodes = inner_addresses(parse_table(host.exec("nft", "list", "table", "ip", "nodenet")), module)
    return networks, sorted(nodes)


def node_object(number):
    return {**kubernetes_node(f"node{number}", addresses=[{"type": "InternalIP", "address": f"192.0.2.1{number}"}]),
            "spec": {"podCIDRs": [f"10.244.{number}.0/24"]}}


def ip_pool(cidr, **spec):
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": cidr.partition("/")[0]},
            "spec": {"cidr": cidr, **spec}}


class Runs:
    """The runs of one module on one node."""

    def __init__(self, host, folder, name="egress_nat"):
        self.host, self.fleet, self.name = host, DrivenFleet(folder, {}), name
        self.module, entries = MODULES[name]
        self.options = {"node_name": "node1", "families": ["ipv4"], "state_dir": str(folder / "state"), **entries}

    def write(self, items=(), **more):
        if items:
            more["cluster"] = str(self.fleet.write("cluster.json", {"kind": "List", "items": items}))
        return self.host.module(module=self.module, remember=True, **{**self.options, **more})

    def alarms(self, items):
        request = request_for(items, [self.name], **self.options)._replace(by_default=())
        response = command.unpack(self.host.run_module(node_audit, {"request": command.pack(request)})["response"])
        return alarms({"findings": [finding for finding in findings_in(response) if finding["module"] == self.name]})


@pytest.mark.parametrize("name", MODULES)
def test_what_the_node_has_shown_outlasts_a_flush(host, tmp_path, name):
    runs = Runs(host, tmp_path, name)
    assert "set pod_networks" in runs.write()["msg"]
    flannel(host)
    assert runs.write()["changed"] and inside_of(host, name)[0] == [ALL]
    host.exec("nft", "flush", "ruleset")
    Agent(host, tmp_path).ok("restore")
    assert inside_of(host, name)[0] == [ALL]
    assert not runs.write()["changed"] and not runs.alarms([node_object(1)])


@pytest.mark.slow
def test_the_pools_of_felix_count_and_the_audit_may_have_more_objects_than_the_write(host, tmp_path):
    for name, networks in (("masq-ipam-pools", [ALL]), ("all-ipam-pools", [ALL, PARTNER])):
        host.exec("ipset", "restore", text="".join(
            [f"create cali40{name} hash:net\n", *(f"add cali40{name} {network}\n" for network in networks)]))
    runs, nodes = Runs(host, tmp_path), [node_object(1), node_object(2)]
    pools = [ip_pool(ALL, natOutgoing=True), ip_pool(PARTNER, disabled=True), ip_pool("10.250.0.0/16")]
    with running("calico-felix", host, tmp_path):
        assert not runs.write(nodes).get("warnings") and inside_of(host)[0] == [ALL]
        assert not runs.alarms([*nodes, *pools])
        assert runs.alarms([*nodes, node_object(3)])
        runs.write([*nodes, *pools])
        assert inside_of(host)[0] == [ALL, "10.250.0.0/16"]
        assert not runs.alarms(nodes)
        assert runs.alarms([*nodes, *pools, ip_pool("10.251.0.0/16")])
        chain = host.exec("nft", "list", "chain", "ip", "nodenet", "egress")
        host.exec("nft", "-f", "-", text="flush chain ip nodenet egress\n" + chain.replace("10.250.0.0/16", PARTNER))
        assert runs.alarms([*nodes, *pools])


@pytest.mark.slow
def test_healing_follows_a_new_pool_of_felix_once_it_has_pods(host, tmp_path):
    later, agent = "192.0.0.0/16", Agent(host, tmp_path)
    host.exec("ipset", "restore", text=f"create cali40masq-ipam-pools hash:net\nadd cali40masq-ipam-pools {ALL}\n")
    runs = Runs(host, tmp_path)
    with running("calico-felix", host, tmp_path):
        runs.write([node_object(1), node_object(2)])
        host.exec("ipset", "add", "cali40masq-ipam-pools", later)
        agent.ok("heal")
        assert inside_of(host)[0] == [ALL]
        host.ip("route", "add", "192.0.9.0/26", "via", "192.0.2.12")
        agent.ok("heal")
        inside = ClusterAddresses(inside_of(host)[0])
        assert inside.has_pod("192.0.9.1") and not inside.has_pod("192.0.2.50")
        assert not runs.write([node_object(1), node_object(2)])["changed"]


@pytest.mark.slow
def test_a_run_warns_if_it_knows_only_the_networks_of_the_present_nodes(host, tmp_path):
    runs = Runs(host, tmp_path)
    runs.options["entries"] = [OF_SOME_PODS]
    assert "Set pod_networks" in str(runs.write([node_object(1)])["warnings"])
    assert not runs.write([node_object(1)], pod_networks=[ALL]).get("warnings")
    assert not runs.write([node_object(1)], entries=[{**ENTRIES[0], "to": [PARTNER]}]).get("warnings")


@pytest.mark.slow
def test_a_named_pod_outside_all_networks_stops_a_run_whatever_its_entries_select(tmp_path):
    with own_pods() as site:
        runs = Runs(site.nodes[1], tmp_path)
        runs.options.update(entries=[{"from": "billing/*", "to": [PARTNER], "address": "keep"}], check=True)
        # A rule of the operator exempts the network around the pods.
        assert not runs.write().get("failed")
        site.nodes[1].iptables("-t", "nat", "-F", "POSTROUTING")
        assert "no known network of pods has 10.244.1.2" in runs.write(pod_networks=["10.9.0.0/16"])["msg"]
        site.end("kube-system/dns-1")
        assert "no ipv4 network of pods is known" in runs.write()["msg"]


@pytest.mark.slow
def test_multicast_and_broadcast_keep_their_source(tmp_path):
    own = ADDRESSES["ipv4"]
    with own_addresses(tmp_path) as site:
        # These need no pods on a bridge: the node sends from a network that is none of pods.
        site.node.exec("nft", "-f", "-", text=f"""table ip seen {{ chain out {{
            type filter hook postrouting priority 200; udp dport 4001 ip saddr {own.node} counter; }}; }}""")
        site.write(egress_nat, entries=[{"from": own.node, "address": SOURCES["ipv4"]}])
        with site.node.new_socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 0)
            sender.bind((own.node, 0))
            for address in (own.outside, "239.1.1.1", "255.255.255.255", "192.0.2.255"):
                before = site.node.exec("nft", "list", "table", "ip", "seen")
                sender.sendto(b"x", (address, 4001))
                assert (site.node.exec("nft", "list", "table", "ip", "seen") == before) == (address == own.outside)
        site.write(egress_nat, entries=[{"from": "billing/*", "address": SOURCES["ipv6"]}])
        assert "ip6 daddr ff00::/8 return" in site.node.exec("nft", "list", "table", "ip6", "nodenet")
        assert site.seen_as("one", address_of("billing/two", "ipv6")) == address_of("billing/one", "ipv6")


def fleet_of(stack, folder, **variables):
    hosts = {f"node{number}": new_host(stack, number) for number in (1, 2, 3)}
    return DrivenFleet(folder, hosts, persistence_units="never", node_prerequisites=False, node_kube_nat=False,
                       node_families=["ipv4"], node_name="{{ inventory_hostname }}", **variables)


@pytest.mark.slow
def test_without_nodes_the_hosts_of_the_play_are_the_nodes_whatever_the_limit_is(tmp_path):
    with ExitStack() as stack:
        fleet = fleet_of(stack, tmp_path)
        for number, host in enumerate(fleet.nodes.values(), 1):
            masquerade(host, "CNI-" + "a" * 24, f"-d 10.244.{number}.0/24 -j ACCEPT", "-j MASQUERADE")
        (tmp_path / "host_vars").mkdir(exist_ok=True)
        # The third host has no entry, so only the others can ask it.
        for number in (1, 2):
            fleet.write(f"host_vars/node{number}.yml",
                        {"node_egress": [{**ENTRIES[0], "from": f"10.244.{number}.0/24"}]})
        expected = (["10.244.1.0/24", "10.244.2.0/23"], ["192.0.2.11", "192.0.2.12", "192.0.2.13"])
        fleet.role("node", "--limit", "node1").ok()
        assert inside_of(fleet.nodes["node1"]) == expected
        fleet.role("node").ok()
        assert inside_of(fleet.nodes["node1"]) == inside_of(fleet.nodes["node2"]) == expected
        assert "changed=1" not in fleet.role("node").ok().text
        fleet.nodes["node3"].ip("address", "flush", "dev", "eth0")
        assert "changed=1" not in fleet.role("node", "--limit", "node1").ok().text
        assert inside_of(fleet.nodes["node1"]) == expected


@pytest.mark.slow
def test_an_exported_pod_of_another_node_outside_all_networks_stops_the_run(tmp_path):
    with ExitStack() as stack:
        fleet = fleet_of(stack, tmp_path, node_cluster="cluster.json", node_egress=[{**OF_SOME_PODS, "to": [PARTNER]}])
        fleet.write("cluster.json", {"kind": "List", "items": [
            *map(node_object, (1, 2, 3)), running_pod("shop/app", "node2", "10.244.77.10")]})
        fleet.role("node", "--limit", "node1").failed("no known network of pods has 10.244.77.10")
