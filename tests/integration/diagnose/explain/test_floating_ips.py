# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` follows floating IPs to their pods, and finds packets that circle between a node and its router."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import pack
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis import coverage
from ansible_collections.metal.nodenet.plugins.module_utils.own_table.mapping_keys import PortRange
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip, node_audit, service_loop_block
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of, format_answer
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.follow import Follower
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.nodes import (
    proxy_params,
    state_request,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.progress import Progress
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.floating_ips import (
    MappingOrigin,
    NodeMapping,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.rule_search import RuleSearch
from support.drivers.controller import Controller
from support.harness.node import node
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW, calico_object
from support.samples.builders import service

CLIENT, FLOATING, SERVER = "198.51.100.10", "203.0.113.10", "10.244.2.10"
CLIENT6, FLOATING6, SERVER6 = "2001:db8:c::10", "2001:db8:f::10", "2001:db8:2::10"
#: Seconds to wait for a connection that should fail.
BRIEFLY = 0.3
NAMED = [NodeMapping(MappingOrigin.INVENTORY, name, "", "shop/mail") for name in ("node1", "node2")]


@pytest.fixture
def routed(start_cluster):
    """A function that creates two nodes, and the host ``far`` behind a router that leads the floating IPs to node2."""
    def start(cni=HOST_GW, ipv6=False):
        cluster = start_cluster(cni, count=2, ipv6=ipv6)
        far = cluster.hosts["far"] = cluster.stack.enter_context(node())
        cluster.run("outside", f"""sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
            sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
            sysctl -qw net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0
            ip link add far up type veth peer name eth0 netns {far.name}; ip addr add 198.51.100.1/24 dev far
            ip route add 203.0.113.0/24 via 192.0.2.12""")
        cluster.run("far", f"ip link set eth0 up; ip addr add {CLIENT}/24 dev eth0;"
                           "ip route add default via 198.51.100.1")
        if ipv6:
            cluster.run("outside", """ip addr add 2001:db8:ff::1/64 dev eth0 nodad
                ip addr add 2001:db8:c::1/64 dev far nodad; ip route add 2001:db8:f::/64 via 2001:db8:ff::12""")
            cluster.run("far", f"ip addr add {CLIENT6}/64 dev eth0 nodad; ip route add ::/0 via 2001:db8:c::1")
            for name in cluster.nodes:
                cluster.run(name, "ip route add ::/0 via 2001:db8:ff::1")
        cluster.items.append({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "mail"},
            "spec": {"nodeName": "node2"},
            "status": {"phase": "Running", "podIP": SERVER, "podIPs": [{"ip": SERVER}, {"ip": SERVER6}]}})
        return cluster
    return start


def _map(cluster, name, *pairs, **options):
    result = cluster.nodes[name].module(module=floating_ip, enabled=True, allow_empty=True, **options,
                                        mappings=[{"external": external, "internal": pod} for external, pod in pairs])
    assert not result.get("failed"), result["msg"]


def _ask(cluster, source, destination=f"{FLOATING}:8080", inventory=(), via="", max_nodes=10):
    """Return the word and the text of the answer, with the steps of the action plugin."""
    search, progress = RuleSearch(via), None
    while True:
        if progress is None or search.has_news:
            search.has_news = False
            question = look_up(parse_names(source, destination), cluster.items, via=via,
                               mappings_of=lambda _address: [*inventory, *search.mappings])
            progress = Progress(Follower(question), None, None, max_nodes, None, search=search)
        unread = progress.advance(str, lambda _node: proxy_params({}))
        if not unread and not search.has_news:
            answer = answer_of(progress.follower)
            return answer.word, "\n".join(format_answer(answer, 1000))
        for name in list(unread)[:1]:
            request = pack(state_request(progress.follower.question))
            progress.receive(name, cluster.nodes[name].run_module(node_audit, {"request": request})["response"])


def _expect(answer, word, *parts):
    assert (answer[0], [part for part in parts if part not in answer[1]]) == (word, []), answer[1]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("cni", "ipv6", "dataplane"), [
    (HOST_GW, False, "iptables"), (HOST_GW, True, "nftables"), (FLANNEL, True, "iptables"),
    (CALICO, False, "nftables")])
