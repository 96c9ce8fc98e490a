# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns an expectation into the connections that one node must handle. A review traces them; Molecule sends them.

A connection from the cluster begins on the node of its client. One from outside enters at each host for a Service, and
at the node that has the destination for a Node, a pod or a floating IP. ``via`` replaces that choice. A headless
Service stands for its endpoints, and a network for its pods, its Nodes and its addresses outside the cluster.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from ipaddress import ip_network
from typing import NamedTuple

from ..messages import first_names
from ..netfilter.model import FAMILIES, IPV4
from ..netfilter.rules.addresses import family_of
from ..pods.selection import ANY_POD
from .expectation import (
    CLUSTER_IP,
    LOAD_BALANCER,
    NODE_PORT,
    NODES,
    OUTSIDE,
    PODS,
    Expectation,
    ExpectedTarget,
    as_address,
    as_network,
)
from .layout import Backend, ClusterLayout, ServiceFrontend, is_within, of_family
from .reasons import NO_ENDPOINTS

_OUTSIDE_PORT = 443
_NODE_PORTS = range(30000, 32768)


class Unresolved(Exception):
    """An expectation names something that the objects do not have."""

    def __init__(self, text: str, is_certain: bool = True, lacks_pods: bool = False) -> None:
        """``is_certain``: False if it may exist, and was only not read. ``lacks_pods``: only pods are missing."""
        super().__init__(text)
        self.is_certain, self.lacks_pods = is_certain, lacks_pods


class NotExposed(Exception):
    """An expectation forbids a frontend that its Service does not have, so it is met without any connection."""


class Viewpoint(NamedTuple):
    """A node, and what is known about the hosts around it."""

    node: str
    #: Those that other hosts can use.
    addresses: Sequence[str]
    #: The addresses of its pods, or the networks of its next ones.
    pods: Sequence[str]
    #: An address of each family that stands for the outside.
    outside: Sequence[str]
    #: The addresses of pods by NAMESPACE/NAME and NAMESPACE/*, and whether a pod that is missing does not exist.
    named_pods: Mapping[str, Sequence[str]]
    has_all_pods: bool
    #: Those of its addresses that rules select for node ports. A node port must work at the first one of each family.
    with_node_ports: Sequence[str] = ()
    #: The addresses in ``named_pods`` that the objects have on this node, and whose pods are gone.
    ended_pods: Collection[str] = ()
    #: The part of ``named_pods`` that the node itself shows, with all names that it was asked for.
    own_pods: Mapping[str, Sequence[str]] = {}


class ExpectedConnection(NamedTuple):
    """One connection of an expectation. A network in place of an address stands for its hosts outside the cluster."""

    address: str
    port: int
    protocol: str
    #: Stands for the address in texts. It is the same on each node, wherever the pods are.
    title: str
    frontend: ServiceFrontend | None = None
    backends: Sequence[Backend] = ()
    #: Whether the connection fails unless a node translates its destination.
    needs_translation: bool = False
    #: ``PODS``, ``NODES`` or ``OUTSIDE``, and the client's address.
    client: str = ""
    source: str = ""
    #: Whether a process of the node uses that address, and not the one that its route gives it.
    is_bound: bool = False
    #: The only addresses that may get the connection; empty for any.
    receivers: Sequence[str] = ()
    #: Whether the node shows that it lacks the pod that must get the connection.
    ends_elsewhere: bool = False
    #: Whether nothing says at which node it arrives. It then concerns the nodes that translate its destination.
    arrives_anywhere: bool = False
    #: The other nodes to which the health check of a load balancer leads it instead.
    served_by: Sequence[str] = ()

    @property
    def family(self) -> str:
        """The address family."""
        return str(family_of(self.address.partition("/")[0]))

    @property
    def label(self) -> str:
        """The destination for people."""
        return f"{self.title} {self.port}/{self.protocol}"


