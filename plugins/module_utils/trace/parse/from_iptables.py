# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A table of iptables as a trace evaluates it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from heapq import merge
from typing import Any, NamedTuple

from ...netfilter.kernel.backend import LEGACY_SUFFIX
from ...netfilter.model import Table
from ...netfilter.rules.meaning import Match, Meaning, meanings
from ...netfilter.rules.text import target_of
from ..model.host import Host
from ..model.packets import Branch
from ..model.ranges import members, only, single, union
from ..model.rules import ACCEPT, FILTER, NAT, NAT_PRIORITIES, ROUTE, BaseChain, Rule, unreadable_rule
from ..model.values import address_number
from .iptables_conditions import conditions_of
from .iptables_targets import WITHOUT_EFFECT, changes_only_mark, statement_of
from .network_index import NetworkIndex

_HOOKS = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
#: Those of ``iptables-nft``. The legacy backend calls ``security`` before ``nat`` in INPUT.
_PRIORITIES = {"raw": -300, "mangle": -150, "filter": 0, "security": 150}
#: Chains with more rules are searched by destination.
_LONG_CHAIN = 32
_STATELESS_MATCHES = frozenset({"comment", "tcp", "udp", "sctp", "multiport", "icmp", "icmp6", "iprange", "mark", "set",
                                "limit", "connlimit"})
_MAPPED = re.compile(r"(?<!\S)(! |)-([sd]) (?=::ffff:\d+\.)")
_single_destination = re.compile(r"-d ([0-9a-f.:]+)/(?:32|128) ").match
_single_port = re.compile(r'(?:-d \S+ )?-p \w+ (?:-m comment --comment (?:"[^"\\]*"|[^\s"]+) )?'
                          r"(?:-m addrtype --dst-type LOCAL )?-m (?:tcp|udp|sctp) --dport ([1-9]\d*) ").match
ipsets_in = re.compile(r"--match-set (\S+)").findall


class _Index(NamedTuple):
    """Finds the rules of a long chain that concern a destination."""

    rules: Sequence[str]
    #: The single addresses that are the destination of a rule, sorted.
    addresses: list[int]
    by_address: dict[int, list[int]]
    #: The positions of all other rules.
    others: list[int]
    #: These again, by their single port. None stands for all other rules.
    by_port: dict[int | None, list[int]]
    #: And by their networks.
    by_network: NetworkIndex


def _keeping_mapped(rule: str) -> str:
    """Write IPv4-mapped networks as ranges. ``meanings`` takes them for IPv4, and ``::ffff:0.0.0.0/96`` for all."""
    return _MAPPED.sub(lambda found: f"-m iprange {found[1]}--{'src' if found[2] == 's' else 'dst'}-range ",
                       rule) if "::ffff:" in rule else rule


def _is_stateless(match: Match) -> bool:
    """Return whether a match depends only on the fields and the mark of a packet, or is always assumed."""
    if match.name in ("conntrack", "state"):
        return all(name in ("--ctstate", "--state") and "NAT" not in "".join(values)
                   for name, _negated, values in match.options)
    return match.name in _STATELESS_MATCHES


def _priority(table: str, hook: str, host: Host) -> int:
    if table == "security" + LEGACY_SUFFIX:
        return 50
    if (table, hook) == ("security", "INPUT") and host.routing:
        # The name does not tell the backend. With the priority of nat, both orders are evaluated.
        return NAT_PRIORITIES[hook]
    return _PRIORITIES.get(table.partition(" ")[0], NAT_PRIORITIES.get(hook, 0))


