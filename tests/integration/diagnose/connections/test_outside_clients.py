# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Faults that clients outside the cluster see although new connections pass the rules, and their printed fixes."""

from __future__ import annotations

import json
import time

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import (
    POD,
    WORKLOADS,
    ContainerPort,
    Pod,
    Workloads,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import PROXY_ANSWERS
from support.drivers.explain import codes_of, explain
from support.drivers.network_audits import alarms_of, audit_states, captured, states_of
from support.networks.tunnel_cluster import HOST_GW, tunnel_cluster
from support.packets.connections import LONG
from support.samples.builders import endpoint, endpoint_slice, service

CLIENT, NODE, BALANCER = "192.0.2.254", "192.0.2.11", "203.0.113.200"
LABEL = "node.kubernetes.io/exclude-from-external-load-balancers"
ESTABLISHED = "net.netfilter.nf_conntrack_tcp_timeout_established"


class Site:
    """Two nodes. ``facts`` replaces parts of the state of node1."""

    def __init__(self, cluster):
        self.cluster, self.run, self.facts = cluster, cluster.run, {}
        self.nodes = {item["metadata"]["name"]: item for item in cluster.items if item["kind"] == "Node"}

    def publish(self, policy, port=8080):
        """Add a load balancer with an endpoint on node1."""
        cluster = self.cluster
        cluster.items += [
            service("shop", clusterIP="10.96.0.70", type="LoadBalancer", lb=[BALANCER], externalTrafficPolicy=policy),
            endpoint_slice(endpoint("10.244.1.10", node="node1"), name="shop", service_name="shop", port=port)]
        for name, node in cluster.nodes.items():
            assert not node.module(cluster=str(cluster.write_items()), node_name=name, backend="nft",
                                   detect_local={"cidrs": ["10.244.0.0/16"]}).get("failed")
        self.run("outside", f"ip route add {BALANCER} via {NODE}")

    def send(self, protocol="tcp", destination=(BALANCER, 80), source_port=0, seconds=LONG):
        return self.cluster.servers.connect(self.cluster.hosts["outside"], protocol, ("", source_port), destination,
                                            seconds)

    def states(self):
        states = states_of(captured(self.cluster.nodes))
        states["node1"].facts.update(self.facts)
        return states

    def alarms(self):
        return alarms_of(audit_states(self.cluster.items, self.states(), self.cluster.folder))

    def only_alarm(self, code):
        alarms = self.alarms()
        assert list(alarms) == [("node1", code)]
        return alarms["node1", code]

    def answer(self, source=CLIENT, destination="default/shop", via=""):
        return explain(self.cluster.items, self.states().get, source, destination, via=via)

    def follow(self, finding):
        """Run the command in a fix."""
        self.run("node1", finding.fix.split("`")[1])


@pytest.fixture
def site(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as cluster:
        yield Site(cluster)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("table", "chain", "target"), [
    ("nat", "POSTROUTING", "MASQUERADE"), ("nat", "POSTROUTING", "KUBE-MARK-MASQ"),
    ("mangle", "FORWARD", "MARK --set-xmark 0x4000/0x4000")])
def test_a_client_address_is_lost_despite_the_policy_local(site, table, chain, target):
    site.publish("Local")
    site.run("node1", f"iptables -t {table} -I {chain} ! -s 10.244.0.0/16 -j {target}; "
                      "iptables -t mangle -A POSTROUTING -j MARK --set-xmark 0x10000/0x10000")
    assert site.send().source != CLIENT
    assert target in site.only_alarm("client-address-lost").evidence
    assert "client-address-lost" in codes_of(site.answer(), "node1")
    site.run("node1", f"iptables -t {table} -R {chain} 1 ! -s 10.244.0.0/16 ! -d 10.244.1.0/24 -j {target}")
    assert site.send().source == CLIENT
    assert not site.alarms()
    assert "client-address-lost" not in codes_of(site.answer(), "node1")


@pytest.mark.slow
def test_the_policy_cluster_promises_no_client_address(site):
    site.publish("Cluster")
    site.run("node1", "iptables -t nat -I POSTROUTING ! -s 10.244.0.0/16 -j MASQUERADE")
    assert not site.alarms()


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("policy", "obstacles", "blamed"), [
    ("Cluster", (LABEL, LABEL), {"node1", "node2"}), ("Cluster", (LABEL, "Ready=False"), {"node1", "node2"}),
    ("Cluster", (LABEL, ""), set()), ("Local", (LABEL, ""), {"node1"}), ("Local", ("", LABEL), set()),
    ("Local", ("NetworkUnavailable=True", ""), {"node1"})])
