# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins what the nodes have traced to whole paths: the sender, the tunnel's own packets, and the receiver."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from ....module_utils.expectations.expectation import OUTSIDE
from ....module_utils.expectations.results import Fate, Handover, NodePaths, OuterLink, Start, Way
from ....module_utils.netfilter.model import IPV4, IPV6
from ....module_utils.trace.model.ranges import Ranges, intersect
from ....module_utils.trace.model.values import network_ranges

#: The client's node, the node of a node port, and the node of the pod.
_MOST_NODES = 3


class PathEnd(NamedTuple):
    """The result of one whole path."""

    #: The host that decides it.
    host: str
    #: Its fields describe the path up to here.
    way: Way
    #: The Node to which it goes on, if the run has no trace of that.
    untraced: str = ""
    #: The hosts whose rules ``source_reason``, ``translated_by`` and ``condition`` describe; empty for ``host``.
    source_host: str = ""
    translating_host: str = ""
    condition_host: str = ""


class _Step(NamedTuple):
    """Packets between two nodes."""

    sender: str
    handover: Handover
    sources: Ranges
    address: str
    protocol: str
    #: The number of nodes that they have passed.
    nodes: int


class FleetPaths:
    """All nodes of a run, either with their old rules or with those that it leaves."""

    def __init__(self, hosts: Mapping[str, NodePaths], is_after: bool) -> None:
        self._hosts, self.is_after = hosts, is_after
        #: The ways by address, protocol and port, then by host, then by link.
        self._arrivals: dict[tuple[str, str, int], dict[str, dict[str, list[Way]]]] = defaultdict(dict)
        self._links = {(host, link.family, link.name): link for host, paths in hosts.items() for link in paths.links}
        for host, paths in hosts.items():
            for (addresses, protocol, port), link, sides in paths.arrivals:
                for address in addresses:
                    self._arrivals[address, protocol, port].setdefault(host, {})[link] = [
                        way for way in sides.ways(is_after) if intersect(way.destinations, network_ranges(address))]
        self._tunnel_stops = cache(self._find_tunnel_stops)
        self._ends_of = cache(self._find_ends)

    def arriving(self, host: str, address: str, protocol: str, port: int) -> list[Way]:
        """Return the ways of all that other nodes can send to an address of a host."""
        return [way for ways in self._arrivals[address, protocol, port].get(host, {}).values() for way in ways]

    def ends(self, host: str, start: Start, ways: Sequence[Way]) -> Iterator[PathEnd]:
        """Yield the ends of a connection that takes these ways through its first host."""
        for way in ways:
            if start.client == OUTSIDE and way.is_sent_back and start.needs_translation:
                yield PathEnd(host, way._replace(handover=None))
            else:
                yield from self._follow(host, way, way.sources, start.protocol, 1)

    def _follow(self, host: str, way: Way, sources: Ranges, protocol: str, nodes: int) -> Iterator[PathEnd]:
        handover = way.handover
        if handover is None:
            yield PathEnd(host, way)
            return
        for address, node in zip(way.receivers, handover.nodes):
            ends = self._ends_of(_Step(host, handover._replace(nodes=()), handover.new_source or sources, address,
                                       protocol, nodes))
            if not ends:
                endpoints = network_ranges(address) if node else way.endpoints
                yield PathEnd(host, way._replace(receivers=(address,), endpoints=endpoints),
                              "" if node == self._hosts[host].node else node)
            for end in ends:
                yield _after(PathEnd(host, _with_way_back(way)), end)

    def _find_ends(self, step: _Step) -> list[PathEnd]:
        """Return the ends from the next node on; none if the run has no trace of that."""
        return [end._replace(way=end.way._replace(endpoints=end.way.endpoints or network_ranges(step.address)))
                for end in self._at_receiver(step)]

    def _at_receiver(self, step: _Step) -> list[PathEnd]:
        receiver = self._receiver(step)
        if not receiver:
            return []
        if step.nodes == _MOST_NODES:
            return [PathEnd(step.sender, Way(Fate.ASTRAY, "it runs in a loop between the nodes"))]
        leaving = self._links[step.sender, _family(step.address), step.handover.link]
        entrance = self._entrance(receiver, leaving, step)
        if entrance is None:
            return [_without_link(receiver, leaving)]
        stops = self._tunnel_stops(step.sender, leaving.name, receiver, entrance.name, leaving.family)
        if any(stop.way.fate == Fate.BLOCKED for stop in stops):
            return stops
        ends = []
        for way in self._arrivals[step.address, step.protocol, step.handover.port][receiver].get(entrance.name, ()):
            if sources := intersect(way.sources, step.sources):
                ends += self._through(receiver, way, step._replace(sources=sources), stops)
        return ends

    def _through(self, receiver: str, way: Way, step: _Step, doubts: Sequence[PathEnd]) -> list[PathEnd]:
        if not way.translated_by:
            way = way._replace(receivers=(step.address,), handover=None)
            if way.is_sent_back and way.fate in (Fate.PASSES, Fate.UNANSWERED):
                way = way._replace(fate=Fate.ASTRAY, reason="no rule leads it to a pod")
        ends = list(self._follow(receiver, way, step.sources, step.protocol, step.nodes + 1))
        if way.fate == Fate.PASSES:
            for stop in (*doubts, *self._reply_stops(receiver, way, step)):
                ends = [_after(stop, end) for end in ends]
        return ends

    def _receiver(self, step: _Step) -> str:
        """Return the host that has an address. Of several, prefer one that delivers it."""
        key = step.address, step.protocol, step.handover.port
        hosts = [host for host in self._arrivals[key] if host != step.sender]
        if len(hosts) > 1:
            hosts.sort(key=lambda host: (step.address not in self._hosts[host].addresses, not any(
                way.fate == Fate.PASSES and not way.is_sent_back for way in self.arriving(host, *key))))
        return hosts[0] if hosts else ""

    def _ends_of_channel(self, host: str, other_end: OuterLink) -> list[OuterLink]:
        return [link for link in self._hosts[host].links
                if link.family == other_end.family and link.channel == other_end.channel]

    def _entrance(self, receiver: str, leaving: OuterLink, step: _Step) -> OuterLink | None:
        """A router delivers on the link that has the destination, and a neighbour on the link that leads to it."""
        def fit(link: OuterLink) -> tuple[bool, bool]:
            return (step.handover.has_gateway and step.address in link.addresses,
                    bool(intersect(link.behind, network_ranges(step.handover.own_address))))

        return max(self._ends_of_channel(receiver, leaving), key=fit, default=None)

    def _reply_stops(self, receiver: str, way: Way, step: _Step) -> Iterator[PathEnd]:
        """Yield what stops a reply after it has left the receiver."""
        family = _family(step.address)
        leaving = self._links.get((receiver, family, way.reply_link))
        if leaving is None:
            return
        links = [link.name for link in self._ends_of_channel(step.sender, leaving)]
        if not links:
            yield _without_link(step.sender, leaving)
            return
        link = step.handover.link if step.handover.link in links else links[0]
        for stop in self._tunnel_stops(receiver, leaving.name, step.sender, link, family):
            yield stop._replace(way=stop.way._replace(fate=Fate.UNANSWERED)) if stop.way.fate == Fate.BLOCKED else stop
        if link != step.handover.link:
            detours = [detour for detour in step.handover.detours if detour.reply_link in links]
            if stopped := _first_stop(detours, f"its reply arrives on {link}, which is not evaluated"):
                yield PathEnd(step.sender, stopped)

    def _find_tunnel_stops(self, sender: str, leaving: str, receiver: str, entrance: str, family: str) -> list[PathEnd]:
        """Return what stops the outer packets of a tunnel in one direction."""
        near, far = self._links[sender, family, leaving], self._links[receiver, family, entrance]
        stops: list[PathEnd] = []
        if not near.channel:
            return stops
        for host, link, sides, peer in ((sender, near, near.sent, receiver), (receiver, far, far.received, sender)):
            addresses = [network_ranges(text) for text in self._hosts[peer].addresses
                         if _family(text) == link.outer_family]
            ways = [way for way in sides.ways(self.is_after)
                    if any(intersect(way.destinations, address) for address in addresses)]
            if stop := _first_stop(ways, f"nothing shows that it leads to {peer}"):
                stops.append(PathEnd(host, Way(stop.fate, f"the tunnel {link.name} ({link.channel}): {stop.reason}")))
        return [stop for stop in stops if stop.way.fate == Fate.BLOCKED][:1] or stops


