# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The warnings below an entry of the summary: what a reviewer must check although it is no certain loss."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ....module_utils.harms.connections import Change, OtherNetwork
from ....module_utils.trace.compare.effects import Effect
from ....module_utils.trace.compare.kinds import Restriction
from ...common.report.values import first_of
from .entries import EntryKind

#: The restrictions that each kind of edit can lift. A Service that gets a frontend, or whose endpoints leave a blocked
#: range, lifts none. Neither does the repair of drift.
_LIFTED_BY: Mapping[EntryKind, Collection[Restriction]] = {
    EntryKind.OPTION: tuple(Restriction),
    EntryKind.SERVICE: (Restriction.SOURCE_RANGES,),
    EntryKind.RANGE: (Restriction.BLOCKED_RANGE,),
    EntryKind.OBJECT: (Restriction.SOURCE_RANGES, Restriction.BLOCKED_RANGE),
    EntryKind.UNKNOWN: (Restriction.SOURCE_RANGES, Restriction.BLOCKED_RANGE)}


def warnings_of(changes: Sequence[Change], kind: EntryKind = EntryKind.SERVICE) -> Iterator[str]:
    """Yield what a reviewer must check about some changes. ``kind``: that of the edit that causes them."""
    yield from lift_warnings(changes, kind)
    if sources := sorted({source for change in changes for source in change.foreign_sources}):
        yield f"the node does not have {first_of(sources)}, so replies go elsewhere"
    if others := sorted({other for change in changes for other in change.other_networks}):
        yield _other_networks_warning(others)
    if any(Effect.UNKNOWN in change.effects for change in changes):
        yield "the effect depends on something that was not read, such as the node's interfaces or another program"


def lift_warnings(changes: Sequence[Change], kind: EntryKind) -> list[str]:
    """Return a warning if an edit of this kind lets clients through that the rules kept out."""
    lifting = [change for change in changes if change.lifts in _LIFTED_BY.get(kind, ())]
    if not lifting:
        return []
    reached = sorted(filter(None, (change.service_name or change.floating_ip for change in lifting)))
    effects = []
    if reached:
        effects.append(f"more clients can reach {first_of(reached)}")
    if any(not change.service and not change.floating_ip for change in lifting):
        effects.append("the node forwards traffic that it has blocked")
    return [f"this lifts a restriction: {', and '.join(effects)}"]


def _other_networks_warning(others: Sequence[OtherNetwork]) -> str:
    sources, networks = first_of(other.source for other in others), first_of(sorted(other.network for other in others))
    text = f"pods also use {sources} towards {networks}, whose hosts may have no route to it"
    services = first_of(sorted(name for other in others for name in other.services))
    return f"{text}. Services with endpoints there: {services}" if services else text
