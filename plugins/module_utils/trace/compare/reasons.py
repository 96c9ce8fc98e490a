# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says in the user's words what makes lost connections fail. Only the rules of other programs are quoted."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable
from functools import cached_property

from ...messages import join_first
from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.own_table import FIP_DNAT
from ..evaluate.connection import place_of
from ..evaluate.path import trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.describe import describe_addresses
from ..model.limits import MOST_STEPS, Budget
from ..model.packets import Branch
from ..model.ranges import intersect, subtract
from ..model.rules import DROP, REJECT, RuleTable
from .affected import Destination, matching
from .difference import TrafficChange
from .kinds import Failure
from .losses import Part
from .pools import Pools
from .traffic import NO_ENDPOINTS, NO_LOCAL_ENDPOINTS, RulesChange

_MAX_REASONS = 2
_SOURCE_RANGES = "loadBalancerSourceRanges"
_OF_SOURCE_RANGES = ("KUBE-PROXY-FIREWALL", "KUBE-FW-", "firewall-")
_WITHOUT_ENDPOINTS = ("KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "service-endpoints-check", "nodeport-endpoints-check",
                      "reject-chain")
_drops = re.compile(r"-j DROP\b| drop\b").search
_stops = re.compile(r"-j (DROP|REJECT)\b| drop\b|reject-chain").search
_blocked_range = re.compile(r"(?:-d|ip6? daddr) ([0-9a-f.:/]+) ").match


class LossReasons:
    """The reasons in one family. They have their own budget, so that they cannot cut a comparison short."""

    def __init__(self, rules: RulesChange, service_of: Callable[[str], str]) -> None:
        self._rules, self._service_of, self._summaries = rules, service_of, Summaries(Budget(MOST_STEPS))

    def reason(self, change: TrafficChange, part: Part, service: str) -> str:
        """Return what drops or rejects lost connections, or why they are not masqueraded; empty if it is unknown."""
        if part.failure == Failure.UNMASQUERADED:
            return self._unmasqueraded(part)
        if part.failure != Failure.STOPPED:
            return ""
        stopped = self._stopped(self._rules.after, change)
        # Whatever stops a packet that no endpoint gets, the Service is the reason.
        if not any(branch.original for branch in stopped.values()) and (own := self._of_service(change, service)):
            return own
        # A firewall also stops the packets of other interfaces, as it did before.
        known = self._stopped(self._rules.before, change) if len(stopped) > 1 else {}
        new = [text for text in stopped if text and text not in known]
        return join_first(new or list(stopped)[:1], _MAX_REASONS)

    def _stopped(self, rules: RuleSet, change: TrafficChange) -> dict[str, Branch]:
        """Return the packets that are dropped or rejected, by reason; none if that exceeds a limit."""
        try:
            ends = trace(rules, change.who.packets, change.from_node, record=True, summaries=self._summaries)
        except NetfilterError:
            return {}
        return {self._stopper(verdict, branch): branch for verdict, branch in ends if verdict in (DROP, REJECT)}

    def _stopper(self, verdict: str, branch: Branch) -> str:
        step = next((step for step in reversed(branch.all_steps()) if not step.mismatch), None)
        if step is None:
            return ""
        if step.chain.endswith("cali-cidr-block") and (network := _blocked_range(step.rule)):
            return f"the blocked range {network[1]}"
        if step.chain == FIP_DNAT:
            return "the key ports of the floating IP"
        if step.chain == "cluster-ips-check":
            return "kube-proxy's rule for unused cluster IPs and ports"
        return _of_proxy(step.chain, verdict == DROP) or place_of(step)

    def _of_service(self, change: TrafficChange, service: str) -> str:
        packets = change.who.packets
        destination = Destination(packets.destination, packets.protocol, packets.destination_port)
        return next((_of_proxy(chain, bool(_drops(rule))) for model, chain, rule in self._stopping.get(service, ())
                     if service and matching(model, rule, destination)), "")

    @cached_property
    def _stopping(self) -> dict[str, list[tuple[RuleTable, str, str]]]:
        """Table, chain and text of kube-proxy's rules that stop connections, by service. Source ranges come last."""
        by_service = defaultdict(list)
        for chains in (_WITHOUT_ENDPOINTS, _OF_SOURCE_RANGES):
            for model in self._rules.after.models.values():
                for chain, texts in model.expanded().items():
                    for rule in filter(_stops, texts) if chain.startswith(chains) else ():
                        by_service[self._service_of(rule)].append((model, chain, rule))
        return by_service

    def _unmasqueraded(self, part: Part) -> str:
        rules = self._rules
        pools = rules.pools or Pools.of(rules.after)
        pooled = intersect(part.clients, pools.all)
        reasons = {"is in no pool": subtract(part.clients, pooled),
                   "is in a pool without masquerading": subtract(pooled, pools.masqueraded),
                   "is in a pool": intersect(part.hosts, pools.all)}
        return " and ".join(f"{describe_addresses(rules.after, addresses)} {text}"
                            for text, addresses in reasons.items() if addresses)


def _of_proxy(chain: str, drops: bool) -> str:
    if chain.startswith(_WITHOUT_ENDPOINTS):
        return NO_LOCAL_ENDPOINTS if drops else NO_ENDPOINTS
    return _SOURCE_RANGES if chain.startswith(_OF_SOURCE_RANGES) else ""
