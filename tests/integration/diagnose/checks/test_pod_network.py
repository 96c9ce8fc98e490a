# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Outages of the network between pods. Packets prove each one, and the audit and ``explain`` must name it."""

from __future__ import annotations

import json

import pytest
from support.drivers.controller import Controller
from support.drivers.seen import Seen, check_healthy, everywhere, object_of
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node

WEB1, WEB2 = "default/web1:http", "default/web2:http"
#: Seconds to wait for packets that must not arrive.
BRIEFLY = 0.1
FIREWALL = "iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT; iptables -P INPUT DROP"
FLANNEL_KEY = "flannel.alpha.coreos.com/"


@pytest.mark.guarantee(4)
@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize(("options", "script"), [
    ({}, ""), ({"cni": CALICO}, ""), ({"cni": HOST_GW, "ipv6": True}, ""),
    # Docker beside flannel.
    ({}, "iptables -P FORWARD DROP; iptables -A FORWARD -s 10.244.0.0/16 -j ACCEPT;"
         "iptables -A FORWARD -d 10.244.0.0/16 -j ACCEPT; ip link add docker0 up type bridge;"
         "ip addr add 172.17.0.1/16 dev docker0"),
    ({"vpn": True}, f"{FIREWALL}; iptables -A INPUT -i vpn0 -j ACCEPT; iptables -A INPUT -i cni0 -j ACCEPT"),
    # What flannel has left behind, and a tunnel of another program.
    ({"cni": CALICO}, "ip link add cni0 type bridge; ip addr add 10.244.@.1/24 dev cni0;"
                      "ip link add flannel.1 up type vxlan id @ dstport 8472"),
])
def test_a_healthy_cluster_is_quiet(start_cluster, options, script):
    cluster = start_cluster(**options)
    everywhere(cluster, script)
    check_healthy(cluster)


@pytest.mark.slow
def test_cross_subnet_needs_no_tunnel_in_one_subnet(start_cluster):
    cluster = start_cluster(CALICO)
    object_of(cluster, "IPPool", "pods")["spec"]["vxlanMode"] = "CrossSubnet"
    everywhere(cluster, "ip link del vxlan.calico; for m in 1 2 3; do "
                        "[ $m = @ ] || ip route add 10.244.$m.0/26 via 192.0.2.1$m; done")
    check_healthy(cluster)
    cluster.run("node1", "ip route del 10.244.2.0/26")
    Seen(cluster).check("node1", "no-peer-route", r"node2 \(10.244.2.0/26\)")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("leftover", ["no annotations", "cilium_host", "ovn0", "BGP"])
def test_a_cluster_may_leave_all_pods_to_its_gateway(start_cluster, leftover):
    cluster = start_cluster(CALICO if leftover == "BGP" else FLANNEL)
    everywhere(cluster, f"ip link del {cluster.tunnel}")
    cluster.run("outside", "sysctl -qw net.ipv4.ip_forward=1; for m in 1 2 3; do "
                           "ip route add 10.244.$m.0/24 via 192.0.2.1$m; done")
    if leftover in ("cilium_host", "ovn0"):
        everywhere(cluster, f"ip link add {leftover} up type bridge; ip link add ovs-system type bridge;"
                            "ip link add lxc0 up master ovs-system type veth peer name pod0; ip link set pod0 up")
    elif leftover == "BGP":
        object_of(cluster, "IPPool", "pods")["spec"]["vxlanMode"] = "Never"
    else:
        for name in cluster.nodes:
            del object_of(cluster, "Node", name)["metadata"]["annotations"]
    assert cluster.connects("client1", "10.96.0.2")
    assert Seen(cluster).alarms == {}


