# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A dual-stack node with services, and with pods, another node and an outside host in namespaces of their own."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from support.harness.node import Node, node
from support.packets.connections import Servers
from support.samples.builders import Object, endpoint, endpoint_slice, kubernetes_node, service

#: An IPv4 and an IPv6 value.
Pair = tuple[str, str]
NODE = ("192.0.2.11", "2001:db8::11")
BRIDGE = ("10.244.1.1", "fd00:10:244:1::1")
POD_NETWORK = ("10.244.0.0/16", "fd00:10:244::/48")
LOCAL_PODS = ("10.244.1.0/24", "fd00:10:244:1::/64")
REMOTE_PODS = ("10.244.2.0/24", "fd00:10:244:2::/64")
#: The options of kube-proxy.
OPTIONS = {"node_name": "node1", "detect_local": {"mode": "cluster_cidr", "cidrs": list(POD_NETWORK)}}
#: Every address has servers on these ports. Endpoints use the first.
PORTS = (8080, 9090)
#: Backend and mode by the name that tests use.
PROXIES = {"nft": ("nft", "iptables"), "legacy": ("legacy", "iptables"), "nftables": ("nft", "nftables")}
_NODE_MAC = "02:00:00:00:00:01"


class Peer(NamedTuple):
    """A host at the other end of an interface of the node."""

    name: str
    link: str
    addresses: Pair
    #: The addresses of the node in the peer's network. Routed pods have none.
    gateway: Pair | None = None

    @property
    def interface(self) -> str:
        """The interface that routes to the peer name."""
        return "cni0" if self.gateway == BRIDGE else self.link


OUTSIDE = Peer("outside", "eth0", ("192.0.2.99", "2001:db8::99"), NODE)
NODE2 = Peer("node2", "eth1", ("198.51.100.12", "2001:db8:1::12"), ("198.51.100.11", "2001:db8:1::11"))
#: A pod of node2, in whose namespace it has its addresses.
REMOTE = Peer("remote", "eth1", ("10.244.2.5", "fd00:10:244:2::5"))
#: A process on the node.
HOST = Peer("node", "lo", NODE)
BRIDGED = [Peer(f"bridged{n}", f"veth{n}", (f"10.244.1.{n}", f"fd00:10:244:1::{n}"), BRIDGE) for n in (5, 6)]
ROUTED = [Peer(f"routed{n}", f"cali0123456789{n}", (f"10.244.1.20{n}", f"fd00:10:244:1::20{n}")) for n in (1, 2)]


class Service(NamedTuple):
    """A Service with one endpoint, and with port 80 and a node port for TCP and UDP."""

    number: int
    endpoint: Peer
    policy: str = "Cluster"

    @property
    def addresses(self) -> Pair:
        """The cluster IPs."""
        return f"10.96.0.{self.number}", f"fd00:10:96::{self.number}"

    @property
    def node_port(self) -> int:
        """The node port."""
        return 30000 + self.number

    def objects(self, port: int = 80) -> list[Object]:
        """Return the Service and its EndpointSlices."""
        name, protocols = f"{self.endpoint.name}-{self.number}", ("tcp", "udp")
        ports = [{"name": one, "protocol": one.upper(), "port": port, "nodePort": self.node_port} for one in protocols]
        return [service(name, ports=ports, type="NodePort", clusterIP=self.addresses[0], clusterIPs=self.addresses,
                        ipFamilies=["IPv4", "IPv6"], externalTrafficPolicy=self.policy), *(
            endpoint_slice(endpoint(address, node="node2" if self.endpoint == REMOTE else "node1", ready=True),
                           name=f"{name}-{one}-{kind.lower()}", service_name=name, port_name=one, protocol=one.upper(),
                           address_type=kind)
            for one in protocols for kind, address in zip(("IPv4", "IPv6"), self.endpoint.addresses))]


