# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns an expectation into the connections that one node must handle. A review traces them; Molecule sends them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network
from typing import NamedTuple

from ..netfilter.model import FAMILIES, IPV4
from ..netfilter.rules.addresses import family_of
from .expectation import CLUSTER_IP, NODE_PORT, NODES, OUTSIDE, PODS, Expectation, ExpectedTarget, as_address
from .layout import Backend, ClusterLayout, ServiceFrontend, is_within, of_family

_OUTSIDE_PORT = 443
_NODE_PORTS = range(30000, 32768)


class Unresolved(Exception):
    """An expectation names something that the objects do not have."""

    def __init__(self, text: str, is_certain: bool = True) -> None:
        """``is_certain``: False if it may exist, and was only not read."""
        super().__init__(text)
        self.is_certain = is_certain


class Viewpoint(NamedTuple):
    """A node, and what is known about the hosts around it."""

    node: str
    #: The first address of each family takes the node ports.
    addresses: Sequence[str]
    #: The addresses of its pods, or the networks of its next ones.
    pods: Sequence[str]
    #: An address of each family that stands for the outside.
    outside: Sequence[str]
    #: The addresses of pods by NAMESPACE/NAME, and whether a pod that is missing does not exist.
    named_pods: Mapping[str, Sequence[str]]
    has_all_pods: bool


class ExpectedConnection(NamedTuple):
    """One connection of an expectation."""

    address: str
    port: int
    protocol: str
    #: Stands for the address in texts. It is the same on each node, wherever the pods are.
    title: str
    frontend: ServiceFrontend | None = None
    backends: Sequence[Backend] = ()
    #: Whether the connection fails unless the node translates its destination.
    needs_translation: bool = False
    #: ``PODS``, ``NODES`` or ``OUTSIDE``, and the client's address.
    client: str = ""
    source: str = ""
    #: The only addresses that may get the connection; empty for any.
    receivers: Sequence[str] = ()
    #: Whether nothing says at which node it arrives. It then concerns the nodes that translate its destination.
    arrives_anywhere: bool = False

    @property
    def family(self) -> str:
        """The address family."""
        return str(family_of(self.address))

    @property
    def label(self) -> str:
        """The destination for people."""
        return f"{self.title} {self.port}/{self.protocol}"


