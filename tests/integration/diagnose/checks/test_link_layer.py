# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Right rules and routes give no Yes if the links or the neighbour table show that frames do not arrive."""

from __future__ import annotations

import pytest
from support.drivers.network_audits import captured
from support.drivers.seen import Seen, check_healthy, object_of
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW

BRIEFLY = 0.1
OVERLAPPING_BRIDGE = "ip link add br-compose up type bridge; ip addr add 192.0.2.1/25 dev br-compose"
DOCKER_BRIDGE = "ip link add br-compose up type bridge; ip addr add 172.18.0.1/16 dev br-compose"
CONTAINER = "ip link add container up master br-compose type veth peer inside; ip link set inside up"
HIDDEN_NODE = r"the route to node2 \(192.0.2.12\) ends on the bridge br-compose"


def check_unknown(cluster, words, **question):
    answer = Seen(cluster).explain(**question)
    assert answer.word == "unknown" and words in answer.details[0][1], (answer.summary, answer.details)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("cni", "host", "damage", "repair", "words"), [
    (FLANNEL, "outside", "ip link set eth0-2 nomaster", "ip link set eth0-2 master eth0",
     "node1: 192.0.2.12 has not answered the last ARP request on eth0"),
    (HOST_GW, "node2", "sysctl -qw net.ipv4.conf.eth0.arp_ignore=8", "sysctl -qw net.ipv4.conf.eth0.arp_ignore=0",
     "node1: 192.0.2.12 has not answered"),
    (HOST_GW, "node2", "ip link set vethserver2 nomaster",
     "ip link set vethserver2 master cni0; bridge link set dev vethserver2 hairpin on",
     "node2: 10.244.2.10 has not answered the last ARP request on cni0"),
    (CALICO, "node2", "ip route replace 10.244.2.10 dev caliclient2", "ip route replace 10.244.2.10 dev caliserver2",
     "node2: 10.244.2.10 has not answered the last ARP request on caliclient2"),
    (FLANNEL, "node2", "ip neigh add 192.0.2.11 lladdr 02:00:00:00:00:99 dev eth0", "ip neigh del 192.0.2.11 dev eth0",
     "node2: the permanent neighbour entry for 192.0.2.11 on eth0 has 02:00:00:00:00:99, which no link of node1 has"),
])
def test_a_neighbour_entry_shows_a_fault_that_no_check_knows(start_cluster, cni, host, damage, repair, words):
    cluster = start_cluster(cni, count=2)
    cluster.run(host, damage)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    check_unknown(cluster, words)
    cluster.run(host, repair)
    check_healthy(cluster)


@pytest.mark.slow
def test_a_silent_neighbour_in_ipv6(start_cluster):
    cluster = start_cluster(HOST_GW, count=2, ipv6=True)
    cluster.run("node2", "ip link set vethserver2 nomaster")
    assert not cluster.connects("node2", "2001:db8:2::10", 8080, BRIEFLY)
    check_unknown(cluster, "2001:db8:2::10 has not answered the last neighbour solicitation on cni0",
                  source="2001:db8:1::20", destination="[2001:db8:2::10]:8080")


@pytest.mark.slow
def test_a_silent_gateway_counts_only_for_the_packets_that_need_it(start_cluster):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("node1", "ip route replace default via 192.0.2.253")
    assert not cluster.connects("node1", "203.0.113.9", seconds=BRIEFLY)
    check_unknown(cluster, "192.0.2.253 has not answered", source="node1", destination="203.0.113.9:80")
    check_healthy(cluster)


@pytest.mark.slow
def test_a_permanent_entry_with_the_right_address_is_harmless(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("node2", "ip link set eth0 address 02:00:00:00:00:12")
    cluster.run("node1", "ip neigh add 192.0.2.12 lladdr 02:00:00:00:00:12 dev eth0")
    check_healthy(cluster)


@pytest.mark.slow
@pytest.mark.parametrize(("damage", "words"), [
    ("bridge link set dev vethserver2 state 0", "the port vethserver2 is in the state disabled"),
    ("ip link add br0 up type bridge; ip link set eth0 master br0", "eth0, which is a port of br0")])
def test_the_ports_of_a_bridge_show_a_fault_before_any_packet(start_cluster, damage, words):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("node2", damage)
    check_unknown(cluster, words)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)