def test_a_load_balancer_that_no_node_may_announce(site, policy, obstacles, blamed):
    site.publish(policy)
    for node, obstacle in zip(site.nodes.values(), obstacles):
        if obstacle == LABEL:
            node["metadata"]["labels"][LABEL] = ""
        elif obstacle:
            node["status"]["conditions"] = [dict(zip(("type", "status"), obstacle.split("=")))]
    assert {host for host, code in site.alarms() if code == "not-announced"} == blamed
    assert site.answer().word == ("unknown" if blamed else "yes")
    assert site.answer("10.244.1.20", f"{BALANCER}:80").word == "yes"


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("reason", ["fix", "address", "kube-vip", "bgp"])
def test_a_load_balancer_is_announced_after_all(site, reason):
    site.publish("Local")
    labels = site.nodes["node1"]["metadata"]["labels"]
    labels[LABEL] = ""
    command = site.only_alarm("not-announced").fix.split("`")[1]
    if reason == "fix":
        del labels[command.split()[-1].removesuffix("-")]
    elif reason == "address":
        site.run("node1", f"ip addr add {BALANCER}/32 dev eth0")
    elif reason == "kube-vip":
        site.facts[WORKLOADS.key] = Workloads(pods=[Pod("kube-system", "kube-vip-node1")], node="node1")
    else:
        site.cluster.items.append({"apiVersion": "crd.projectcalico.org/v1", "kind": "BGPConfiguration", "metadata": {
            "name": "default"}, "spec": {"serviceLoadBalancerIPs": [{"cidr": "203.0.113.0/24"}]}})
    assert not site.alarms()


@pytest.mark.slow
def test_a_short_timeout_breaks_idle_connections(site):
    def survives_a_pause():
        with hosts["outside"].connect(BALANCER, 80) as client, listener.accept()[0] as server:
            time.sleep(1.3)
            server.send(b"a")
            client.settimeout(1)
            try:
                return client.recv(1) == b"a"
            except OSError:
                return False

    site.publish("Cluster", port=8081)
    hosts = site.cluster.hosts
    with hosts["server1"].listen("10.244.1.10", 8081) as listener:
        site.run("node1", f"sysctl {ESTABLISHED}=1")
        assert not survives_a_pause()
        assert "conntrack-timeout" in codes_of(site.answer(), "node1")
        site.follow(site.only_alarm("conntrack-timeout"))
        assert survives_a_pause()
        assert not site.alarms()


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("stored", "running", "fix"), [
    ("1h30m0s", None, "established=5400"), (None, None, "established=86400"), ("3m", None, ""), ("0s", None, ""),
    ("24h", {"conntrack": {"tcpEstablishedTimeout": "3m0s", "tcpCloseWaitTimeout": "0s"}}, ""),
    ("24h", {"Linux": {"Conntrack": {"TCPEstablishedTimeout": "0s", "TCPCloseWaitTimeout": "2h"}}}, "wait=7200")])
def test_timeouts_are_compared_with_the_configuration_of_kube_proxy(site, stored, running, fix):
    site.run("node1", f"sysctl {ESTABLISHED}=180")
    common = {"clusterCIDR": "10.244.0.0/16"}
    site.cluster.items.append({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
        "data": {"config.conf": json.dumps({**common, "conntrack": {"tcpEstablishedTimeout": stored}})}})
    if running:
        site.facts[PROXY_ANSWERS.key] = {"/configz": json.dumps({"kubeproxy.config.k8s.io": {**common, **running}}),
                                         "/proxyMode": "iptables", "/metrics": "", "name": ""}
    if fix:
        assert fix in site.only_alarm("conntrack-timeout").fix
    else:
        assert not site.alarms()


def map_host_port(site, *addresses):
    site.run("node1", "iptables -t nat -F CNI-DN-a")
    for address in addresses:
        site.run("node1", f"iptables -t nat -A CNI-DN-a -p udp --dport 81 -j DNAT --to {address}:8080")


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("address", "targets", "age", "code"), [
    (NODE, ["10.244.1.10"], 5, "old-flows"), (NODE, ["10.244.1.10"], 900, "dead-flows"),
    (NODE, ["10.244.1.10", "10.244.1.20"], 900, "dead-flows"), ("192.0.2.99", ["10.244.1.10"], 900, "dead-flows"),
    (NODE, [], 0, "old-flows")], ids=["new-pod", "still-sending", "old-rule-behind", "second-address", "host-network"])
def test_a_flow_to_a_host_port_leads_to_a_deleted_pod(site, address, targets, age, code):
    cluster, flow = site.cluster, ("udp", (address, 81), 40081)
    cluster.servers.listen(cluster.hosts["client1"], "10.244.1.20", [8080])
    site.run("node1", """ip addr add 192.0.2.99/32 dev eth0; sysctl net.netfilter.nf_conntrack_udp_timeout=600
        iptables -t nat -N CNI-HOSTPORT-DNAT; iptables -t nat -N CNI-DN-a
        iptables -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j CNI-HOSTPORT-DNAT
        iptables -t nat -A CNI-HOSTPORT-DNAT -j CNI-DN-a""")
    map_host_port(site, "10.244.1.20")
    assert site.send(*flow)
    assert not site.alarms()
    site.run("node1", "ip link del vethclient1")
    map_host_port(site, *targets)
    if targets:
        pod = Pod("default", "syslog", "node1", targets[:1], ports=[ContainerPort("", 8080, "udp", 81)], changed=1)
        site.facts[WORKLOADS.key] = Workloads([POD], [pod], read_at=1 + age, node="node1")
    else:
        cluster.servers.listen(cluster.hosts["node1"], NODE, [81])
    assert not site.send(*flow, seconds=0.1)
    assert code in codes_of(site.answer(destination=f"{address}:81/udp", via="node1"), "node1")
    site.follow(site.only_alarm(code))
    assert site.send(*flow)
    assert not site.alarms()
