# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of all ways into a node, with the clients outside the cluster that reach each.

For example, a firewall drops one network, and an ingress entry closes a node port::

    192.0.2.11  22/tcp     sshd              everybody except 203.0.113.0/24
    192.0.2.11  30080/tcp  Service shop/web  198.51.100.0/24

Each row needs one trace for each interface that has clients. The rules of other nodes play no part.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any

from ..cluster.inside import ClusterAddresses
from ..kube_proxy.ipvs.names import IPVS_SIGN
from ..kube_proxy.other_proxies import replacing_proxies
from ..kube_proxy.programmed import programmed_ports
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.rules.addresses import BITS
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.parts.network import NETWORK
from ..node_state.parts.nft_tables import NFT_TABLES
from ..node_state.state import NodeState
from ..reconcile.all_rules import read_all_rules
from ..trace.compare.frontends import cluster_ips, has_proxy_rules
from ..trace.compare.surroundings import Surroundings
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.host import Addresses
from ..trace.model.ranges import Ranges, RangesIndex, intersect, single, subtract, union
from ..trace.model.routing import UNICAST
from ..trace.model.values import NO_CLIENTS, network_ranges
from .model import ALL_PORTS, PROTOCOLS, SERVICE_KINDS, Row, Way, WayKind
from .reach import Reach, without_machines
from .ways import UNROUTED, claimed_ways, listener_ways, service_ways, translated_ways

#: IPVS mode and kube-router put the addresses of Services on these interfaces.
_SERVICE_INTERFACES = ("kube-ipvs0", "kube-dummy-if")


