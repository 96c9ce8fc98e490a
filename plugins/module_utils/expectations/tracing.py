# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces connections through one node, before and after a run. It does not know what is expected of them."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from itertools import product

from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.routes import MAIN_TABLE, OVERLAYS, table_name
from ..netfilter.sockets import Listener
from ..reconcile.family_rules import ASSUMED_LINK, DISPATCH_CHAINS, FamilyRules
from ..trace.compare.kinds import PodPlace
from ..trace.evaluate.address_sets import SetConnector, divided
from ..trace.evaluate.connection import Exchange, sender
from ..trace.evaluate.later_packets import common_ways
from ..trace.evaluate.path import End
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import NEW, OUT_INTERFACE, Branch, Packets
from ..trace.model.ranges import (
    NO_INTERFACE,
    Ranges,
    interface_names,
    intersect,
    members,
    only,
    only_interface,
    single,
    subtract,
    union,
)
from ..trace.model.routing import NO_ROUTE
from ..trace.model.rules import ACCEPT, UNKNOWN
from ..trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from .bridges import absent_pods, hairpin_stop, unseen_pods
from .connections import ExpectedConnection
from .expectation import NODES, PODS, as_address
from .layout import ClusterLayout, of_family
from .reasons import Reasons, leaves_with_floating_ip, translator
from .results import BY_FLOATING_IP, BY_SERVICE, Arrival, BothSides, Fate, Handover, Target, Way

#: No further trace begins after so many seconds.
TIME_LIMIT = 60
#: No pod of a node is behind its links of these kinds.
_TUNNELS = (*OVERLAYS, "tun", "ppp")
#: Up to so many receivers that a node treats alike are all followed to their nodes.
_FEW_RECEIVERS = 8
#: Packets as they enter the node, and the condition on which they do.
_Entering = tuple[Packets, str]


