# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Packets between a client, a node and its pods, with the rules of the Calico modules."""

from __future__ import annotations

from collections.abc import Iterator
from types import ModuleType
from typing import Any, NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, service_loop_block
from support.builders import endpoint, endpoint_slice, service
from support.node import Node, node
from support.pod_network import PodNetwork
from support.traffic import REFUSED, Reply, replying_server, request, run_server

pytestmark = [pytest.mark.both_backends, pytest.mark.sampled(every=4)]

CLIENT, NODE, EXTERNAL = "192.0.2.99", "192.0.2.11", "198.51.100.10"
PORT = 7000
INSIDE = {"cidr": "10.244.1.0/24", "masquerade": True}
OTHER_POOL = {"cidr": "10.244.2.0/24", "masquerade": False}
PROTOCOLS = ["udp", "tcp"]


@pytest.fixture
def network(kube_node: Node) -> Iterator[PodNetwork]:
    """A client outside and two pods in different IP pools, each with a server."""
    with PodNetwork(kube_node, pods=2) as one, run_server(one.client, "client", PORT), \
            run_server(one.pod_nodes[0], "first", PORT), run_server(one.pod_nodes[1], "second", PORT):
        yield one


def run(network: PodNetwork, module: ModuleType, **arguments: Any) -> None:
    result = network.node.module(module=module, backend=network.node.backend, **arguments)
    assert not result.get("failed"), result["msg"]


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
