# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the destinations that no rule tells apart, so that a comparison traces only one of them.

A trace only compares addresses with the borders of ranges. So two destinations have the same result, each with its own
addresses in it, if they have the same *shape*:

- The own rules of the destinations and of their endpoints are equal, except for single addresses, comments and the
  names of kube-proxy's chains.
- These addresses have the same order, among each other and among the borders of all ranges in other rules and in sets.

A destination for which that is not certain has no shape, and is traced. Routes and listeners are not part of a shape,
because each change is judged with them afterwards.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from ...netfilter.errors import NetfilterError
from ...netfilter.model import IPV4, IPV6
from ...netfilter.nftables.model import NftTable
from ..evaluate.rule_set import RuleSet
from ..model.packets import Packets
from ..model.ranges import ANY, Ranges, complement, contains, only
from ..model.values import LOOPBACK, address_range
from .own_rules import DividedTable

#: For fewer destinations, traces cost less than to divide the tables.
FEWEST_DESTINATIONS = 20
_COMMENT = r'comment (?:"[^"\\\n]*"|\w[\w/:.-]*)'
_NAME = (r"KUBE-(?:SVC|SVL|SEP|EXT|XLB|FW)-\w+"
         r"|(?:service|local|endpoint|external|firewall|affinity)-[A-Z0-9]{8}-[^\s,]+")
_ADDRESS = {IPV4: r"\d+\.\d+\.\d+\.\d+(?:/[\d.]+)?", IPV6: r"[\da-fA-F]*:[\da-fA-F]*:[\da-fA-F:.]*(?:/[\da-fA-F:]+)?"}
#: The words in which the rules of similar Services differ.
_WORDS = {family: re.compile(rf"(?<!\w)({_COMMENT}|{_NAME}|{address})") for family, address in _ADDRESS.items()}
_kind_of_name = re.compile(r"comment |KUBE-\w+-|[a-z]+-").match
_named_sets = re.compile(r'@([^\s,"]+)').findall


class Shape(NamedTuple):
    """The rules for one destination."""

    #: Equal for destinations that no rule tells apart.
    key: Hashable
    #: The sorted borders of its addresses. Those of two equal keys correspond to each other.
    borders: Sequence[int]


class _Shared(NamedTuple):
    """What the rules have for all destinations."""

    tables: Sequence[DividedTable]
    borders: Sequence[int]
    #: The names that shared rules use.
    names: frozenset[str]
    #: The sets whose elements are not in the expanded rules.
    dynamic_sets: frozenset[str]