class FamilyTracer:
    """The traces of one family."""

    def __init__(self, rules: FamilyRules, layout: ClusterLayout, node: str, listeners: Sequence[Listener],
                 began: float, without_pods: Sequence[str] = (), ended_pods: Sequence[str] = ()) -> None:
        """``layout``: has the old and the new pods. ``began``: when the time limit has begun."""
        self.rules, self._layout, self._listeners = rules, layout, listeners
        self._end = began + TIME_LIMIT
        self._reasons = {side: Reasons(side) for side in (rules.before, rules.after)}
        self._known_ways: dict[tuple[RuleSet, Packets, bool], Sequence[Way]] = {}
        self._hosts = sorted(map(address_number, of_family([*layout.node_by_pod, *layout.node_by_address],
                                                           rules.family)))
        pods, surroundings = of_family(layout.pods_on(node), rules.family), rules.surroundings
        self._own_pods = union(map(network_ranges, pods))
        absent = (intersect(self._own_pods, surroundings.without_pods) if surroundings.own_pods
                  else absent_pods(rules, union(map(network_ranges, filter(as_address, pods)))))
        self._gone_pods = union([subtract(absent, union([rules.after.local, rules.behind.get(ASSUMED_LINK, ())])),
                                 *map(network_ranges, of_family(ended_pods, rules.family))])
        self._unused = unseen_pods(rules, union(map(network_ranges, of_family(without_pods, rules.family))))

    def start(self, connection: ExpectedConnection, addresses: Sequence[str], must_fail: bool) -> BothSides:
        """Return the ways of a connection that begins here, or enters the cluster here, to each of some addresses."""
        packets = _packets(self._addresses([connection.source]), self._addresses(addresses), connection.protocol,
                           connection.port)
        if connection.client == NODES:
            return self._both_sides(list(self._of_process(packets, connection.is_bound)), must_fail)
        if connection.client == PODS:
            return self._both_sides([(_on(link, packets), "") for link in self.rules.links_to(packets.source)[:1]],
                                    must_fail)
        return self._both_sides(list(self._from_outside(packets, must_fail)), must_fail)

    def arrivals(self, target: Target) -> Iterator[Arrival]:
        """Yield what happens on each link to the connections that other nodes send."""
        rules, destinations = self.rules, self._addresses(target.addresses)
        senders = dict.fromkeys(rules.behind[name] for name in (*rules.outer_links, "") if name in rules.behind)
        for link in rules.outer_links:
            yield Arrival(target, link, self._both_sides([
                (_on(link, _packets(others, destinations, target.protocol, target.port)), "")
                for sources in senders if (others := subtract(sources, destinations))], keeps_holes=True))

    def _addresses(self, texts: Sequence[str]) -> Ranges:
        """A network stands only for its hosts outside of the cluster."""
        return union(intersect(self._layout.outside_part(text), self.rules.others) if "/" in text
                     else network_ranges(text) for text in texts)

    def _of_process(self, packets: Packets, is_bound: bool) -> Iterator[_Entering]:
        rules = self.rules.after
        own = intersect(packets.destination, rules.local)
        alone = [single(first + offset) for first, end in zip(own[::2], own[1::2]) for offset in range(end - first)]
        for part in filter(None, divided(packets.destination, [*alone, *self.rules.behind.values()])):
            source = packets.source if is_bound else sender(rules, part)
            yield packets._replace(source=source, destination=part, in_interface=NO_INTERFACE), ""

    def _from_outside(self, packets: Packets, must_fail: bool) -> Iterator[_Entering]:
        """Packets arrive on the link that has their destination, else on the link that leads to their source."""
        rules = self.rules
        subnets = {link: rules.subnets(link) for link in rules.uplinks}
        for source, destination in product(divided(packets.source, rules.behind.values()),
                                           divided(packets.destination, subnets.values())):
            if not (source and destination):
                continue
            part = packets._replace(source=source, destination=destination)
            owners = [link for link in subnets if intersect(subnets[link], destination)]
            links = self._usual_links(source, owners)
            yield from ((_on(link, part), "") for link in links)
            for link in rules.uplinks:
                if must_fail and link not in links:
                    is_certain = link in owners or (not owners and self._has_route(link, source))
                    yield _on(link, part), "" if is_certain else f"whether the network brings it to {link}"

    def _usual_links(self, source: Ranges, owners: Sequence[str]) -> Sequence[str]:
        is_far = self.rules.routing.route_to(single(source[0])).network.endswith("/0")
        if is_far and owners:
            return owners
        return self.rules.links_to(source) or owners or self.rules.uplinks

    def _has_route(self, link: str, source: Ranges) -> bool:
        return bool(intersect(self.rules.surroundings.links_to(single(source[0])), interface_names(link)))

    def _both_sides(self, entering: Sequence[_Entering], keeps_holes: bool) -> BothSides:
        """A few source ports decide nothing. ``keeps_holes``: except those that pass, which a client can choose."""
        return BothSides.of(*(
            tuple(dict.fromkeys(way._replace(condition=way.condition or condition)
                                for packets, condition in entering for way in self._ways(side, packets, keeps_holes)))
            for side in (self.rules.before, self.rules.after)))

    def _ways(self, side: RuleSet, packets: Packets, keeps_holes: bool) -> Sequence[Way]:
        key = side, packets, keeps_holes
        if key not in self._known_ways:
            self._known_ways[key] = self._trace(*key)
        return self._known_ways[key]

    def _trace(self, side: RuleSet, packets: Packets, keeps_holes: bool) -> Sequence[Way]:
        def ports_of(exchange: Exchange) -> Ranges:
            if keeps_holes and exchange.works:
                return packets.source_port
            return exchange.request.branch.with_original_source().entered.source_port

        unknown = Way(Fate.UNKNOWN, sources=packets.source, destinations=packets.destination)
        if time.monotonic() > self._end:
            return [unknown._replace(reason=f"the traces have reached their time limit of {TIME_LIMIT} seconds",
                                     is_late=True)]
        if not (packets.source and packets.destination):
            return []
        try:
            exchanges = SetConnector(side, self.rules.outer_links).connect(packets,
                                                                           packets.in_interface == NO_INTERFACE)
            return [way for exchange in common_ways(list(exchanges), ports_of, packets.source_port)
                    for way in self._by_presence(side, exchange)]
        except NetfilterError as error:
            return [unknown._replace(reason=one_line(error))]

    def _by_presence(self, side: RuleSet, exchange: Exchange) -> Iterator[Way]:
        """Yield the way of an exchange. Pods that the objects have here, but the node does not, get their own."""
        branch = exchange.request.branch
        gone = intersect(branch.packets.destination, self._gone_pods)
        if gone and translator(exchange) not in ("", BY_SERVICE):
            gone = ()
        for receivers in divided(branch.packets.destination, [gone]):
            part = branch._replace(packets=branch.packets._replace(destination=receivers))
            way = self._way(side, exchange._replace(request=End(exchange.request.verdict, part)))
            if receivers == gone:
                way = way._replace(fate=Fate.BLOCKED if way.fate == Fate.BLOCKED else Fate.ASTRAY, handover=None,
                                   reason=f"the node has no pod at {side.address_text(gone[0])}", lacks_pod=True)
            elif way.fate == Fate.PASSES and self._is_unused(receivers, way.translated_by):
                way = way._replace(fate=Fate.ASTRAY, handover=None,
                                   reason=f"no pod has the address {side.address_text(receivers[0])}")
            yield way

    def _is_unused(self, receivers: Ranges, translated_by: str) -> bool:
        """Return whether a mapping or an entry names addresses without a pod. Unlike an endpoint, they do not move."""
        if translated_by == BY_FLOATING_IP and absent_pods(self.rules, subtract(receivers, self.rules.after.local)):
            return True
        return translated_by != BY_SERVICE and not subtract(receivers, self._unused)

    def _way(self, side: RuleSet, exchange: Exchange) -> Way:
        branch = exchange.request.branch
        entered = branch.with_original_source().entered
        way = self._fate(side, exchange)._replace(sources=entered.source, destinations=entered.destination,
                                                  translated_by=translator(exchange),
                                                  endpoints=branch.packets.destination if branch.original else ())
        if exchange.request.verdict != ACCEPT:
            return way
        reply_links = self.rules.routing.stack.named(exchange.later[0].branch.packets.out_interface)
        way = way._replace(receivers=self._sample(branch.packets.destination), is_masqueraded=bool(branch.new_source),
                           new_source=branch.packets.source if branch.new_source else (),
                           source_reason=self._reasons[side].of_source(exchange),
                           reply_link=next((link for link in reply_links if link in self.rules.outer_links), ""))
        if way.fate == Fate.PASSES and (astray := self._misses_own_pod(exchange)):
            return way._replace(fate=astray.fate, reason=astray.reason)
        if exchange.request.is_local:
            return way._replace(is_local=True, has_listener=self._has_listener(branch.packets))
        route = branch.route or NO_ROUTE
        is_own_pod = not route.gateway and not subtract(branch.packets.destination, self._own_pods)
        if not is_own_pod and route.interfaces and route.interfaces[0] in self.rules.outer_links:
            return self._leaving(side, branch, way)
        return way

    def _misses_own_pod(self, exchange: Exchange) -> Way | None:
        """Return the fate of requests or replies for a pod of this node whose route leads to another host."""
        for end, fate, subject in ((exchange.request, Fate.ASTRAY, "it"),
                                   (exchange.later[0], Fate.UNANSWERED, "replies")):
            route, receivers = end.branch.route or NO_ROUTE, end.branch.packets.destination
            link = next((name for name in route.interfaces if name in self.rules.outer_links), "")
            if not link or subtract(receivers, self._own_pods):
                continue
            # Pods can be on a bridge that is also the uplink.
            if route.gateway or route.network.endswith("/0") or self.rules.routing.links[link].kind in _TUNNELS:
                table = "" if route.table == MAIN_TABLE else f" of table {table_name(route.table)}"
                return Way(fate, f"the route to {route.network}{table} sends {subject} to {link}, and not to the pod")
        return None

    def _fate(self, side: RuleSet, exchange: Exchange) -> Way:
        branch, packets = exchange.request.branch, exchange.request.branch.packets
        is_hairpin = branch.is_bridged and branch.with_original_source().packets.source == packets.destination
        if is_hairpin and exchange.works and (
                stop := hairpin_stop(self.rules, only_interface(packets.in_interface) or "")):
            return stop
        if self.rules.gaps and exchange.works:
            return Way(Fate.UNKNOWN, self.rules.gaps[0])
        is_assumed = interface_names(ASSUMED_LINK) in (packets.in_interface, packets.out_interface)
        if is_assumed and not exchange.works and DISPATCH_CHAINS in exchange.deciding_step.chain:
            return Way(Fate.UNKNOWN, "the node has no such pod, so Felix has no rules for it")
        return fate_of(exchange, self._reasons[side])

    def _leaving(self, side: RuleSet, branch: Branch, way: Way) -> Way:
        """Add what the next node needs to know."""
        rules, packets, route = self.rules, branch.packets, branch.route or NO_ROUTE
        nodes = tuple(map(self._layout.node_of, way.receivers))
        own = rules.routing.own_address(route, packets.destination) or packets.source
        handover = Handover(route.interfaces[0], side.address_text(own[0]), packets.destination_port[0], nodes,
                            packets.source if branch.new_source else (), bool(route.gateway),
                            tuple(self._detours(side, branch, route.interfaces[0])))
        is_transit = only_interface(packets.in_interface) in rules.outer_links
        way = way._replace(handover=handover, is_sent_back=is_transit and not branch.original)
        if way.fate != Fate.PASSES:
            return way
        if branch.new_source and not intersect(packets.source, side.local) and not leaves_with_floating_ip(branch):
            return way._replace(fate=Fate.UNANSWERED,
                                reason=f"replies go to {branch.new_source}, which the node does not have")
        is_elsewhere = any(nodes) or rules.surroundings.place_of(packets.destination) != PodPlace.UNKNOWN
        if is_transit and branch.original and not branch.new_source and is_elsewhere:
            return way._replace(fate=Fate.UNANSWERED, reason=f"{way.translated_by} leads it to {way.receivers[0]}, "
                                                             "which is no pod of this node")
        return way

    def _detours(self, side: RuleSet, request: Branch, link: str) -> Iterator[Way]:
        """Other nodes answer a pod through the tunnel, and a node beside it, however the request has come."""
        rules, packets = self.rules, request.packets
        owners = [name for name in rules.uplinks if intersect(rules.subnets(name), packets.source)]
        is_of_node = bool(owners)
        if is_of_node != (link in rules.tunnels):
            return
        for other in owners or rules.tunnels:
            turned = End(ACCEPT, request.restrict(OUT_INTERFACE, interface_names(other)))
            for exchange in SetConnector(side, rules.outer_links).answer(turned, packets.in_interface == NO_INTERFACE):
                yield self._fate(side, exchange)._replace(reply_link=other)

    def _sample(self, receivers: Ranges) -> tuple[str, ...]:
        """Return addresses that stand for some. Of many, these are the first and the last one of each node."""
        text_of = self.rules.after.address_text
        if only(receivers) is not None:
            return (text_of(receivers[0]),)
        known = list(members(self._hosts, receivers))
        others = subtract(receivers, union(map(single, known)))
        texts = list(map(text_of, known))
        if len(texts) > _FEW_RECEIVERS:
            ends = ({self._layout.node_of(text): text for text in order} for order in (reversed(texts), texts))
            texts = sorted({text for by_node in ends for text in by_node.values()})
        return (*texts, *map(text_of, others[::2][:_FEW_RECEIVERS]))

    def _has_listener(self, packets: Packets) -> bool:
        first = self.rules.after.address_text(packets.destination[0])
        return any(listener.accepts(first) or intersect(network_ranges(listener.address), packets.destination)
                   for listener in self._listeners if single(listener.port) == packets.destination_port
                   and single(protocol_number(listener.protocol)) == packets.protocol)


def fate_of(exchange: Exchange, reasons: Reasons) -> Way:
    """Return a way with only its fate, reason and condition."""
    condition = next((f"`{assumption.text}`" for assumption, _holds in exchange.request.branch.assumptions), "")
    if exchange.works:
        return Way(Fate.PASSES, condition=condition)
    fate = Fate.UNANSWERED if exchange.later else Fate.BLOCKED
    return Way(Fate.UNKNOWN if exchange.last.verdict == UNKNOWN else fate, reasons.of_stop(exchange), condition)


def _packets(source: Ranges, destination: Ranges, protocol: str, port: int) -> Packets:
    return Packets(source, destination, single(protocol_number(protocol)), CLIENT_PORTS, single(port), state=NEW)


def _on(link: str, packets: Packets) -> Packets:
    return packets._replace(in_interface=interface_names(link))