def test_a_floating_ip_is_followed_from_each_client(routed, cni, ipv6, dataplane):
    cluster = routed(cni, ipv6)
    address, server, far, pods = ((FLOATING6, SERVER6, CLIENT6, "2001:db8:{}::20") if ipv6 else
                                  (FLOATING, SERVER, CLIENT, "10.244.{}.20"))
    destination = f"[{address}]:8080" if ipv6 else f"{address}:8080"
    clients = {"far": far, "client1": pods.format(1), "client2": pods.format(2), "server2": server}
    for source in clients.values():
        _expect(_ask(cluster, source, destination, NAMED), "no", "node2: no rule translates the floating IP")
    _map(cluster, "node1", dataplane=dataplane)
    _map(cluster, "node2", (address, server), dataplane=dataplane)
    for host, source in clients.items():
        assert cluster.connects(host, address, 8080), host
        announced = [coverage.ANNOUNCEMENT] if host in ("far", "client1") else []
        _expect(_ask(cluster, source, destination, NAMED), "yes", "pod shop/mail at its floating IP", *announced)
    for host in ("far", "client1"):
        _expect(_ask(cluster, clients[host], destination), "yes", "pod shop/mail", "Only the rules of node2")
    cluster.run("node2", f"{'ip6tables-nft' if ipv6 else 'iptables'} -P FORWARD DROP")
    assert not cluster.connects("far", address, 8080, BRIEFLY)
    _expect(_ask(cluster, far, destination), "no", "node2: requests are dropped", "chain FORWARD, policy")


@pytest.mark.slow
def test_a_mapping_with_an_address_on_several_nodes(routed):
    cluster = routed()
    inventory = [NodeMapping(MappingOrigin.INVENTORY, name, SERVER) for name in cluster.nodes]
    _expect(_ask(cluster, "10.244.1.20", inventory=inventory), "no", "node2: no rule translates")
    _map(cluster, "node2", (FLOATING, SERVER))
    # Without its own rule, node1 sends the requests of its pods through the router.
    assert cluster.connects("client1", FLOATING, 8080)
    _expect(_ask(cluster, "10.244.1.20", inventory=inventory), "yes")
    _expect(_ask(cluster, "10.244.1.20", via="node2"), "yes", "pod shop/mail")
    _expect(_ask(cluster, CLIENT, inventory=NAMED, via="node1"), "no", "node1: no rule", "circle", "pod is on node2")
    _map(cluster, "node1", (FLOATING, SERVER))
    for known in (inventory, ()):
        _expect(_ask(cluster, CLIENT, inventory=known), "yes", "arrive at node2")
        _expect(_ask(cluster, "10.244.1.20", inventory=known), "yes", "pass node[1-2]")
    cluster.run("outside", "ip route replace 203.0.113.0/24 via 192.0.2.11")
    assert not cluster.connects("far", FLOATING, 8080, BRIEFLY)
    _expect(_ask(cluster, CLIENT, inventory=inventory, via="node1"), "no", "replies bypass this node")
    cluster.run("node1", f"iptables -t nat -A POSTROUTING -s {CLIENT} -j MASQUERADE")
    assert cluster.connects("far", FLOATING, 8080)
    _expect(_ask(cluster, CLIENT, inventory=inventory, via="node1"), "yes")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [HOST_GW, CALICO])
def test_faults_of_a_floating_ip(routed, cni):
    cluster = routed(cni)
    gone = [NodeMapping(MappingOrigin.INVENTORY, "node2", "", "shop/gone")]
    _expect(_ask(cluster, CLIENT, inventory=gone), "no", "no rule on any node", "no running pod shop/gone")
    _expect(_ask(cluster, CLIENT, inventory=gone, max_nodes=1), "unknown", "The rules of node2 were not read")
    with pytest.raises(ValueError, match="no such floating IP was found"):
        _ask(cluster, CLIENT)
    _map(cluster, "node2", (FLOATING, "10.244.2.33"))
    _expect(_ask(cluster, CLIENT, inventory=NAMED), "no", f"leads to 10.244.2.33:8080 instead of {SERVER}")
    assert not cluster.connects("far", FLOATING, 8080, BRIEFLY)
    assert _ask(cluster, CLIENT)[0] != "yes"
    _map(cluster, "node2", (FLOATING, SERVER))
    # The export can lack the pod.
    _expect(_ask(cluster, CLIENT, inventory=gone), "yes")
    cluster.run("node2", "iptables -t nat -F cali-fip-snat")
    assert not cluster.connects("server2", FLOATING, 8080, BRIEFLY)
    _expect(_ask(cluster, SERVER, inventory=NAMED), "no", "cali-fip-snat")
    cluster.items[-1]["metadata"]["annotations"] = {FLOATING_IPS_ANNOTATION: f'["{FLOATING}"]'}
    _expect(_ask(cluster, CLIENT), "yes")
    cluster.run("node2", "iptables -t nat -F PREROUTING")
    _expect(_ask(cluster, CLIENT), "no", "node2: no rule translates", "FelixConfiguration")


