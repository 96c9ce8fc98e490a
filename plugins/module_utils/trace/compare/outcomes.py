# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes what happens to connections on one side of a change, as data and as text."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import EGRESS_MODULE, TABLE, announced_in, part_of
from ..evaluate.rule_set import RuleSet
from ..model.actions import NODE_ADDRESS
from ..model.describe import LOCALHOST, describe_endpoint, networks
from ..model.ranges import Ranges, intersect, only, subtract, union
from ..model.rules import ACCEPT
from ..model.values import LOOPBACK, address_and_port
from .classes import Outcome, Shares
from .difference import LINK_LOCAL, TrafficChange
from .effects import Effect, has_affinity, new_sources, result_of

#: Of longer lists, only the endpoints that change are named.
_MAX_ENDPOINTS = 4
_MAX_ADDRESSES = 3
_RESULT_TEXTS = {Effect.UNTRANSLATED: "not translated"}


class Side(NamedTuple):
    """What happens to some connections before or after a change."""

    rules: RuleSet
    shares: Shares
    #: What connections that keep their destination are called, such as ``forwarded``; empty for the usual term.
    label: str = ""

    def outcomes(self, chains: Mapping[tuple[str, Ranges, Ranges], Sequence[str]] | None = None,
                 ) -> list[dict[str, Any]]:
        """Return the entries of ``before`` or ``after``, the most frequent first."""
        entries = []
        for outcome, share in self._ordered():
            entry: dict[str, Any] = {"result": result_of(outcome).value, "endpoint": self._endpoint(outcome),
                                     "percent": round(100 * share, 1), "masqueraded": bool(outcome.new_source)}
            optional = {"label": self.label if result_of(outcome) == Effect.UNTRANSLATED else "",
                        "source": outcome.new_source if outcome.new_source != NODE_ADDRESS else "",
                        "affinity": outcome.has_affinity}
            entry.update({key: value for key, value in optional.items() if value})
            if chains is not None:
                entry["chains"] = chains.get((outcome.verdict, outcome.address, outcome.port), ())
            entries.append(entry)
        return entries

    def text(self, other: Side, effects: Sequence[Effect]) -> str:
        """Return a text that differs from that of the other side."""
        parts = []
        if effects[0] not in (Effect.MASQUERADED, Effect.UNMASQUERADED) or any(map(self._endpoint, self.shares)):
            parts.append(self._receivers(other))
        if Effect.MASQUERADED in effects or Effect.UNMASQUERADED in effects:
            parts.append(self._sources(other))
        if Effect.AFFINITY in effects:
            parts.append("clients keep their endpoint" if has_affinity(self.shares) else
                         "clients do not keep their endpoint")
        return ", ".join(parts)

    def foreign_sources(self) -> list[str]:
        """Return the source addresses that forwarded connections get, and that the node does not have."""
        sources = {outcome.new_source for outcome in self.shares if not outcome.address} - {""}
        return sorted(source for source in sources if foreign_address(self.rules, source))

    def _ordered(self) -> list[tuple[Outcome, float]]:
        return sorted(self.shares.items(), key=lambda item: (-round(100 * item[1], 1), self._endpoint(item[0])))

    def _endpoint(self, outcome: Outcome) -> str:
        return describe_endpoint(self.rules, outcome.address, outcome.port) if outcome.address else ""

    def _percents(self) -> dict[str, str]:
        """Return the share of each endpoint or other result."""
        percents: dict[str, float] = defaultdict(float)
        for outcome, share in self._ordered():
            result = result_of(outcome)
            label = self.label if result == Effect.UNTRANSLATED else ""
            percents[self._endpoint(outcome) or label or _RESULT_TEXTS.get(result, result.value)] += 100 * share
        return {name: f"{percent:.0f} %" for name, percent in percents.items()}

    def _receivers(self, other: Side) -> str:
        percents, others = self._percents(), other._percents()
        if len(percents) == 1 and not any(map(self._endpoint, self.shares)):
            return next(iter(percents))
        if len(percents) <= _MAX_ENDPOINTS:
            return ", ".join(f"{name} {percent}" for name, percent in percents.items())
        if percents.keys() == others.keys():
            changed = [f"{name} {percent}" for name, percent in percents.items() if percent != others[name]]
        else:
            changed = [name for name in percents if name not in others]
        named = changed[:_MAX_ENDPOINTS]
        return ", ".join([*named, f"{len(percents) - len(named)} {'other ' if named else ''}endpoints"])

    def _sources(self, other: Side) -> str:
        sources = new_sources(self.shares)
        if (sources | new_sources(other.shares)) - {NODE_ADDRESS} and sources:
            text = f"source {' or '.join(map(self._source_text, sorted(sources)))}"
        else:
            text = "masqueraded" if sources else "source kept"
        arriving = {outcome: share for outcome, share in self.shares.items() if outcome.verdict == ACCEPT}
        translated = sum(share for outcome, share in arriving.items() if outcome.new_source)
        if sources and not all(outcome.new_source for outcome in arriving):
            text += f" for {100 * translated:.0f} %"
        if sources == new_sources(other.shares):
            own = sorted({outcome.new_source_of_itself for outcome in arriving})
            text += f", an endpoint sees itself as {' or '.join(source or 'itself' for source in own)}"
        return text

    def _source_text(self, source: str) -> str:
        addresses = list(networks(self.rules, own_addresses(self.rules)))
        if source != NODE_ADDRESS or not addresses:
            return source
        listed = ", ".join(addresses[:_MAX_ADDRESSES]) + (", …" if addresses[_MAX_ADDRESSES:] else "")
        return f"{'an' if addresses[1:] else 'the'} address of this node ({listed})"