class ConnectionFinder:
    """The connections of expectations on one node."""

    def __init__(self, layout: ClusterLayout, viewpoint: Viewpoint) -> None:
        self._layout, self._view = layout, viewpoint

    def connections(self, expectation: Expectation) -> list[ExpectedConnection]:
        """Return the connections; none if they pass only other nodes. Raises ``Unresolved``."""
        client, sources = self._sources(expectation.source)
        if not sources:
            return []
        receivers = self._addresses_of(expectation.reaches) if expectation.reaches else ()
        connections = [destination._replace(client=client, source=source, receivers=receivers)
                       for destination in self._destinations(expectation, client)
                       for source in of_family(sources, destination.family)
                       if expectation.family in ("", destination.family)]
        if not connections:
            raise Unresolved("source and destination have no addresses in the same family")
        return [placed for connection in connections for placed in self._placed(connection, expectation)]

    def _sources(self, source: str) -> tuple[str, Sequence[str]]:
        """Return the kind of the client, and its addresses. It has none if it is on another node."""
        view, layout = self._view, self._layout
        if source == OUTSIDE:
            return OUTSIDE, view.outside
        if source == PODS:
            if not view.pods:
                raise Unresolved("neither routes nor objects show the addresses of the node's pods", is_certain=False)
            return PODS, _one_of_each_block(view.pods)
        if source in (NODES, view.node):
            return NODES, [address for family in FAMILIES for address in of_family(view.addresses, family)[:1]]
        if source in layout.nodes:
            return NODES, ()
        if "/" not in source and not as_address(source):
            raise Unresolved(f"the cluster has no Node {source}", is_certain=bool(layout.nodes))
        return self._single_source(source)

    def _single_source(self, source: str) -> tuple[str, Sequence[str]]:
        addresses = self._addresses_of(source)
        node = self._node_of(addresses[0])
        if node == self._view.node:
            return NODES if addresses[0] in self._view.addresses else PODS, addresses
        if node or "/" in source or is_within(source, self._layout.pools):
            return PODS, ()
        return OUTSIDE, addresses

    def _node_of(self, address: str) -> str:
        is_own = address in self._view.addresses or address in self._view.pods
        return self._view.node if is_own else self._layout.node_of(address)

    def _addresses_of(self, pod: str) -> Sequence[str]:
        """Return the addresses of a pod that is given by its name or by an address."""
        if as_address(pod):
            return [pod]
        if addresses := self._view.named_pods.get(pod):
            return addresses
        if self._view.has_all_pods:
            raise Unresolved(f"the cluster has no running pod {pod}")
        raise Unresolved(f"the objects lack the pod {pod}. Export the Pods, or give its address", is_certain=False)

    def _destinations(self, expectation: Expectation, client: str) -> list[ExpectedConnection]:
        target = expectation.target
        if target.address:
            return self._at_address(target)
        if not target.name:
            return _to_host(self._view.outside, OUTSIDE, target._replace(port=target.port or _OUTSIDE_PORT))
        if target.kind != "Pod" and target.name in self._layout.services:
            return self._of_service(expectation, client)
        if target.kind == "Pod" or (not target.kind and target.name in self._view.named_pods):
            if not target.port:
                raise Unresolved(f"the pod {target.name} needs the number of a port")
            return _to_host(self._addresses_of(target.name), "pod", target)
        if not self._layout.services:
            raise Unresolved("the input has no Services", is_certain=False)
        raise Unresolved(f"the cluster has no Service {target.name}")

    def _of_service(self, expectation: Expectation, client: str) -> list[ExpectedConnection]:
        target = expectation.target
        frontends = [frontend for frontend in self._layout.frontends(target.name)
                     if target.selects(frontend.port_name, frontend.service_port, frontend.protocol)
                     and expectation.frontend in ("", frontend.kind)]
        if client == OUTSIDE and not expectation.frontend:
            frontends = [frontend for frontend in frontends if frontend.kind != CLUSTER_IP]
        if not frontends:
            raise Unresolved(f"the Service {target.name} has no such port or frontend for this client")
        return [self._at_frontend(frontend, address) for frontend in frontends
                for address in self._frontend_addresses(frontend)]

    def _frontend_addresses(self, frontend: ServiceFrontend) -> list[str]:
        return [frontend.address] if frontend.address else of_family(self._view.addresses, frontend.family)[:1]

    def _at_frontend(self, frontend: ServiceFrontend, address: str) -> ExpectedConnection:
        title = frontend.address or f"{_family_name(address)} node port"
        return ExpectedConnection(address, frontend.port, frontend.protocol, title, frontend,
                                  list(self._layout.backends(frontend)), needs_translation=True)

    def _at_address(self, target: ExpectedTarget) -> list[ExpectedConnection]:
        address, is_own = target.address, target.address in self._view.addresses
        frontends = [frontend for frontend in self._layout.all_frontends
                     if target.selects("", frontend.port, frontend.protocol) and frontend.family == family_of(address)
                     and (is_own if frontend.kind == NODE_PORT else frontend.address == address)]
        is_of_service = (is_own and target.port in _NODE_PORTS) or is_within(address, self._layout.service_cidrs)
        return [self._at_frontend(frontend, address) for frontend in frontends] or [
            ExpectedConnection(address, target.port, target.protocol or "tcp", address,
                               needs_translation=is_of_service)]

    def _placed(self, connection: ExpectedConnection, expectation: Expectation) -> Iterator[ExpectedConnection]:
        """Yield a connection if this node has a part in it."""
        own = self._view.node
        if connection.frontend:
            if not (expectation.works and self._is_served_elsewhere(connection, expectation.target)):
                yield connection
            return
        owner = self._node_of(connection.address)
        receiver = self._node_of(connection.receivers[0]) if connection.receivers else ""
        if connection.client != OUTSIDE:
            # Only the node of its pod translates a floating IP. The others must let the connection leave.
            yield connection if receiver in ("", own) else connection._replace(receivers=())
        elif expectation.via or (owner or receiver) in ("", own):
            is_placed = bool(expectation.via or owner or receiver)
            yield connection._replace(needs_translation=connection.needs_translation or not owner,
                                      arrives_anywhere=not is_placed)

    def _is_served_elsewhere(self, connection: ExpectedConnection, target: ExpectedTarget) -> bool:
        """Return whether the health check of a load balancer keeps the connection away from this node."""
        if connection.client != OUTSIDE or target.address in self._view.addresses:
            return False
        nodes = {backend.node for backend in connection.backends if backend.is_serving}
        return bool(connection.frontend and connection.frontend.is_local and nodes) and self._view.node not in nodes


def _to_host(addresses: Sequence[str], title: str, target: ExpectedTarget) -> list[ExpectedConnection]:
    return [ExpectedConnection(address, target.port, target.protocol or "tcp", f"{_family_name(address)} {title}")
            for address in addresses]


def _family_name(address: str) -> str:
    return "IPv4" if family_of(address) == IPV4 else "IPv6"


def _one_of_each_block(pods: Sequence[str]) -> list[str]:
    """Return one address for each network, and for each 64 addresses. That is the usual block of a pool."""
    chosen: dict[tuple[int, int], str] = {}
    for network in map(ip_network, pods):
        # The first and last addresses of a network often belong to the node.
        address = network[network.num_addresses * 2 // 3]
        chosen.setdefault((address.version, int(address) // 64), str(address))
    return list(chosen.values())
