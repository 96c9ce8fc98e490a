# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says in the words of the variables and objects what decides a connection. Only a foreign rule is quoted."""

from __future__ import annotations

from functools import cached_property

from ..felix import names as felix
from ..felix.address_names import shown_entries
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..messages import printable
from ..netfilter.nftables import own_table
from ..netfilter.nftables.egress_rules import KEEP, rule_in
from ..reconcile.outlook_fields import BLOCKED_RANGES, POOLS
from ..trace.evaluate.connection import Exchange, place_of
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import Branch, Step
from ..trace.model.ranges import Ranges, intersect
from ..trace.model.rules import ACCEPT, DNAT, NOTRACK, REJECT, SNAT, UNKNOWN
from ..trace.model.values import network_ranges
from .results import BY_FLOATING_IP, BY_SERVICE

NO_ENDPOINTS = "the Service has no ready endpoints"
NO_LOCAL_ENDPOINTS = "the traffic policy is Local, and the node has no ready endpoint"
_SOURCE_RANGES = "the client is not in loadBalancerSourceRanges"
#: Why kube-proxy's rules stop packets, by a part of the chain or the rule.
_OF_PROXY = {"has no endpoints": NO_ENDPOINTS, "reject-chain": NO_ENDPOINTS,
             "has no local endpoints": NO_LOCAL_ENDPOINTS, "endpoints-check": NO_LOCAL_ENDPOINTS,
             "KUBE-PROXY-FIREWALL": _SOURCE_RANGES, "firewall-": _SOURCE_RANGES,
             "dropping marked packets": "dropped by loadBalancerSourceRanges or the traffic policy Local",
             "cluster-ips-check": "no Service has this address and port"}
_PROXY_CHAINS = ("KUBE-SE", "KUBE-EXT", "KUBE-PROXY-FIREWALL", "KUBE-FIREWALL", "KUBE-POSTROUTING")


class Reasons:
    """The texts for the rules of one family, before or after a run."""

    def __init__(self, rules: RuleSet) -> None:
        self._rules = rules

    @cached_property
    def _entries(self) -> dict[str, dict[str, str]]:
        return shown_entries(self._rules)

    def _entry_with(self, kind: str, addresses: Ranges) -> str:
        return next((entry for entry in self._entries[kind] if intersect(network_ranges(entry), addresses)), "")

    def of_stop(self, exchange: Exchange) -> str:
        """Return why a connection does not pass."""
        step, last = exchange.deciding_step, exchange.last
        if last.verdict == UNKNOWN:
            return f"{place_of(step)} is not evaluated" if step.table else step.rule
        for sign, reason in _OF_PROXY.items():
            if _is_of_proxy(step) and (step.chain.startswith(sign) or step.chain.endswith(sign) or (
                    " " in sign and sign in step.rule)):
                return reason
        # The reply to an untracked packet is invalid, and the rule that drops it is not at fault.
        untracked = _untracked(exchange) if exchange.later else ""
        return f"{self._of_drop(exchange)}, because {untracked}" if untracked else self._of_drop(exchange)

    def _of_drop(self, exchange: Exchange) -> str:
        step, last = exchange.deciding_step, exchange.last
        verb = "rejected" if last.verdict == REJECT else "dropped"
        if exchange.later:
            verb = f"{'the reply' if last.branch.is_reply else 'a later packet'} is {verb}"
        if _is_own(step, own_table.FIP_DNAT):
            return f"{verb}: the key ports of the floating IP lacks this port"
        if step.chain.endswith(felix.CIDR_BLOCK) and (
                blocked := self._entry_with(BLOCKED_RANGES, last.branch.packets.destination)):
            return f"{verb} by the blocked range {blocked}"
        return f"{verb} by {place_of(step)}" if step.table else f"{verb}: {step.rule}"

    def of_source(self, exchange: Exchange) -> str:
        """Return why a connection is masqueraded, or why not."""
        packets = exchange.request.branch.with_original_source().packets
        pool = self._entry_with(POOLS, packets.source)
        if step := exchange.last_step(SNAT):
            is_of_pool = pool and step.chain.endswith(felix.NAT_OUTGOING)
            return f"masqueraded by {f'the pool {pool}' if is_of_pool else _owner(step)}"
        if untracked := _untracked(exchange):
            return f"not masqueraded, because {untracked}"
        if entry := _keeping_entry(exchange):
            return f"not masqueraded: the egress entry for {entry} keeps the client's address"
        if exchange.request.branch.original:
            return f"not masqueraded: {translator(exchange)} keeps the client's address"
        if not pool:
            return f"not masqueraded: {self._rules.address_text(packets.source[0])} is in no pool"
        if not self._entries[POOLS][pool]:
            return f"not masqueraded: masquerading is off for the pool {pool}"
        if other := self._entry_with(POOLS, packets.destination):
            return f"not masqueraded: the destination is in the pool {other}"
        return f"not masqueraded, although it comes from the pool {pool}"


def _untracked(exchange: Exchange) -> str:
    """Return which rule keeps the first packet from connection tracking; an empty text if it is tracked."""
    step = None if exchange.request.branch.is_tracked else exchange.last_step(NOTRACK)
    return f"{place_of(step)} keeps the connection from being tracked" if step else ""


def translator(exchange: Exchange) -> str:
    """Return what translates the destination of a connection; an empty text if nothing does."""
    if not exchange.request.branch.original:
        return ""
    step = exchange.last_step(DNAT)
    return _owner(step) if step and step.table else BY_SERVICE


def leaves_with_floating_ip(request: Branch) -> bool:
    """Return whether ``outgoing`` sets the source. The network leads that address to the node, which never has it."""
    return any(step.effect == SNAT and _is_own(step, own_table.FIP_OUTGOING) for step in request.all_steps())


def _owner(step: Step) -> str:
    # These names are also the ends of Felix's.
    if step.chain.endswith((own_table.FIP_DNAT, own_table.FIP_SNAT)) or _is_own(step, own_table.FIP_OUTGOING):
        return BY_FLOATING_IP
    if _is_own(step, own_table.EGRESS) and (rule := rule_in(step.rule)) and rule.source_name:
        return f"the egress entry for {printable(rule.source_name)}"
    return BY_SERVICE if _is_of_proxy(step) else place_of(step)


def _keeping_entry(exchange: Exchange) -> str:
    """Return the key ``from`` of the entry with ``address: keep`` that a request has met; empty if there is none."""
    steps = [step for step in exchange.request.branch.all_steps() if _is_own(step, own_table.EGRESS)]
    rules = (rule_in(step.rule) for step in steps if step.effect == ACCEPT)
    return next((printable(rule.source_name) for rule in rules if rule and rule.address == KEEP), "")


def _is_own(step: Step, chain: str) -> bool:
    return step.chain == chain and own_table.is_own_table(step.table)


def _is_of_proxy(step: Step) -> bool:
    return step.table == PROXY_TABLE or step.chain.startswith(_PROXY_CHAINS)
