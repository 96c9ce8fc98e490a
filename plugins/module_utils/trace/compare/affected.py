# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the destinations for which two rule sets may treat packets differently.

Only packets that meet a changed rule can be treated differently. The conditions of the rules that lead to it tell which
packets these are. Only the conditions on the destination are used, so the result may contain more than necessary.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from typing import NamedTuple

from ...netfilter.nftables.own_table import FIP_SNAT
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...netfilter.rules.compare import changed_rules
from ..evaluate.rule_set import RuleSet
from ..model.packets import Branch, Packets
from ..model.ranges import ANY, Ranges, RangesIndex, intersect, members, only, single, subtract, union
from ..model.rules import ACCEPT, NAT_PRIORITIES, NO_MATCH, BaseChain, RuleTable

#: Up to so many addresses are handled together. The time for more grows with the square of their number.
_MANY_ADDRESSES = 16
_FELIX_ID = re.compile(r'(?<=cali:)[\w-]{16}(?=[";])')


class Destination(NamedTuple):
    """Packets to a destination."""

    addresses: Ranges = ANY
    protocol: Ranges = ANY
    port: Ranges = ANY
    #: The rule that names the address or the port; empty if there is none.
    rule: str = ""

    @property
    def packets(self) -> Packets:
        """All packets to this destination."""
        return Packets(destination=self.addresses, protocol=self.protocol, destination_port=self.port)

    def contains(self, other: Destination) -> bool:
        """Return whether all packets to the other destination are packets to this one."""
        return all(intersect(mine, theirs) == theirs for mine, theirs in zip(self[:3], other[:3]))

    def overlaps(self, other: Destination) -> bool:
        """Return whether some packets go to both destinations."""
        return all(intersect(mine, theirs) for mine, theirs in zip(self[:3], other[:3]))


class AffectedDestinations:
    """Compares two rule sets."""

    def __init__(self, before: RuleSet, after: RuleSet, limit: int, changed_sets: Collection[str] = ()) -> None:
        """``limit``: how many destinations are searched at most. ``changed_sets``: ipsets that differ."""
        self._sets = (before, after)
        self._limit = limit
        self._changed_sets = frozenset(changed_sets)
        self._references: dict[str, dict[str, list[tuple[str, str]]]] = {}
        self._entering: dict[tuple[str, str], dict[Destination, bool]] = {}
        #: False if there are more destinations than the limit allows.
        self.complete = True

    def find(self) -> list[Destination]:
        """Return the affected destinations."""
        found: dict[object, Destination] = {}
        for one in (each for place in self._changed_rules() for each in self._meeting(*place)):
            found.setdefault(one[:3], one)
            if len(found) > self._limit:
                break
        separate = [each for one in _largest(found.values()) for each in self._separate(one)]
        self.complete = self.complete and max(len(found), len(separate)) <= self._limit
        # If there are too many, the ranges of addresses matter most.
        if not self.complete:
            separate.sort(key=lambda destination: only(destination.addresses) is not None)
        return separate[:self._limit]

    def _changed_rules(self) -> Iterator[tuple[str, str, Sequence[str]]]:
        """Yield table, chain and rules that only one of the rule sets has, or that use a set that differs."""
        for table in {**self._sets[0].tables, **self._sets[1].tables}:
            old, new = self._chains(table)
            hooks = set(self._base_chains(table, self._sets[:1])) ^ set(self._base_chains(table, self._sets[1:]))
            # A new chain that accepts packets changes them only through its rules.
            rehooked = {base.name for base in hooks
                        if base.policy.upper() != ACCEPT or (base.name in old and base.name in new)}
            for chain in {**old, **new}:
                one, other = old.get(chain, ()), new.get(chain, ())
                if chain in rehooked:
                    yield table, chain, [""]
                elif one is not other and list(one) != list(other):
                    yield table, chain, _differing(one, other, has_overlaps=table == OWN_TABLE)
                if self._changed_sets:
                    yield table, chain, self._with_changed_sets(table, one)

    def _with_changed_sets(self, table: str, rules: Sequence[str]) -> list[str]:
        ipsets = self._models(table)[0].ipsets
        return [rule for rule in rules if not self._changed_sets.isdisjoint(ipsets(rule))]

    def _models(self, table: str) -> list[RuleTable]:
        return list(dict.fromkeys(one.models[table] for one in self._sets if table in one.models))

    def _chains(self, table: str) -> list[Mapping[str, Sequence[str]]]:
        """Return the chains of a table before and after. No packet meets those of a dormant table."""
        return [one.models[table].expanded() if any(self._base_chains(table, [one])) else {} for one in self._sets]

    @staticmethod
    def _base_chains(table: str, sets: Iterable[RuleSet]) -> Iterator[BaseChain]:
        return (base for one in sets if table in one.models for base in one.models[table].base_chains)

    def _meeting(self, table: str, chain: str, rules: Sequence[str]) -> Iterator[Destination]:
        """Yield the destinations, before translation, of packets that match one of the rules."""
        for destination, translated in self._enter(table, chain).items():
            for rule in rules:
                for restricted in self._restrict(table, destination, rule):
                    yield restricted
                    if translated and restricted[:3] != (ANY, ANY, ANY):
                        yield from self._before_translation(restricted)

    def _enter(self, table: str, chain: str) -> dict[Destination, bool]:
        """Return the destinations of packets that enter a chain, and whether they may be translated ones."""
        if (table, chain) in self._entering:
            return self._entering[table, chain]
        found: dict[Destination, bool] = {}
        # A chain may lead back to itself in a file.
        self._entering[table, chain] = found
        for base in self._base_chains(table, self._sets):
            if base.name == chain:
                found[Destination()] = base.hook not in ("PREROUTING", "OUTPUT") or (
                    base.place[0] > NAT_PRIORITIES[base.hook])
        for parent, rule in dict.fromkeys(self._referring(table).get(chain, ())):
            for destination, translated in self._enter(table, parent).items():
                found.update(dict.fromkeys(self._restrict(table, destination, rule), translated))
            if len(found) > self._limit:
                self.complete = False
                break
        return found

    def _referring(self, table: str) -> dict[str, list[tuple[str, str]]]:
        """Return, by chain, the chains and rules that lead to it."""
        if table not in self._references:
            found: dict[str, list[tuple[str, str]]] = {}
            before, after = self._chains(table)
            targets = self._models(table)[0].targets
            for chains, known in ((before, {}), (after, before)):
                for chain, rules in chains.items():
                    if known.get(chain) is rules:
                        continue
                    for rule in rules:
                        for target in targets(rule):
                            if target in before or target in after:
                                found.setdefault(target, []).append((chain, rule))
            self._references[table] = found
        return self._references[table]

    def _restrict(self, table: str, destination: Destination, rule: str) -> Iterator[Destination]:
        """Yield the part of the destination that a rule matches in one of the rule sets."""
        models, address = self._models(table), only(destination.addresses)
        if None not in map(only, destination[:3]) and models[0].destination(rule) in (None, address):
            # No rule can narrow one port of one address, so this one need not be parsed.
            yield destination
            return
        for model in {model.compiled(rule): model for model in models}.values():
            for found in dict.fromkeys(one.entered for one in matching(model, rule, destination)):
                narrower = Destination(found.destination, found.protocol, found.destination_port, destination.rule)
                names_it = only(narrower.addresses) is not None or narrower.port != ANY
                yield narrower._replace(rule=rule) if names_it and narrower != destination else narrower

    def _before_translation(self, destination: Destination) -> Iterator[Destination]:
        """Yield the destinations that are translated to the given one."""
        for rules in dict.fromkeys(self._sets):
            for table, chain, rule in rules.translations(destination.addresses):
                for entering in self._enter(table, chain):
                    translated = [one.packets for one in matching(rules.models[table], rule, entering)]
                    if any(intersect(packets.destination, destination.addresses)
                           and intersect(packets.destination_port, destination.port) for packets in translated):
                        # The rule of a floating IP names the destination itself.
                        yield from self._restrict(table, entering, rule)

    @cached_property
    def _hairpins(self) -> list[int]:
        """The pods that have a rule for the connections to themselves. In iptables, it begins with their source."""
        addresses = {model.required_destination(rule) for rules in self._sets for model in rules.models.values()
                     for chain, texts in model.chains.items() if chain.endswith(FIP_SNAT) for rule in texts}
        return sorted(address for address in addresses if address is not None)

    def _separate(self, destination: Destination) -> Iterator[Destination]:
        """Yield a destination. If rules name many of its addresses, yield the rest first, and each of these."""
        named: Collection[int] = ()
        if only(destination.addresses) is None:
            named = dict.fromkeys(address for rules in self._sets for address in rules.named_addresses(
                destination.addresses))
            if len(hairpins := list(members(self._hairpins, destination.addresses))) > _MANY_ADDRESSES:
                named = dict.fromkeys([*named, *hairpins])
        if len(named) <= _MANY_ADDRESSES:
            yield destination
            return
        yield destination._replace(addresses=subtract(destination.addresses, union(map(single, named))))
        for address in islice(named, self._limit):
            yield destination._replace(addresses=single(address))


