# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds changes for packets that cannot occur: those from the pods of other nodes to a Service.

Their own node translates the addresses of Services. It also masquerades their packets to node ports, if it treats its
pods as this node does.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from functools import cached_property

from ..evaluate.path import End
from ..evaluate.rule_set import RuleSet
from ..model.packets import Packets
from ..model.ranges import Ranges, intersect, subtract, union
from ..model.rules import ACCEPT
from ..model.values import network_ranges
from .destinations import Destinations
from .difference import TrafficChange
from .pools import Pools
from .traffic import RulesChange

_pod_networks = re.compile(r"^(?:-s|ip6? saddr) ([0-9a-f.:/]+) .*pod traffic").findall


class RemotePods:
    """The pods of other nodes in one family."""

    def __init__(self, rules: RulesChange, destinations: Destinations,
                 trace: Callable[[RuleSet, Packets], Sequence[End]]) -> None:
        self._rules, self._destinations, self._trace = rules, destinations, trace

    def cannot_occur(self, change: TrafficChange) -> bool:
        """Return whether no packet of a Service's change arrives at this node."""
        packets, rules = change.who.packets, self._rules
        if change.from_node or subtract(packets.source, self._remote):
            return False
        return not intersect(packets.destination, rules.before.local) or self._is_masqueraded(packets)

    @cached_property
    def _all_pods(self) -> Ranges:
        rules = self._rules
        of_proxy = {network for model in rules.before.models.values() for texts in model.chains.values()
                    for rule in texts if "pod traffic" in rule for network in _pod_networks(rule)}
        return union([(rules.pools or Pools.of(rules.before)).all, *map(network_ranges, of_proxy)])

    @cached_property
    def _remote(self) -> Ranges:
        """The addresses that no pod of this node has; none unless routes show where the pods are."""
        rules, around = self._rules, self._rules.surroundings
        own = intersect(around.on_links(rules.before.local), self._all_pods)
        if not own and intersect(around.remote, self._all_pods):
            # Its next pods get these addresses.
            own = subtract(intersect(rules.addresses.pods, self._all_pods), around.remote)
        return subtract(self._all_pods, own) if own else ()

    def _is_masqueraded(self, packets: Packets) -> bool:
        rules = self._rules
        neighbours = subtract(rules.surroundings.networks, union([
            rules.before.received, self._destinations.of_services, self._destinations.floating_ips]))
        if not neighbours or intersect(neighbours, self._all_pods):
            return False
        if rules.pools:
            # The rules that masquerade are in a table that is not compared.
            return not subtract(packets.source, rules.pools.masqueraded)
        ends = self._trace(rules.before, packets._replace(destination=neighbours))
        return bool(ends) and all(branch.new_source for verdict, branch in ends if verdict == ACCEPT)
