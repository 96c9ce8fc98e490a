# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A table of nftables as a trace evaluates it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import product

from ...messages import one_line, short_repr
from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.listing import element_text
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import is_own_table
from ..model.host import Host
from ..model.packets import Branch
from ..model.ranges import ANY, interface_names, union
from ..model.rules import LATE_FORWARD, LATE_PREROUTING, NO_MATCH, BaseChain, Rule, RuleVerdict, unreadable_rule
from ..model.values import address_number
from .network_index import NetworkIndex
from .nftables_rules import RuleParser

_HOOK = re.compile(r"type (\w+) hook (\w+) (?:device (\S+) |devices = \{(.*?)\} )?priority (-?\w+)(?: ([+-] \d+))?;"
                   r"(?: policy (\w+);)?")
_PRIORITIES = {"raw": -300, "mangle": -150, "dstnat": -100, "filter": 0, "security": 50, "out": 100, "srcnat": 100}
_BRIDGE_PRIORITIES = {**_PRIORITIES, "dstnat": -300, "filter": -200, "srcnat": 300}
#: The priority at which a bridge calls the hook of IP, and the name for the chains that follow.
_CALLS_OF_IP = {"BRIDGE PREROUTING": (0, LATE_PREROUTING), "BRIDGE FORWARD": (-1, LATE_FORWARD)}
_NAMED_SET = re.compile(r'(!= )?@([^\s,"]+)(?! \{)(?= |$)')
_ADDRESS = r"(\d+(?:\.\d+){3}|[0-9a-f]*:[0-9a-f]*:[0-9a-f:]*)"
_destination = re.compile(rf"ip6? daddr (?:[^@{{!]*@\S+ \{{ )?{_ADDRESS} ").search
_ONE_ELEMENT = r"(?: \. meta l4proto \. th dport)? (?:vmap )?@\S+ \{ (?=[^,}]*\})"
_required_destination = re.compile(
    r"(?:ct state new |ct status dnat |meta l4proto \w+ )?"
    rf"(?:ip6? daddr |ip6? daddr{_ONE_ELEMENT}|ip6? saddr \. ip6? daddr{_ONE_ELEMENT}\S+ \. ){_ADDRESS} ").match
_new_addresses = re.compile(rf"(?: : |^)\[?{_ADDRESS}(?![\w/-])").findall
_translation = re.compile(r"\b(?:dnat (?:[a-z6. ]+ )?to |redirect\b)").search
_targets = re.compile(r"(?:jump|goto) ([^\s,]+)").findall
#: A rule with several sets is expanded to at most this many rules.
_MOST_EXPANDED = 200_000