@pytest.mark.parametrize("ipv6", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_a_routing_loop_and_its_cure(routed, ipv6):
    cluster = routed(ipv6=ipv6)
    client, address, tool, network = ((CLIENT6, FLOATING6, "ip6tables-nft", "2001:db8:f::/64") if ipv6 else
                                      (CLIENT, FLOATING, "iptables-nft", "203.0.113.0/24"))
    destination = f"[{address}]:23" if ipv6 else f"{address}:23"
    cluster.run("node2", f"{tool} -t mangle -A FORWARD -d {address}")

    def circles():
        assert not cluster.connects("far", address, 23, BRIEFLY)
        return int(cluster.nodes["node2"].exec(tool, "-t", "mangle", "-nvxL", "FORWARD", "1").split()[0]) > 20

    # With IPv6, neighbour discovery can take longer than one brief attempt.
    assert any(circles() for _attempt in range(15))
    _expect(_ask(cluster, client, destination, via="node2"), "no", "(routing-loop)",
            f"{address}/{128 if ipv6 else 32}, to calico_nat_service_loop_block_cidrs")
    result = cluster.nodes["node2"].module(module=service_loop_block, cidrs=[network])
    assert not result.get("failed"), result["msg"]
    _expect(_ask(cluster, client, destination, via="node2"), "no", "no Service has this address and port", network)


@pytest.mark.slow
def test_only_a_request_that_returns_unchanged_circles(routed):
    cluster = routed()
    destination = f"{FLOATING}:23"
    # A client on the link uses the node as its router.
    _expect(_ask(cluster, "192.0.2.77", destination, via="node2"), "yes")
    _expect(_ask(cluster, "192.0.2.254", destination, via="node2"), "no", "(routing-loop)")
    _expect(_ask(cluster, "10.244.2.20", destination), "unknown", "(pod-address-kept)")
    for change, word in ((f"ip route ACTION {FLOATING} via 192.0.2.253", "yes"),
                         ("iptables -t nat --ACTION POSTROUTING -j MASQUERADE", "yes"),
                         ("iptables -t nat --ACTION PREROUTING -j DNAT --to 198.51.100.77", "unknown")):
        cluster.run("node2", change.replace("ACTION", "append"))
        _expect(_ask(cluster, CLIENT, destination, via="node2"), word)
        cluster.run("node2", change.replace("ACTION", "delete"))
    cluster.run("node1", f"ip route add {FLOATING} via 192.0.2.12")
    assert "(routing-loop)" not in _ask(cluster, CLIENT, destination, via="node1")[1]


@pytest.mark.slow
def test_loops_of_unused_service_addresses(routed):
    cluster = routed(CALICO)
    cluster.items += [service("shop", clusterIP="10.96.0.70", lb=[FLOATING]), {
        "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"}, "spec": {"cidrs": ["10.96.0.0/12"]}}]
    _expect(_ask(cluster, CLIENT, f"{FLOATING}:23"), "no", "(routing-loop)")
    _expect(_ask(cluster, CLIENT, "10.96.7.7:80"), "no", "(routing-loop)", "Add the range 10.96.0.0/12 to")
    # Nothing shows yet that the router leads these addresses back.
    _expect(_ask(cluster, "node1", f"{FLOATING}:23"), "unknown", "no Service has this port")
    _expect(_ask(cluster, "10.244.1.20", "10.96.7.7:80"), "no", "(no-endpoints)")
    cluster.items[0]["spec"]["vxlanMode"] = "Never"
    cluster.run("node1", "ip route replace blackhole 10.244.1.0/26 proto bird")
    cluster.items += [calico_object("BGPConfiguration", "default", serviceClusterIPs=[{"cidr": "10.96.0.0/16"}]),
                      calico_object("BGPPeer", "router", peerIP="192.0.2.254", asNumber=64512)]
    _expect(_ask(cluster, "10.244.1.20", "10.96.7.7:80"), "no", "(routing-loop)", "Add the range 10.96.0.0/16 to")


