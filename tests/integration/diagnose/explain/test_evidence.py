# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``ok`` and Yes need evidence: what the model does not understand or has not read gets neither."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import WORKLOADS
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.objects import ClusterWorkloads
from support.drivers.explain import explain
from support.drivers.network_audits import alarms_of, audit_states, captured, states_of
from support.drivers.seen import Seen, check_healthy, everywhere, object_of
from support.harness.waiting import wait_until
from support.networks.tunnel_cluster import CALICO, FLANNEL, HOST_GW
from support.samples.workloads import pod

BRIEFLY = 0.1
SIDE_TABLE = "ip route add default via 192.0.2.254 table 100; ip rule add from 203.0.113.7 lookup 100; "


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("script", "missing"), [
    ("ip route replace 10.244.$M.0/24 dev eth0", "ends on eth0"),
    ("ip route del 10.244.$M.0/24", "gateway 192.0.2.254"),
    ("ip route replace 10.244.$M.0/24 via 192.0.2.99", "gateway 192.0.2.99"),
    ("ip link add vx up type vxlan id 7 dstport 9; ip route replace 10.244.$M.0/24 dev vx", "tunnel vx"),
    ("ip addr flush cni0; ip route add 10.244.@.0/24 dev cni0", "cni0 has no address"),
    ("ip addr flush eth0; ip addr add 192.0.2.2@/24 dev eth0; ip route add default via 192.0.2.254;"
     "ip route add 10.244.$M.0/24 via 192.0.2.1$M; ip neigh flush all", "gateway 192.0.2.12"),
])
def test_an_outage_that_no_check_knows_gets_no_yes(start_cluster, script, missing):
    cluster = start_cluster(HOST_GW, count=2)
    for name in cluster.nodes:
        del object_of(cluster, "Node", name)["metadata"]["annotations"]
    everywhere(cluster, f"M=$((3 - @)); {script}")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    answer = Seen(cluster).explain()
    assert answer.word == "unknown" and missing in answer.details[0][1], answer.details


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("script", "code"), [("ip link del flannel.1", "tunnel-missing"),
                                              ("ip route del 10.244.2.0/24", "no-peer-route")])
def test_a_routing_table_for_another_source_hides_nothing(start_cluster, script, code):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("node1", SIDE_TABLE + script)
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node1", code, "flannel.1|node2")


@pytest.mark.slow
def test_a_routing_table_for_the_pods_counts(start_cluster):
    cluster = start_cluster(HOST_GW, count=2)
    everywhere(cluster, "M=$((3 - @)); ip route del 10.244.$M.0/24; ip rule add from 10.244.@.0/24 lookup 100;"
                        "ip route add 10.244.$M.0/24 via 192.0.2.1$M table 100")
    check_healthy(cluster)


@pytest.mark.slow
def test_outer_packets_that_a_mark_sends_into_a_trusted_link(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("node1", f"ip link add mesh type veth peer name mesh netns {cluster.nodes['node2'].name}")
    everywhere(cluster, """ip link set mesh up; ip route add default dev mesh table 180
        ip rule add fwmark 0x40/0x40 lookup 180
        iptables -t mangle -A OUTPUT -d 192.0.2.1$((3 - @)) -j MARK --or-mark 0x40
        iptables -A INPUT -i eth0 -p udp -j DROP""")
    check_healthy(cluster)


@pytest.mark.slow
@pytest.mark.parametrize(("damage", "pattern", "fix"), [
    ("ip route del default", "no default route", "ip route add 169.254.1.1 dev eth0"),
    ("sysctl -qw net.ipv4.conf.caliserver2.proxy_arp=0", "proxy_arp is off",
     "sysctl -qw net.ipv4.conf.caliserver2.proxy_arp=1")])
def test_a_pod_needs_its_gateway(start_cluster, damage, pattern, fix):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node2", "ip link set caliserver2 address ee:ee:ee:ee:ee:ee; sysctl -qw "
                         f"net.ipv4.conf.caliserver2.proxy_arp=1 net.ipv4.neigh.caliserver2.proxy_delay=0; {damage};"
                         "ip route add 10.96.0.0/12 dev eth0")
    cluster.run("server2", "ip neigh del 169.254.1.1 dev eth0")
    assert not cluster.connects("client1", "10.96.0.2", seconds=BRIEFLY)
    Seen(cluster).check("node2", "pod-gateway", pattern)
    cluster.run("node2", fix)
    check_healthy(cluster)


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("module", ["kube_nat_chains", "calico_masq"])
@pytest.mark.parametrize(("script", "code"), [
    ("ip link set vxlan.calico down", "link-down"), ("sysctl -qw net.ipv4.ip_forward=0", "forwarding-off"),
    ("iptables -I FORWARD -d 10.244.2.0/24 -j DROP", "blocked")])