@pytest.mark.slow
@pytest.mark.parametrize("cni", [FLANNEL, CALICO])
def test_nodes_that_come_and_go_and_empty_blocks_are_no_alarm(start_cluster, cni):
    cluster = start_cluster(cni)
    for number, ready in ((4, "True"), (5, "False")):
        joined = kubernetes_node(f"node{number}", ready=ready,
                                 addresses=[{"type": "InternalIP", "address": f"192.0.2.1{number}"}])
        cluster.items.append({**joined, "spec": {"podCIDRs": [f"10.244.{number}.0/24"]}})
    if cni == CALICO:
        cluster.items.append({"apiVersion": "crd.projectcalico.org/v1", "kind": "BlockAffinity", "metadata": {
            "name": "empty"}, "spec": {"node": "node2", "cidr": "10.244.9.0/26", "state": "confirmed"}})
    # The route to a node that has left.
    everywhere(cluster, f"ip route add 10.244.7.0/24 via 10.244.7.0 dev {cluster.tunnel} onlink")
    check_healthy(cluster)


@pytest.mark.guarantee(4)
@pytest.mark.seeded(cases=5)
@pytest.mark.parametrize(("cni", "host", "script", "code", "pattern"), [
    (FLANNEL, "node1", "ip route del 10.244.2.0/24", "no-peer-route", r"route.*node2 \(10\.244\.2\.0/24\)"),
    (HOST_GW, "node1", "ip route del 10.244.2.0/24", "no-peer-route", r"route.*node2 \(10\.244\.2\.0/24\)"),
    (CALICO, "node2", "ip route del 10.244.1.0/26", "no-peer-route", r"node1 \(10\.244\.1\.0/26\)"),
    (FLANNEL, "node1", "ip neigh del 10.244.2.0 dev flannel.1", "tunnel-entry", "no neighbour entry for 10.244.2.0"),
    (FLANNEL, "node1", "bridge fdb del 02:00:00:00:01:02 dev flannel.1", "tunnel-entry", "no FDB entry.*node2"),
    (FLANNEL, "node1", "bridge fdb replace 02:00:00:00:01:02 dev flannel.1 dst 192.0.2.13", "tunnel-entry",
     "node2.* to 192.0.2.13, the address of node3"),
    (FLANNEL, "node1", "bridge fdb replace 02:00:00:00:01:02 dev flannel.1 dst 192.0.2.77", "tunnel-entry",
     "192.0.2.77, which is not an address of node2"),
    (CALICO, "node1", "ip neigh replace 10.244.2.0 dev vxlan.calico lladdr 66:00:00:00:00:09 nud permanent;"
     "bridge fdb add 66:00:00:00:00:09 dev vxlan.calico dst 192.0.2.12", "tunnel-entry",
     "MAC address 66:00:00:00:00:09"),
    (FLANNEL, "node2", "iptables -A INPUT -s 192.0.2.11 -p udp -j DROP", "blocked", "UDP port 8472.*192.0.2.11"),
])
def test_the_outage_of_one_peer_is_broken(start_cluster, cni, host, script, code, pattern):
    cluster = start_cluster(cni)
    cluster.run(host, script)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    assert cluster.connects("client3", "10.96.0.2")
    seen = Seen(cluster)
    finding = seen.check(host, code, pattern)
    assert (finding.severity, finding.subject) == ("broken", (WEB2 if host == "node1" else WEB1,))
    assert seen.explain("10.244.3.20").word == "yes"
    assert [bool(seen.predictions.of(*pair)) for pair in (
        ("node1", "node2"), ("node2", "node1"), ("node3", "node2"), ("node1", "node3"))] == [True, True, False, False]


