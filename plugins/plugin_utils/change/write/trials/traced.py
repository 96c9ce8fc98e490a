# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the traces of one node what a run changes for each expectation. That decides how much is sent."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from .....module_utils.expectations.results import BothSides, EntryPaths, Fate, NodePaths, Way


def unchanged_entries(paths: NodePaths | None) -> list[str]:
    """Return the entries whose connections are shown to keep their endpoints and their source on this node."""
    def is_unchanged(sides: BothSides) -> bool:
        return sides.before is None and not any(way.fate == Fate.UNKNOWN or way.is_late for way in sides.after)

    return [entry.expectation.text for entry in paths.entries
            if not entry.problems and all(map(is_unchanged, _sides(entry, paths)))] if paths else []


def entries_with_new_source(paths: NodePaths | None) -> list[str]:
    """Return the entries whose receivers see another source address after the run."""
    def has_new_source(sides: BothSides) -> bool:
        old, new = _sources(sides.ways(is_after=False)), _sources(sides.after)
        return bool(old and new - old)

    return [entry.expectation.text for entry in paths.entries
            if any(map(has_new_source, _sides(entry, paths)))] if paths else []


def _sides(entry: EntryPaths, paths: NodePaths) -> Iterator[BothSides]:
    """Yield the traces of the connections that begin on the node, and of those that other nodes send to it."""
    yield from (start.sides for start in entry.starts)
    for arrival in paths.arrivals:
        addresses, protocol, port = arrival.target
        if any((served.protocol, served.port) == (protocol, port) and not {*addresses}.isdisjoint(served.addresses)
               for served in entry.served):
            yield arrival.sides


def _sources(ways: Sequence[Way]) -> set[tuple[bool, str]]:
    return {(way.is_masqueraded, repr(way.handover.new_source) if way.handover and way.is_masqueraded else "")
            for way in ways if way.fate in (Fate.PASSES, Fate.UNKNOWN)}