def own_addresses(rules: RuleSet) -> Ranges:
    """Return the addresses that masquerading can choose from."""
    return subtract(subtract(rules.local, LOOPBACK[rules.family]), LINK_LOCAL)


def node_port_addresses(rules: RuleSet, changes: Sequence[TrafficChange]) -> dict[str, list[str]]:
    """Return the field ``node_addresses`` if the node begins or ceases to translate a node port on some addresses.

    If a rule stops the connections that are not translated, the field is ``stopped_addresses``. In iptables mode, the
    rule for a node port without local endpoints also applies on the addresses that have no node ports.
    """
    addresses = intersect(union(change.who.packets.destination for change in changes), rules.local)
    names = [LOCALHOST] if intersect(addresses, LOOPBACK[rules.family]) else []
    names += networks(rules, intersect(addresses, own_addresses(rules)))
    differences = [{result_of(outcome) for outcome in change.before} ^ {result_of(outcome) for outcome in change.after}
                   for change in changes]
    if all(results == {Effect.DELIVERED, Effect.UNTRANSLATED} for results in differences):
        return {"node_addresses": names}
    is_stopped = any(Effect.DELIVERED in results for results in differences)
    return {"stopped_addresses": names} if is_stopped and subtract(own_addresses(rules), addresses) else {}


def foreign_address(rules: RuleSet, source: str, later: RuleSet | None = None) -> Ranges:
    """Return the addresses of a new source if the node is known to have none of them; otherwise none.

    An egress address that these rules or the ``later`` ones announce is the node's.
    """
    addresses = _addresses_of(source)
    if not own_addresses(rules) or intersect(addresses, rules.local):
        return ()
    tables = (side.tables.get(TABLE) for side in (rules, later or rules))
    announced = {address for table in tables if isinstance(table, NftTable)
                 for address in announced_in(part_of(table, EGRESS_MODULE))}
    return () if any(addresses == _addresses_of(address) for address in announced) else addresses


def as_masquerading(rules: RuleSet, source: str) -> str:
    """Return a new source. Translating to the only address of a node is the same as masquerading."""
    if source in ("", NODE_ADDRESS):
        return source
    addresses = own_addresses(rules)
    return NODE_ADDRESS if only(addresses) is not None and _addresses_of(source) == addresses else source


def _addresses_of(source: str) -> Ranges:
    return address_and_port(source)[0] if source != NODE_ADDRESS else ()
