# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports the mappings whose floating IP is in a pool that gives addresses to pods."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import chain

from ..cluster.known_pools import KnownPools
from ..diagnosis.check import failure_of
from ..felix import names
from ..felix.floating_ips.objects import mapped_addresses
from ..felix.floating_ips.pod_pools import pools_in_sets
from ..felix.options import FloatingIPOptions, MasqueradeOptions
from ..finding import BROKEN, WARNING, Code, Finding
from ..node_state.state import NodeState
from ..pods.places import addresses_with_pods
from ..reconcile.whole_run import JointChange
from .comparison import Comparison

IN_POOL = Code(
    "floating-ip-in-pool", WARNING, "a floating IP is in a pool that gives addresses to pods",
    "Choose an address outside the pools of pods. If the pool is disabled, add the IPPools to the input of the audit")
OF_POD = Code(
    "floating-ip-of-a-pod", BROKEN, "a pod has the address of a floating IP, so some of its clients reach another pod",
    "Delete that pod, so that it gets another address. Then choose a floating IP outside the pools of pods")


def pool_findings(node: NodeState, comparisons: Sequence[Comparison]) -> list[Finding]:
    """Return the findings about the mappings of a node."""
    try:
        addresses = [address for params in (comparison.params for comparison in comparisons)
                     if isinstance(params, FloatingIPOptions) and params.state == "present"
                     for address in mapped_addresses(params.mappings)]
        return list(_findings(node, sorted(addresses), comparisons)) if addresses else []
    except Exception as error:
        # A defect here must not hide the outage that another check finds.
        return [failure_of("whether a floating IP is in a pool could not be checked", error).finding()]


def _findings(node: NodeState, addresses: Sequence[str], comparisons: Sequence[Comparison]) -> Iterator[Finding]:
    objects = max((comparison.objects or () for comparison in comparisons), key=len)
    inline = (comparison.params.pools or () for comparison in comparisons
              if isinstance(comparison.params, MasqueradeOptions))
    known = KnownPools.of(chain(objects, *inline))
    in_sets = pools_in_sets(node, (change.after for change in JointChange(node, (names.TABLE,)).changes))
    by_pool = defaultdict(list)
    for address, pool in sorted(known.pools_with(addresses, in_sets).items()):
        by_pool[pool].append(address)
    for pool, pooled in by_pool.items():
        taken = addresses_with_pods(node, pooled)
        if taken:
            yield OF_POD.finding(f"a pod of this node has got the floating IP from {pool}", sorted(taken))
        if free := [address for address in pooled if address not in taken]:
            yield IN_POOL.finding(f"a pod can get the floating IP from {pool}", free)
