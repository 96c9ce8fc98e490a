# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What routes and rules do not tell about the pods on a bridge: which exist, and whether they reach themselves."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.namespaces import in_pods
from ..netfilter.kernel.routes import Link
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.listeners import POD_SOCKETS
from ..reconcile.family_rules import FamilyRules
from ..trace.evaluate.forwarding import bridge_bypass
from ..trace.model.ranges import Ranges, contains, intersect, subtract, union
from ..trace.model.values import address_number, network_ranges
from .results import Fate, Way


def _ports(rules: FamilyRules, bridge: str) -> list[Link]:
    return [link for link in rules.routing.links.values() if link.master == bridge]


def absent_pods(rules: FamilyRules, pods: Ranges) -> Ranges:
    """Return those pods that their bridge does not have. That is known only if each port leads to a namespace."""
    absent = []
    for bridge in filter(rules.routing.is_bridge, rules.routing.links):
        network, ports = rules.subnets(bridge), _ports(rules, bridge)
        if intersect(network, pods) and {port.kind for port in ports} == {"veth"}:
            present = _namespaces_in(network, rules)
            if len(present) >= len(ports):
                absent.append(subtract(intersect(network, pods), union(present)))
    return union(absent)


def unseen_pods(rules: FamilyRules, addresses: Ranges) -> Ranges:
    """Return those addresses for which the node has neither a pod nor a neighbour. It knows more than an export."""
    around = rules.surroundings
    unseen = subtract(addresses, union([around.own_pods, around.networks, around.remote, rules.after.local]))
    return unseen and subtract(unseen, union(_namespaces_in(unseen, rules)))


def _namespaces_in(network: Ranges, rules: FamilyRules) -> list[Ranges]:
    def is_wanted(address: str) -> bool:
        return family_of(address) == rules.family and contains(network, address_number(address))

    if not rules.node.is_live:
        pods = {tuple(filter(is_wanted, pod.addresses)) for pod in rules.node.read(POD_SOCKETS).values()}
        return [union(map(network_ranges, addresses)) for addresses in pods if addresses]
    with suppress(OSError, NetfilterError):
        return in_pods(is_wanted, lambda _namespace, addresses: union(map(network_ranges, addresses)))
    return []


def hairpin_stop(rules: FamilyRules, bridge: str) -> Way | None:
    """Return what happens to a packet that must leave on the port on which it came; None if it passes."""
    lacks_hairpin = rules.lacks_hairpin(bridge)
    if lacks_hairpin is False:
        return None
    if lacks_hairpin:
        return Way(Fate.BLOCKED, f"the pod is its own endpoint, and hairpin mode is off on the bridge {bridge}")
    return Way(Fate.UNKNOWN, f"the pod is its own endpoint, and its port of {bridge} may lack hairpin mode")


def typical_client(rules: FamilyRules, pod: str, endpoints: Collection[str]) -> str:
    """Return a neighbour in place of a pod that is its own endpoint, if their bridge treats the two differently."""
    bridge = next(filter(rules.routing.is_bridge, rules.links_to(network_ranges(pod))), "")
    if not bridge or not (bridge_bypass(rules.routing, bridge) or hairpin_stop(rules, bridge)):
        return pod
    free = subtract(intersect(rules.subnets(bridge), rules.others), union(map(network_ranges, endpoints)))
    nearest = min((*free[::2], *(end - 1 for end in free[1::2])), default=address_number(pod),
                  key=lambda number: (abs(number - address_number(pod)), -number))
    return rules.after.address_text(nearest)
