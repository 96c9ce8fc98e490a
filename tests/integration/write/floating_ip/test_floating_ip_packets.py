# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packets between a client, a node and its pods, with the rules of ``floating_ip``."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from support.harness.node import Node
from support.networks.calico_pods import CLIENT, EXTERNAL, PORT, PROTOCOLS, run, serving_pods
from support.networks.pod_network import PodNetwork
from support.packets.traffic import Reply, replying_server, request


@pytest.fixture
def network(kube_node: Node) -> Iterator[PodNetwork]:
    with serving_pods(kube_node) as pods:
        yield pods


@pytest.mark.both_backends
def test_f098_floating_ip_leads_to_its_pod_from_everywhere(network: PodNetwork) -> None:
    """From outside, from the node, from another pod, and from the pod itself."""
    pod = network.pod_nodes[0]
    # Without a route to the external address, the node would not send packets, so nothing would be translated.
    network.node.ip("route", "add", "default", "via", CLIENT)
    for protocol in PROTOCOLS:
        assert request(network.client, protocol, EXTERNAL, PORT, seconds=0.3) is None
    run(network, floating_ip, mappings=[{"external": EXTERNAL, "internal": network.pods[0]}])
    for protocol in PROTOCOLS:
        assert request(network.client, protocol, EXTERNAL, PORT) == Reply("first", CLIENT)
        assert replying_server(network.node, protocol, EXTERNAL, PORT) == "first"
        assert request(network.pod_nodes[1], protocol, EXTERNAL, PORT) == Reply("first", network.pods[1])
        assert request(pod, protocol, EXTERNAL, PORT) == Reply("first", EXTERNAL)
        assert request(pod, protocol, CLIENT, PORT) == Reply("client", network.pods[0]), "no SNAT for its own requests"


@pytest.mark.slow
def test_f098_pod_reaches_its_own_floating_ip_only_with_the_snat_rule(network: PodNetwork) -> None:
    network.node.ip("route", "add", "default", "via", CLIENT)
    run(network, floating_ip, mappings=[{"external": EXTERNAL, "internal": network.pods[0]}])
    network.node.iptables("-t", "nat", "-F", "cali-fip-snat")
    assert request(network.pod_nodes[0], "tcp", EXTERNAL, PORT, seconds=0.3) is None
    run(network, floating_ip, mappings=[{"external": EXTERNAL, "internal": network.pods[0]}])
    assert request(network.pod_nodes[0], "tcp", EXTERNAL, PORT) == Reply("first", EXTERNAL)


@pytest.mark.slow
def test_client_with_a_fixed_port_follows_a_moved_floating_ip(network: PodNetwork) -> None:
    def move_to(pod: int, **options: bool) -> None:
        run(network, floating_ip, mappings=[{"external": EXTERNAL, "internal": network.pods[pod]}], **options)

    def server() -> str:
        return replying_server(network.client, "udp", EXTERNAL, PORT, source_port=4444)

    move_to(0)
    assert server() == "first"
    move_to(1, conntrack_cleanup=False)
    assert server() == "first", "without the clean-up, the old flow must remain"
    move_to(0)
    move_to(1)
    assert server() == "second"