@pytest.mark.slow
@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("cni", "script", "code", "pattern"), [
    (FLANNEL, "ip link del flannel.1", "tunnel-missing", "tunnel flannel.1 does not exist"),
    (CALICO, "ip link set vxlan.calico down", "link-down", "vxlan.calico is down"),
    (FLANNEL, "ip link set cni0 down", "link-down", "cni0 is down"),
    (FLANNEL, "ip link set flannel.1 address 02:00:00:00:09:09; for m in 1 3; do "
     "ip neigh replace 10.244.$m.0 dev flannel.1 lladdr 02:00:00:00:01:0$m nud permanent; done", "tunnel-mismatch",
     "node2 has the MAC address 02:00:00:00:09:09"),
    (FLANNEL, "ip addr del 192.0.2.12/24 dev eth0; ip addr add 192.0.2.22/24 dev eth0;"
     "ip route add default via 192.0.2.254", "wrong-node-address", "sends from 192.0.2.12"),
    (CALICO, FIREWALL, "blocked", "vxlan.calico .VXLAN, UDP port 4789"),
])
def test_a_node_that_reaches_no_peer_is_the_only_broken_one(start_cluster, cni, script, code, pattern):
    cluster = start_cluster(cni)
    cluster.run("node2", script)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    seen = Seen(cluster)
    finding = seen.check("node2", code, pattern)
    assert finding.subject
    assert ("MACAddressPolicy" in finding.fix) == (code == "tunnel-mismatch")
    assert seen.explain("10.244.2.20", "default/web1").word == "no"
    assert [bool(seen.predictions.of(source, "node3")) for source in ("node1", "node2")] == [False, True]


@pytest.mark.slow
@pytest.mark.parametrize("ready", ["True", "False"])
def test_a_node_without_pods_needs_its_tunnel_once_it_is_ready(start_cluster, ready):
    cluster = start_cluster()
    cluster.items.remove(object_of(cluster, "EndpointSlice", "web3"))
    object_of(cluster, "Node", "node3")["status"]["conditions"][0]["status"] = ready
    cluster.nodes["node3"].module(cluster=str(cluster.write_items()), node_name="node3",
                                  detect_local={"cidrs": ["10.244.0.0/16"]})
    cluster.run("node3", "for link in cni0 flannel.1 vethserver3 vethclient3; do ip link del $link; done")
    assert not cluster.connects("node3", "10.96.0.2", seconds=BRIEFLY)
    assert Seen(cluster, only=["node3"]).alarms.keys() == {
        ("node3", "tunnel-missing" if ready == "True" else "node-not-ready")}


@pytest.mark.slow
def test_a_tunnel_that_all_nodes_lack(start_cluster):
    cluster = start_cluster(CALICO)
    everywhere(cluster, "ip link del vxlan.calico")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", "tunnel-missing", "vxlan.calico",
                        also=[("node2", "tunnel-missing"), ("node3", "tunnel-missing")])


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("changed", [{"vni": 7}, {"port": 4790}])
def test_the_node_with_another_vni_or_port_is_named(start_cluster, changed):
    cluster = start_cluster(CALICO)
    cluster.run("node2", "ip link del vxlan.calico")
    cluster.add_routes(2, **changed)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node2", "tunnel-mismatch", "of node2 has the VNI")
    assert Seen(cluster, only=["node1", "node3"]).alarms == {}


@pytest.mark.slow
def test_an_entry_unlike_the_node_object_is_a_warning_if_the_peer_is_not_audited(start_cluster):
    cluster = start_cluster()
    cluster.run("node1", "bridge fdb replace 02:00:00:00:01:02 dev flannel.1 dst 192.0.2.77")
    assert Seen(cluster, only=["node1"]).alarms.keys() == {("node1", "pod-network-risk")}


@pytest.mark.slow
def test_the_firewall_is_traced_on_the_link_that_carries_the_tunnel(start_cluster):
    cluster = start_cluster(vpn=True)
    cluster.run("node2", "iptables -A INPUT -i vpn0 -j DROP")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node2", "blocked", "-i vpn0")


@pytest.mark.slow
def test_an_uplink_without_carrier(start_cluster):
    cluster = start_cluster(vpn=True)
    cluster.run("outside", "ip link set vpn0-2 down")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node2", "link-down", r"vpn0 is down \(no carrier\)")


