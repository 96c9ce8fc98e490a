# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the rules in the collection's own table follow the pools that Felix has got since the last run.

A new pool counts once the node has a pod in it or a route to its pods, because a pool can also stand for a partner's
network. It is then stored like one that the last run has found.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from ...cluster.inside import ClusterAddresses, FoundInside
from ...inside.networks import POOLS, NodeNetworks, PodEvidence, covers
from ...inside.programs import ShownNetworks, read_pools
from ...netfilter.nftables.own_table import inner_addresses
from ...netfilter.rules.addresses import family_of
from ...node_state.from_kernel import KernelState
from ...node_state.state import NodeState
from ...runtime_files import is_running
from ...state_dir import FOLLOW, StateDir
from ..last_applied import Configuration
from ..lock import LockedError, locked
from ..pod_entries import configurations_with_inside, replace_in_force


def follow_pools(state_dir: StateDir, log: Callable[[str], None]) -> bool:
    """Return False if a module has failed. Raises ``NetfilterError``."""
    # The first look spares most nodes the lock, after which their services read everything again.
    if not _outdated(state_dir):
        return True
    from .reapply import run_again

    results = []
    with suppress(LockedError), locked(state_dir, "heal", wait=0):
        for configuration in _outdated(state_dir):
            log(f"{configuration.module}: the node shows pods in a network that its rules lack")
            results.append(run_again(state_dir, [configuration], log))
            if results[-1]:
                replace_in_force(state_dir, configuration)
    return all(results)


def _outdated(state_dir: StateDir) -> list[Configuration]:
    """Return the configurations that change, with what the node shows now."""
    node, outdated = KernelState(), []
    pools = {family: read_pools(node, family) for family in node.families()}
    for configuration in configurations_with_inside(state_dir):
        # A run of the module reports a damaged configuration.
        with suppress(ValueError):
            kept = found = FoundInside.from_kept(configuration.kept or {}) or FoundInside()
            for family in pools.keys() & ((configuration.params or {}).get("families") or pools):
                found = _with_pools(node, family, configuration, found, pools[family])
            if found.to_kept() != kept.to_kept():
                outdated.append(configuration._replace(kept={**(configuration.kept or {}), **found.to_kept()}))
    return outdated


def _with_pools(node: NodeState, family: str, configuration: Configuration, found: FoundInside,
                shown: ShownNetworks) -> FoundInside:
    given = ClusterAddresses.of((), (configuration.params or {}).get("pod_networks")).pods
    listed = found.networks.get(POOLS, ())
    new = [pool for pool in {*shown.pools, *shown.masqueraded_pools} if not covers([*given, *listed], pool)]
    subnets = [subnet for subnet in found.subnets if family_of(subnet.partition("/")[0]) == family]
    if not (new or subnets):
        return found
    nodes = inner_addresses(node.own_table(family), configuration.module)[1]
    networks = NodeNetworks(node, family, PodEvidence(given=given, nodes=nodes))
    # A node can also be the gateway to a partner, whose pool is never masqueraded.
    if with_pods := [pool for pool in new if networks.has_pods(pool)
                     or (pool in shown.masqueraded_pools and networks.is_routed_to_node(pool))]:
        found = found._replace(networks={**found.networks, POOLS: sorted([*listed, *with_pods])})
    # The follower of the cluster adds a pool before it has pods.
    present = {*networks.without_pods(subnets), *networks.subnets_in(new if is_running(FOLLOW) else with_pods)}
    return found._replace(subnets=sorted(present.union(set(found.subnets).difference(subnets))))