def matching(model: RuleTable, rule: str, destination: Destination) -> list[Branch]:
    """Return the packets that can match a rule, as it leaves them."""
    return [one.branch for compiled in model.compiled(rule)
            for one in compiled.run(Branch(destination.packets, any_history=True)) if one.name != NO_MATCH]


def _differing(before: Sequence[str], after: Sequence[str], has_overlaps: bool) -> Sequence[str]:
    """Return the rules that only one list has. Without any, return those between the first and the last that moves.

    ``has_overlaps``: the first of several matching entries decides, so rules that move count beside other changes.
    The id of a rule of Felix depends on all rules above it, so ids are ignored.
    """
    old, new = ([_FELIX_ID.sub("", rule) if "cali:" in rule else rule for rule in rules] for rules in (before, after))
    removed, added = changed_rules(old, new)
    changed = [*removed, *added]
    if changed and not has_overlaps:
        return changed
    common = {*old} & {*new}
    old, new = ([rule for rule in rules if rule in common] for rules in (old, new))
    moved = [index for index, (mine, theirs) in enumerate(zip(old, new)) if mine != theirs]
    return [*changed, *old[moved[0]:moved[-1] + 1]] if moved else changed


def _largest(destinations: Collection[Destination]) -> list[Destination]:
    """Drop destinations that others contain."""
    wide = [one for one in destinations if only(one.addresses) is None]
    index = RangesIndex(destination.addresses for destination in wide)
    by_address: dict[Ranges, list[Destination]] = {}
    for one in destinations:
        by_address.setdefault(one.addresses, []).append(one)

    def is_contained(inner: Destination) -> bool:
        around = [wide[position] for position in index.overlapping(single(inner.addresses[0]))]
        return any(other is not inner and other.contains(inner) for other in (*by_address[inner.addresses], *around))

    return [destination for destination in destinations if not is_contained(destination)]
