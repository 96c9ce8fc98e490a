# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Judges the ways in of all hosts together. A Service or a floating IP can move, and an entry can be for one host."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from ....module_utils.harms.cause import Cause
from ....module_utils.harms.harm import Harm, HarmKind
from ....module_utils.harms.ways import WayRow, place_of
from ....module_utils.trace.compare.effects import LOSSES, Effect
from ....module_utils.trace.model.ranges import intersect
from .evidence import HostEvidence


def without_busy_entries(harms: Iterable[Harm], hosts: Mapping[str, HostEvidence]) -> list[Harm]:
    """Return the harms without those of entries that protect nothing on one host, but something on another."""
    protecting = {name for evidence in hosts.values() for name in evidence.protecting_entries}
    return [harm for harm in harms if not (harm.kind == HarmKind.IDLE_ENTRY and harm.subject in protecting)]


def escaped_ways(hosts: Mapping[str, HostEvidence]) -> Iterator[Harm]:
    """Yield the ways that an entry has limited, and that move to a port, an address or a host without one."""
    ended = _by_key(row for evidence in hosts.values() for row in evidence.way_rows
                    if row.is_gone and row.entry_before and row.addresses_before is not None)
    for host, evidence in hosts.items() if ended else ():
        new = _by_key(row for row in evidence.way_rows if row.is_new)
        moves = {(old.entry_before, row): None for key in new.keys() & ended.keys() for old in ended[key]
                 for row in _successors(old, new[key]) if _is_wider(row, old)}
        for entry, row in sorted(moves, key=lambda move: (move[0], move[1].address, move[1].port)):
            yield Harm(HarmKind.OPENED, entry, f"{row.leads_to} moves to {place_of(row.address, row.port, row.family)}"
                       f", which is open to {row.after}", Cause.BLOCKED_CLIENT,
                       refused_by=(LOSSES, Effect.UNBLOCKED.value), identity=f"moves to {row.address} {row.port}",
                       hosts=(host,))


def _by_key(rows: Iterable[WayRow]) -> dict[tuple[str, str, str], list[WayRow]]:
    by_key = defaultdict(list)
    for row in rows:
        for key in _keys(row):
            by_key[key].append(row)
    return by_key


def _successors(old: WayRow, new: list[WayRow]) -> list[WayRow]:
    """Return the new ways with its ports. Without any, it has another port: one with an entry, if there is such."""
    return ([row for row in new if intersect(row.port_keys, old.port_keys)]
            or [row for row in new if row.entry_after] or new)


def _is_wider(new: WayRow, old: WayRow) -> bool:
    return not new.entry_after and (new.addresses_after is None or new.addresses_after > (old.addresses_before or 0))


def _keys(row: WayRow) -> list[tuple[str, str, str]]:
    """Return what stays when a way moves: its Service or pod, or its floating IP."""
    texts = [row.leads_to, row.address] if row.kind == "floating-ip" else [row.leads_to]
    return [(row.family, row.kind, text) for text in texts if text]
