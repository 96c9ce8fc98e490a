# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Faults that hit one pod, while the other pods of its node work."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import Pod
from ansible_collections.metal.nodenet.plugins.module_utils.finding import BROKEN, NOTE
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect import sample
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.connect.findings import with_measurements
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit import Audit, HostFindings
from support.drivers.probes import survey
from support.drivers.seen import everywhere
from support.networks.pod_programs import ask, run_program
from support.networks.tunnel_cluster import CALICO, CILIUM_LINKS, FLANNEL, HOST_GW

pytestmark = pytest.mark.slow
NEW_MAC = "ip link set caliclient1 address 02:00:00:00:77:01"
WRONG_GATEWAY = "ip neigh replace 10.244.1.1 dev eth0 lladdr 02:00:00:00:77:01"
GATEWAY, NO_GATEWAY = "ip route replace default via 10.244.1.1", "ip route replace default via 10.244.1.99"
DENY = ("iptables -N cali-pi-a; iptables -I FORWARD -j cali-pi-a; "
        "iptables -A cali-pi-a -s 10.244.1.20 -m conntrack --ctstate NEW -j DROP")


def alarms(cluster, **options):
    """Return severity, nodes and text of what the connections of ``verify`` find."""
    audit = with_measurements(Audit(dict.fromkeys(cluster.nodes, HostFindings("", ()))),
                              survey(cluster.items, cluster.nodes, **options)[0])
    return [(finding.severity, *hosts, f"{finding.evidence} {finding.subject}")
            for finding, hosts in audit.findings.items() if finding.severity != NOTE]


def test_a_pod_has_a_wrong_mac_address_for_its_gateway(start_cluster):
    cluster = start_cluster(CALICO, count=2)
    cluster.run("node1", NEW_MAC)
    for with_packets in (False, True):
        word, text = ask(cluster, with_packets=with_packets)
        assert word == "no" and "in the pod 10.244.1.20, the permanent neighbour entry for" in text, text
    word, text = ask(cluster, "10.244.1.20:8080", "10.244.2.20", with_packets=False)
    assert word == "no" and "the permanent neighbour entry for" in text, text


def test_a_bridge_takes_frames_with_a_wrong_mac_address_only_for_services(start_cluster):
    cluster = start_cluster(FLANNEL, count=2)
    cluster.run("client1", WRONG_GATEWAY)
    assert cluster.connects("client1", "10.96.0.2") and ask(cluster, with_packets=False)[0] == "unknown"
    word, text = ask(cluster, "10.244.2.10:8080")
    assert word == "no" and "the permanent neighbour entry for 10.244.1.1" in text, text


def test_a_neighbour_entry_that_cannot_be_compared_is_not_checked(start_cluster):
    cluster = start_cluster(count=2)
    assert "neighbour entries" not in ask(cluster, "default/web1", with_packets=False)[1]
    cluster.run("client1", "ip neigh replace 10.244.1.10 dev eth0 lladdr 02:00:00:00:77:01")
    word, text = ask(cluster, "10.244.1.10:8080", with_packets=False)
    assert word == "yes" and "neighbour entries inside the pods on node1" in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("cni", "host", "script", "part"), [
    (CALICO, "node1", NEW_MAC, "in the pod 10.244.1.20, the permanent neighbour entry for 169.254.1.1"),
    (HOST_GW, "client1", NO_GATEWAY, "no ARP reply for 10.244.1.99"),
    (HOST_GW, "node1", "iptables -I FORWARD -s 10.244.1.20 -j DROP", "-s 10.244.1.20/32 -j DROP")])
def test_connections_that_keep_failing_from_one_pod_fail_the_audit(start_cluster, cni, host, script, part):
    cluster = start_cluster(cni, count=2)
    cluster.run(host, script)
    [(severity, node, text)] = alarms(cluster)
    assert (severity, node) == (BROKEN, "node1") and part in text and "the pod 10.244.1.20 on node1 to" in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("host", "script", "is_broken"), [
    ("node1", NEW_MAC, True), ("client1", "ip neigh del 169.254.1.1 dev eth0; ip route replace default dev eth0", True),
    ("node1", "tc qdisc add dev caliclient1 root pfifo limit 0", False)])
def test_with_unknown_policies_only_a_loss_before_the_node_is_an_outage(start_cluster, host, script, is_broken):
    cluster = start_cluster(CALICO, count=2)
    everywhere(cluster, CILIUM_LINKS)
    cluster.run(host, script)
    assert [alarm[:2] for alarm in alarms(cluster)] == ([(BROKEN, "node1")] if is_broken else [])


def test_a_failure_outside_the_sample_fails_the_audit_too(start_cluster, monkeypatch):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("client1", NO_GATEWAY)
    monkeypatch.setattr(sample, "_MOST_FOLLOWED", 0)
    [(severity, _node, text)] = alarms(cluster, pods=[Pod("shop", "cart", "node1", ["10.244.1.20"])])
    assert severity == BROKEN and "were not followed" in text and "the pod shop/cart on node1" in text, text


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("host", "script"), [
    ("node1", DENY), ("node2", DENY), ("client1", "iptables -A OUTPUT -p tcp -j DROP")])
def test_a_policy_that_denies_one_pod_is_no_failure(start_cluster, host, script):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run(host, script)
    # Pods with rules of their own are tried last.
    cluster.run("server1", "iptables -A OUTPUT -p sctp -j DROP" if host == "client1" else "true")
    assert alarms(cluster) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("round_number", "host", "script"), [
    (2, "client1", GATEWAY), (5, "client1", GATEWAY),
    (3, "client1", "ip link del eth0"), (5, "client1", "ip link del eth0"), (4, "server2", "ip link del eth0")])
def test_a_pod_that_starts_or_ends_during_the_audit_is_no_failure(start_cluster, round_number, host, script):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("client1", NO_GATEWAY)
    assert alarms(cluster, before_round=lambda number: number == round_number and cluster.run(host, script)) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("pods", [[Pod("shop", "cart", "node1", ["10.244.1.20"], is_terminating=True)],
                                  [Pod("shop", "web", "node1", ["10.244.1.10"])], []])
def test_a_sandbox_without_a_running_pod_is_no_failure(start_cluster, pods):
    cluster = start_cluster(HOST_GW, count=2)
    cluster.run("client1", NO_GATEWAY)
    if not pods:
        # Only the other sandbox has a process. With rules of its own, it is tried last.
        cluster.run("server1", "iptables -A OUTPUT -p sctp -j DROP")
        run_program(cluster, "server1")
    assert alarms(cluster, pods=pods) == []
