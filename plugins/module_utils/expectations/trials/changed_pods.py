# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods whose connections a write changes, so that trials start in these.

Pods of one pool can fare differently. If one has its own SNAT rule, a new NAT address changes the connections of all
others, and a trial from that pod would show nothing. So the connections of all pods to a target are traced with the old
and the new rules. The pods that lose and gain the same outcomes are one group, and each group gets a trial.

The traces only select pods. Where they fail, any pod of the pool is tried.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from ...felix.effects.traced_node import with_joined_pod_links
from ...netfilter.errors import NetfilterError
from ...node_state.state import NodeState
from ...reconcile.family_rules import FamilyRules
from ...sender.attempts import family_in
from ...sender.source import Source
from ...trace.compare.traffic import RulesChange
from ...trace.evaluate.address_sets import SetConnector
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import NEW, Packets
from ...trace.model.ranges import Ranges, contains, interface_names, intersect, single, union
from ...trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from .records import MOST_CANDIDATES, TrialPhase, TrialTarget

#: No further trace begins after so many seconds.
_TIME_LIMIT = 10
#: A server may limit the connections of the node.
_MOST_GROUPS = 4


class _PassingWay(NamedTuple):
    """The connections of some pods that pass the node."""

    sources: Ranges
    receivers: Ranges
    #: What the network and the receiver can tell apart: new source address and ports, link, and destination port.
    outcome: tuple[Ranges, ...]


class ChangedPods:
    """The pods of this node, and the rules before and after its write."""

    def __init__(self, node: NodeState, changes: Sequence[RulesChange], sysctls: Sequence[str]) -> None:
        """``sysctls``: those that the run sets to 1."""
        self._node, self._sysctls, self._end = node, sysctls, time.monotonic() + _TIME_LIMIT
        self._changes = {change.after.family: change for change in changes if change.after is not change.before}
        self._rules = lru_cache(maxsize=None)(self._new_rules)

    def candidates(self, target: TrialTarget, pods: list[Source]) -> list[list[Source]]:
        """Return the candidates for each trial that some pods of one pool need."""
        groups: list[list[Source]] = []
        if pods[1:] and family_in(target.address) in self._changes:
            with suppress(NetfilterError):
                groups = self._groups(target, pods)[:1 if target.is_sensitive else _MOST_GROUPS]
        if not groups:
            return [pods]
        # If no changed pod can connect before the write, another one still shows what the traces have missed.
        others = [pod for pod in pods if not any(pod in group for group in groups)]
        if target.seen_as:
            # The server may accept only the new source. A pod that has had it before must not stand in then.
            return [*groups, others] if others and not target.is_sensitive else groups
        return [[*groups[0][:MOST_CANDIDATES - bool(others)], *others], *groups[1:]]

    def _groups(self, target: TrialTarget, pods: list[Source]) -> list[list[Source]]:
        """Return the pods whose connection changes, the largest group first."""
        rules = self._rules(family_in(target.address))
        sources = union(network_ranges(pod.address) for pod in pods)
        sides = rules.before, rules.after
        old = list(self._ways(rules, sides[0], sources, target, TrialPhase.BEFORE))
        if not old:
            # Real connections can pass a firewall that the traces cannot evaluate.
            sides = _without_forward_filter(sides[0]), _without_forward_filter(sides[1])
            old = list(self._ways(rules, sides[0], sources, target, TrialPhase.BEFORE))
        new = list(self._ways(rules, sides[1], sources, target, TrialPhase.AFTER))
        groups: dict[object, list[Source]] = defaultdict(list)
        endpoints: dict[object, list[Source]] = defaultdict(list)
        receivers = union(way.receivers for way in (*old, *new))
        for pod in pods:
            if change := _change_of(address_number(pod.address), old, new):
                (endpoints if contains(receivers, address_number(pod.address)) else groups)[change].append(pod)
        if not groups:
            return sorted(endpoints.values(), key=len, reverse=True)
        # A pod that is its own endpoint is masqueraded. That difference alone is worth no further trial.
        for change in endpoints.keys() & groups.keys():
            groups[change] = [pod for pod in pods if pod in groups[change] or pod in endpoints[change]]
        return sorted(groups.values(), key=len, reverse=True)

    def _ways(self, rules: FamilyRules, side: RuleSet, sources: Ranges, target: TrialTarget,
              phase: str) -> Iterator[_PassingWay]:
        connection = target.connection("", phase)
        for link in rules.links_to(sources):
            if time.monotonic() > self._end:
                raise NetfilterError(f"the traces have reached their time limit of {_TIME_LIMIT} seconds")
            packets = Packets(intersect(sources, rules.behind[link]), network_ranges(connection.address),
                              single(protocol_number(target.protocol)), CLIENT_PORTS, single(connection.port),
                              in_interface=interface_names(link), state=NEW)
            for exchange in SetConnector(side, rules.outer_links).connect(packets, from_node=False):
                branch, sent = exchange.request.branch, exchange.request.branch.packets
                if exchange.works:
                    leaves = any(interface_names(name) == sent.out_interface for name in rules.outer_links)
                    yield _PassingWay(branch.with_original_source().entered.source, sent.destination, (
                        *((sent.source, sent.source_port) if branch.new_source else ()),
                        sent.out_interface if leaves else (), sent.destination_port))

    def _new_rules(self, family: str) -> FamilyRules:
        change = self._changes[family]
        return FamilyRules(self._node, (change.before, change.after), self._sysctls, (), (),
                           with_joined_pod_links(self._node, change.after))


def _change_of(pod: int, old: Sequence[_PassingWay], new: Sequence[_PassingWay]) -> object:
    """Return what is equal for pods whose connections change alike; None if the write cannot break that of this one."""
    before, after = ([way for way in ways if contains(way.sources, pod)] for ways in (old, new))
    had, has = (frozenset(way.outcome for way in ways) for ways in (before, after))
    has_other_receivers = union(way.receivers for way in before) != union(way.receivers for way in after)
    return (had - has, has - had) if had and (had != has or has_other_receivers) else None


def _without_forward_filter(rules: RuleSet) -> RuleSet:
    rules = rules.with_tables(rules.tables)
    rules.hooks["FORWARD"] = [base for base in rules.hooks.get("FORWARD", ()) if base.priority < 0]
    return rules
