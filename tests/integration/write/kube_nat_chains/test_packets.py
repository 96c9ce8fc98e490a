# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packets between a client, a node and its pods, with the rules of kube-proxy in both modes."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest
import yaml
from support.harness.fleet import TOP
from support.harness.node import Node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import REFUSED, Reply, replying_server, request, run_server
from support.samples.builders import endpoint, endpoint_slice, service

CLIENT, NODE, NODE_PORT = "192.0.2.99", "192.0.2.11", 30080
LOCAL, REMOTE = endpoint("10.244.1.5", node="node1"), endpoint("10.244.2.5", node="node2")


@pytest.fixture
def network(proxy_node: Node) -> Iterator[PodNetwork]:
    """A node, a client and two pods, which serve on port 8080."""
    with PodNetwork(proxy_node, pods=2) as one, run_server(one.pod_nodes[0], "pod0", 8080), \
            run_server(one.pod_nodes[1], "pod1", 8080):
        # Without a route, the node answers that the cluster IP is unreachable.
        proxy_node.ip("route", "add", "default", "via", CLIENT)
        yield one


def apply(network: PodNetwork, *endpoints: Any, **spec: Any) -> dict[str, Any]:
    """Apply the rules of a Service with a node port that listens on port 80. Return the arguments."""
    ports = [{"name": "http", "port": 80, "nodePort": NODE_PORT}]
    arguments = {"services": [service(ports=ports, **{"type": "NodePort", **spec})], "node_name": "node1",
                 "endpoint_slices": [endpoint_slice(*endpoints)], "node_addresses": [NODE],
                 "detect_local": {"cidrs": ["10.244.0.0/16"]}, **network.node.options}
    result = network.node.module(**arguments)
    assert not result.get("failed"), result["msg"]
    return arguments


@pytest.mark.both_backends
def test_packets_reach_all_frontends(network: PodNetwork) -> None:
    apply(network, LOCAL, externalIPs=["198.51.100.9"])
    pod = network.pod_nodes[1]
    # Pods keep their address. Clients outside of the cluster and a pod that reaches itself are masqueraded.
    assert request(pod, "tcp", "10.96.0.10", 80) == Reply("pod0", "10.244.2.5")
    for address, port in (("10.96.0.10", 80), (NODE, NODE_PORT), ("198.51.100.9", 80)):
        reply = request(network.client, "tcp", address, port)
        assert reply is not None
        assert (reply.server, reply.client != CLIENT) == ("pod0", True)
    itself = request(network.pod_nodes[0], "tcp", "10.96.0.10", 80)
    assert itself is not None
    assert (itself.server, itself.client != "10.244.1.5") == ("pod0", True)


@pytest.mark.slow
def test_only_nftables_mode_refuses_connections_to_unused_ports(network: PodNetwork) -> None:
    """In iptables mode, such packets follow the routes of the node."""
    apply(network, LOCAL)
    reply = request(network.pod_nodes[1], "tcp", "10.96.0.10", 81, seconds=0.3)
    assert reply == (REFUSED if network.node.mode == "nftables" else None)


@pytest.mark.slow
def test_a_service_without_endpoints_refuses_connections(network: PodNetwork) -> None:
    apply(network)
    assert request(network.pod_nodes[0], "tcp", "10.96.0.10", 80) == REFUSED
    assert request(network.client, "tcp", NODE, NODE_PORT) == REFUSED


@pytest.mark.slow
def test_the_external_policy_local_keeps_the_client_address_and_drops(network: PodNetwork) -> None:
    apply(network, LOCAL, REMOTE, externalTrafficPolicy="Local")
    assert {request(network.client, "tcp", NODE, NODE_PORT) for _try in range(8)} == {Reply("pod0", CLIENT)}
    apply(network, REMOTE, externalTrafficPolicy="Local")
    assert request(network.client, "tcp", NODE, NODE_PORT, seconds=0.3) is None
    assert replying_server(network.pod_nodes[0], "tcp", NODE, NODE_PORT) == "pod1"


@pytest.mark.slow
def test_the_recipe_for_a_pool_lets_its_pods_reach_a_local_load_balancer(network: PodNetwork) -> None:
    page = (TOP / "docs/guide/recipes.md").read_text(encoding="utf-8")
    [recipe] = re.findall(r"^kube_nat_detect_local: (.*)", page, re.MULTILINE)
    pod = network.pod_nodes[0]
    pod.ip("addr", "add", "10.245.1.5/32", "dev", "eth0")
    pod.ip("route", "replace", "default", "via", "169.254.1.1", "src", "10.245.1.5")
    network.node.ip("route", "add", "10.245.1.5", "dev", "pod0")
    arguments = apply(network, REMOTE, type="LoadBalancer", lb=["198.51.100.5"], externalTrafficPolicy="Local")
    result = network.node.module(**{**arguments, "detect_local": yaml.safe_load(recipe)})
    assert request(pod, "tcp", "198.51.100.5", 80) == Reply("pod1", "10.245.1.5")
    assert "only the first" not in str(result.get("warnings"))
    result = network.node.module(**{**arguments, "detect_local": {"cidrs": ["10.244.0.0/16", "10.245.0.0/16"]}})
    assert request(pod, "tcp", "198.51.100.5", 80, seconds=0.3) is None
    assert "only the first ipv4 network" in str(result["warnings"])


@pytest.mark.slow
def test_source_ranges(network: PodNetwork) -> None:
    for ranges, expected in ((["192.0.2.0/24"], "pod0"), (["203.0.113.0/24"], None)):
        apply(network, LOCAL, type="LoadBalancer", lb=["198.51.100.5"], loadBalancerSourceRanges=ranges)
        assert replying_server(network.client, "tcp", "198.51.100.5", 80) == expected


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_session_affinity_and_balancing(network: PodNetwork) -> None:
    apply(network, LOCAL, REMOTE)
    assert {replying_server(network.client, "tcp", NODE, NODE_PORT) for _try in range(24)} == {"pod0", "pod1"}
    arguments = apply(network, LOCAL, REMOTE, sessionAffinity="ClientIP")
    assert len({replying_server(network.client, "tcp", NODE, NODE_PORT) for _try in range(12)}) == 1
    # The addresses of clients are not part of the desired state.
    assert not network.node.module(check=True, **arguments)["changed"]