@pytest.mark.slow
@pytest.mark.parametrize("has_endpoints", [True, False])
def test_missing_ipv6_routes_without_an_ipv6_service(start_cluster, has_endpoints):
    cluster = start_cluster(HOST_GW, ipv6=True)
    assert cluster.connects("client1", "2001:db8:2::10", 8080)
    if has_endpoints:
        cluster.items.append(endpoint_slice(endpoint("2001:db8:2::10", node="node2"), name="six", service_name="web2",
                                            address_type="IPv6"))
    cluster.run("node1", "ip route del 2001:db8:2::/64")
    assert not cluster.connects("client1", "2001:db8:2::10", 8080, BRIEFLY)
    seen = Seen(cluster)
    seen.check("node1", "no-route", r"node2 \(2001:db8:2::/64\)", source="2001:db8:1::20",
               destination="[2001:db8:2::10]:8080")
    if has_endpoints:
        seen.check("node1", "no-route", "2001:db8:2::/64", source="2001:db8:1::20")
    assert seen.explain().word == "yes"
    # Without an endpoint, only the peer itself tells that it has pods.
    assert bool(Seen(cluster, only=["node1"]).alarms) == has_endpoints


@pytest.mark.slow
def test_pods_with_a_larger_mtu_than_the_tunnel_depend_on_icmp(start_cluster):
    cluster = start_cluster()
    cluster.set_pod_mtu(1500)
    assert cluster.downloads("client1", 3)
    seen = Seen(cluster)
    assert (seen.alarms.keys(), seen.explain().word) == ({(name, "mtu-too-large") for name in cluster.nodes}, "yes")
    cluster.run("node2", "iptables -A OUTPUT -p icmp -j DROP")
    assert not cluster.downloads("client1", 2, 3 * BRIEFLY)
    Seen(cluster).check("node2", "large-packets-lost", "MTU 1500.*flannel.1 has 1450.*ICMP.*-p icmp -j DROP", "partly",
                        also=[("node1", "mtu-too-large"), ("node3", "mtu-too-large")])
    everywhere(cluster, "iptables -t mangle -A FORWARD -p tcp --tcp-flags SYN SYN -j TCPMSS --set-mss 1400")
    assert cluster.downloads("client1", 2)
    assert Seen(cluster).report.counts["broken"] == 0


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [CALICO, HOST_GW])
def test_an_uplink_with_a_smaller_mtu_than_those_of_its_neighbours(start_cluster, cni):
    cluster = start_cluster(cni)
    cluster.run("node1", "ip link set eth0 mtu 1400")
    assert cluster.connects("client1", "10.96.0.2")
    assert not cluster.downloads("client1", 2, 3 * BRIEFLY)
    seen = Seen(cluster)
    seen.check("node1", "large-packets-lost", "eth0 of node1 has the MTU 1400.* 1500 bytes", "partly")
    assert (seen.predictions.of("node2", "node1").code, seen.predictions.of("node2", "node3")) == (
        "large-packets-lost", None)
    cluster.set_pod_mtu(1350)
    check_healthy(cluster)


@pytest.mark.slow
def test_hairpin_mode(start_cluster):
    cluster = start_cluster()
    question = {"source": "10.244.1.10", "destination": "default/web1"}
    assert cluster.connects("server1", "10.96.0.1")
    assert Seen(cluster).explain(**question).word == "yes"
    cluster.run("node1", "bridge link set dev vethserver1 hairpin off")
    assert not cluster.connects("server1", "10.96.0.1", seconds=BRIEFLY)
    Seen(cluster).check("node1", "hairpin-off", "vethserver1", "unknown", **question)
    cluster.run("node1", "bridge link set dev vethclient1 hairpin off")
    seen = Seen(cluster)
    assert (seen.alarms, seen.explain(**question).word, seen.explain().word) == ({}, "no", "yes")
    assert [finding.subject for finding in seen.report.findings if finding.code == "no-hairpin"] == [(WEB1,)]
    cluster.run("node1", "ip link set cni0 promisc on")
    seen = Seen(cluster)
    assert (seen.alarms, seen.explain(**question).word) == ({}, "unknown")


@pytest.mark.slow
@pytest.mark.parametrize(("cni", "host", "link", "code", "word"), [
    (CALICO, "server2", "eth0", "link-down", "no"), (FLANNEL, "node2", "vethserver2", "pod-network-risk", "unknown")])
def test_the_link_of_one_pod_is_down(start_cluster, cni, host, link, code, word):
    cluster = start_cluster(cni)
    cluster.run(host, f"ip link set {link} down")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    assert Seen(cluster).check("node2", code, "server2 is down", word).subject == (WEB2,)


