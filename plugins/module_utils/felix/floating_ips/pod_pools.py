# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the pools that may give addresses to pods from the sets of a node. See ``cluster/known_pools.py``."""

from __future__ import annotations

from collections.abc import Iterable

from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...pods.local import LOCAL_PODS
from ...reconcile.outlook_fields import FLOATING_IPS
from ...trace.compare.pools import ALL_POOLS, MASQUERADED_POOLS, set_members
from ...trace.compare.surroundings import Surroundings
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.ranges import Ranges, intersect, subtract, union
from ...trace.model.values import network_ranges
from ..address_names import shown_entries

#: The sets with the pools of pods. The set of masqueraded pools can also have those of load balancers.
POD_POOLS = [name for name in ALL_POOLS if name not in MASQUERADED_POOLS]


def pools_in_sets(node: NodeState, families: Iterable[RuleSet]) -> list[str]:
    """Return the pools of some rules that are masqueraded, or that have pods on the node. Raises ``NetfilterError``."""
    pools = []
    for rules in families:
        listed, masqueraded = set_members([rules], POD_POOLS), set_members([rules], MASQUERADED_POOLS)
        pods = _pods_of(node, rules) if listed.keys() - masqueraded.keys() else ()
        pools += [pool for addresses, pool in listed.items() if addresses in masqueraded or intersect(addresses, pods)]
    return pools


def _pods_of(node: NodeState, rules: RuleSet) -> Ranges:
    # Felix gives a floating IP a route to its pod, so that it looks like a pod itself.
    routed = subtract(Surroundings.of(node.read(NETWORK), rules.family).own_pods,
                      union(map(network_ranges, shown_entries(rules)[FLOATING_IPS])))
    listed = (address for pod in node.read(LOCAL_PODS) if pod.name or pod.uid for address in pod.addresses)
    return union([routed, *map(network_ranges, listed)])
