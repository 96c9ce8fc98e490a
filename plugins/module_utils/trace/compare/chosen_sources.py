# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the connections whose source an egress entry, or the key ``outgoing`` of a floating IP, chooses."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ...netfilter.nftables import own_table
from ...netfilter.nftables.egress_rules import entry_name, rule_in
from ...netfilter.nftables.model import EMPTY_TABLE, NftTable
from ..evaluate.rule_set import RuleSet
from ..model.ranges import ANY, Ranges, RangesIndex, intersect, subtract, union
from ..model.values import address_range
from .traffic import RulesChange

#: The chains that choose sources, in the order in which packets meet them.
CHOOSING_CHAINS = (own_table.FIP_OUTGOING, own_table.EGRESS)
_SETS = (own_table.FIP_NODES, own_table.EGRESS_NODES)
_left_out = re.compile(r"ip6? daddr (?:@(\S+)|\{? ?(.*?) ?\}?) return").fullmatch
_excluded_set = re.compile(r" daddr != @(\S+)").search


class Connections(NamedTuple):
    """Those from some addresses to others."""

    sources: Ranges
    destinations: Ranges

    def shared_with(self, other: Connections) -> Connections | None:
        """Return those that both have; None if there are none."""
        destinations = intersect(self.destinations, other.destinations)
        sources = destinations and intersect(self.sources, other.sources)
        return Connections(sources, destinations) if sources else None

    def without(self, others: Iterable[Connections]) -> list[Connections]:
        """Return those that none of the others has."""
        by_destinations = defaultdict(list)
        for other in others:
            by_destinations[other.destinations].append(other.sources)
        rest = [self]
        for destinations, sources in by_destinations.items():
            taken = Connections(union(sources), destinations)
            rest = [piece for part in rest for piece in _pieces(part, taken)]
        return rest


def _pieces(whole: Connections, taken: Connections) -> Sequence[Connections]:
    shared = whole.shared_with(taken)
    if shared is None:
        return [whole]
    pieces = (whole._replace(sources=subtract(whole.sources, shared.sources)),
              shared._replace(destinations=subtract(whole.destinations, shared.destinations)))
    return [piece for piece in pieces if all(piece)]


class ChosenSource(NamedTuple):
    """One rule that chooses a source."""

    chain: str
    #: The name of the egress entry, or the floating IP.
    entry: str
    #: See ``EgressRule`` for these two. A floating IP has no ``source_name``.
    source_name: str
    address: str
    #: Those that it matches. An earlier rule can take some.
    connections: Connections


def own_table_in(rules: RuleSet) -> NftTable:
    """Return the collection's own table; an empty one if the rules have none."""
    table = rules.tables.get(own_table.TABLE)
    return table if isinstance(table, NftTable) else EMPTY_TABLE


def _rules_in(table: NftTable, family: str, chain: str) -> Iterator[ChosenSource]:
    def addresses(texts: Iterable[str]) -> Ranges:
        return union(map(address_range, texts))

    members = {name: addresses(table.sets[name].elements) for name in _SETS if name in table.sets}
    outside = ANY
    for text in own_table.rules_of(table, chain):
        if left_out := _left_out(text):
            name, listed = left_out.groups("")
            outside = subtract(outside, members.get(name, ()) if name else addresses(listed.split(", ")))
        elif rule := rule_in(text):
            destinations = intersect(outside, addresses(rule.destinations)) if rule.destinations else outside
            if excluded := _excluded_set(text):
                destinations = subtract(destinations, members.get(excluded[1], ()))
            is_egress = chain == own_table.EGRESS
            yield ChosenSource(chain, entry_name(family, rule.source_name, rule.destinations) if is_egress else
                               rule.address, rule.source_name, rule.address,
                               Connections(addresses(rule.sources), destinations))


class SourceChoices:
    """The rules of one family that choose sources. The first one that matches decides."""

    def __init__(self, rules: RuleSet) -> None:
        table = own_table_in(rules)
        self.all = [choice for chain in CHOOSING_CHAINS for choice in _rules_in(table, rules.family, chain)]
        self.entries = {choice.entry for choice in self.all}
        self._index = RangesIndex(choice.connections.sources for choice in self.all)

    def earlier(self, position: int, connections: Connections) -> list[ChosenSource]:
        """Return the rules above a position that match some of these connections."""
        above = (self.all[other] for other in self._index.overlapping(connections.sources) if other < position)
        return [choice for choice in above if choice.connections.shared_with(connections)]

    def decided_by(self, position: int, connections: Connections) -> list[Connections]:
        """Return those of some connections about which the rule at a position decides."""
        shared = self.all[position].connections.shared_with(connections)
        return shared.without(choice.connections for choice in self.earlier(position, shared)) if shared else []

    def deciding(self, connections: Connections) -> list[tuple[ChosenSource, Connections]]:
        """Return each rule that decides about some of these connections, with its part of them."""
        return [(self.all[position], part) for position in self._index.overlapping(connections.sources)
                for part in self.decided_by(position, connections)]


def outside_of(rules: RulesChange) -> Ranges:
    """Return the addresses that the rules which choose sources take for outside, both before and after a change."""
    inside = (text for side in (rules.before, rules.after)
              for module in (own_table.FLOATING_IP_MODULE, own_table.EGRESS_MODULE)
              for texts in own_table.inner_addresses(own_table_in(side), module) for text in texts)
    return subtract(ANY, union(map(address_range, inside)))


def changes_choices(rules: RulesChange) -> bool:
    """Return whether the rules that choose sources differ."""
    before, after = ([*(list(own_table.rules_of(table, chain)) for chain in CHOOSING_CHAINS),
                      *(set(table.sets[name].elements) for name in _SETS if name in table.sets)]
                     for table in (own_table_in(rules.before), own_table_in(rules.after)))
    return before != after
