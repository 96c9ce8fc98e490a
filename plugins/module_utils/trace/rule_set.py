# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All rules of a node, with what they refer to: ipsets and the node's addresses."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from copy import copy
from functools import lru_cache
from heapq import merge
from socket import AF_INET, AF_INET6, inet_ntop
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6, CurrentSet, Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.meaning import Match, Meaning, meanings
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.conditions import (
    Condition,
    conditions_of,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.ranges import Ranges, intervals, single, union
from ansible_collections.metal.nodenet.plugins.module_utils.trace.splits import assume
from ansible_collections.metal.nodenet.plugins.module_utils.trace.targets import WITHOUT_EFFECT
from ansible_collections.metal.nodenet.plugins.module_utils.trace.values import address_number, network_ranges

#: Addresses that always stand for all hosts of a network: 255.255.255.255 and 0.0.0.0.
_BROADCAST = (0xFFFFFFFF, 0)
_MULTICAST = {IPV4: "224.0.0.0/4", IPV6: "ff00::/8"}
#: Chains with more rules are searched by destination.
_LONG_CHAIN = 32
#: Stands for several addresses.
_SEVERAL = -1
_host = re.compile(r"-d ([0-9a-f.:]+)/(?:32|128) ").match


class Rule(NamedTuple):
    """A rule that packets can be compared with."""

    conditions: tuple[Condition, ...]
    target: Match | None
    #: False for a rule that only logs or counts packets.
    changes_packets: bool = True


class Addresses(NamedTuple):
    """The addresses of a node in one address family."""

    local: Ranges
    by_interface: Mapping[str, Ranges] = {}
    #: The broadcast addresses of its networks.
    broadcast: Ranges = ()

    @classmethod
    def of(cls, family: str, networks: Mapping[str, Sequence[str]], broadcast: Iterable[str] = ()) -> Addresses:
        """Return the addresses for the networks or addresses of each interface. Loopback addresses are added."""
        loopback = "127.0.0.0/8" if family == IPV4 else "::1"
        by_interface = {name: union(map(network_ranges, texts)) for name, texts in {
            **networks, "lo": [loopback, *networks.get("lo", ())]}.items()}
        return cls(union(by_interface.values()), by_interface, union(map(network_ranges, broadcast)))

    @classmethod
    def of_node(cls, node: NodeState, family: str, more: Iterable[str] = ()) -> Addresses:
        """Return the addresses of a node, or ``more`` if its state has none. Raises ``NetfilterError``."""
        networks: dict[str, list[str]] = {}
        for route in node.local_routes():
            if route.family == family:
                networks.setdefault(route.interface, []).append(route.address)
        return cls.of(family, networks or {"": [text for text in more if family_of(text) == family]},
                      [one.address for one in node.local_routes(broadcast=True) if one.family == family])


class _Index(NamedTuple):
    """Finds the rules of a long chain that concern a destination."""

    rules: Sequence[str]
    #: The single addresses that are the destination of a rule, sorted.
    addresses: list[int]
    by_address: dict[int, list[int]]
    #: The positions of all other rules.
    others: list[int]


class RuleSet:
    """The rules of one address family."""

    def __init__(self, family: str, tables: Mapping[str, Table], addresses: Addresses,
                 find_set: Callable[[str], CurrentSet | None] = lambda _name: None) -> None:
        self.family = family
        self.tables = tables
        self.local = addresses.local
        self.broadcast = union([addresses.broadcast, *map(single, _BROADCAST if family == IPV4 else ())])
        #: Packets to these destinations are not forwarded.
        self.received = union([self.local, self.broadcast, network_ranges(_MULTICAST[family])])
        self._by_interface = addresses.by_interface
        self.find_set = lru_cache(maxsize=None)(find_set)
        self._compiled: dict[str, tuple[Rule, ...]] = {}
        #: Indexes by the id of the list of rules, which is kept with them.
        self._indexes: dict[int, _Index] = {}
        self._named: list[int] | None = None
        #: Tables, chains and rules by new address.
        self._translations: dict[int, list[tuple[str, str, str]]] | None = None

    def with_tables(self, tables: Mapping[str, Table],
                    find_set: Callable[[str], CurrentSet | None] | None = None) -> RuleSet:
        """Return a rule set of the same node with other tables, and with other sets if ``find_set`` is given."""
        other = copy(self)
        other.tables = tables
        if find_set is not None:
            # The conditions of a rule contain the members of sets.
            other.find_set, other._compiled = lru_cache(maxsize=None)(find_set), {}
        other._named = other._translations = None
        return other

    def interface_addresses(self, name: str) -> Ranges | None:
        """Return the addresses of an interface. None if they are unknown."""
        return self._by_interface.get(name)

    def compiled(self, rule: str) -> tuple[Rule, ...]:
        """Return a rule with its conditions. Lists of addresses give several."""
        found = self._compiled.get(rule)
        if found is None:
            try:
                found = tuple(Rule(tuple(conditions_of(one, self)), one.target, _changes_packets(one))
                              for one in meanings(rule, self.family))
            except (ValueError, LookupError):
                # A rule that this code cannot read. Nobody knows which packets match, and what happens to them.
                found = (Rule((Condition(rule, assume(rule)),), Match(rule, frozenset())),)
            self._compiled[rule] = found
        return found

    def candidates(self, table: str, chain: str, destination: Ranges) -> Iterator[int]:
        """Return the positions of all rules but those for single addresses that are not in ``destination``."""
        rules = self.tables[table].chains[chain]
        if len(rules) <= _LONG_CHAIN:
            return iter(range(len(rules)))
        if id(rules) not in self._indexes:
            self._indexes[id(rules)] = _index(rules)
        _rules, addresses, by_address, others = self._indexes[id(rules)]
        return merge(others, sorted(position for address in _members(addresses, destination)
                                    for position in by_address[address]))

    def named_addresses(self, addresses: Ranges) -> Iterator[int]:
        """Yield those addresses that are the only destination of a rule."""
        if self._named is None:
            self._named = sorted({address for table in self.tables.values() for rules in table.chains.values()
                                  for address in map(_destination, rules) if address is not None})
        return _members(self._named, addresses)

    def translations(self, addresses: Ranges) -> Iterator[tuple[str, str, str]]:
        """Yield table, chain and text of all rules that may translate a destination to one of the addresses."""
        if self._translations is None:
            self._translations = {}
            for table in (name for name in self.tables if name.startswith("nat")):
                for chain, rules in self.tables[table].chains.items():
                    for rule in rules:
                        if "-j DNAT" in rule or "-j REDIRECT" in rule:
                            self._translations.setdefault(_new_address(rule), []).append((table, chain, rule))
        for address in (_SEVERAL, *_members(sorted(self._translations), addresses)):
            yield from self._translations.get(address, ())

    def address_text(self, address: int) -> str:
        """Return an address of this family in canonical form."""
        return inet_ntop(*((AF_INET, address.to_bytes(4, "big")) if self.family == IPV4
                           else (AF_INET6, address.to_bytes(16, "big"))))


def _changes_packets(rule: Meaning) -> bool:
    # The match "recent" remembers the sender.
    return not (rule.target is None or rule.target.name in WITHOUT_EFFECT) or any(
        match.name == "recent" for match in rule.matches)


def _destination(rule: str) -> int | None:
    """Return the destination of a rule if it is a single address."""
    found = _host(rule)
    return None if found is None else address_number(found[1])


def _new_address(rule: str) -> int:
    """Return the address to which a rule translates the destination, or ``_SEVERAL``."""
    text = rule.partition("--to-destination ")[2].partition(" ")[0]
    address = text[1:].partition("]")[0] if text.startswith("[") else text if text.count(":") > 1 else text.partition(
        ":")[0]
    return address_number(address) if address and "-" not in address else _SEVERAL


def _members(numbers: list[int], ranges: Ranges) -> Iterator[int]:
    """Yield those of the sorted numbers that a set contains."""
    for first, end in intervals(ranges):
        yield from numbers[bisect_left(numbers, first):bisect_left(numbers, end)]


def _index(rules: Sequence[str]) -> _Index:
    by_address: dict[int, list[int]] = {}
    others = []
    for position, rule in enumerate(rules):
        address = _destination(rule)
        if address is None:
            others.append(position)
        else:
            by_address.setdefault(address, []).append(position)
    return _Index(rules, sorted(by_address), by_address, others)