class Shapes:
    """The shapes of destinations in several rule sets of one node and family."""

    def __init__(self, states: Sequence[RuleSet]) -> None:
        self._states, self._words = states, _WORDS[states[0].family]

    def of(self, packets: Packets) -> Shape | None:
        """Return the shape of packets to a single address of another host; None if they have none."""
        address = only(packets.destination)
        if address is None or self._is_received(address) or self._shared is None:
            return None
        text = self._own_text(address, self._shared)
        if text is None:
            return None
        pieces = self._words.split(text)
        numbers = {word: number for number, word in enumerate(dict.fromkeys(pieces[1::2]))}
        try:
            ranges = [packets.destination, packets.source, *map(_addresses_in, numbers)]
        except ValueError:
            return None
        kinds = tuple(_kind(word, addresses, self._shared.names) for word, addresses in zip(numbers, ranges[2:]))
        all_borders = [border for addresses in ranges for border in addresses]
        borders = sorted(set(all_borders))
        order = tuple((bisect_left(borders, border), bisect_left(self._shared.borders, border),
                       bisect_right(self._shared.borders, border)) for border in all_borders)
        rules = tuple(pieces[::2]), tuple(numbers[word] for word in pieces[1::2]), kinds
        return Shape((packets._replace(source=(), destination=()), len(packets.source), rules, order), borders)

    def is_neutral(self, text: str, shape: Shape) -> bool:
        """Return whether a text in the result for a shape is also right for the others with its key."""
        return all(not _kind_of_name(word) and set(shape.borders).isdisjoint(_addresses_in(word))
                   for word in self._words.findall(text))

    def _is_received(self, address: int) -> bool:
        return any(contains(rules.received, address) for rules in self._states)

    def _own_text(self, address: int, shared: _Shared) -> str | None:
        """Return the own rules of an address and of its endpoints. None if their text does not tell all they do."""
        own = [table.own_rules([address]) for table in shared.tables]
        endpoints = []
        for endpoint in _endpoints(shared.tables, own) - {address}:
            if endpoint is None or self._is_received(endpoint):
                return None
            endpoints.append(endpoint)
        texts = []
        for table, parts in zip(shared.tables, own):
            if any(map(table.rules_for, endpoints)):
                parts = table.own_rules([address, *endpoints])
            texts.append("\n".join("\n ".join([place, *rules]) for place, rules in parts))
        # Most tables are equal in several states.
        text = "\n\n".join([str(list(map(texts.index, texts))), *dict.fromkeys(texts)])
        has_hidden_addresses = "--match-set" in text or not shared.dynamic_sets.isdisjoint(_named_sets(text))
        return None if has_hidden_addresses else text

    @cached_property
    def _shared(self) -> _Shared | None:
        """None if no destination has a shape."""
        try:
            return self._read_shared()
        except (NetfilterError, ValueError):
            # A set or a network cannot be read. The traces report that if they need it.
            return None

    def _read_shared(self) -> _Shared | None:
        tables, borders = [], set(ANY)
        texts: set[str] = set()
        dynamic_sets: set[str] = set()
        for rules in self._states:
            divided = [DividedTable(model, complement(rules.received)) for model in rules.models.values()]
            if rules.routing or rules.balancer or any(table.has_shared_translation for table in divided):
                return None
            elements = _dynamic_elements(rules)
            tables += divided
            dynamic_sets.update(elements)
            texts.update(*(_shared_texts(rules, table, elements) for table in divided))
            borders.update(rules.local, rules.broadcast, rules.received, LOOPBACK[rules.family])
        words = set(self._words.findall("\n".join(texts)))
        borders.update(*map(_addresses_in, words))
        names = frozenset(word for word in words if not word.startswith("comment "))
        return _Shared(tables, sorted(borders), names, frozenset(dynamic_sets))


def _endpoints(tables: Sequence[DividedTable], own: Sequence[Sequence[tuple[str, Sequence[str]]]]) -> set[int | None]:
    models = {rule: table.model for table, parts in zip(tables, own) for _place, rules in parts for rule in rules}
    return {address for rule, model in models.items() for address in model.new_destinations(rule)}


def _addresses_in(word: str) -> Ranges:
    """Return the addresses that a word stands for. Raises ``ValueError`` for a network that is no range."""
    if _kind_of_name(word):
        return ()
    try:
        return address_range(word)
    except ValueError:
        if "/" in word:
            raise
        # A time or a MAC address.
        return ()


def _kind(word: str, addresses: Ranges, shared_names: frozenset[str]) -> str:
    """Return what two words must have in common to stand for each other."""
    if only(addresses) is not None:
        return "address"
    name = _kind_of_name(word)
    return name[0] if name and word not in shared_names else word


def _dynamic_elements(rules: RuleSet) -> dict[str, list[str]]:
    """Return the elements that packets have added to sets of nftables, by the name of the set."""
    elements: dict[str, list[str]] = {}
    for table in (*rules.tables.values(), *(part.listing for part in rules.native.values())):
        if isinstance(table, NftTable):
            for name, content in table.sets.items():
                if content.elements and content.is_dynamic:
                    elements.setdefault(name, []).extend(content.elements)
    return elements


def _shared_texts(rules: RuleSet, table: DividedTable, dynamic: Mapping[str, Sequence[str]]) -> Iterator[str]:
    """Yield the shared rules of a table, and the members of their sets."""
    yield from table.shared
    for name in {name for rule in table.shared for name in _named_sets(rule)}:
        yield from dynamic.get(name, ())
    yield from _members(rules, {name for rule in table.shared for name in table.model.ipsets(rule)})


def _members(rules: RuleSet, names: Iterable[str], is_in_list: bool = False) -> Iterator[str]:
    for ipset in filter(None, map(rules.find_set, names)):
        if ipset.type == "list:set" and not is_in_list:
            yield from _members(rules, ipset.members, is_in_list=True)
        for member in ipset.members:
            for part in member.split(","):
                yield f"{part}/{ipset.netmask}" if ipset.netmask and "/" not in part else part
