# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An edit that lifts a restriction has a warning. Other edits after which connections get through have none."""

from __future__ import annotations

from typing import NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.module_utils.trace.compare import row_fields
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from support.drivers.planning import ForkedModules, record_plan
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, service

REACHED = "this lifts a restriction: more clients can reach default/web"
FORWARDED = "this lifts a restriction: the node forwards traffic that it has blocked"


class Family(NamedTuple):
    name: str
    cluster_ip: str
    balancer: str
    external: str
    pod: str
    pods: str
    services: str
    office: str
    wider_office: str
    first_network: str
    anywhere: str


IPV4 = Family("ipv4", "10.96.0.10", "198.51.100.2", "198.51.100.25", "10.244.1.5", "10.244.0.0/16", "10.96.0.0/12",
              "203.0.113.0/26", "203.0.113.0/24", "192.0.2.0/24", "0.0.0.0/0")
IPV6 = Family("ipv6", "fd00:96::10", "2001:db8:100::2", "2001:db8:100::25", "fd00:244::5", "fd00:244::/48",
              "fd00:96::/108", "2001:db8:200::/64", "2001:db8:200::/48", "2001:db8:1::/64", "::/0")


def edits(family):
    """Return the state before and after each edit, and the warnings by the title of their entry."""
    ranges, local = {"ranges": [family.office]}, {"policy": "Local"}
    of_service, of_option = {"Service default/web": [REACHED]}, {"kube_nat_chains": [REACHED]}
    external = {"external": [family.external]}
    allowed = {**external, "allowed_external_ips": [family.office]}
    blocked = {"blocked": [family.office]}
    return {
        "last source range": (ranges, {}, of_service),
        "wider source range": (ranges, {"ranges": [family.wider_office]}, of_service),
        "narrower source range": ({"ranges": [family.wider_office]}, ranges, {}),
        "external IP is admitted": (allowed, {**external, "allowed_external_ips": [family.anywhere]}, of_option),
        "node ports open": ({"nodeport_addresses": [family.first_network]}, {}, of_option),
        "node ports move": ({"nodeport_addresses": [family.first_network]},
                            {"nodeport_addresses": ["172.20.0.0/24", "2001:db8:5::/64"]}, of_option),
        "node ports close": ({}, {"nodeport_addresses": [family.first_network]}, {}),
        "blocked range goes": (blocked, {}, {f"blocked range {family.office}": [FORWARDED]}),
        "blocked range shrinks": ({"blocked": [family.wider_office]}, blocked,
                                  {f"blocked range {family.wider_office}": [FORWARDED]}),
        "range of Services goes": ({"blocked": [family.services]}, {}, {}),
        "new frontend": ({}, external, {}),
        "new Service in a blocked range": ({"blocked": [family.balancer], "exists": False},
                                           {"blocked": [family.balancer]}, {}),
        "Service goes": (ranges, {"exists": False}, {}),
        "endpoints return": ({**ranges, "pod_node": None}, ranges, {}),
        "pod arrives": ({**ranges, **local, "pod_node": "node2"}, {**ranges, **local}, {}),
        "policy Local ends": ({**ranges, **local, "pod_node": "node2"}, {**ranges, "pod_node": "node2"}, {}),
        "new family": ({"families": ["ipv4" if family == IPV6 else "ipv6"]}, {"families": ["ipv4", "ipv6"]}, {}),
        "other mode": ({**ranges, **external, "mode": "nftables", "localhost_nodeports": False},
                       {**ranges, **external, "mode": "iptables", "localhost_nodeports": False}, {}),
        "first rules": (None, {**ranges, **blocked}, {})}


def modules(host, folder, family, dataplane, ranges=(), external=(), blocked=(), policy="Cluster",
            pod_node="node1", exists=True, **options):
    usual = {"families": [family.name], "state_dir": str(folder / "state"), "remember": True}
    web = service(lb=[family.balancer], clusterIP=family.cluster_ip, ports=[
        {"name": "http", "port": 80, "nodePort": 30080}], externalIPs=list(external),
        loadBalancerSourceRanges=list(ranges), externalTrafficPolicy=policy)
    endpoints = [endpoint(family.pod, node=pod_node, ready=True)] if pod_node else []
    return ForkedModules(host, {
        "kube_nat_chains": {
            **usual, "mode": dataplane, "node_name": "node1", "detect_local": {"cidrs": [IPV4.pods, IPV6.pods]},
            "nodeport_addresses": [IPV4.anywhere, IPV6.anywhere], "services": [web] if exists else [],
            "endpoint_slices": [endpoint_slice(*endpoints, address_type=family.name.replace("ip", "IP"))],
            "allow_empty": True, **options},
        "service_loop_block": {**usual, "dataplane": dataplane, "cidrs": list(blocked)}})


def warnings(folder, family, dataplane, old, new):
    with node() as host:
        host.add_interface("eth0", ["192.0.2.11/24", "2001:db8:1::11/64"])
        host.add_interface("eth1", ["172.20.0.11/24", "2001:db8:5::11/64"])
        if old is not None:
            modules(host, folder, family, dataplane, **old).results(check=False)
        plan = modules(host, folder, family, dataplane, **new).plan()
    record_plan(plan, folder / "results", "node1", Gate(["losses"]))
    entries = read_fleet(folder / "results", ["node1"], {}).entries
    assert entries
    return {entry.title: list(entry.warnings) for entry in entries if entry.warnings}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("family", [IPV4, IPV6], ids=lambda family: family.name)
@pytest.mark.parametrize("edit", edits(IPV4))
def test_exactly_the_edits_that_lift_a_restriction_warn(tmp_path, edit, family, dataplane):
    old, new, expected = edits(family)[edit]
    assert warnings(tmp_path, family, dataplane, old, new) == expected


def test_a_change_beyond_the_limit_of_the_list_warns(tmp_path, monkeypatch):
    monkeypatch.setattr(row_fields, "_MAX_CHANGES", 0)
    old, new, expected = edits(IPV4)["last source range"]
    assert warnings(tmp_path, IPV4, "iptables", old, new) == expected
