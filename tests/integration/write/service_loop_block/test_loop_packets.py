# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packets to used and unused service addresses, with the rules of ``service_loop_block``."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.harness.node import Node, node
from support.networks.calico_pods import CLIENT, EXTERNAL, INSIDE, NODE, OTHER_POOL, PORT, run, serving_pods
from support.networks.pod_network import PodNetwork
from support.packets.traffic import REFUSED, Reply, replying_server, request
from support.samples.builders import endpoint, endpoint_slice, service


@pytest.fixture
def network(kube_node: Node) -> Iterator[PodNetwork]:
    with serving_pods(kube_node) as pods:
        yield pods


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_f100_services_work_although_their_range_is_blocked(network: PodNetwork, mode: str) -> None:
    """The destination is translated before the packet reaches the chain that blocks the range."""
    run(network, service_loop_block, cidrs=["10.96.0.0/12"])
    run(network, floating_ip, mappings=[{"external": EXTERNAL, "internal": network.pods[0]}])
    run(network, calico_masq, pools=[INSIDE, OTHER_POOL])
    # In nftables mode, a pod reaches itself through a service only if its endpoint has the name of the node.
    pod = endpoint(network.pods[1], node="node1")
    network.node.module(services=[service()], endpoint_slices=[endpoint_slice(pod, port=PORT)], node_name="node1",
                        backend=network.node.backend, mode=mode)
    assert request(network.client, "tcp", "10.96.0.10", 80) == Reply("second", CLIENT)
    assert request(network.pod_nodes[0], "tcp", "10.96.0.10", 80) == Reply("second", network.pods[0])
    assert replying_server(network.pod_nodes[1], "tcp", "10.96.0.10", 80) == "second"
    assert request(network.client, "tcp", EXTERNAL, PORT) == Reply("first", CLIENT)
    assert request(network.pod_nodes[0], "tcp", CLIENT, PORT) == Reply("client", NODE)
    assert request(network.client, "tcp", "10.96.0.99", 80, seconds=0.3) is None


UNUSED = {"ipv4": "10.96.99.99", "ipv6": "fd00:10:96::99"}
RANGES = ["10.96.0.0/12", "fd00:10:96::/112"]


class Loop(NamedTuple):
    """A remote host, a router and a node. The last two route packets to service addresses to each other."""

    far: Node
    router: Node
    node: Node

    def request(self, family: str, seconds: float = 0.3) -> str | None:
        """Send one packet from the remote host to an unused service address, and return the reply."""
        return request(self.far, "udp", UNUSED[family], 9, seconds=seconds)

    def arrived(self, family: str) -> int:
        """Return how many packets to this address have arrived at the node."""
        listing = self.node.iptables("-t", "raw", "-nvxL", "PREROUTING", family=family)
        return int(listing.splitlines()[2].split()[0])

    def block(self, action: str) -> None:
        result = self.node.module(module=service_loop_block, cidrs=RANGES, action=action, backend=self.node.backend)
        assert result["changed"], result


@pytest.fixture
def loop(kube_node: Node) -> Iterator[Loop]:
    with PodNetwork(kube_node, pods=0) as network, node(kube_node.backend) as far:
        router = network.client
        # The loop makes the node send redirects, which would count against the limit for its rejections.
        kube_node.exec("sysctl", "-qw", "net.ipv4.icmp_ratemask=0", "net.ipv6.icmp.ratelimit=0")
        router.ip("link", "add", "far", "type", "veth", "peer", "name", "eth0", "netns", far.name)
        for host, interface, four, six in ((router, "far", "203.0.113.1/24", "2001:db8:f::1/64"),
                                           (far, "eth0", "203.0.113.5/24", "2001:db8:f::5/64"),
                                           (router, "eth0-far", "", "2001:db8::99/64")):
            host.ip("link", "set", interface, "up")
            if four:
                host.ip("addr", "add", four, "dev", interface)
            host.ip("addr", "add", six, "dev", interface, "nodad")
        for host, four, six in ((kube_node, CLIENT, "2001:db8::99"), (far, "203.0.113.1", "2001:db8:f::1")):
            host.ip("route", "add", "default", "via", four)
            host.ip("-6", "route", "add", "default", "via", six)
        router.ip("route", "add", RANGES[0], "via", NODE)
        router.ip("-6", "route", "add", RANGES[1], "via", "2001:db8::11")
        # The router gets its own packets back, which the reverse path filter would drop.
        router.exec("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.eth0-far.rp_filter=0")
        for host in (kube_node, router):
            host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        for family, address in UNUSED.items():
            kube_node.iptables("-t", "raw", "-A", "PREROUTING", "-p", "udp", "-d", address, family=family)
        for address in (NODE, "2001:db8::11"):
            assert any(request(far, "udp", address, 9) == REFUSED for _try in range(5)), f"no way to {address}"
        yield Loop(far, router, kube_node)


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("family", ["ipv4", "ipv6"])
def test_packets_to_unused_service_addresses_do_not_loop(loop: Loop, family: str) -> None:
    assert loop.request(family) is None
    before = loop.arrived(family)
    assert before > 20, "without the module, one packet must arrive until its time to live ends"
    loop.block("drop")
    assert loop.request(family) is None
    assert loop.arrived(family) == before + 1
    loop.block("reject")
    assert loop.request(family, seconds=2) == REFUSED
    assert loop.arrived(family) == before + 2
    loop.block("disabled")
    assert loop.request(family) is None
    assert loop.arrived(family) > before + 22