def _first_stop(ways: Sequence[Way], if_missing: str) -> Way | None:
    """Return a way that does not pass. It is unknown unless all agree."""
    if not ways:
        return Way(Fate.UNKNOWN, if_missing)
    stop = next((way for way in ways if way.fate != Fate.PASSES), None)
    if stop and any(way.fate != stop.fate for way in ways):
        return Way(Fate.UNKNOWN, f"possibly {stop.reason}")
    return stop


def _with_way_back(way: Way) -> Way:
    if way.fate == Fate.PASSES and way.is_sent_back and not way.is_masqueraded:
        return way._replace(fate=Fate.UNKNOWN, reason="it goes on to another node, whose replies can bypass this one")
    return way


def _without_link(host: str, other_end: OuterLink) -> PathEnd:
    return PathEnd(host, Way(Fate.UNKNOWN, f"the node has no link for {other_end.channel or 'plain packets'}"))


def _after(first: PathEnd, rest: PathEnd) -> PathEnd:
    """Return the end of a path with two parts. A request that is blocked anywhere has no reply that could be lost."""
    near, far = first.way, rest.way
    is_decided_later = near.fate == Fate.PASSES or far.fate == Fate.BLOCKED or (
        near.fate == Fate.UNKNOWN and far.fate != Fate.PASSES)
    deciding = rest if is_decided_later else first
    keeps_reason = near.source_reason and (near.is_masqueraded or not far.is_masqueraded)
    of_source = first if keeps_reason else rest
    return PathEnd(deciding.host, far._replace(
        fate=deciding.way.fate, reason=deciding.way.reason, condition=near.condition or far.condition,
        translated_by=near.translated_by or far.translated_by, is_masqueraded=near.is_masqueraded or far.is_masqueraded,
        sources=near.sources, destinations=near.destinations, source_reason=of_source.way.source_reason,
        new_source=far.new_source or near.new_source),
        rest.untraced, *_hosts_of_rules(first, rest, of_source))


def _hosts_of_rules(first: PathEnd, rest: PathEnd, of_source: PathEnd) -> tuple[str, str, str]:
    """Return ``source_host``, ``translating_host`` and ``condition_host`` for a path with two parts."""
    translating = first if first.way.translated_by else rest
    conditional = first if first.way.condition else rest
    return (of_source.source_host or of_source.host, translating.translating_host or translating.host,
            conditional.condition_host or conditional.host)


def _family(address: str) -> str:
    return IPV6 if ":" in address else IPV4
