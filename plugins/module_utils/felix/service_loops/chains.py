# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The chain of Felix's service loop manager.

A packet to a service address that no service uses would go back and forth between the node and its router. This chain
blocks such packets. Packets to existing services do not reach it, because their destination has been translated before.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ...cluster.calico_fields import overlap
from ...netfilter.rules.addresses import Network
from .. import names, rule, shared_chains
from ..desired import ManagerRules, RuleChain
from ..options import DISABLED, REJECT, ServiceLoopOptions
from .objects import ServiceCidr

_OWNED_CHAINS = frozenset((names.CIDR_BLOCK,))


def desired_rules(cidrs: Iterable[ServiceCidr], options: ServiceLoopOptions, family: str,
                  pools: Sequence[Network] = (),
                  node_networks: Sequence[Network] = ()) -> tuple[ManagerRules, list[str]]:
    """Return the desired state of one family, and warnings.

    ``pools`` and ``node_networks`` (the node's addresses) should not be blocked. An overlap is a warning.
    With the eBPF dataplane, Felix creates routes instead of the chain.
    """
    if options.bpf:
        return absent_rules(family), []
    blocked = [] if options.action == DISABLED else sorted(cidr for cidr in cidrs if cidr.network.family == family)
    distinct = _first_of_each_network(blocked)
    warnings = _overlaps(distinct, "the pool", pools) + _overlaps(distinct, "an address of the node", node_networks)
    verdict = rule.REJECT if options.action == REJECT else rule.DROP
    rules = [rule.Rule((rule.Address(rule.DESTINATION, cidr.text, cidr.network.text),), verdict) for cidr in blocked]
    # Felix sorts the ranges as text, and writes one that is in two lists twice.
    chain = RuleChain(names.CIDR_BLOCK, rules, has_duplicates=True)
    shared = {names.FORWARD: {shared_chains.FORWARD_BLOCK: rule.jump(chain.name)}}
    return ManagerRules(family, "filter", _OWNED_CHAINS, [chain], shared), warnings


def absent_rules(family: str) -> ManagerRules:
    """Return the absent state of one family."""
    return ManagerRules(family, "filter", _OWNED_CHAINS, shared={names.FORWARD: {shared_chains.FORWARD_BLOCK: None}})


def _first_of_each_network(cidrs: Iterable[ServiceCidr]) -> list[ServiceCidr]:
    by_network: dict[str, ServiceCidr] = {}
    for cidr in cidrs:
        by_network.setdefault(cidr.network.text, cidr)
    return list(by_network.values())


def _overlaps(cidrs: Sequence[ServiceCidr], what: str, networks: Sequence[Network]) -> list[str]:
    return [f"cidrs: {one.text!r} overlaps {what} {network.text}: packets to its addresses would not be forwarded"
            for one in cidrs for network in networks if overlap(one.network, network)]
