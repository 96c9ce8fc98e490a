# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows the connections between two sets of addresses at once. Only addresses that a rule tells apart cost more."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product

from ..model.packets import DESTINATION, SOURCE, Branch, Packets
from ..model.ranges import Ranges, intersect, only, only_interface, subtract, union
from ..model.routing import NO_ROUTE
from ..model.rules import ACCEPT, RuleVerdict
from .connection import Exchange, combine_ways, with_chosen_source, with_doubt
from .forwarding import UNROUTABLE
from .later_packets import LaterPackets
from .path import End, NodePath
from .rule_set import RuleSet


class _JoiningPath(NodePath):
    """Joins the packets for the endpoints of a Service again, as soon as they are translated."""

    def _accepted(self, verdicts: Iterable[RuleVerdict]) -> list[Branch]:
        branches = super()._accepted(verdicts)
        if len(branches) < 2:
            return branches
        alike: dict[object, list[Branch]] = {}
        for position, branch in enumerate(branches):
            is_endpoint = branch.original and branch.original[0] and branch.packets.destination != branch.packets.source
            alike.setdefault(_without_endpoint(branch) if is_endpoint else position, []).append(branch)
        return [group[0].restrict(DESTINATION, union(branch.packets.destination for branch in group))
                for group in alike.values()]


def _without_endpoint(branch: Branch) -> object:
    route = branch.route or NO_ROUTE
    rest = branch.restrict(DESTINATION, ())._replace(share=0, steps=None, recent=(), route=None)
    return rest, route.type, route.interfaces, route.others, bool(route.gateway)


class SetConnector:
    """Like ``connect``, but each exchange has only the addresses that take its way. Raises ``NetfilterError``."""

    def __init__(self, rules: RuleSet, outer_links: Collection[str]) -> None:
        """``outer_links``: a connection may use one of these for its requests, and another one for its replies."""
        self._rules, self._outer_links = rules, outer_links

    def connect(self, packets: Packets, from_node: bool) -> Iterator[Exchange]:
        """Yield all ways of the connections that begin with these packets."""
        first = Branch(packets, steps=())
        for branch in with_chosen_source(self._rules, first) if from_node else [first]:
            for request in _JoiningPath(self._rules, False).follow(branch, from_node):
                yield from self.answer(request, from_node) if request.verdict == ACCEPT else [Exchange(request)]

    def answer(self, request: End, from_node: bool) -> Iterator[Exchange]:
        """Yield the ways of the connections whose request has passed."""
        ways = self._later_ways(request, from_node)
        parts = list(_parts(request.branch, ways))
        for part in (End(ACCEPT, branch) for branch in parts):
            for exchange in combine_ways(part, ways if len(parts) == 1 else self._later_ways(part, from_node)):
                yield with_doubt(self._rules, exchange)

    def _later_ways(self, request: End, from_node: bool) -> list[tuple[End, ...]]:
        later = LaterPackets(self._rules, NodePath(self._rules, False), request, from_node)
        ways = later.without_rare_ports(list(later.ways()))
        return [way for way in ways if not self._only_changes_link(request.branch.packets, way[-1].branch)]

    def _only_changes_link(self, request: Packets, last: Branch) -> bool:
        """Return whether packets count as lost only because they leave through another outer link."""
        if not last.steps or last.steps[0].effect != UNROUTABLE:
            return False
        usual = request.in_interface if last.is_reply else request.out_interface
        return all(only_interface(link) in self._outer_links for link in (usual, last.packets.out_interface))


def _parts(request: Branch, ways: Sequence[Sequence[End]]) -> Iterator[Branch]:
    """Divide requests by the addresses that their later packets have told apart."""
    seen = {addresses for way in ways for end in way
            for addresses in (end.branch.packets.source, end.branch.packets.destination)}
    clients, original = request.with_original_source().packets.source, request.original_source
    for sources, destinations in product(divided(clients, seen), divided(request.packets.destination, seen)):
        part = request.restrict(DESTINATION, destinations)
        if original and original[0]:
            yield part._replace(original_source=(sources, original[1]))
        else:
            yield part.restrict(SOURCE, sources)


def divided(addresses: Ranges, sets: Iterable[Ranges]) -> list[Ranges]:
    """Return parts of some addresses. Each is inside or outside of each of the sets."""
    parts = [addresses]
    if only(addresses) is None:
        for other in sets:
            parts = [piece for part in parts for piece in (intersect(part, other), subtract(part, other)) if piece]
    return sorted(parts)
