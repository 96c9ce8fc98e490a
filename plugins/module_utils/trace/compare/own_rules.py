# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides the rules of a table into the shared ones, and those that only packets to one address can match.

The *own rules* of an address require it as the destination, or are in the chains that such rules lead to.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..model.ranges import Ranges
from ..model.rules import NAT, RuleTable
from .affected import Destination, matching


class DividedTable:
    """A table, as packets meet it that are sent to one of the addresses ``remote``."""

    def __init__(self, model: RuleTable, remote: Ranges) -> None:
        self.model, self._chains, self._remote = model, model.expanded(), Destination(remote)
        # A rule with an empty set has no expanded form, but its first statements still run.
        self.shared = [rule for chain, rules in model.chains.items() if rules is not self._chains[chain]
                       for rule in rules if "@" in rule and "@affinity-" not in rule]
        #: Whether a shared rule can send packets to any address, and thus to its own rules.
        self.has_shared_translation = False
        #: By required destination: chain, position, and the number of shared rules above it.
        self._places: dict[int, set[tuple[str, int, int]]] = {}
        waiting = [(base.name, base.kind == NAT and base.hook in ("PREROUTING", "OUTPUT"))
                   for base in model.base_chains]
        seen = set()
        while waiting:
            chain, is_as_sent = entry = waiting.pop()
            if entry not in seen and chain in self._chains:
                seen.add(entry)
                waiting += [(target, is_as_sent) for target in self._divide(chain, is_as_sent)]

    def _divide(self, chain: str, is_as_sent: bool) -> Iterator[str]:
        """Sort the rules of a chain, and yield the targets of the shared ones. ``is_as_sent``: before translation."""
        shared_above = 0
        for position, rule in enumerate(self._chains[chain]):
            address = self.model.required_destination(rule)
            if address is not None:
                self._places.setdefault(address, set()).add((chain, position, shared_above))
                continue
            shared_above += 1
            self.shared.append(rule)
            # This leaves out the chains of node ports and host ports.
            if not is_as_sent or matching(self.model, rule, self._remote):
                self.has_shared_translation |= bool(list(self.model.new_destinations(rule)))
                yield from self.model.targets(rule)

    def own_rules(self, addresses: Sequence[int]) -> list[tuple[str, Sequence[str]]]:
        """Return the own rules of addresses, each with its place among the shared ones, and then their chains."""
        places = sorted(place for address in addresses for place in self._places.get(address, ()))
        parts: list[tuple[str, Sequence[str]]] = [(f"{chain} {shared_above}", [self._chains[chain][position]])
                                                  for chain, position, shared_above in places]
        seen = set()
        # The list grows while it is read.
        for _place, rules in parts:
            for rule in rules:
                for target in self.model.targets(rule):
                    if target not in seen and target in self._chains:
                        seen.add(target)
                        parts.append((target, self._chains[target]))
        return parts

    def rules_for(self, address: int) -> list[str]:
        """Return the rules that require this destination."""
        return [self._chains[chain][position] for chain, position, _shared_above in self._places.get(address, ())]
