# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One fault is one finding in all reports, with the fix that belongs to it."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.acceptance import without_ignored
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.report.audit_file import audit_data, merge_audits
from support.drivers.network_audits import audit_states, captured, states_of
from support.harness.waiting import wait_until
from support.networks.tunnel_cluster import FLANNEL, HOST_GW, tunnel_cluster

DROP = "FORWARD -d 10.244.2.0/24 -j DROP"


@pytest.fixture
def cluster(tmp_path):
    with tunnel_cluster(tmp_path, HOST_GW, count=2) as built:
        yield built


def audit_of(cluster):
    return audit_states(cluster.items, states_of(captured(cluster.nodes)), cluster.folder)


def outages(audit):
    return [(finding, hosts) for finding, hosts in audit.causes.items() if finding.severity == "broken"]


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize(("fault", "repair", "words"), [
    (f"iptables -I {DROP}", "iptables -I FORWARD -d 10.244.2.0/24 -j ACCEPT", "pods cannot reach the outside"),
    ("iptables -P FORWARD DROP", "iptables -A FORWARD -j ACCEPT", "pods cannot reach the outside"),
    ("sysctl net.ipv4.conf.cni0.forwarding=0", "sysctl net.ipv4.conf.cni0.forwarding=1", "replies are lost")])
def test_one_fault_is_one_finding(cluster, fault, repair, words):
    cluster.run("node2", fault)
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    [(finding, hosts)] = outages(audit_of(cluster))
    assert hosts == ["node2"] and finding.total == 2
    assert words in finding.evidence and finding.evidence.count(finding.culprit) == 1
    cluster.run("node2", repair)
    assert cluster.connects("client1", "10.96.0.2")
    assert not outages(audit_of(cluster))


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("cni", [HOST_GW, FLANNEL])
def test_an_uplink_that_is_switched_off_explains_the_routes_that_went_with_it(tmp_path, cni):
    with tunnel_cluster(tmp_path, cni, count=2) as cluster:
        routes = cluster.nodes["node2"].exec("ip", "route", "show", "dev", "eth0", "proto", "boot").splitlines()
        cluster.run("node2", "ip link set eth0 down")
        assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
        [(finding, hosts)] = outages(audit_of(cluster))
        assert (hosts, finding.code, finding.culprit) == (["node2"], "link-down", "the link eth0 is down")
        assert finding.fix.startswith("Bring the link up, and restore any routes")
        cluster.run("node2", "; ".join(["ip link set eth0 up", *(f"ip route add {route}" for route in routes)]))
        # An ARP request from the time before can still fail, and take a connection with it.
        wait_until(lambda: cluster.connects("client1", "10.96.0.2"), "connections work again")
        assert not outages(audit_of(cluster))


@pytest.mark.slow
def test_two_rules_are_two_findings(cluster):
    cluster.run("node2", f"iptables -I {DROP}; iptables -I OUTPUT -d 10.244.2.0/24 -j DROP")
    assert len(outages(audit_of(cluster))) == 2


@pytest.mark.slow
def test_a_merged_report_is_the_same_and_ignoring_services_leaves_the_other_effects(cluster, tmp_path):
    cluster.run("node2", f"iptables -I {DROP}")
    audit, path = audit_of(cluster), tmp_path / "verify.json"
    path.write_text(json.dumps(audit_data(audit, {"created": "", "source": ""})))
    merged, _about = merge_audits([str(path)], audit.hosts)
    assert len(outages(merged)) == 1 and merged.causes == audit.causes
    [(finding, _hosts)] = outages(without_ignored(merged, [{"code": "blocked", "subject": "default/*"}])[0])
    assert "cannot reach the outside" in finding.evidence


@pytest.mark.slow
def test_a_cause_keeps_its_own_fix(cluster):
    cluster.run("node1", "iptables -t nat -I POSTROUTING -o eth0 -j SNAT --to 203.0.113.9")
    assert not cluster.connects("client1", "10.96.0.2", seconds=0.1)
    [finding] = [finding for finding in audit_of(cluster).causes if "203.0.113.9" in finding.evidence]
    assert finding.fix.startswith("Exclude traffic to pods from this rule")
    cluster.run("node1", "iptables -t nat -R POSTROUTING 1 -o eth0 ! -d 10.244.0.0/16 -j SNAT --to 203.0.113.9")
    assert cluster.connects("client1", "10.96.0.2")


@pytest.mark.slow
def test_the_check_of_delivery_points_to_a_failed_node_whose_route_is_gone(cluster):
    cluster.run("node1", "ip route replace unreachable 10.244.2.0/24")
    assert outages(audit_of(cluster))
    [node] = [item for item in cluster.items if item["metadata"]["name"] == "node2"]
    node["status"]["conditions"][0]["status"] = "Unknown"
    findings = audit_of(cluster).hosts["node1"].findings
    assert [finding.severity for finding in findings if "node2, which is not ready" in finding.evidence] == ["note"]
    assert not any("requests are lost" in finding.evidence for finding in findings)