@pytest.mark.slow
def test_vxlan_follows_the_routes_unless_its_fdb_entry_names_a_link(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("node1", OVERLAPPING_BRIDGE)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    finding = Seen(cluster).check("node1", "no-route", HIDDEN_NODE)
    assert "Give br-compose a network" in finding.fix
    cluster.run("node1", "ip addr flush br-compose; ip addr add 172.18.0.1/16 dev br-compose")
    check_healthy(cluster)
    cluster.run("node1", "ip addr add 192.0.2.1/25 dev br-compose;"
                         f"bridge fdb replace {cluster.mac(2)} dev flannel.1 dst 192.0.2.12 via eth0")
    assert cluster.connects("client1", "10.96.0.2") and cluster.downloads("client1", 2)
    seen = Seen(cluster)
    assert seen.explain().word == "yes"
    assert seen.predictions.is_known("node1", "node2") and seen.predictions.of("node1", "node2") is None
    seen.check("node1", "no-route", HIDDEN_NODE, source="node1", destination="192.0.2.12:10250")


@pytest.mark.slow
def test_a_bridge_with_the_network_of_the_nodes_breaks_a_cluster_without_tunnels(start_cluster):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("node1", f"{OVERLAPPING_BRIDGE}; {CONTAINER}")
    # Routes that exist keep their link, so at first only the traffic of the nodes is lost.
    assert cluster.connects("client1", "10.96.0.2") and not cluster.connects("node2", "10.244.1.10", 8080, BRIEFLY)
    seen = Seen(cluster)
    seen.check("node1", "no-route", HIDDEN_NODE, source="node2", destination="10.244.1.10:8080")
    assert seen.explain().word == "yes" and seen.predictions.of("node1", "node2") is None
    cluster.run("node1", "ip route replace 10.244.2.0/24 via 192.0.2.12; ip route add 10.244.9.0/24 via 192.0.2.19")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", "no-route", HIDDEN_NODE)
    cluster.run("node1", "ip link del br-compose; ip route add 10.244.2.0/24 via 192.0.2.12")
    check_healthy(cluster)


def with_unnamed_network(start_cluster):
    """Return a cluster whose tunnels use addresses that no Node names."""
    cluster = start_cluster(FLANNEL, count=2, vpn=True)
    for name in cluster.nodes:
        del object_of(cluster, "Node", name)["metadata"]["annotations"]
    return cluster


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("containers", [CONTAINER, "true"], ids=["in use", "empty"])
def test_a_bridge_hides_an_outer_address_that_no_node_names(start_cluster, containers):
    cluster = with_unnamed_network(start_cluster)
    cluster.run("node1", f"{DOCKER_BRIDGE}; {containers}")
    check_healthy(cluster)
    cluster.run("node1", "ip addr add 198.51.100.1/25 dev br-compose")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", "no-route", r"node2 \(198.51.100.12\) ends on the bridge br-compose")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("device", ["br0", "vpn0"])
def test_a_bridge_with_the_address_of_the_tunnel_is_its_uplink(start_cluster, device):
    cluster = with_unnamed_network(start_cluster)
    cluster.run("node1", "ip link del flannel.1; ip addr flush vpn0; ip link add br0 up type bridge;"
                         "ip link set vpn0 master br0; ip addr add 198.51.100.11/24 dev br0")
    cluster.add_routes(1, carrier=device)
    assert cluster.connects("client1", "10.96.0.2")
    seen = Seen(cluster)
    assert seen.alarms == {} and seen.explain().word != "no"


@pytest.mark.slow
@pytest.mark.parametrize(("cni", "network"), [(HOST_GW, "10.244.2.0/24"), (CALICO, "192.0.2.12")])
def test_a_bridge_hides_the_router_between_two_nodes(start_cluster, cni, network):
    cluster = start_cluster(cni, count=2)
    cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0 "
                           "net.ipv4.conf.eth0.send_redirects=0; ip route add 10.244.2.0/24 via 192.0.2.12")
    route = f"ip route replace {network} via 192.0.2.254"
    cluster.run("node1", f"{route}; ip link add br-compose up type bridge; ip addr add 192.0.2.129/25 dev br-compose;"
                         f"{CONTAINER}")
    assert cluster.connects("client1", "10.96.0.2") and ("node1", "no-route") not in Seen(cluster).alarms
    cluster.run("node1", route)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", "no-route", r"node2 \(via 192.0.2.254\) ends on the bridge br-compose")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("table", ["main", "100"])
