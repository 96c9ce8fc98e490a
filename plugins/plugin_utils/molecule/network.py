# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Places the addresses of a user's scenario, and describes its network for the containers' ``files/network.py``.

Each node has a link to the gateway, and the pods ``client`` and ``endpoints``. The gateway has such pods, too: its
client is outside of the cluster, and its endpoints are those of all other nodes.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import IPv4Address, IPv6Address, ip_network, summarize_address_range
from typing import Any

from ...module_utils.expectations.expectation import as_address
from ...module_utils.trace.model.ranges import Ranges, intervals
from .export import Export, family, value
from .nodes import Node

#: A Node cannot have this name.
GATEWAY = "outside_gateway"
CLIENT, ENDPOINTS = "client", "endpoints"
#: The port on which each server of packets.py listens.
PORT = 8080
#: The gateway's mark for the requests of clients outside of the cluster.
CLIENT_MARK = 1
#: The two ends of the link between the gateway and a node, by family.
GATEWAY_END, NODE_END = {4: "169.254.0.1", 6: "fe80::2"}, {4: "169.254.0.2", 6: "fe80::3"}
EVERYWHERE = {4: "0.0.0.0/0", 6: "::/0"}
#: A container can have none of these addresses.
RESERVED = {4: ("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"), 6: ("::/8", "fe00::/7")}
#: Reserved networks, for addresses that the export does not have.
_SPARE = {4: ("198.18.0.0/15", "192.0.2.0/24"), 6: ("2001:db8:ffff::/64", "2001:2::/64")}
_SYSCTLS = {"net/ipv4/ip_forward": 1, "net/ipv6/conf/all/forwarding": 1,
            # Send an ICMP error for each refused connection.
            "net/ipv4/icmp_ratemask": 0, "net/ipv6/icmp/ratemask": 0}
_words = re.compile(r"[0-9a-f.:]{3,}").findall


def is_in(address: str, networks: Iterable[str]) -> bool:
    """Return whether one of the networks contains an address."""
    return any(ip_network(address).overlaps(ip_network(network, strict=False)) for network in networks)


def address_of(number: int, version: int) -> IPv4Address | IPv6Address:
    """Return the address that a number stands for."""
    return IPv4Address(number) if version == 4 else IPv6Address(number)


def networks_in(addresses: Ranges, version: int) -> list[str]:
    """Return addresses as networks, the widest first."""
    parts = [part for first, end in intervals(addresses)
             for part in summarize_address_range(address_of(first, version), address_of(end - 1, version))]
    return [str(part) for part in sorted(parts, key=lambda part: part.prefixlen)]


