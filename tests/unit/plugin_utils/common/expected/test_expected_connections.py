# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connections that an entry has on node1, for each kind of Service, client and destination."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.connections import (
    ConnectionFinder,
    NotExposed,
    Unresolved,
    Viewpoint,
)
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.expectation import read_expectation
from ansible_collections.metal.nodenet.plugins.module_utils.expectations.layout import ClusterLayout
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.expect_variables import requested_entry
from support.samples.builders import endpoint, endpoint_slice, service

PORTS = [{"name": "http", "port": 80, "nodePort": 30080}]
SERVICES = {"internal": {}, "node port": {"ports": PORTS}, "balancer": {"ports": PORTS, "lb": ["203.0.113.10"]},
            "local": {"ports": PORTS, "lb": ["203.0.113.10"], "externalTrafficPolicy": "Local"},
            "proxy": {"ports": PORTS, "lb": [{"ip": "203.0.113.10", "ipMode": "Proxy"}]},
            "headless": {"clusterIP": "None"}, "name": {"type": "ExternalName"}}
NODES = [{"kind": "Node", "metadata": {"name": f"node{number}"}, "spec": {"podCIDR": f"10.244.{number}.0/24"},
          "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.1{number}"}]}} for number in (1, 2, 3)]
GROUPS = {"all": ["node1", "node2", "node3"], "edge": ["node1", "node3"], "empty": []}
VIEW = Viewpoint("node1", ["192.0.2.11", "198.18.0.11"], ["10.244.1.5", "10.244.1.6"], ["11.22.33.44"], {}, True)


def connections(kind="internal", **keys):
    items = [*NODES, service("web", **SERVICES[kind]),
             endpoint_slice(endpoint("10.244.2.5", node="node2"), endpoint("10.244.3.5", node="node3", ready=False),
                            service_name="web")]
    entry = read_expectation("entry", {"from": "outside", "to": "default/web", **keys})
    return ConnectionFinder(ClusterLayout(items, {}), VIEW).connections(
        entry, requested_entry(entry, ["node1"], GROUPS).other_hosts)


@pytest.mark.parametrize(("kind", "keys", "expected"), [
    ("internal", {"from": "pods"}, "10.96.0.10:80"),
    ("internal", {"frontend": "cluster_ip", "works": False}, "10.96.0.10:80"),
    ("node port", {}, "192.0.2.11:30080"),
    ("node port", {"works": False}, "192.0.2.11:30080, 198.18.0.11:30080"),
    ("balancer", {"from": "nodes"}, "10.96.0.10:80, 192.0.2.11:30080, 203.0.113.10:80"),
    ("balancer", {"frontend": "load_balancer"}, "203.0.113.10:80"),
    ("proxy", {"frontend": "load_balancer"}, "192.0.2.11:30080"),
    ("local", {}, "192.0.2.11:30080, 203.0.113.10:80 node2"),
    ("local", {"via": ["edge", "node2"]}, "192.0.2.11:30080, 203.0.113.10:80 node2"),
    ("local", {"via": "edge"}, "192.0.2.11:30080, 203.0.113.10:80"),
    ("local", {"frontend": "load_balancer", "works": False}, "203.0.113.10:80"),
    ("local", {"frontend": "load_balancer", "from": "pods"}, "203.0.113.10:80"),
    ("headless", {"from": "pods"}, "10.244.2.5:8080"),
    ("headless", {"from": "pods", "works": False}, "10.244.2.5:8080, 10.244.3.5:8080"),
    ("internal", {"to": "nodes:22"}, "192.0.2.11:22"),
    ("internal", {"to": "node1:22", "works": False}, "192.0.2.11:22, 198.18.0.11:22"),
    ("internal", {"to": "node2:22"}, ""),
    ("internal", {"to": "nodes:22", "from": "pods"}, "192.0.2.11:22, 192.0.2.12:22, 192.0.2.13:22"),
    ("internal", {"to": "10.50.0.0/24:53/udp", "from": "pods"}, "10.50.0.0/24:53"),
    ("internal", {"to": "10.244.2.0/24:80", "from": "pods"}, "10.244.2.5:80")])
def test_the_destinations(kind, keys, expected):
    assert ", ".join(" ".join([f"{connection.address}:{connection.port}", *connection.served_by])
                     for connection in connections(kind, **keys)) == expected


@pytest.mark.parametrize(("source", "expected"), [
    ("pods", {"pods": "10.244.1.5"}), ("10.244.1.6/32", {"pods": "10.244.1.6"}), ("node2", {}), ("10.244.2.0/24", {}),
    ("10.244.0.0/16", {"pods": "10.244.1.5"}), ("198.51.100.7/24", {"outside": "198.51.100.0/24"}),
    ("192.0.2.0/24", {"nodes": "192.0.2.11", "outside": "192.0.2.0/24"})])
def test_the_clients(source, expected):
    assert {found.client: found.source for found in connections("node port", **{"from": source})} == expected


@pytest.mark.parametrize(("kind", "keys"), [("internal", {}), ("headless", {}),
                                            ("node port", {"frontend": "load_balancer"})])
def test_a_frontend_that_does_not_exist_is_closed(kind, keys):
    with pytest.raises(NotExposed):
        connections(kind, works=False, **keys)


@pytest.mark.parametrize(("kind", "keys", "message", "is_certain"), [
    ("internal", {}, "no frontend for clients outside. It has cluster_ip", True),
    ("node port", {"frontend": "load_balancer"}, "It has cluster_ip, node_port", True),
    ("node port", {"to": "default/web:81", "works": False}, "no such port. It has http 80/tcp", True),
    ("internal", {"to": "node9:22"}, "no Node node9. It has node1, node2, node3", True),
    ("internal", {"to": "[fd00:5::/64]:22", "from": "pods"}, "same family", True),
    ("name", {"from": "pods"}, "is an ExternalName", False)])
def test_what_is_missing_is_named(kind, keys, message, is_certain):
    with pytest.raises(Unresolved, match=message) as raised:
        connections(kind, **keys)
    assert raised.value.is_certain == is_certain


def test_each_unknown_name_in_via_is_found():
    entry = read_expectation("entry", {"from": "pods", "to": "outside", "via": ["edge", "empty", "nod2"]})
    assert requested_entry(entry, ["node1"], GROUPS) == (entry, True, ["node3"], ["nod2"])


def test_a_disabled_pool_has_only_its_real_pods():
    pools = [{"kind": "IPPool", "spec": {"cidr": f"10.{number}.0.0/16", "disabled": number > 1}}
             for number in (1, 2, 3)]
    layout = ClusterLayout(pools, {"10.2.0.5": "node2"})
    assert (layout.pools, layout.possible_pods_on("node1")) == (["10.1.0.0/16", "10.2.0.0/16"], ["10.1.0.0/16"])
