# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Findings that depend on rules of other programs. Packets prove them in ``test_nftables_readiness.py``."""

from __future__ import annotations

from collections.abc import Sequence

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.readiness.traffic import traffic_findings
from ansible_collections.metal.nodenet.plugins.module_utils.finding import UNKNOWN, Finding
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import ProxyOptions
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_ports import service_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from support.samples.builders import NEWEST, endpoint, endpoint_slice, service

#: The connections that kube-proxy accepts in iptables mode, although a firewall drops everything else.
FORWARDED = ["cluster IP 80", "load balancer IP 80", "node port 30080"]
HEALTH_CHECK = "health check node port 30999"
REPLIES = "replies"


def check(filter_rules: str, **spec: object) -> list[Finding]:
    """Return the findings for a service with a health check, on a node with these rules in the table filter."""
    version = PROXY_VERSIONS[NEWEST]
    cluster = read_cluster([
        service(lb=["198.51.100.5"], healthCheckNodePort=30999, ports=[{"name": "http", "port": 80, "nodePort": 30080}],
                **{"externalTrafficPolicy": "Local", **spec}),
        endpoint_slice(endpoint("10.244.1.5", node="node1"))], version)
    options = ProxyOptions(version, "node1", node_ips={"ipv4": "192.0.2.11"}, cidrs=["10.244.0.0/16"],
                           local_addresses=["127.0.0.1", "192.0.2.11"], detect_local="cluster_cidr")
    rules = RuleSet("ipv4", parse(filter_rules), Addresses.of("ipv4", {"eth0": ["192.0.2.11"]}))
    return list(traffic_findings(rules, cluster, options, service_ports(cluster, options, "ipv4")))


def names(found: Sequence[Finding]) -> list[str]:
    """Return which connections the firewall drops, in a short form."""
    assert all(one.severity != UNKNOWN and one.code == "firewall" for one in found)
    return sorted(REPLIES if "replies" in one.evidence else f"{one.evidence.split(' to the ')[1].split(',')[0]} "
                  f"{one.destination.port}"
                  for one in found)


def table(*rules: str, forward: str = "ACCEPT", incoming: str = "ACCEPT") -> str:
    return "\n".join(["*filter", f":INPUT {incoming} [0:0]", f":FORWARD {forward} [0:0]", ":OUTPUT ACCEPT [0:0]",
                      *rules, "COMMIT", ""])


@pytest.mark.parametrize(("policy", "rules", "expected"), [
    ("Cluster", table(), []),
    ("Cluster", table(forward="DROP"), FORWARDED),
    ("Cluster", table("-A FORWARD -d 10.244.0.0/16 -j REJECT"), [*FORWARDED, REPLIES]),
    ("Cluster", table("-A FORWARD -m conntrack --ctstate DNAT -j ACCEPT", forward="DROP"), []),
    ("Cluster", table("-A FORWARD -s 10.244.0.0/16 -j ACCEPT", forward="DROP"), [*FORWARDED, REPLIES]),
    ("Cluster", table("-A FORWARD -s 10.244.0.0/16 -j ACCEPT",
                      "-A FORWARD -m conntrack --ctstate ESTABLISHED -j ACCEPT", forward="DROP"), FORWARDED),
    # In iptables mode, kube-proxy accepts only packets that it masquerades.
    ("Local", table("-A FORWARD -s 192.0.2.0/24 -j DROP"), ["cluster IP 80"]),
    ("Local", table(incoming="DROP"), [HEALTH_CHECK]),
    ("Local", table("-A INPUT -p tcp -m tcp --dport 30999 -j ACCEPT", incoming="DROP"), []),
])
def test_a_firewall_that_kube_proxy_bypasses_only_in_iptables_mode(policy: str, rules: str,
                                                                   expected: list[str]) -> None:
    assert names(check(rules, externalTrafficPolicy=policy)) == sorted(expected)


def test_rules_that_cannot_be_evaluated_are_reported() -> None:
    found = check(table(":loop - [0:0]", "-A FORWARD -j loop", "-A loop -j loop"))
    assert [one.code for one in found if one.severity == UNKNOWN] == ["firewall"]
