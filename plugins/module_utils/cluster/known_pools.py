# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says whether a pod can get the address of a floating IP. Its clients would then reach the pod of the floating IP.

====================================  =================================================================================
network                               it gives addresses to pods
====================================  =================================================================================
an IPPool                             unless it is disabled, or its ``allowedUses`` lack ``Workload``
any other pool in the node's sets     if it is masqueraded or has pods. The others only exempt a network
the podCIDR of a Node                 if there is no IPPool, because Calico's own address management ignores it
====================================  =================================================================================

Only mappings are judged. For the floating IPs in the annotations of Pods, Calico itself demands a pool.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Any, NamedTuple

from ..trace.model.ranges import members
from ..trace.model.values import address_number, network_ranges
from .inside import is_for_pods, networks_among, pod_cidrs
from .lenient import mappings_among, value_at


class KnownPools(NamedTuple):
    """What the objects of a cluster say."""

    open: Sequence[str] = ()
    closed: Sequence[str] = ()
    pod_cidrs: Sequence[str] = ()

    @classmethod
    def of(cls, objects: Iterable[Any]) -> KnownPools:
        """Read objects, or the items of the option ``pools``. Invalid ones are skipped."""
        items = [item for entry in mappings_among(list(objects))
                 for item in mappings_among(entry.get("items") or [entry])]
        pools = [item for item in items if item.get("kind") == "IPPool"]
        cidrs = {is_open: networks_among(value_at(pool, "spec", "cidr") for pool in pools
                                         if is_for_pods(pool) == is_open)
                 for is_open in (True, False)}
        return cls(cidrs[True], cidrs[False], pod_cidrs(items))

    def joined(self, other: KnownPools) -> KnownPools:
        """Return what both say."""
        return KnownPools(*([*own, *of_other] for own, of_other in zip(self, other)))

    def pools_with(self, addresses: Collection[str], in_sets: Sequence[str]) -> dict[str, str]:
        """Return the network of each address that a pod can get. ``in_sets``: the node's pools."""
        not_closed = set(addresses).difference(networks_with(self.closed, addresses))
        return {**networks_with([*in_sets, *(() if self.open else self.pod_cidrs)], not_closed),
                **networks_with(self.open, addresses)}


def networks_with(networks: Iterable[str], addresses: Iterable[str]) -> dict[str, str]:
    """Return the first of some networks that has an address, for each address that one has."""
    texts = {address_number(address): address for address in addresses}
    numbers, network_of = sorted(texts), dict[str, str]()
    for network in networks_among(networks) if texts else ():
        for address in map(texts.__getitem__, members(numbers, network_ranges(network))):
            if (":" in address) == (":" in network):
                network_of.setdefault(address, network)
    return network_of