@pytest.mark.slow
def test_two_nodes_with_the_same_address(start_cluster):
    cluster = start_cluster()
    for name in ("node1", "node2"):
        object_of(cluster, "Node", name)["metadata"]["annotations"][FLANNEL_KEY + "public-ip"] = "10.0.2.15"
        cluster.run(name, "ip addr add 10.0.2.15/32 dev eth0")
    everywhere(cluster, "for m in 1 2; do [ $m = @ ] || bridge fdb replace 02:00:00:00:01:0$m dev flannel.1 "
                        "dst 10.0.2.15; done")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", "wrong-node-address", "10.0.2.15", also=[("node2", "wrong-node-address")])


@pytest.mark.slow
def test_wireguard_as_far_as_it_is_visible(start_cluster):
    """A bridge stands for the device, because a kernel need not have WireGuard."""
    def as_wireguard(captures):
        for links in (capture["facts"]["network"]["links"] for capture in captures.values()):
            if "flannel-wg" in links:
                links["flannel-wg"][0] = "wireguard"

    cluster = start_cluster()
    for name in cluster.nodes:
        object_of(cluster, "Node", name)["metadata"]["annotations"][FLANNEL_KEY + "backend-type"] = "wireguard"
    everywhere(cluster, "ip link del flannel.1; ip link add flannel-wg up type bridge; ip link add port up master "
                        "flannel-wg type veth peer name far; ip link set far up; ip addr add 10.244.@.0/32 dev "
                        "flannel-wg; ip route add 10.244.0.0/16 dev flannel-wg")
    seen = Seen(cluster, edit=as_wireguard)
    assert seen.alarms == {}
    answer = seen.explain()
    assert answer.word == "unknown" and "without `wg show`" in dict(answer.details)["Missing"]
    cluster.run("node1", "ip link del flannel-wg")
    Seen(cluster, edit=as_wireguard).check("node1", "tunnel-missing", "flannel-wg.*WireGuard")


@pytest.mark.slow
def test_many_peers_share_one_finding_and_a_small_summary(start_cluster):
    cluster, sizes = start_cluster(), []
    for numbers in (range(4, 40), range(40, 240)):
        for n in numbers:
            cluster.items += [{**kubernetes_node(f"peer{n:03}"), "spec": {"podCIDRs": [f"10.244.{n}.0/24"]}},
                              endpoint_slice(endpoint(f"10.244.{n}.10", node=f"peer{n:03}"), name=f"more{n}",
                                             service_name="web2")]
        assert cluster.nodes["node1"].module(cluster=str(cluster.write_items()), node_name="node1",
                                             detect_local={"cidrs": ["10.244.0.0/16"]})["changed"]
        report = Seen(cluster, only=["node1"]).report
        [finding] = [finding for finding in report.hosts["node1"].findings if finding.severity == "broken"]
        assert finding.evidence.endswith(f"peer005, peer006, peer007 and {numbers[-1] - 7} more")
        sizes.append(len(json.dumps(report.summaries)))
    assert sizes[0] == sizes[1]


@pytest.mark.slow
def test_verify_compares_the_nodes_and_merges_its_slices(start_cluster, tmp_path):
    cluster = start_cluster()
    cluster.run("node1", "ip link set eth0 mtu 1400")
    controller = Controller(tmp_path, cluster.nodes, nodenet_cluster_file=str(cluster.cluster_file),
                            kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]})
    controller.run("verify", "node1", nodenet_dir="first").ok()
    controller.run("verify", "node2", "node3", nodenet_dir="second").ok()
    controller.run("merge_reports", nodenet_reports=["first/verify.json", "second/verify.json"]).failed(
        "3 nodes: 2 ok, 1 broken")
    merged = controller.report()
    controller.run("verify").failed("eth0 of node1 has the MTU 1400")
    assert controller.report()["nodes"] == merged["nodes"]
    assert "large-packets-lost" in (tmp_path / ".nodenet/verify.xml").read_text()
    assert len(json.dumps(merged["summaries"]["node1"])) < 1500