class Exposure:
    """One state of a node, present or planned, in one family. What cannot be read gives rows that are unknown."""

    def __init__(self, node: NodeState, family: str, inside: ClusterAddresses, pod_names: Mapping[str, str] = {},
                 objects: Sequence[Any] = (), needs_endpoints: bool = True) -> None:
        """``inside``: who is no outside client. ``pod_names``: ``NAMESPACE/NAME`` by address.

        ``objects``: their Services give names in IPVS mode, and rows where a program replaces kube-proxy.
        ``needs_endpoints``: False if a row may lack some of its endpoints. That is much faster.
        """
        self._node, self.family, self._pod_names, self._objects = node, family, pod_names, objects
        self._knows_pods, self._needs_endpoints = bool(inside.pods), needs_endpoints
        self._pods, nodes = (union(map(network_ranges, texts)) for texts in inside.in_family(family))
        #: Why no trace proves anything; usually empty.
        self.problem = ""
        try:
            self.rules = read_all_rules(node, family)[0]
        except NetfilterError as error:
            self.rules, self.problem = _without_rules(node, family), one_line(error)
        self.problem = self.problem or _missing_part(node, family)
        rules = self.rules
        of_services = [rules.interface_addresses(name) or () for name in _SERVICE_INTERFACES]
        #: The node's addresses at which other machines reach its processes and node ports.
        self.addresses = subtract(rules.local, union([UNROUTED[family], *of_services, self._pods]))
        #: All clients outside the cluster.
        self.clients = subtract((0, 1 << BITS[family]), union([
            *map(network_ranges, NO_CLIENTS[family]), rules.received, self._pods, nodes,
            without_machines(rules.routing) if rules.routing else ()]))

    def ways(self) -> list[Way]:
        """Return all ways in. This needs no trace."""
        return list(self._ways.values())

    def rows(self, ways: Iterable[Way] | None = None, clients: Ranges | None = None) -> list[Row]:
        """Return the rows of some ways, or the whole table. ``clients``: those to trace instead of all outside.

        A way can be any addresses and ports. It is divided into the ways of the node, and a rest of the kind
        ``UNUSED``.
        """
        reach = Reach(self.rules, self.clients if clients is None else subtract(clients, self.rules.local),
                      self._needs_endpoints)
        if ways is not None:
            return [row for way in dict.fromkeys(part for asked in ways for part in self._parts(asked))
                    for row in self._rows(way, reach)]
        return [*(row for way in self.ways() for row in self._rows(way, reach)), *self._unknown_ways(reach),
                *self.routed_rows()]

    def _rows(self, way: Way, reach: Reach) -> list[Row]:
        if doubt := self.problem or self._bypass(way, reach):
            return [Row(self.family, way, None, doubt=doubt, possible=reach.clients)]
        return reach.rows(way, way.place in self._listeners)

    def _bypass(self, way: Way, reach: Reach) -> str:
        """Return why a program that replaces kube-proxy may deliver connections past the rules."""
        if not self._replacement or way.kind in (WayKind.LISTENER, WayKind.UNUSED):
            return ""
        routing = self.rules.routing
        has_program = not routing or any(any(routing.stack.doubts(interface))
                                         for interface, _clients in reach.arrivals(way.addresses))
        is_hidden = way.kind in SERVICE_KINDS and way.place not in self._in_rules
        if way.kind == WayKind.ROUTED:
            is_hidden = not (has_proxy_rules(self.rules) or self.rules.balancer)
        return f"{self._replacement} can deliver connections without the rules" if has_program or is_hidden else ""

    @cached_property
    def _replacement(self) -> str:
        return next((program.name for program in replacing_proxies(self._node)), "")

    @cached_property
    def _listeners(self) -> dict[object, Way]:
        return {way.place: way for way in listener_ways(self._node, self.rules, self.addresses)}

    @cached_property
    def _in_rules(self) -> dict[object, Way]:
        def name_of(address: str) -> str:
            if address in self._pod_names:
                return f"pod {self._pod_names[address]}"
            return f"pod {address}" if intersect(network_ranges(address), self._pods) else address

        ways: dict[object, Way] = {}
        for way in (*service_ways(self.rules, self.addresses),
                    *translated_ways(self._node, self.rules, self.addresses, name_of)):
            ways.setdefault(way.place, way)
        return ways

    @cached_property
    def _ways(self) -> dict[object, Way]:
        ways = {**self._listeners, **self._in_rules}
        needs_all = self._replacement or self.problem
        for way in claimed_ways(self._objects, self.family, self.addresses) if needs_all or self.rules.balancer else ():
            if needs_all or way.place in self._in_rules:
                ways[way.place] = way
        return dict(sorted(ways.items(), key=lambda pair: (pair[1].addresses, pair[1].ports, pair[1].protocol)))

    @cached_property
    def _index(self) -> tuple[list[Way], RangesIndex, RangesIndex]:
        ways = self.ways()
        return ways, RangesIndex(way.addresses for way in ways), RangesIndex(way.ports for way in ways)

    def _parts(self, asked: Way) -> Iterator[Way]:
        if asked.place in self._ways:
            yield self._ways[asked.place]
            return
        ways, by_address, by_port = self._index
        positions = set(by_address.overlapping(asked.addresses)).intersection(by_port.overlapping(asked.ports))
        used: dict[Ranges, list[Ranges]] = {}
        for way in (ways[position] for position in sorted(positions) if ways[position].protocol == asked.protocol):
            part = way._replace(addresses=intersect(way.addresses, asked.addresses),
                                ports=intersect(way.ports, asked.ports))
            used.setdefault(part.addresses, []).append(part.ports)
            yield part
        for addresses, taken in (*used.items(), (subtract(asked.addresses, union(used)), [])):
            if addresses and (ports := subtract(asked.ports, union(taken))):
                yield Way(addresses, asked.protocol, ports)

    def _unknown_ways(self, reach: Reach) -> Iterator[Row]:
        """Yield a row if the node can have ways in that the table lacks."""
        doubt = self.problem
        if not doubt and not self._node.has(NODE_LISTENERS):
            doubt = "the listeners of the node are unknown"
        if not doubt and self._replacement and self.addresses:
            doubt = f"{self._replacement} can have host ports and Services without rules"
        if doubt:
            yield Row(self.family, Way(self.addresses, "", ALL_PORTS, WayKind.UNKNOWN), None, doubt=doubt,
                      possible=reach.clients)

    def routed_rows(self) -> list[Row]:
        """Return the row of the neighbours that get to any cluster IP or pod with their own route to this node.

        A family in which the node has no neighbours, or the cluster neither Services nor pods, has no such row.
        """
        around = Surroundings.of(self._node.read(NETWORK), self.family)
        gateways = [network_ranges(route.gateway) for route in around.all_routes if route.gateway]
        neighbours = intersect(union([around.networks, *gateways]), self.clients)
        if not neighbours:
            return []
        way = Way(union([self._pods, cluster_ips(self.rules)]), "", ALL_PORTS, WayKind.ROUTED)
        if self._knows_pods and not way.addresses:
            return []
        reach = Reach(self.rules, neighbours)
        if doubt := self.problem or self._bypass(way, reach):
            return [Row(self.family, way, None, doubt=doubt, possible=neighbours)]
        return [self._routed_row(way, reach)]

    def _routed_row(self, way: Way, reach: Reach) -> Row:
        """A neighbour that has got to one target needs no trace to the others."""
        neighbours = reach.clients
        unsure = {} if self._pods else {neighbours: "the networks of pods are unknown"}
        for target in self._routed_targets():
            rows = reach.rows(target)
            unsure.update((row.possible, row.doubt) for row in rows if row.open_to is None)
            if admitted := union(row.open_to or () for row in rows):
                reach = Reach(self.rules, subtract(reach.clients, admitted))
            if not reach.clients:
                break
        admitted = subtract(neighbours, reach.clients)
        doubt = next((text for clients, text in unsure.items() if intersect(clients, reach.clients)), "")
        if doubt:
            return Row(self.family, way, None, doubt=doubt, possible=union([admitted, *unsure]))
        return Row(self.family, way, admitted)

    def _routed_targets(self) -> Iterator[Way]:
        """Yield the pods to which the node has a route, and each port of a cluster IP."""
        routes = self.rules.routing.routes if self.rules.routing else ()
        networks = [network_ranges(route.network) for route in routes
                    if route.type == UNICAST and not route.network.endswith("/0")] if routes else [self._pods]
        pods = subtract(self._pods, self.rules.received)
        for addresses in filter(None, (intersect(network, pods) for network in dict.fromkeys(networks))):
            yield from (Way(addresses, protocol, ALL_PORTS) for protocol in PROTOCOLS)
        for port in programmed_ports(self._node).get(self.family, ()):
            way = Way(network_ranges(port.cluster_ip), port.protocol, single(port.port), WayKind.ROUTED)
            if way.place not in self._in_rules:
                yield way


def _without_rules(node: NodeState, family: str) -> RuleSet:
    try:
        return RuleSet(family, {}, Addresses.of_node(node, family))
    except NetfilterError:
        return RuleSet(family, {}, Addresses.of(family, {}))


def _missing_part(node: NodeState, family: str) -> str:
    """Return what a state lacks of the things that decide about packets."""
    try:
        if node.lacks_rules(family) or not node.has(NFT_TABLES):
            return "not all tables of the node are known"
        if not node.has(NETWORK):
            return "the routes of the node are unknown"
        for kind, name in node.native_tables(family):
            node.table(kind, name)
    except NetfilterError as error:
        return one_line(error)
    return "the virtual servers of IPVS are unknown" if _lacks_virtual_servers(node, family) else ""


def _lacks_virtual_servers(node: NodeState, family: str) -> bool:
    try:
        return node.virtual_servers() is None and any(IPVS_SIGN in dump.text for dump in node.dumps(family).values())
    except NetfilterError:
        # A node without iptables has no IPVS mode.
        return False