class WiredNode:
    """The node and its peers. Peers do not forward. Neighbours are static, so that rules cannot hide them."""

    def __init__(self, stack: ExitStack, proxy: str, pods: Sequence[Peer]) -> None:
        self.node = stack.enter_context(node(*PROXIES[proxy]))
        self.pods = list(pods)
        self.peers = [OUTSIDE, NODE2, REMOTE, *pods]
        self.servers = Servers(stack)
        self.services = [Service(20 + n, one) for n, one in enumerate([REMOTE, HOST, *pods])]
        self.services += [Service(40, one, "Local") for one in pods[:1]]
        self.hosts = {HOST: self.node, **{one: stack.enter_context(node()) for one in (OUTSIDE, NODE2, *pods)}}
        for host in self.hosts.values():
            # With SYN cookies, servers keep nothing of connections that fail.
            host.exec("sysctl", "-qw", "net.ipv4.tcp_syncookies=2", *(
                f"net.{name.format(scope)}=0" for scope in ("all", "default") for name in (
                    "ipv4.conf.{}.rp_filter", "ipv4.conf.{}.accept_redirects", "ipv6.conf.{}.accept_redirects",
                    "ipv4.conf.{}.forwarding")))
        self.node.exec("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
                       "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
        if any(pod.gateway for pod in pods):
            run_ip(self.node, [f"link add cni0 address {_NODE_MAC} up type bridge"])
        for peer in (OUTSIDE, NODE2, *pods):
            self._wire(peer)
        self.hosts[REMOTE] = self.hosts[NODE2]
        run_ip(self.hosts[REMOTE], [f"addr add {one} dev lo nodad" for one in REMOTE.addresses])
        run_ip(self.node, [f"route add {network} via {via}" for network, via in zip(
            ("0.0.0.0/0", "::/0", *REMOTE_PODS), OUTSIDE.addresses + NODE2.addresses)])
        #: The addresses of the node.
        self.local = {"127.0.0.1", "::1", *(one for peer in self.peers for one in peer.gateway or ())}
        for peer, host in self.hosts.items():
            for address in self.local if peer == HOST else peer.addresses:
                self.servers.listen(host, address, PORTS)

    def _mac(self, peer: Peer) -> str:
        return f"02:00:00:00:01:{self.peers.index(peer):02x}"

    def _wire(self, peer: Peer) -> None:
        near = [f"link add {peer.link} address {_NODE_MAC} up type veth "
                f"peer name eth0 address {self._mac(peer)} netns {self.hosts[peer].name}"]
        far = ["link set eth0 up"]
        if peer.gateway == BRIDGE:
            near += [f"link set {peer.link} master cni0", f"link set {peer.link} type bridge_slave hairpin on"]
            far += [f"neigh add {one} lladdr {self._mac(pod)} dev eth0"
                    for pod in self.pods if pod.gateway and pod != peer for one in pod.addresses]
        for address, gateway, length in zip(peer.addresses, peer.gateway or ("169.254.1.1", "fe80::1"), (25, 120)):
            near += [f"addr replace {gateway}/{length} dev {peer.interface} nodad" if peer.gateway
                     else f"route add {address} dev {peer.link}",
                     f"neigh add {address} lladdr {self._mac(peer)} dev {peer.interface}"]
            far += [f"addr add {address}{f'/{length}' if peer.gateway else ''} dev eth0 nodad",
                    f"neigh add {gateway} lladdr {_NODE_MAC} dev eth0",
                    f"route add default via {gateway} dev eth0 onlink"]
        run_ip(self.node, near)
        run_ip(self.hosts[peer], far)

    def add_vxlan(self, name: str) -> None:
        """Route between the pods of both nodes through a tunnel, as flannel does."""
        ends = [(self.node, 1, "198.51.100.11"), (self.hosts[NODE2], 2, NODE2.addresses[0])]
        for (host, own, local), (_host, other, remote) in (ends, ends[::-1]):
            lines = [f"link add {name} address 02:00:00:00:02:0{own} up type vxlan id 1 local {local} remote {remote} "
                     "dstport 8472 nolearning"]
            for network, length in (("10.244.{}.0", 24), ("fd00:10:244:{}::", 64)):
                via = network.format(other)
                lines += [f"addr add {network.format(own)} dev {name} nodad",
                          f"neigh add {via} lladdr 02:00:00:00:02:0{other} dev {name}",
                          f"route add {via} dev {name}", f"route replace {via}/{length} via {via} dev {name}"]
            run_ip(host, lines)

    def objects(self) -> list[Object]:
        """Return the Nodes, Services and EndpointSlices."""
        nodes = [{**kubernetes_node(name, addresses=[{"type": "InternalIP", "address": one} for one in addresses],
                                    ready="True"), "spec": {"podCIDR": pods[0], "podCIDRs": list(pods)}}
                 for name, addresses, pods in (("node1", NODE, LOCAL_PODS), ("node2", NODE2.addresses, REMOTE_PODS))]
        return nodes + [item for one in self.services for item in one.objects()]

    def write_proxy_rules(self, folder: Path, items: Sequence[Object], **options: object) -> None:
        """Write the rules of kube-proxy."""
        path = folder / "cluster.json"
        path.write_text(json.dumps({"kind": "List", "items": items}), encoding="utf-8")
        result = self.node.module(cluster=str(path), remote_src=True, **self.node.options, **OPTIONS, **options)
        assert not result.get("failed"), result["msg"]


def run_ip(host: Node, lines: Sequence[str]) -> None:
    """Run commands of ``ip`` in one process."""
    host.exec("ip", "-batch", "-", text="\n".join(lines) + "\n")


@contextmanager
def wired_node(proxy: str, pods: Sequence[Peer]) -> Iterator[WiredNode]:
    """Create the namespaces, and delete them at the end of the block. ``proxy``: a key of ``PROXIES``."""
    with ExitStack() as stack:
        yield WiredNode(stack, proxy, pods)