def test_a_router_can_be_a_container_on_a_bridge(start_cluster, table):
    cluster = start_cluster(HOST_GW, count=2, ipv6=True)
    for n in cluster.numbers:
        object_of(cluster, "Node", f"node{n}")["status"]["addresses"].append(
            {"type": "InternalIP", "address": f"2001:db8:ff::1{n}"})
    cluster.run("node1", f"{DOCKER_BRIDGE}; {CONTAINER}; ip link set inside netns {cluster.hosts['outside'].name}")
    cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1; ip link set inside up;"
                           "ip addr add 172.18.0.2/16 dev inside; ip addr add fe80::2/64 dev inside nodad;"
                           "ip addr add 2001:db8:ff::254/64 dev eth0 nodad; ip route add 10.244.2.0/24 via 192.0.2.12;"
                           "ip route add 10.244.1.0/24 via 172.18.0.1;"
                           "ip route add 2001:db8:2::/64 via 2001:db8:ff::12")
    cluster.run("node1", f"ip route replace 10.244.2.0/24 via 172.18.0.2 table {table}; ip rule add lookup 100;"
                         f"ip route replace 2001:db8:2::/64 via fe80::2 dev br-compose table {table};"
                         "ip -6 rule add lookup 100")
    assert cluster.connects("client1", "10.96.0.2") and cluster.connects("client1", "2001:db8:2::10", 8080)
    seen = Seen(cluster)
    assert ("node1", "no-route") not in seen.alarms
    assert "no" not in (seen.explain().word, seen.explain("2001:db8:1::20", "[2001:db8:2::10]:8080").word)


@pytest.mark.slow
def test_a_bridge_hides_the_internal_ipv6_address_of_a_node(start_cluster):
    cluster = start_cluster(HOST_GW, count=2, ipv6=True)
    for n in cluster.numbers:
        object_of(cluster, "Node", f"node{n}")["status"]["addresses"] += [
            {"type": "ExternalIP", "address": f"2001:db8:ee::1{n}"},
            {"type": "InternalIP", "address": f"2001:db8:ff::1{n}"}]
    assert cluster.connects("node2", "2001:db8:1::10", 8080) and Seen(cluster).alarms == {}
    cluster.run("node1", f"ip link add br-compose up type bridge; {CONTAINER};"
                         "ip addr add 2001:db8:ff::1/80 dev br-compose nodad")
    assert not cluster.connects("node2", "2001:db8:1::10", 8080, BRIEFLY)
    Seen(cluster).check("node1", "no-route", r"node2 \(2001:db8:ff::12\) ends on the bridge br-compose",
                        source="node2", destination="[2001:db8:1::10]:8080")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("rule", ["to 192.0.2.0/24", "fwmark 1"])
def test_a_routing_rule_can_lead_past_the_bridge(start_cluster, rule):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("node1", f"{OVERLAPPING_BRIDGE}; {CONTAINER}; ip route add 192.0.2.0/24 dev eth0 table 100;"
                         f"ip rule add {rule} lookup 100; iptables -t mangle -A OUTPUT -j MARK --set-mark 1;"
                         "iptables -t mangle -A PREROUTING -j MARK --set-mark 1")
    assert cluster.connects("node2", "10.244.1.10", 8080)
    assert ("node1", "no-route") not in Seen(cluster).alarms


@pytest.mark.slow
def test_an_fdb_entry_can_name_a_link_that_is_newer_than_the_list_of_links(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    earlier = captured(cluster.nodes)["node1"]["facts"]["network"]
    cluster.run("node1", "ip link add late up type veth peer far;"
                         f"bridge fdb replace {cluster.mac(2)} dev flannel.1 dst 192.0.2.12 via late")
    seen = Seen(cluster, edit=lambda captures: captures["node1"]["facts"].update(network=earlier))
    answer = seen.explain()
    assert seen.alarms == {}
    assert answer.word == "unknown" and "where the outer packets" in answer.details[0][1]


@pytest.mark.slow
def test_a_vpn_that_takes_the_outer_packets(start_cluster):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node1", "ip tuntap add vpn mode tun; ip link set vpn up; ip route add 192.0.2.0/24 dev vpn table 52;"
                         "ip rule add lookup 52")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", "link-down", "vpn is down .* carries the tunnel vxlan.calico")