class ConnectionFinder:
    """The connections of expectations on one node. Methods raise ``Unresolved`` and ``NotExposed``."""

    def __init__(self, layout: ClusterLayout, viewpoint: Viewpoint) -> None:
        self._layout, self._view = layout, viewpoint

    def connections(self, expectation: Expectation, other_hosts: Sequence[str] = ()) -> list[ExpectedConnection]:
        """Return those that begin on this node, or enter the cluster here. ``other_hosts``: those of ``via``."""
        clients = {client: sources for client, sources in self._clients(expectation.source).items() if sources}
        if not clients:
            return []
        if PODS in clients and expectation.needs_running_pods:
            clients[PODS] = self._running(clients[PODS])
        receivers, ends_elsewhere = self._receivers(expectation.reaches), self._lacks(expectation.reaches)
        is_bound = bool(as_network(expectation.source))
        connections = [destination._replace(client=client, source=source, receivers=receivers, is_bound=is_bound,
                                            ends_elsewhere=ends_elsewhere)
                       for destination in self.destinations(expectation, is_outside=clients.keys() == {OUTSIDE})
                       for client, sources in clients.items() for source in of_family(sources, destination.family)]
        if not connections:
            raise Unresolved("source and destination have no addresses in the same family")
        return [placed for connection in connections for placed in self._placed(connection, expectation, other_hosts)]

    def _lacks(self, pod: str) -> bool:
        """Return whether the node shows that it has no pod with a name."""
        return pod in self._view.own_pods and not self._view.own_pods[pod]

    def _receivers(self, pod: str) -> Sequence[str]:
        """The controller adds the addresses that only the node of a pod knows."""
        if not pod or self._lacks(pod):
            return self._view.named_pods.get(pod, ())
        return self.addresses_of(pod)

    def _clients(self, source: str) -> dict[str, Sequence[str]]:
        """Return the addresses of each kind of client, without those of other nodes."""
        view, layout = self._view, self._layout
        if source == OUTSIDE:
            return {OUTSIDE: view.outside}
        if source == PODS:
            if not view.pods:
                raise Unresolved("neither routes nor objects show the addresses of the node's pods", is_certain=False)
            return {PODS: self._sample_pods}
        if source in (NODES, view.node):
            return {NODES: _first_of_each_family(view.addresses)}
        if source in layout.nodes or self._lacks(source):
            return {}
        if source.endswith(ANY_POD):
            return {PODS: [address for address in self.addresses_of(source) if self.node_of(address) == view.node]}
        if as_network(source) and not as_address(source):
            return self._clients_in(source)
        if "/" not in source and not as_address(source):
            raise self._no_node(source)
        return self._single_client(source)

    def _running(self, pods: Sequence[str]) -> list[str]:
        running = [address for address in pods if address not in self._view.ended_pods]
        if not running:
            raise Unresolved("its pods on this node have ended since the cluster was read", is_certain=False)
        return running

    def has_clients_outside(self, source: str) -> bool:
        """Return whether the key ``from`` has addresses outside of the cluster."""
        return source == OUTSIDE or bool(as_network(source) and self._layout.outside_part(source))

    def has_clients_elsewhere(self, source: str) -> bool:
        """Return whether the key ``from`` is known to have other nodes, or their pods."""
        addresses = [source] if as_network(source) else self._view.named_pods.get(source, ())
        nodes = {*map(self.node_of, addresses)} - {""}
        may_be_node = not (self._layout.nodes or addresses or "/" in source or source == OUTSIDE)
        if source in self._layout.nodes or may_be_node:
            nodes.add(source)
        may_be_pod = source in self._view.own_pods and (source.endswith(ANY_POD) or self._lacks(source))
        return source in (PODS, NODES) or may_be_pod or bool(nodes - {self._view.node})

    @cached_property
    def _sample_pods(self) -> list[str]:
        return _one_of_each_block(self._view.pods)

    def _no_node(self, name: str) -> Unresolved:
        nodes = sorted(self._layout.nodes)
        return Unresolved(f"the cluster has no Node {name}. It has {first_names(nodes) or 'none'}", bool(nodes))

    def _clients_in(self, network: str) -> dict[str, Sequence[str]]:
        view = self._view
        pods = [pod for pod in view.pods if is_within(pod, [network])]
        if not pods and (is_within(network, view.pods) or self._layout.node_of(network) == view.node):
            pods = [network]
        return {PODS: _one_of_each_block(pods),
                NODES: [address for address in view.addresses if is_within(address, [network])],
                OUTSIDE: [network] if self._layout.outside_part(network) else []}

    def _single_client(self, source: str) -> dict[str, Sequence[str]]:
        addresses = self.addresses_of(source)
        node = self.node_of(addresses[0])
        if node == self._view.node:
            return {NODES if addresses[0] in self._view.addresses else PODS: addresses}
        if node or "/" in source or is_within(source, self._layout.pools):
            return {}
        return {OUTSIDE: addresses}

    def node_of(self, address: str) -> str:
        """Return the node that has an address, or has it for its pods; empty if none has."""
        is_own = (address in self._view.addresses or address in self._view.pods
                  or any(address in own for own in self._view.own_pods.values()))
        return self._view.node if is_own else self._layout.node_of(address)

    def addresses_of(self, pod: str) -> Sequence[str]:
        """Return the addresses of a pod that is given by its name or by an address, or those of a whole namespace."""
        if as_address(pod):
            return [pod]
        if addresses := self._view.named_pods.get(pod):
            return addresses
        is_namespace = pod.endswith(ANY_POD)
        if self._view.has_all_pods or (is_namespace and pod in self._view.named_pods):
            raise Unresolved(f"the cluster has no running pod {pod}", lacks_pods=True)
        if self._lacks(pod):
            raise Unresolved(f"this node has no pod {pod}, and only an export of the Pods shows those of others",
                             is_certain=False)
        if is_namespace:
            raise Unresolved(f"the objects lack the Pods of {pod}. Export them", is_certain=False)
        raise Unresolved(f"the objects lack the pod {pod}. Export the Pods, or give its address", is_certain=False)

    def destinations(self, expectation: Expectation, is_outside: bool = False) -> list[ExpectedConnection]:
        """Return the connections without their clients. ``is_outside``: no client is in the cluster."""
        target = expectation.target
        if target.node:
            found = self._of_nodes(target, expectation.works)
        elif "/" in target.address:
            found = self._in_network(target)
        elif target.address:
            found = self._at_address(target)
        elif target.name:
            found = self._of_object(expectation, is_outside)
        else:
            found = _to_hosts(self._view.outside, OUTSIDE, target._replace(port=target.port or _OUTSIDE_PORT))
        return [connection for connection in found if expectation.only_family in ("", connection.family)]

    def _of_nodes(self, target: ExpectedTarget, works: bool) -> list[ExpectedConnection]:
        nodes = {*self._layout.nodes, self._view.node}
        if target.node != NODES and target.node not in nodes:
            raise self._no_node(target.node)
        return [connection._replace(title=f"{_family_name(address)} {target.node}")
                for node in sorted(nodes) if target.node in (NODES, node)
                for address in self._node_addresses(node, works)
                for connection in self._at_address(target._replace(address=address))]

    def _node_addresses(self, node: str, works: bool) -> Sequence[str]:
        """Return the addresses at which a port must be open, or those at which it must be closed."""
        addresses = self._view.addresses if node == self._view.node else self._layout.node_addresses(node)
        return _first_of_each_family(addresses) if works else addresses

    def _in_network(self, target: ExpectedTarget) -> list[ExpectedConnection]:
        layout, network = self._layout, target.address
        frontends = [frontend.address for frontend in layout.frontends_at(target.port) if frontend.address]
        known = dict.fromkeys([*layout.node_by_address, *self._view.addresses, *layout.node_by_pod, *frontends,
                               *filter(as_address, self._view.pods)])
        found = [connection if connection.frontend else connection._replace(title=network)
                 for address in known if is_within(address, [network])
                 for connection in self._at_address(target._replace(address=address))]
        if layout.outside_part(network):
            found.append(ExpectedConnection(network, target.port, target.protocol or "tcp", network))
        if not found:
            raise Unresolved(f"no pod, Node or Service is known in {network}", is_certain=False)
        return found

    def _of_object(self, expectation: Expectation, is_outside: bool) -> list[ExpectedConnection]:
        target = expectation.target
        if target.kind != "Pod" and target.name in self._layout.services:
            return self._of_service(expectation, is_outside)
        if target.kind == "Pod" or (not target.kind and target.name in self._view.named_pods):
            if not target.port:
                raise Unresolved(f"the pod {target.name} needs the number of a port")
            return _to_hosts(self.addresses_of(target.name), "pod", target)
        if not self._layout.services:
            raise Unresolved("the input has no Services", is_certain=False)
        raise Unresolved(f"the cluster has no Service {target.name}")

    def _of_service(self, expectation: Expectation, is_outside: bool) -> list[ExpectedConnection]:
        layout, name = self._layout, expectation.target.name
        if layout.is_external_name(name):
            raise Unresolved(f"the Service {name} is an ExternalName, whose address only DNS knows", is_certain=False)
        frontends = _with_port(list(layout.frontends(name)), expectation.target)
        kinds = {frontend.kind for frontend in frontends}
        is_proxied = LOAD_BALANCER not in kinds and NODE_PORT in kinds and layout.has_proxy_balancer(name)
        if is_proxied and expectation.works and expectation.frontend == LOAD_BALANCER:
            expectation = expectation._replace(frontend=NODE_PORT)
        frontends = _of_kind(frontends, expectation, is_outside)
        if layout.is_headless(name):
            return self._of_endpoints(frontends, expectation.works)
        own = self._view.addresses
        if expectation.works:
            own = _first_of_each_family([*self._view.with_node_ports, *own])
        return [self._at_frontend(frontend, address) for frontend in frontends
                for address in ([frontend.address] if frontend.address else of_family(own, frontend.family))]

    def _of_endpoints(self, ports: Sequence[ServiceFrontend], works: bool) -> list[ExpectedConnection]:
        found = [ExpectedConnection(backend.address, backend.port, port.protocol,
                                    f"{_family_name(backend.address)} endpoints")
                 for port in ports for backend in self._layout.backends(port) if backend.is_serving or not works]
        if not found:
            raise Unresolved(NO_ENDPOINTS, lacks_pods=True) if works else NotExposed
        return found

    def _at_frontend(self, frontend: ServiceFrontend, address: str) -> ExpectedConnection:
        title = frontend.address or f"{_family_name(address)} node port"
        return ExpectedConnection(address, frontend.port, frontend.protocol, title, frontend,
                                  self._layout.backends(frontend), needs_translation=True)

    def _at_address(self, target: ExpectedTarget) -> list[ExpectedConnection]:
        address = target.address
        is_of_node = address in self._view.addresses or address in self._layout.node_by_address
        frontends = [frontend for frontend in self._layout.frontends_at(target.port)
                     if target.protocol in ("", frontend.protocol) and frontend.family == family_of(address)
                     and (is_of_node if frontend.kind == NODE_PORT else frontend.address == address)]
        is_of_service = ((is_of_node and target.port in _NODE_PORTS) or address in self._layout.cluster_ips
                         or is_within(address, self._layout.service_cidrs))
        return [self._at_frontend(frontend, address) for frontend in frontends] or [
            ExpectedConnection(address, target.port, target.protocol or "tcp", address,
                               needs_translation=is_of_service)]

    def _placed(self, connection: ExpectedConnection, expectation: Expectation,
                other_hosts: Sequence[str]) -> Iterator[ExpectedConnection]:
        """Yield a connection unless it enters the cluster at another node, or not at all."""
        if connection.client != OUTSIDE:
            yield connection
            return
        owner, frontend = self._layout.node_by_address.get(connection.address), connection.frontend
        if owner not in (None, self._view.node):
            return
        if not frontend:
            yield from self._placed_by_owner(connection, expectation)
        elif frontend.kind != CLUSTER_IP or expectation.frontend or as_address(expectation.target.address):
            has_health_check = frontend.kind == LOAD_BALANCER and frontend.is_local and expectation.works
            if has_health_check:
                connection = connection._replace(served_by=self._healthy_nodes(connection, expectation, other_hosts))
            yield connection

    def _placed_by_owner(self, connection: ExpectedConnection,
                         expectation: Expectation) -> Iterator[ExpectedConnection]:
        owner = self.node_of(connection.address)
        place = owner or (self.node_of(connection.receivers[0]) if connection.receivers else "")
        if expectation.via or place == self._view.node or not (place or connection.ends_elsewhere):
            yield connection._replace(needs_translation=connection.needs_translation or not owner,
                                      arrives_anywhere=not (expectation.via or place))

    def _healthy_nodes(self, connection: ExpectedConnection, expectation: Expectation,
                       other_hosts: Sequence[str]) -> list[str]:
        """Return the other nodes that a load balancer prefers to this one."""
        nodes = {backend.node for backend in connection.backends if backend.is_serving and backend.node}
        if self._view.node in nodes:
            return []
        # A host with another name can be any Node.
        if expectation.via and self._layout.nodes.keys() >= {*other_hosts}:
            nodes &= {*other_hosts, *expectation.via}
        return sorted(nodes)