class Network:
    """Places addresses on nodes and in pods. An address stays where it was placed first."""

    def __init__(self, export: Export, nodes: Sequence[Node], pools: Sequence[str], blocked: Sequence[str],
                 earlier_pods: Iterable[str] = ()) -> None:
        """``earlier_pods``: those of the base. A client at one of their addresses would look like that pod."""
        self._nodes, self._pools, self.blocked = nodes, pools, blocked
        self._used = set(_words(json.dumps([export.kinds, [node.variables for node in nodes]]).lower()))
        self._used.update(earlier_pods)
        self._pod_cidrs = {item["metadata"]["name"]: pod_cidrs(item) for item in export.kinds["Node"]}
        self._node_addresses = {address for item in export.kinds["Node"] for address in Node("", {}, item).addresses}
        self._pods = [endpoint for endpoints in export.endpoints.values() for endpoint in endpoints
                      if endpoint.node and endpoint.address not in self._node_addresses]
        self._of_pods = [*export.layout.pools, *(cidr for cidrs in self._pod_cidrs.values() for cidr in cidrs)]
        self._cluster_networks = sorted({*self._of_pods})
        self._inside = [*pools, *blocked, *self._of_pods]
        #: Node (or the gateway) and pod of each address. The pod is empty for an address of the node itself.
        self.places = {address: (node.name, "") for node in nodes for address in node.addresses}
        self._ports: dict[tuple[str, str], set[int]] = defaultdict(set)
        self._chosen: dict[object, str | None] = {}
        #: The name of a node's interface, if it is not eth0.
        self.interfaces: dict[str, str] = {}
        self._reviewed: set[str] = set()
        #: By the name of each Node that shows the names of its pods: NAMESPACE/NAME of each network namespace.
        self._shown: dict[str, dict[str, str]] = {}
        #: The addresses that only the scenario gives to each Node.
        self.nat_addresses: dict[str, set[str]] = defaultdict(set)
        self._led: dict[str, dict[str, bool]] = defaultdict(dict)

    def add_endpoint(self, address: str, port: int, node: str) -> None:
        """Let a stand-in reply at an address. It is on its node if that is tested."""
        place = node if any(node == tested.name for tested in self._nodes) else GATEWAY
        self._ports[self.places.setdefault(address, (place, ENDPOINTS))].add(port)

    def show_pods(self, node: str, pods: Mapping[str, Sequence[str]]) -> None:
        """Give each of these pods its own namespace, whose name the node shows. Call this before any other method."""
        self._shown[node] = {_namespace_of(name, addresses): name for name, addresses in pods.items()}
        for name, addresses in pods.items():
            self.places.update(dict.fromkeys(addresses, (node, _namespace_of(name, addresses))))

    def add_client(self, address: str, node: str) -> None:
        """Place a client. It gets its own namespace, because it can also be an endpoint of other clients."""
        self.places.setdefault(address, (node, f"pod{len(self.places)}"))

    def add_source_address(self, node: str, address: str) -> None:
        """Give a node an address with which pods leave, unless a Node or a pod has it."""
        if address not in {*self._node_addresses, *self.places}:
            self.nat_addresses[node].add(address)
            self.lead_to(node, address)

    def lead_to(self, node: str, address: str, by_neighbours: bool = False) -> None:
        """Let the gateway send an address to a node under test. With ``by_neighbours``, the node must answer for it."""
        self._led[node][address] = by_neighbours or self._led[node].get(address, False)

    def add_for_review(self, node: str, pods: Iterable[str], nat_addresses: Iterable[str]) -> None:
        """Give a node what a review expects of the real one: routes to its pods, and the addresses that they use."""
        self._reviewed.add(node)
        for pod in pods:
            self.places.setdefault(pod, (node, ENDPOINTS))
        for address in filter(as_address, nat_addresses):
            self.add_source_address(node, address)

    def node_address(self, node: Node, version: int) -> str:
        """Return the source address of a node. A spare one stands in if its Node has none of this family."""
        return node.address(version) or str(self._choose((node.name, ""), _SPARE[version], self._inside))

    def outside_client(self, version: int) -> str:
        """Return an address of the client outside of the cluster."""
        return str(self.outside_client_in(_SPARE[version]))

    def outside_client_in(self, networks: Sequence[str]) -> str | None:
        """Return an address of that client in one of these networks, or None if all belong to the cluster."""
        # A variable that blocks these clients by mistake must fail their check, and not remove it.
        place = GATEWAY, CLIENT
        return self._choose(place, networks, self._inside) or self._choose(place, networks, self._of_pods)

    def outside_server_in(self, networks: Sequence[str]) -> str | None:
        """Return an address in one of these networks at which a pod of the gateway replies on ``PORT``."""
        placed = (address for address, (place, _pod) in self.places.items() if place == GATEWAY)
        usual = self.outside_client(family(networks[0]))
        if is_in(usual, networks):
            return usual
        return self.outside_client_in(networks) or next((text for text in placed if is_in(text, networks)), None)

    def pod_client(self, node: Node, version: int) -> str:
        """Return an address that a new pod on this node could get."""
        pods = sorted((pod for pod in self._pods if family(pod.address) == version),
                      key=lambda pod: pod.node != node.name)
        own = [cidr for cidr in self._pod_cidrs[node.name] if family(cidr) == version]
        near = [f"{pod.address}/{24 if version == 4 else 112}" for pod in pods[:1]]
        pools = [pool for pool in self._pools if family(pool) == version]
        if pools:
            # Calico assigns addresses from its pools, which need not contain the podCIDR.
            own = [cidr for cidr in own if is_in(cidr, pools)]
            near = [pool for pool in pools if pods and is_in(pods[0].address, [pool])] + pools
        return str(self.pod_client_in(node, [*own, *near, *_SPARE[version]]))

    def pod_client_in(self, node: Node, networks: Sequence[str]) -> str | None:
        """Return an address of the node's client pod in one of these networks, or None if they are full."""
        return self._choose((node.name, CLIENT), networks, ())

    def unused(self, network: str) -> str | None:
        """Return an address in a network that nothing has."""
        return self._free([network], self._pools)

    def _choose(self, place: tuple[str, str], networks: Sequence[str], avoid: Sequence[str]) -> str | None:
        key = (place, tuple(networks))
        if not self._chosen.get(key):
            self._chosen[key] = address = self._free(networks, avoid)
            if address:
                self.places[address] = place
        return self._chosen[key]

    def _free(self, networks: Sequence[str], avoid: Sequence[str]) -> str | None:
        for text in networks:
            network = ip_network(text, strict=False)
            size = network.num_addresses
            # From the end of the network, and then from its middle, in case a pool has the end.
            for start in (max(size - 2, 0), size // 2):
                for position in range(start, max(start - 300, -1), -1):
                    address = network[position]
                    # The export names a network of one address with that address.
                    taken = str(address) in (self._used if size > 1 else self._node_addresses)
                    special = address.is_multicast or address.is_loopback or address.is_link_local
                    if not (taken or special or str(address) in self.places or is_in(str(address), avoid)):
                        return str(address)
        return None

    def describe(self) -> dict[str, dict[str, Any]]:
        """Return the description of each container's network, by the name of its node."""
        for node in self._nodes:
            for version in (4, 6):
                self.node_address(node, version)
        ports = [port_of(position) for position in range(len(self._nodes))]
        gateway = {
            **self._servers(GATEWAY),
            "addresses": {port: [f"{GATEWAY_END[4]}/30", f"{GATEWAY_END[6]}/64"] for port in ports},
            "routes": [f"{address} via {NODE_END[family(address)]} dev {port}" for node, port in zip(self._nodes, ports)
                       for address, (name, _pod) in self.places.items() if name == node.name],
            "absent_nodes": sorted(self._node_addresses - {text for node in self._nodes for text in node.addresses}),
            # A packet that loops comes back with the address of the client.
            "sysctls": {**_SYSCTLS, **{f"net/ipv4/conf/{name}/{key}": 0 for name in ("all", "default", *ports)
                                       for key in ("rp_filter", "send_redirects")}}}
        return {GATEWAY: gateway, **{node.name: self._node(node, port) for node, port in zip(self._nodes, ports)}}

    def _node(self, node: Node, port: str) -> dict[str, Any]:
        interface = self.interfaces.get(node.name, "eth0")
        # With preferred_lft 0, the node does not use an address as its source. In IPv4, it uses the first one.
        addresses = [f"{address}/32" if family(address) == 4 else
                     f"{address}/128" if address == self.node_address(node, 6) else f"{address}/128 preferred_lft 0"
                     for address, place in self.places.items() if place == (node.name, "")]
        return {**self._servers(node.name), "links": [{"name": interface, "to": GATEWAY, "port": port}],
                "addresses": {interface: [*addresses, f"{NODE_END[4]}/32", f"{NODE_END[6]}/64"],
                              "lo": sorted(self.nat_addresses[node.name])},
                # Its servers run only during verify, so that they take no port from the user's programs.
                "has_server": False,
                # The scenario itself uses these keys, see lead_to and cni_rules.
                "led_addresses": self._led[node.name], "cluster_networks": self._cluster_networks,
                "routes": [f"default via {GATEWAY_END[4]} dev {interface} src {self.node_address(node, 4)} onlink",
                           f"default via {GATEWAY_END[6]} dev {interface}"],
                "sysctls": {**_SYSCTLS, **{f"net/ipv4/conf/{name}/send_redirects": 0 for name in ("all", interface)}}}

    def _servers(self, name: str) -> dict[str, Any]:
        names = {pod for node, pod in self.places.values() if pod and node == name}
        if name in self._reviewed:
            # Only the base may have endpoints on this node.
            names.add(ENDPOINTS)
        shown = self._shown.get(name, {})
        pods = [{"name": pod, "ports": sorted(self._ports[name, pod]), "shown_as": shown.get(pod),
                 "addresses": sorted(address for address, place in self.places.items() if place == (name, pod))}
                for pod in sorted(names)]
        return {"ports": sorted(self._ports[name, ""]), "pods": pods, "shows_names": name in self._shown}


def _namespace_of(name: str, addresses: Sequence[str]) -> str:
    """The name of its link has only eleven characters for it. A pod with other addresses is a new one."""
    return "n" + hashlib.sha256(json.dumps([name, addresses]).encode()).hexdigest()[:10]


def with_pods(description: dict[str, Any], addresses: Iterable[str],
              named: Mapping[str, Sequence[str]]) -> dict[str, Any]:
    """Return the description of a node whose endpoints have these addresses, and no others. Its clients stay.

    ``named``: the pods that it shows, if it shows any.
    """
    pods = [pod for pod in description["pods"] if not pod["shown_as"]]
    if description["shows_names"]:
        ports = {pod["name"]: pod["ports"] for pod in description["pods"]}
        for name, own in named.items():
            namespace = _namespace_of(name, own)
            pods.append({"name": namespace, "ports": ports.get(namespace, []), "shown_as": name, "addresses": own})
    rest = set(addresses).difference(*(pod["addresses"] for pod in pods if pod["name"] != ENDPOINTS))
    return {**description, "pods": [{**pod, "addresses": sorted(rest)} if pod["name"] == ENDPOINTS else pod
                                    for pod in sorted(pods, key=lambda pod: pod["name"])]}


def gateway_rules(description: dict[str, Any]) -> str:
    """Return the gateway's nftables rules, which mark what its clients send to the node under test.

    A reply goes to the owner of its address, whichever pod sends it. It is lost if that is a Node without a container.
    """
    rules = [f'iifname "cali*" iifname != "cali{ENDPOINTS}" ct direction original meta mark set {CLIENT_MARK}']
    for version, match in ((4, "ip"), (6, "ip6")):
        if absent := [address for address in description["absent_nodes"] if family(address) == version]:
            rules.append(f"ct direction reply {match} daddr {{ {', '.join(absent)} }} drop")
    return "\n".join(["table inet gateway {", "chain prerouting {", "type filter hook prerouting priority mangle",
                      *rules, "}", "}", ""])


def cni_rules(description: dict[str, Any]) -> str:
    """Return the rules with which a node's CNI names the networks of all pods. No packet passes them."""
    lines = []
    for version, match in ((4, "ip"), (6, "ip6")):
        rules = [f"{match} saddr {network} masquerade" for network in description["cluster_networks"]
                 if family(network) == version]
        lines += [f"table {match} flannel-ipv{version} {{", "chain unused {", *rules, "}", "}"] if rules else []
    return "\n".join([*lines, ""])


def port_of(position: int) -> str:
    """Return the gateway's interface for the node at this position."""
    return f"node{position}"


def pod_cidrs(node: dict[str, Any]) -> list[str]:
    """Return the networks that a Node has for its pods."""
    return list(value(node, "spec", "podCIDRs") or filter(None, [value(node, "spec", "podCIDR")]))
