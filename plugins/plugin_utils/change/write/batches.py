# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Divides the hosts of a write into batches. Nothing here reads a file.

Twelve changing nodes with five forks and the default sizes are written as 1, 2, 5 and 4 nodes. The first one, the
canary, is a node with rules, on which the edit can be tried. The old and the new node of a floating IP always
share a batch.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from ansible.utils.helpers import pct_to_int

from ..records.host_changes import HostChanges


class ChangeKind(IntEnum):
    """What a write does on a host. A lower value makes a better canary."""

    EDIT = 0
    #: With current endpoints, moved pods change each node. The edit under review may concern only some.
    MOVED_ENDPOINTS = 1
    NO_RULES = 2
    NOTHING = 3

    @classmethod
    def of(cls, record: HostChanges | None) -> ChangeKind:
        """Return the kind for a record. A host that has not been read may get any change."""
        if record is None or not record.modules:
            return cls.EDIT
        changing = [module for module in record.modules if module.plan_sha256]
        if record.sets_sysctls or any(module.review.get("changes", True) for module in changing):
            return cls.EDIT
        if changing:
            return cls.MOVED_ENDPOINTS
        return cls.NO_RULES if any(module.changed for module in record.modules) else cls.NOTHING


class BatchLimits(NamedTuple):
    """How many hosts the batches of a run may have."""

    #: The value of ``nodenet_serial``.
    sizes: Sequence[int | str]
    #: Whether the user has set it. Otherwise no batch is larger than ``forks``.
    is_given: bool
    #: How many hosts Ansible serves at once.
    forks: int
    #: The number of hosts to which a percentage refers.
    total: int

    def size(self, position: int) -> int:
        """Return the size of a batch. As with ``serial``, the last value repeats, and 0 stands for all hosts."""
        size = pct_to_int(self.sizes[min(position, len(self.sizes) - 1)], self.total) if self.sizes else 0
        if size <= 0:
            size = self.total
        return size if self.is_given else min(size, self.forks)


def plan_batches(hosts: Sequence[str], records: Mapping[str, HostChanges], moves: Iterable[Collection[str]],
                 limits: BatchLimits, written: int = 0) -> list[list[str]]:
    """Return the batches in their order.

    ``records``: the changes of the hosts, as far as they are known. ``moves``: the old and new hosts of each floating
    IP that moves. ``written``: the number of earlier batches of the run, which then had its canary.

    Apart from the canary's, the batches of changing hosts follow the order of their first hosts in ``hosts``.
    """
    kinds = {host: ChangeKind.of(records.get(host)) for host in hosts}

    def suitability(group: Sequence[str]) -> tuple[int, bool, bool, int]:
        joints = [records[host].joint for host in group if host in records]
        is_new = any(joint.paths and joint.paths.is_first_write for joint in joints)
        triable = max((joint.triable for joint in joints), default=0)
        return min(kinds[host] for host in group), is_new, len(group) > 1, -triable

    groups = sorted(groups_of(hosts, moves), key=lambda group: all(kinds[host] == ChangeKind.NOTHING for host in group))
    if groups and not written:
        canary = min(groups, key=suitability)
        groups = [canary, *(group for group in groups if group is not canary)]
    batches: list[list[str]] = []
    for group in groups:
        if not batches or len(batches[-1]) + len(group) > limits.size(written + len(batches) - 1):
            batches.append([])
        batches[-1] += group
    return batches


def groups_of(hosts: Sequence[str], moves: Iterable[Collection[str]]) -> list[list[str]]:
    """Return the hosts that must be written together, in the order of their first hosts."""
    partners = {host: {host} for host in hosts}
    for move in moves:
        joined = set().union(*(partners[host] for host in move if host in partners))
        partners.update(dict.fromkeys(joined, joined))
    groups: dict[int, list[str]] = {}
    for host in hosts:
        groups.setdefault(id(partners[host]), []).append(host)
    return list(groups.values())


def oversized_batches(batches: Sequence[Sequence[str]], limits: BatchLimits, written: int = 0) -> list[Sequence[str]]:
    """Return the batches that floating IPs have made larger than the user has asked for."""
    return [batch for position, batch in enumerate(batches, written)
            if limits.is_given and len(batch) > limits.size(position)]


def all_at_once(limits: BatchLimits) -> bool:
    """Return whether the sizes that the user has set leave several hosts without a canary."""
    return limits.is_given and 1 < limits.total <= limits.size(0)
