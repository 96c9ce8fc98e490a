# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which UDP flows have the wrong source after a change of pools, egress entries or ``outgoing``.

NAT rules see only the first packet of a flow, and a UDP flow lasts as long as its pod sends. For example, a pod sends
to a SIP server every few seconds, and its floating IP moves to another node. The flow keeps that address, and the
other node gets the replies. So if the rules choose another source for a flow than before, it is stale unless it has
the new one. A flush is such a change, too: no rule has chosen a source, and healing brings one back.

A flow that only loses its masquerading stays. The node's address still gets replies, and Felix or the CNI may be about
to give it the same one.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from .nftables import own_table
from .nftables.egress_rules import KEEP, rule_in
from .nftables.model import NftTable
from .nftables.spelling import has_address

#: In place of an address: that of the link on which the flow leaves.
MASQUERADE = "masquerade"


class SourceRule(NamedTuple):
    """A rule that chooses a source. Its lists have addresses, networks and ranges."""

    sources: tuple[str, ...]
    #: None for all.
    destinations: tuple[str, ...] | None
    #: The destinations that it leaves out.
    excluded: tuple[tuple[str, ...], ...]
    #: An address, ``KEEP`` or ``MASQUERADE``. If it is empty, the next chain decides.
    address: str
    #: Whether it also matches flows whose destination is translated.
    takes_services: bool = False
    #: The name or pattern of the links on which it matches; empty for all.
    link: str = ""
    #: Whether its jump was missing or in another place, so that a rule of another program may have come first.
    was_displaced: bool = False
    #: A flow does not show its link. So these are the networks of the node's routes in groups, the longest prefixes
    #: first, each with whether they lead to ``link``.
    routes: tuple[tuple[tuple[str, ...], bool], ...] = ()

    def has_link_of(self, flow: FlowEnds) -> bool:
        """Return whether a flow is known to leave on a link on which the rule matches."""
        return not self.link or next((is_on_link for networks, is_on_link in self.routes
                                      if has_address(networks, flow.receiver)), False)

    def matches(self, flow: FlowEnds) -> bool:
        """Return whether the first packet of a flow would match."""
        if flow.has_new_destination and not self.takes_services:
            return False
        if not has_address(self.sources, flow.source):
            return False
        if self.destinations is not None and not has_address(self.destinations, flow.receiver):
            return False
        return not any(has_address(addresses, flow.receiver) for addresses in self.excluded)

    def could_give(self, flow: FlowEnds) -> bool:
        """Return whether a flow has a source that this rule gives."""
        if self.address == MASQUERADE:
            return flow.new_source != flow.source
        return flow.new_source == (flow.source if self.address == KEEP else self.address)


#: Chains in the order in which packets meet them.
SourceChains = tuple[tuple[SourceRule, ...], ...]


class FlowEnds(NamedTuple):
    """The addresses of a UDP flow. ``receiver`` and ``new_source`` are those after the node's translations."""

    source: str
    new_source: str
    receiver: str
    has_new_destination: bool
    is_answered: bool


class SourceChange(NamedTuple):
    """The rules of one family that choose sources, before and after a write."""

    before: SourceChains
    after: SourceChains
    #: Those of ``after`` that belong to the module that writes.
    written: tuple[SourceRule, ...] = ()

    def joined(self, other: SourceChange) -> SourceChange:
        """Return the change of two writes, of which one may restore in its dataplane what the other one removes."""
        return SourceChange(self.before + other.before, self.after + other.after, self.written + other.written)

    def is_stale(self, flow: FlowEnds) -> bool:
        """Return whether a flow to another host must be deleted."""
        old, new = _deciding(self.before, flow), _deciding(self.after, flow)
        if new is None:
            return _has_lost_address(old, flow)
        if new.address != KEEP and flow.new_source == flow.source and not flow.is_answered:
            # It has begun while only a jump was missing.
            return True
        if old and old.address == new.address and not old.was_displaced:
            return False
        if not new.has_link_of(flow) or (new.address == MASQUERADE and new.could_give(flow)):
            return _has_lost_address(old, flow)
        return not new.could_give(flow)


def _has_lost_address(old: SourceRule | None, flow: FlowEnds) -> bool:
    return old is not None and old.address != MASQUERADE and old.could_give(flow)


def _deciding(chains: SourceChains, flow: FlowEnds) -> SourceRule | None:
    firsts = (next((rule for rule in chain if rule.matches(flow)), None) for chain in chains)
    return next((rule for rule in firsts if rule and rule.address), None)


def entry_chains(table: NftTable | None) -> SourceChains:
    """Return the rules of ``outgoing`` and of the egress entries in the collection's own table."""
    if table is None or "dormant" in " ".join(table.declaration):
        return (), ()
    is_reached = f"jump {own_table.FIP_OUTGOING}" in own_table.rules_of(table, own_table.FIP_SNAT)
    outgoing = own_table.rules_of(table, own_table.FIP_OUTGOING) if is_reached else ()
    return (_entry_rules(table, own_table.FLOATING_IP_MODULE, list(outgoing)),
            _entry_rules(table, own_table.EGRESS_MODULE, list(own_table.rules_of(table, own_table.EGRESS))))


def _entry_rules(table: NftTable | None, module: str, texts: Sequence[str]) -> tuple[SourceRule, ...]:
    if not texts:
        return ()
    pods, nodes = map(tuple, own_table.inner_addresses(table, module))
    return tuple(SourceRule(tuple(rule.sources), None, (pods, nodes), rule.address) if rule.destinations is None else
                 SourceRule(tuple(rule.sources), tuple(rule.destinations), (pods,), rule.address)
                 for rule in filter(None, map(rule_in, texts)))
