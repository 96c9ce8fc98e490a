# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a change lifts a restriction: clients get through that the rules kept out on purpose.

Connections also begin to work when a Service gets an endpoint. So the rule that stopped them before decides.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ..evaluate.path import End
from ..evaluate.rule_set import RuleSet
from ..model.packets import Branch, Packets
from ..model.ranges import subtract
from ..model.rules import ACCEPT, DROP, REJECT
from .classes import Shares
from .destinations import Destinations
from .difference import TrafficChange
from .effects import STOPS, TOLERANCE, result_of
from .frontends import has_frontend
from .kinds import Restriction
from .outcomes import node_port_addresses
from .traffic import RulesChange

#: How the chains begin that check the source ranges of a Service, in iptables mode and in nftables mode.
_IPTABLES_FIREWALL, _NFTABLES_FIREWALL = "KUBE-FW-", "firewall-"
#: The chains to which KUBE-FW- sends admitted clients.
_BEHIND_FIREWALL = ("KUBE-EXT-", "KUBE-SVC-", "KUBE-XLB-")
_BLOCK_CHAIN = "cali-cidr-block"


class LiftJudge:
    """Judges the changes of one address family. ``trace`` returns the ends of connections with their steps."""

    def __init__(self, rules: RulesChange, destinations: Destinations, service_of: Callable[[str], str],
                 trace: Callable[[RuleSet, Packets, bool], Sequence[End]]) -> None:
        self._rules, self._destinations, self._service_of, self._trace = rules, destinations, service_of, trace

    def lifted(self, changes: Sequence[TrafficChange], service: str) -> Restriction | None:
        """Return the restriction that the changes of a row lift. ``service``: the one that they are about, if any."""
        for change in changes:
            if self._gets_through(change) and (restriction := self._stopped_by(change)):
                return restriction
        return self._opened(changes, service) if service and _has_proxy(self._rules.before) else None

    def _gets_through(self, change: TrafficChange) -> bool:
        """Return whether connections are no longer stopped, and go to an address that a host can have."""
        if not any(result_of(outcome) in STOPS for outcome in change.before):
            return False
        if _accepted(change.after) <= _accepted(change.before) + TOLERANCE:
            return False
        return any(outcome.address for outcome in change.after) or bool(
            subtract(change.who.packets.destination, self._destinations.without_hosts))

    def _stopped_by(self, change: TrafficChange) -> Restriction | None:
        is_served = any(outcome.address for outcome in change.after)
        for verdict, branch in self._trace(self._rules.before, change.who.packets, change.from_node):
            if verdict not in (DROP, REJECT):
                continue
            if is_served and _fails_source_ranges(branch):
                return Restriction.SOURCE_RANGES
            if branch.all_steps()[-1].chain.endswith(_BLOCK_CHAIN):
                return Restriction.BLOCKED_RANGE
        return None

    def _opened(self, changes: Sequence[TrafficChange], service: str) -> Restriction | None:
        """Return whether a Service begins to listen on more addresses of the node, or on another address."""
        before, change, packets = self._rules.before, changes[0], changes[0].who.packets
        if any(outcome.address for outcome in change.before):
            return None
        is_served = any(outcome.address for outcome in change.after)
        if not subtract(packets.destination, before.local):
            return Restriction.NODE_ADDRESSES if is_served and node_port_addresses(before, changes) else None
        has_it = is_served or has_frontend(self._rules.after, service, packets, self._service_of)
        if has_it and not has_frontend(before, service, packets, self._service_of):
            return Restriction.NO_FRONTEND
        return None


def _accepted(shares: Shares) -> float:
    return sum(share for outcome, share in shares.items() if outcome.verdict == ACCEPT)


def _fails_source_ranges(branch: Branch) -> bool:
    """Return whether connections that are stopped have matched no source range of their Service."""
    steps = branch.all_steps()
    if steps[-1].chain.startswith(_NFTABLES_FIREWALL):
        return True
    # In iptables mode, one rule drops them and the admitted clients that find no endpoint. Only these jump on.
    jumps = [step for step in steps if step.target and not step.mismatch]
    return any(step.target.startswith(_IPTABLES_FIREWALL) for step in jumps) and not any(
        step.chain.startswith(_IPTABLES_FIREWALL) and step.target.startswith(_BEHIND_FIREWALL) for step in jumps)


def _has_proxy(rules: RuleSet) -> bool:
    """Return whether a node has rules of kube-proxy. Its first ones lift no restriction."""
    return any("KUBE-SERVICES" in model.chains or (table.endswith("kube-proxy") and bool(model.chains))
               for table, model in rules.models.items())