def _with_port(frontends: Sequence[ServiceFrontend], target: ExpectedTarget) -> list[ServiceFrontend]:
    selected = [frontend for frontend in frontends
                if target.selects(frontend.port_name, frontend.service_port, frontend.protocol)]
    if not selected:
        ports = _listed(f"{frontend.port_name} {frontend.service_port}/{frontend.protocol}".strip()
                        for frontend in frontends)
        raise Unresolved(f"the Service {target.name} has no such port. It has {ports}")
    return selected


def _of_kind(frontends: Sequence[ServiceFrontend], expectation: Expectation, is_outside: bool) -> list[ServiceFrontend]:
    selected = [frontend for frontend in frontends if expectation.frontend in ("", frontend.kind)]
    if is_outside and not expectation.frontend:
        selected = [frontend for frontend in selected if frontend.is_external]
    if selected:
        return selected
    if not expectation.works:
        raise NotExposed
    raise Unresolved(f"the Service {expectation.target.name} has no frontend "
                     f"{expectation.frontend or 'for clients outside'}. "
                     f"It has {_listed(frontend.kind for frontend in frontends)}")


def _listed(texts: Iterable[str]) -> str:
    return first_names(list(dict.fromkeys(texts)), 10) or "none"


def _to_hosts(addresses: Sequence[str], title: str, target: ExpectedTarget) -> list[ExpectedConnection]:
    return [ExpectedConnection(address, target.port, target.protocol or "tcp", f"{_family_name(address)} {title}")
            for address in addresses]


def _first_of_each_family(addresses: Sequence[str]) -> list[str]:
    return [address for family in FAMILIES for address in of_family(addresses, family)[:1]]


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
