# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the changed floating IPs, pools, blocked ranges and egress entries that cause a change of connections."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ..model.ranges import Ranges, intersect, subtract, union
from .address_names import AddressName, NameIndex
from .destinations import is_translated
from .difference import TrafficChange
from .effects import OF_SOURCES, effects
from .kinds import Failure
from .losses import LossJudge, Part


class ChangedEntries(NamedTuple):
    """The entries that a change adds, removes or alters."""

    floating_ips: NameIndex
    pools: NameIndex
    ranges: NameIndex

    @classmethod
    def of(cls, names: Iterable[AddressName]) -> ChangedEntries:
        """Return those among the names of a change."""
        changed = [name for name in names if name.changed_entry]
        return cls(NameIndex(name for name in changed if name.is_floating_ip),
                   NameIndex(name for name in changed if name.is_inside),
                   NameIndex(name for name in changed if name.is_service_range))


def explaining_entries(changes: Sequence[TrafficChange], has_service: bool, lost: Sequence[Part],
                       changed: ChangedEntries, judge: LossJudge) -> list[str]:
    """Return the entries that explain some changes; none unless they explain all of them.

    ``lost``: the connections that are lost. If there are any, the result has only the entries that cause that.
    """
    destinations = union(change.who.packets.destination for change in changes)
    if floating := _having(destinations, changed.floating_ips):
        return floating
    if lost:
        ranges = NameIndex(()) if has_service or is_translated(changes[0]) else changed.ranges
        return _of_all([_causes(part, changed.pools, ranges, judge) for part in lost])
    if entries := _of_all([_of_new_source(change, changed, judge) for change in changes]):
        return entries
    return [] if has_service else _having(destinations, changed.ranges)


def _of_all(causes: Sequence[Sequence[str]]) -> list[str]:
    return sorted({entry for entries in causes for entry in entries}) if all(causes) else []


def _causes(part: Part, pools: NameIndex, ranges: NameIndex, judge: LossJudge) -> list[str]:
    if part.entry:
        return [part.entry]
    if part.failure == Failure.STOPPED:
        return _having(part.hosts, ranges)
    if part.failure != Failure.UNMASQUERADED:
        return []
    # The judge divides clients at the borders of masquerading, so either all of these have lost it or none.
    if intersect(part.clients, judge.unmasqueraded):
        return _touching(part.clients, pools)
    return _touching(intersect(part.hosts, judge.pooled), pools)


def _of_new_source(change: TrafficChange, changed: ChangedEntries, judge: LossJudge) -> Sequence[str]:
    """Return the entries that choose the source, or the changed pools that have all clients or else all receivers.

    A pod that reaches itself gets its floating IP as the source, so for such connections these are the cause.
    """
    chosen, pools, floating_ips = judge.chosen_parts(change), changed.pools, changed.floating_ips
    if not chosen.others:
        return chosen.entries
    if not OF_SOURCES.issuperset(effects(change.before, change.after)):
        return []
    receivers = union(outcome.address or change.who.packets.destination for outcome in change.after)
    if floating_ips.all and is_translated(change) and not subtract(change.who.packets.source, receivers):
        return [name.changed_entry for name in floating_ips.all]
    of_pools = _having(change.who.packets.source, pools) or _having(receivers, pools)
    return of_pools and [*of_pools, *chosen.entries]


def _having(addresses: Ranges, names: NameIndex) -> list[str]:
    """Return the entries that have some of the addresses; none unless they have all of them together."""
    return [] if subtract(addresses, names.addresses) else _touching(addresses, names)


def _touching(addresses: Ranges, names: NameIndex) -> list[str]:
    return sorted({name.changed_entry for name in names.touching(addresses)})
