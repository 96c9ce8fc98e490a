# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packets of pods, with the rules of ``calico_masq``."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.harness.node import Node
from support.networks.calico_pods import CLIENT, INSIDE, NODE, OTHER_POOL, PORT, PROTOCOLS, run, serving_pods
from support.networks.pod_network import PodNetwork
from support.packets.traffic import Reply, request


@pytest.fixture
def network(kube_node: Node) -> Iterator[PodNetwork]:
    with serving_pods(kube_node) as pods:
        yield pods


@pytest.mark.both_backends
@pytest.mark.slow
def test_traffic_is_masqueraded_to_addresses_outside_of_the_pools_only(network: PodNetwork) -> None:
    pod, other = network.pod_nodes[0], network.pods[1]
    for protocol in PROTOCOLS:
        assert request(pod, protocol, CLIENT, PORT) == Reply("client", network.pods[0])
    run(network, calico_masq, pools=[INSIDE, OTHER_POOL])
    for protocol in PROTOCOLS:
        assert request(pod, protocol, CLIENT, PORT) == Reply("client", NODE)
        assert request(pod, protocol, other, PORT) == Reply("second", network.pods[0])
        assert request(network.pod_nodes[1], protocol, CLIENT, PORT) == Reply("client", other), "not masqueraded"
    run(network, calico_masq, pools=[INSIDE])
    for protocol in PROTOCOLS:
        reply = request(pod, protocol, other, PORT)
        assert reply
        assert reply.server == "second"
        assert reply.client != network.pods[0], "traffic to an address outside of all pools must be masqueraded"
    run(network, calico_masq, state="absent")
    for protocol in PROTOCOLS:
        assert request(pod, protocol, CLIENT, PORT) == Reply("client", network.pods[0])


@pytest.mark.slow
def test_masquerade_options_change_the_source_address(network: PodNetwork) -> None:
    pod, pools = network.pod_nodes[0], [INSIDE, OTHER_POOL]
    network.node.ip("addr", "add", "192.0.2.50/24", "dev", "eth0")
    run(network, calico_masq, pools=pools, nat_outgoing_address="192.0.2.50", nat_port_range="40000:40009")
    for protocol in PROTOCOLS:
        reply = request(pod, protocol, CLIENT, PORT)
        assert reply == Reply("client", "192.0.2.50")
        assert 40000 <= reply.client_port <= 40009
    run(network, calico_masq, pools=pools, interface_filter="eth+")
    assert request(pod, "tcp", CLIENT, PORT) == Reply("client", NODE)
    run(network, calico_masq, pools=pools, interface_filter="wlan+")
    assert request(pod, "tcp", CLIENT, PORT) == Reply("client", network.pods[0])
    run(network, calico_masq, pools=pools, exclusions="pools_and_hosts", hosts=[CLIENT])
    assert request(pod, "tcp", CLIENT, PORT) == Reply("client", network.pods[0])
    run(network, calico_masq, pools=pools, exclusions="pools_and_hosts", hosts=["192.0.2.98"])
    assert request(pod, "tcp", CLIENT, PORT) == Reply("client", NODE)


@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_only_udp_flows_with_another_source_than_a_new_nat_address_are_deleted(nft_node: Node, dataplane: str) -> None:
    def deleted(address: str, check: bool = False) -> int:
        result = nft_node.module(check, calico_masq, pools=[INSIDE], dataplane=dataplane, nat_outgoing_address=address)
        return int(result["plan"]["flows"]["removed"])

    old, pod = "192.0.2.21", "10.244.1.5"
    deleted(old)
    flows = [("udp", pod, CLIENT, old), ("tcp", pod, CLIENT, old), ("udp", pod, CLIENT, NODE),
             ("udp", "172.17.0.2", CLIENT, old), ("udp", pod, pod, old), ("udp", pod, CLIENT, "203.0.113.2")]
    for port, (protocol, source, destination, new_source) in enumerate(flows, 1):
        state = ["--state", "ESTABLISHED"] if protocol == "tcp" else []
        nft_node.exec("conntrack", "-I", "-p", protocol, "-s", source, "-d", destination, "--sport", str(port),
                      "--dport", "514", "-t", "300", "--src-nat", new_source, *state)
    assert [deleted(old), deleted(NODE, check=True), deleted(NODE), deleted(NODE)] == [0, 2, 2, 0]
    left = nft_node.exec("conntrack", "-L")
    assert [port for port in range(7) if f" sport={port} " in left] == [2, 3, 4, 5]