@pytest.mark.slow
def test_explain_reads_the_inventory_and_searches_the_rules(routed, tmp_path):
    cluster = routed()
    controller = Controller(tmp_path, cluster.nodes, nodenet_cluster_file=str(cluster.write_items()), source=CLIENT,
                            destination=f"{FLOATING}:8080")
    controller.of_hosts["node2"] = {
        "calico_nat_floating_ip_mappings": [{"external": FLOATING, "endpoint": "shop/mail"}]}
    controller.run("explain").failed("Answer: No.", "node2: no rule translates the floating IP")
    controller.of_hosts["node2"] = {}
    _map(cluster, "node2", (FLOATING, SERVER))
    assert "Only the rules of node2" in controller.run("explain").ok().flat


def _write(cluster, module, **options):
    result = cluster.nodes["node2"].module(module=module, cluster=str(cluster.write_items()), node_name="node2",
                                           **options)
    assert not result.get("failed"), result["msg"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("address", "server", "far", "neighbour"), [
    ("192.0.2.25", SERVER, CLIENT, "10.244.1.20"),
    (FLOATING6, SERVER6, CLIENT6, "2001:db8:1::20")])
def test_the_keys_of_a_floating_ip_are_explained(routed, address, server, far, neighbour):
    cluster = routed(ipv6=":" in address)
    _write(cluster, floating_ip, mappings=[{"external": address, "internal": server, "outgoing": True,
                                            "announce": ":" not in address, "ports": [8080, "53/udp"]}])
    host, outside = (f"[{text}]" if ":" in text else text for text in (address, far))
    for name, source in (("far", far), ("client1", neighbour), ("server2", server)):
        assert cluster.connects(name, address, 8080), name
        _expect(_ask(cluster, source, f"{host}:8080", NAMED if name == "client1" else ()), "yes", "chain fip-dnat")
    _expect(_ask(cluster, server, f"{outside}:443"), "yes", f"the source {address}, as outgoing of that floating IP")
    restricted = [NAMED[1]._replace(ports=[PortRange("tcp", 8080, 8080)])]
    for inventory in ((), restricted):
        _expect(_ask(cluster, far, f"{host}:25", inventory), "no", "has ports: 8080/tcp, 53/udp, so 25/tcp is closed",
                "port-closed", "add 25/tcp to ports")
    _expect(_ask(cluster, far, f"{host}:25", NAMED), "no", "although the inventory opens it", "not-delivered")
    if ":" not in address:
        cluster.run("node2", f"ip neigh del proxy {address} dev eth0")
        _expect(_ask(cluster, far, f"{host}:8080"), "unknown", "has announce, but the node does not answer")


def test_the_egress_entry_that_gives_the_source_is_named(routed):
    cluster = routed()
    cluster.run("node2", """ip addr add 192.0.2.50/24 dev eth0
        iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE""")
    _write(cluster, egress_nat, entries=[
        {"from": "shop/mail", "to": [CLIENT, "192.0.2.11"], "address": "192.0.2.50"},
        {"from": "10.244.0.0/16", "to": [CLIENT], "address": "keep"}])
    named = "the source 192.0.2.50, as the egress entry for shop/mail asks"
    _expect(_ask(cluster, "shop/mail", f"{CLIENT}:443"), "yes", named)
    assert named in _ask(cluster, "shop/mail", "192.0.2.11:443")[1]
    _expect(_ask(cluster, "shop/mail", "198.51.100.11:443"), "yes", "pod-masqueraded")
    _expect(_ask(cluster, "10.244.2.20", f"{CLIENT}:443"), "unknown",
            "keep the pod's address 10.244.2.20, as the egress entry for 10.244.0.0/16 asks")
    cluster.run("node2", "ip addr del 192.0.2.50/24 dev eth0")
    _expect(_ask(cluster, "shop/mail", f"{CLIENT}:443"), "unknown", named, "is not an address of the node")
