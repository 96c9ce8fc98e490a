# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the destinations that no rule tells apart, so that a comparison traces only one of them.

A trace only compares addresses with the borders of ranges. So two destinations have the same result, each with its own
addresses in it, if they have the same *shape*:

- The own rules of the destinations and of their endpoints are equal, except for single addresses, comments and the
  names of kube-proxy's chains.
- These addresses have the same order, among each other and among the borders of all ranges in other rules and in sets.
- The same holds for the ports that own rules of nftables translate, as those of a floating IP with ``ports`` do.

A destination for which that is not certain has no shape, and is traced. Routes and listeners are not part of a shape,
because each change is judged with them afterwards.
"""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from typing import NamedTuple

from ...netfilter.errors import NetfilterError
from ...netfilter.model import IPV4, IPV6
from ...netfilter.nftables.model import NftTable
from ..evaluate.rule_set import RuleSet
from ..model.packets import Packets
from ..model.ranges import ANY, Ranges, complement, contains, only
from ..model.values import CLIENT_PORTS, LOOPBACK, address_range, ports_of
from .own_rules import DividedTable

#: For fewer destinations, traces cost less than to divide the tables.
FEWEST_DESTINATIONS = 20
#: A comparison lists up to so many translated ports one by one.
MOST_SERVICE_PORTS = 32
#: The ports at which a trace makes a difference without any rule.
_PORT_BORDERS = (*ANY, 1, 1024, 65536, *CLIENT_PORTS)
_COMMENT = r'comment (?:"[^"\\\n]*"|\w[\w/:.-]*)'
_NAME = (r"KUBE-(?:SVC|SVL|SEP|EXT|XLB|FW)-\w+"
         r"|(?:service|local|endpoint|external|firewall|affinity)-[A-Z0-9]{8}-[^\s,]+")
_ADDRESS = {IPV4: r"\d+\.\d+\.\d+\.\d+(?:/[\d.]+)?", IPV6: r"[\da-fA-F]*:[\da-fA-F]*:[\da-fA-F:.]*(?:/[\da-fA-F:]+)?"}
#: The words in which the rules of similar Services differ.
_WORDS = {family: re.compile(rf"(?<!\w)({_COMMENT}|{_NAME}|{address})") for family, address in _ADDRESS.items()}
_kind_of_name = re.compile(r"comment |KUBE-\w+-|[a-z]+-").match
_named_sets = re.compile(r'@([^\s,"]+)').findall
_TRANSLATED_PORTS = re.compile(r"(?<= dport )[\d{}, -]+(?= dnat to )")
_PORT_RANGE = re.compile(r"(\d+)(?:-(\d+))?")
#: Each number or name that can be a port.
_port_words = re.compile(r"(?<![\w.])(?:\d{1,5}|0x[\da-f]{1,4}|[a-z][a-z\d-]*)(?![\w.])").findall


class Shape(NamedTuple):
    """The rules for one destination."""

    #: Equal for destinations that no rule tells apart.
    key: Hashable
    #: The sorted borders of its addresses. Those of two equal keys correspond to each other.
    borders: Sequence[int]
    #: The same for its ports; none if they are a part of the key.
    port_borders: Sequence[int] = ()


class _Shared(NamedTuple):
    """What the rules have for all destinations."""

    tables: Sequence[DividedTable]
    borders: Sequence[int]
    #: The rules and the members of their sets.
    text: str
    #: The names that shared rules use.
    names: frozenset[str]
    #: The sets whose elements are not in the expanded rules.
    dynamic_sets: frozenset[str]


class Shapes:
    """The shapes of destinations in several rule sets of one node and family."""

    def __init__(self, states: Sequence[RuleSet]) -> None:
        self._states, self._words = states, _WORDS[states[0].family]
        self._own: dict[int, Shape | None] = {}

    def of(self, packets: Packets) -> Shape | None:
        """Return the shape of packets to a single address of another host; None if they have none."""
        address = only(packets.destination)
        if address is None or self._is_received(address) or self._shared is None:
            return None
        if address not in self._own:
            self._own[address] = self._own_rules(address, self._shared)
        own = self._own[address]
        if own is None:
            return None
        borders, order = _in_order([*packets.destination, *packets.source, *own.borders], self._shared.borders)
        key = packets._replace(source=(), destination=()), len(packets.source), own.key, order
        if not own.port_borders:
            return Shape(key, borders)
        port_borders, port_order = _in_order([*packets.destination_port, *own.port_borders], self._shared_ports)
        return Shape((key[0]._replace(destination_port=()), *key[1:], port_order), borders, port_borders)

    def has_ports(self, ports: Ranges, shape: Shape) -> bool:
        """Return whether some ports in the result for a shape correspond to ports of the others with its key."""
        return not shape.port_borders or {*ports} <= {*shape.port_borders, *self._shared_ports}

    def is_neutral(self, text: str, shape: Shape) -> bool:
        """Return whether a text in the result for a shape is also right for the others with its key."""
        return all(not _kind_of_name(word) and set(shape.borders).isdisjoint(_addresses_in(word))
                   for word in self._words.findall(text))

    def _is_received(self, address: int) -> bool:
        return any(contains(rules.received, address) for rules in self._states)

    def _own_rules(self, address: int, shared: _Shared) -> Shape | None:
        """Return what the shapes of all packets to an address share. Its borders are in the order of the rules."""
        text = self._own_text(address, shared)
        if text is None:
            return None
        text, ports = _without_translated_ports(text)
        pieces = self._words.split(text)
        numbers = {word: number for number, word in enumerate(dict.fromkeys(pieces[1::2]))}
        try:
            ranges = list(map(_addresses_in, numbers))
        except ValueError:
            return None
        kinds = tuple(_kind(word, addresses, shared.names) for word, addresses in zip(numbers, ranges))
        return Shape((tuple(pieces[::2]), tuple(numbers[word] for word in pieces[1::2]), kinds),
                     [border for addresses in ranges for border in addresses],
                     [*ports, *_possible_ports(text)] if ports else ())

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
    def _shared_ports(self) -> list[int]:
        return sorted({*_PORT_BORDERS, *_possible_ports(self._shared.text if self._shared else "")})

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
        text = "\n".join(texts)
        words = set(self._words.findall(text))
        borders.update(*map(_addresses_in, words))
        names = frozenset(word for word in words if not word.startswith("comment "))
        return _Shared(tables, sorted(borders), text, names, frozenset(dynamic_sets))


def _in_order(borders: Sequence[int], shared: Sequence[int]) -> tuple[list[int], Hashable]:
    """Return the sorted borders, and the place of each given one among these and among the shared ones."""
    own = sorted(set(borders))
    return own, tuple((bisect_left(own, border), bisect_left(shared, border), bisect_right(shared, border))
                      for border in borders)


def _without_translated_ports(text: str) -> tuple[str, list[int]]:
    """Return rules with a placeholder for each translated port or range, and the borders of these."""
    borders: list[int] = []

    def placeholder(ports: re.Match[str]) -> str:
        first, end = int(ports[1]), int(ports[2] or ports[1]) + 1
        own = range(first, end + 1) if end - first <= MOST_SERVICE_PORTS else (first, end)
        borders.extend(own)
        return f"<ports_{min(end - first, MOST_SERVICE_PORTS + 1)}>"

    return _TRANSLATED_PORTS.sub(lambda listed: _PORT_RANGE.sub(placeholder, listed[0]), text), borders


def _possible_ports(text: str) -> list[int]:
    """Return the borders of all ports that some rules name, among those of their other numbers and words."""
    return [border for word in dict.fromkeys(_port_words(text)) for border in _as_port(word)]


@lru_cache(maxsize=1024)
def _as_port(word: str) -> Ranges:
    try:
        return ports_of(word)
    except ValueError:
        return ()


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