class IptablesTable:
    """Implements :class:`RuleTable`."""

    def __init__(self, name: str, table: Table, host: Host, cache: dict[object, Any]) -> None:
        """``cache``: parsed rules and indexes, which all tables of the same node can share."""
        self.chains = table.chains
        self._host, self._cache = host, cache
        kind = name.partition(" ")[0]
        self.base_chains: Sequence[BaseChain] = [
            BaseChain(hook, _priority(name, hook, host),
                      {"nat": NAT, "mangle": ROUTE}.get(kind, FILTER), name, hook, table.policies.get(hook, ACCEPT))
            for hook in _HOOKS if hook in table.chains]

    def compiled(self, rule: str) -> tuple[Rule, ...]:
        """Return what a rule means. Lists of addresses give several rules."""
        # The conditions of a rule contain the members of its sets.
        key = (rule, self._host.find_set) if "set " in rule else rule
        found: tuple[Rule, ...] | None = self._cache.get(key)
        if found is None:
            try:
                found = tuple(map(self._rule, meanings(_keeping_mapped(rule), self._host.family)))
            except (ValueError, LookupError):
                found = (unreadable_rule(rule),)
            self._cache[key] = found
        return found

    def _rule(self, rule: Meaning) -> Rule:
        conditions = tuple(conditions_of(rule, self._host))
        if rule.target is None or rule.target.name in WITHOUT_EFFECT:
            # The match "recent" remembers the sender.
            return Rule(conditions, (), any(match.name == "recent" for match in rule.matches))
        is_stateless = all(map(_is_stateless, rule.matches)) and changes_only_mark(rule.target)
        return Rule(conditions, (statement_of(rule.target, self._host),), is_stateless=is_stateless,
                    names_interface=any(option[0] in ("-i", "-o") for option in rule.head))

    def candidates(self, chain: str, branch: Branch, by_port: bool, by_network: bool) -> Iterable[int]:
        """Return the positions of a chain's rules, without many of those that cannot match."""
        rules, destination = self.chains[chain], branch.packets.destination
        if len(rules) <= _LONG_CHAIN:
            return range(len(rules))
        if id(rules) not in self._cache:
            self._cache[id(rules)] = self._index(rules)
        _rules, addresses, by_address, others, of_port, networks = self._cache[id(rules)]
        port = only(branch.packets.destination_port)
        if by_network and networks:
            others = networks.positions(branch)
        elif by_port and port is not None and not branch.observer:
            others = sorted([*of_port.get(None, ()), *of_port.get(port, ())])
        if branch.observer:
            if (id(rules), "set") not in self._cache:
                self._cache[id(rules), "set"] = union(map(single, addresses))
            branch.observe(destination, self._cache[id(rules), "set"])
        return merge(others, sorted(position for address in members(addresses, destination)
                                    for position in by_address[address]))

    def _index(self, rules: Sequence[str]) -> _Index:
        by_address: dict[int, list[int]] = {}
        others: list[int] = []
        for position, address in enumerate(map(self.destination, rules)):
            (others if address is None else by_address.setdefault(address, [])).append(position)
        by_port: dict[int | None, list[int]] = {}
        for position in others:
            port = _single_port(rules[position])
            by_port.setdefault(int(port[1]) if port else None, []).append(position)
        return _Index(rules, sorted(by_address), by_address, others, by_port, NetworkIndex(rules, others))

    def expanded(self) -> Mapping[str, Sequence[str]]:
        """Return the chains. Ipsets are not part of a table."""
        return self.chains

    def targets(self, rule: str) -> Iterable[str]:
        """Return the target of a rule."""
        # Nearly all rules end with their target, and this is faster than parsing them.
        target = rule[rule.rfind("-j ") + 3:]
        return (target,) if target in self.chains else () if target.startswith("DNAT ") else (target_of(rule),)

    def ipsets(self, rule: str) -> Iterable[str]:
        """Return the names of the ipsets that a rule matches against."""
        return ipsets_in(rule)

    def destination(self, rule: str) -> int | None:
        """Return the destination of a rule if it is a single address."""
        found = _single_destination(rule)
        return None if found is None else address_number(found[1])

    def required_destination(self, rule: str) -> int | None:
        """Return the single destination that a rule begins with, also behind a source."""
        return self.destination(rule.split(" ", 2)[-1] if rule.startswith("-s ") else rule)

    def new_destinations(self, rule: str) -> Iterable[int | None]:
        """Return the address that a rule translates to. None stands for several."""
        if "-j DNAT" not in rule and "-j REDIRECT" not in rule:
            return ()
        text = rule.rpartition("--to-destination ")[2].partition(" ")[0]
        try:
            return (address_number(text.partition(":")[0] if "." in text else text.lstrip("[").partition("]")[0]),)
        except OSError:
            return (None,)