def test_the_pod_network_is_diagnosed_without_kube_proxy(start_cluster, module, script, code):
    def broken():
        alarms = alarms_of(audit_states(cluster.items, Seen(cluster).states, cluster.folder, module))
        return {key for key, finding in alarms.items() if finding.severity in ("broken", "error")}

    cluster = start_cluster(CALICO, count=2)
    everywhere(cluster, "nft flush ruleset; ip link add kube-dummy-if type bridge; "
                        "ip addr add 10.96.0.99/32 dev kube-dummy-if")
    assert cluster.connects("client1", "10.244.2.10", 8080) and not broken()
    cluster.run("node2", script)
    assert not cluster.connects("client1", "10.244.2.10", 8080, BRIEFLY)
    assert broken() == {("node2", code)}


@pytest.mark.slow
def test_a_node_without_tools_gets_no_false_no(start_cluster, monkeypatch):
    cluster = start_cluster(FLANNEL, count=2)
    assert cluster.connects("client1", "10.96.0.2")
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "which", lambda *_names, **_options: None)
        states = states_of(captured(cluster.nodes))
    answer = explain(cluster.items, states.get, "10.244.1.20", "default/web2")
    assert (answer.word, [label for label, _text in answer.details]) == ("unknown", ["Missing"]), answer.details
    assert "ip nat" in answer.details[0][1]


@pytest.mark.slow
@pytest.mark.parametrize(("running", "gone"), [
    ({"node1": ["flanneld"]}, "flannel"), ({"node2": ["kubelet", "flanneld"], "node1": ["flanneld"]}, "kube-proxy")])
def test_a_program_that_is_gone_is_a_warning(start_cluster, running, gone):
    cluster = start_cluster(FLANNEL, count=2)
    for host, names in running.items():
        for name in names:
            process = cluster.start(host, "bash", "-c", f"exec -a {name} sleep 300")
            wait_until(lambda pid=process.pid: Path(f"/proc/{pid}/comm").read_text() == "sleep\n", name)
    alarms = Seen(cluster).alarms
    assert alarms.keys() == {("node2", "agent-gone")} and gone in alarms["node2", "agent-gone"].evidence


@pytest.mark.slow
def test_the_clients_on_a_bridge_are_real_pods(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("node1", "iptables -P FORWARD DROP; iptables -A FORWARD ! -i cni0 -j ACCEPT;"
                         "iptables -A FORWARD -s 10.244.1.10,10.244.1.20 -j ACCEPT")
    assert cluster.connects("client1", "10.96.0.2")
    states = states_of(captured(cluster.nodes))
    pods = [pod("client", "10.244.1.20"), pod("server", "10.244.1.10")]
    states["node1"].facts[WORKLOADS.key] = ClusterWorkloads([*cluster.items, *pods]).of_node("node1")
    assert alarms_of(audit_states(cluster.items, states, cluster.folder)) == {}


@pytest.mark.slow
def test_a_node_is_not_blamed_for_one_that_is_not_ready(start_cluster):
    cluster = start_cluster(HOST_GW)
    object_of(cluster, "Node", "node2")["status"]["conditions"][0]["status"] = "Unknown"
    cluster.run("node1", "ip route del 10.244.2.0/24")
    assert Seen(cluster).alarms.keys() == {("node2", "node-not-ready")}


@pytest.mark.slow
@pytest.mark.parametrize("script", ["ip link set caliserver2 down", "ip route replace blackhole 10.244.1.0/26"])
def test_one_link_or_route_is_one_finding(start_cluster, script):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node2", script)
    assert [finding.severity for finding in Seen(cluster).report.findings].count("broken") == 1


@pytest.mark.slow
def test_a_node_that_does_not_masquerade_unlike_the_others(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.servers.listen(cluster.hosts["outside"], "192.0.2.254", [80])
    cluster.run("node1", "iptables -t nat -N FLANNEL-POSTRTG; iptables -t nat -A POSTROUTING -j FLANNEL-POSTRTG;"
                         "iptables -t nat -A FLANNEL-POSTRTG -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE")
    assert cluster.connects("client1", "192.0.2.254")
    assert not cluster.connects("client2", "192.0.2.254", seconds=BRIEFLY)
    assert Seen(cluster).alarms.keys() == {("node2", "masquerade-missing")}