class NftablesTable:
    """Implements :class:`RuleTable`. Raises ``NetfilterError`` for a hook that cannot be read."""

    def __init__(self, name: str, table: NftTable, host: Host) -> None:
        """``name`` begins with the family, at least if that is ``bridge``."""
        self.chains: Mapping[str, Sequence[str]] = {chain: one.rules for chain, one in table.chains.items()}
        self._name, self._sets, self._host, self._bridge = name, table.sets, host, name.startswith("bridge ")
        self.base_chains: Sequence[BaseChain] = [
            self._base_chain(chain, line) for chain, one in table.chains.items() for line in one.declaration
            if line.startswith("type ") and not table.is_dormant]
        self._compiled: dict[str, tuple[Rule, ...]] = {}
        self._expanded: dict[str, Sequence[str]] = {}
        self._indexes: dict[str, NetworkIndex] = {}

    def _base_chain(self, chain: str, line: str) -> BaseChain:
        found = _HOOK.match(line)
        if found is None or not (found[5] in _PRIORITIES or found[5].lstrip("-").isdecimal()):
            raise NetfilterError(f"table {one_line(self._name)}, chain {one_line(chain)}: {short_repr(line)} is not a "
                                 "hook")
        kind, hook, device, devices, priority, offset, policy = found.groups("")
        names = union(interface_names(name.strip('" ').replace("*", "+")) for name in (device or devices).split(","))
        named = _BRIDGE_PRIORITIES if self._bridge else _PRIORITIES
        number = int(named.get(priority, priority)) + int(offset.replace(" ", "") or 0)
        place = "BRIDGE " * self._bridge + hook.upper()
        if place in _CALLS_OF_IP and number > _CALLS_OF_IP[place][0]:
            place = _CALLS_OF_IP[place][1]
        return BaseChain(place, number, kind, self._name, chain, policy or "accept",
                         names if hook in ("ingress", "egress") else ANY)

    def compiled(self, rule: str) -> tuple[Rule, ...]:
        """Return what a rule means."""
        if rule not in self._compiled:
            try:
                parsed = RuleParser(rule, self._sets, self._host, self._bridge).rule()
                if is_own_table(self._name):
                    parsed = Rule((), (partial(_without_needless_parts, parsed),))
                self._compiled[rule] = (parsed,)
            except (ValueError, LookupError):
                self._compiled[rule] = (unreadable_rule(rule),)
        return self._compiled[rule]

    def candidates(self, chain: str, branch: Branch, _by_port: bool, by_network: bool) -> Iterable[int]:
        """Return the positions of a chain's rules, without many of those that cannot match."""
        rules = self.chains[chain]
        if not by_network:
            return range(len(rules))
        if chain not in self._indexes:
            self._indexes[chain] = NetworkIndex(rules, range(len(rules)))
        return self._indexes[chain].positions(branch)

    def expanded(self) -> Mapping[str, Sequence[str]]:
        """Return the chains with one rule for each element of a named set: ``ip daddr @name { ELEMENT }``."""
        if not self._expanded:
            self._expanded = {name: [one for rule in rules for one in (self.expand(rule) if "@" in rule else (rule,))]
                              for name, rules in self.chains.items()}
        return self._expanded

    def expand(self, rule: str) -> Iterator[str]:
        """Yield one rule for each element of the named sets in a rule.

        A negated set cannot be divided. A rule with one stays whole, because each copy would have all its elements.
        """
        parts, start, count, stays_whole = [], 0, 1, "!= @" in rule
        for found in _NAMED_SET.finditer(rule):
            if found[2] in self._sets and not self._sets[found[2]].is_dynamic:
                elements = sorted(element_text(*one) for one in self._sets[found[2]].elements.items())
                if stays_whole or count * len(elements) > _MOST_EXPANDED:
                    elements = [", ".join(elements)]
                parts.append([f"{rule[start:found.end()]} {{ {one} }}" for one in elements])
                start, count = found.end(), count * len(elements)
        return map("".join, product(*parts, [rule[start:]]))

    def targets(self, rule: str) -> Iterable[str]:
        """Return the chains that an expanded rule leads to."""
        return _targets(rule)

    def ipsets(self, rule: str) -> Iterable[str]:
        """Return no names. The sets of a table are in its expanded rules."""
        return ()

    def destination(self, rule: str) -> int | None:
        """Return the destination of an expanded rule if it is a single address."""
        found = _destination(rule)
        return None if found is None else _number(found[1])

    def required_destination(self, rule: str) -> int | None:
        """Return the single destination that an expanded rule begins with."""
        found = _required_destination(rule)
        return None if found is None else _number(found[1])

    def new_destinations(self, rule: str) -> Iterable[int | None]:
        """Return the addresses that an expanded rule translates to. None stands for several or unknown ones."""
        found = _translation(rule)
        return () if found is None else list(map(_number, _new_addresses(rule[found.end():]))) or [None]


def _without_needless_parts(rule: Rule, branch: Branch) -> list[RuleVerdict]:
    """Keep packets together if none matches. Otherwise each egress entry would divide them by its pods."""
    verdicts = rule.run(branch)
    if all(verdict.name == NO_MATCH for verdict in verdicts):
        return [verdicts[-1]._replace(branch=branch)]
    return verdicts


def _number(address: str) -> int | None:
    try:
        return address_number(address)
    except OSError:
        return None
