# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A table of iptables that also has native rules or chains of nftables, as a trace evaluates it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ...netfilter.kernel.native_rules import CHAIN_PREFIXES, has_placeholder, is_placeholder
from ...netfilter.model import Table
from ...netfilter.nftables.model import NftTable
from ..model.host import Host
from ..model.rules import Rule
from .from_iptables import IptablesTable
from .from_nftables import NftablesTable


class NativePart:
    """What the listing of ``nft`` adds to a table of iptables."""

    def __init__(self, table: Table, listing: NftTable) -> None:
        self.listing = listing
        #: The text of nft for each placeholder. Both tools list the rules of a chain in the same order.
        self.texts: dict[str, str] = {}
        for name, rules in table.chains.items():
            listed = listing.chains[name].rules if name in listing.chains else ()
            for index, rule in enumerate(rules if has_placeholder(rules) else ()):
                if is_placeholder(rule):
                    # Without a text, even a jump may do something else before.
                    self.texts[rule] = listed[index] if len(listed) == len(rules) else f"{rule.rpartition(' ')[0]} NFT"
        #: The chains that iptables does not show.
        self.chains = {name: chain.rules for name, chain in listing.chains.items()
                       if name not in table.chains and not name.startswith(CHAIN_PREFIXES)}

    def model(self, name: str, table: Table, host: Host, cache: dict[object, Any]) -> MixedTable:
        """Return the model of the table, or of a changed copy of it."""
        return MixedTable(name, table, self, host, cache)


class MixedTable(IptablesTable):
    """Implements :class:`RuleTable`. Each rule has the syntax of the tool that shows it exactly."""

    def __init__(self, name: str, table: Table, native: NativePart, host: Host, cache: dict[object, Any]) -> None:
        chains: Mapping[str, Sequence[str]] = {**native.chains, **{
            chain: rules if native.texts.keys().isdisjoint(rules) else [native.texts.get(rule, rule) for rule in rules]
            for chain, rules in table.chains.items()}}
        super().__init__(name, table._replace(chains=chains), host, cache)
        self._native = NftablesTable(name, native.listing, host)
        # Only nft shows hooks, priorities, and whether the table is switched off.
        self.base_chains = [
            *(base for base in self.base_chains if base.name not in native.listing.chains),
            *(base._replace(policy=table.policies.get(base.name, base.policy))
              for base in self._native.base_chains if base.name in chains)]

    def compiled(self, rule: str) -> tuple[Rule, ...]:
        """Return what a rule means."""
        return self._native.compiled(rule) if _is_native(rule) else super().compiled(rule)

    def expanded(self) -> Mapping[str, Sequence[str]]:
        """Return the chains, with one native rule for each element of a named set."""
        return {name: [text for rule in rules for text in (self._native.expand(rule) if _is_native(rule) else (rule,))]
                if any("@" in rule for rule in rules) else rules for name, rules in self.chains.items()}

    def targets(self, rule: str) -> Iterable[str]:
        """Return the chains that an expanded rule leads to."""
        return self._native.targets(rule) if _is_native(rule) else super().targets(rule)

    def new_destinations(self, rule: str) -> Iterable[int | None]:
        """Return the addresses that an expanded rule translates to. None stands for several or unknown ones."""
        return self._native.new_destinations(rule) if _is_native(rule) else super().new_destinations(rule)


def _is_native(rule: str) -> bool:
    return rule[:1] not in ("", "-", "!")
