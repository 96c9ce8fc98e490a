# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the floating IPs that a pod can get, and what a run changes about that, for a role and for a user's task."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ..cluster.known_pools import KnownPools, networks_with
from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind

#: The key of ``NodePools`` in an outlook.
NODE_POOLS = "node_pools"


class PooledAddress(NamedTuple):
    """A floating IP in a pool."""

    address: str
    pool: str
    #: Whether the node has had its mapping before the run, and whether the run brings the pool into the node's sets.
    was_mapped: bool
    is_new_pool: bool

    def harm(self) -> Harm:
        """Return the harm of an edit that begins this."""
        return Harm(HarmKind.POOLED, self.address, f"a pod can get {self.address} from {self.pool}, and the floating "
                    "IP would take its clients", Cause.EDIT, identity=f"pool {self.pool}")


class NodePools(NamedTuple):
    """What only the node knows. It can be stored as JSON."""

    #: The result of ``pools_in_sets`` before and after the run.
    before: Sequence[str]
    after: Sequence[str]
    #: All pools that the run adds to the sets.
    added: Sequence[str]
    #: The floating IPs of the last run's mappings, and those that have a rule.
    last_mapped: Sequence[str]
    with_rules: Sequence[str]

    def pooled(self, mapped: Collection[str], known: KnownPools) -> Iterator[PooledAddress]:
        """Yield those of the run's floating IPs that are in a pool."""
        old, covered = {*self.last_mapped, *self.with_rules}, networks_with(self.before, mapped)
        for address, pool in sorted(known.pools_with(mapped, self.after).items()):
            # A pool that was only an exemption can also begin to be masqueraded.
            is_new = pool in self.added or (pool in self.after and pool not in known.open)
            yield PooledAddress(address, pool, address in old, is_new and address not in covered)
