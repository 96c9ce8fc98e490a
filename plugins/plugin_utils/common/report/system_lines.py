# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Puts the changes of a host besides its rules into lines."""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils.system.system_change import FILE, KINDS, UNIT, SystemChange

_MOST_NAMES = 2


def by_object(changes: Iterable[SystemChange]) -> list[SystemChange]:
    """Return one change for each object, in the order of a review."""
    details: dict[tuple[str, str], dict[str, None]] = {}
    for change in sorted(changes, key=lambda change: KINDS.index(change.kind)):
        details.setdefault((change.kind, change.name), {})[change.detail] = None
    return [SystemChange(kind, name, ", ".join(own)) for (kind, name), own in details.items()]


def system_lines(changes: Iterable[SystemChange]) -> list[tuple[str, str]]:
    """Return titles and details. Objects of one kind that change alike share a line."""
    names: dict[tuple[str, str], list[str]] = {}
    for change in by_object(changes):
        names.setdefault((change.kind, change.detail), []).append(change.name)
    return [(f"{kind}{'s' if own[1:] else ''} {', '.join(own)}".rstrip(), detail)
            for (kind, detail), own in names.items()]


def short_text(changes: Iterable[SystemChange]) -> str:
    """Return what a result says. It names only single packages and sysctls, and none of the collection's own files."""
    names: dict[str, list[str]] = {}
    for change in by_object(changes):
        names.setdefault(change.kind, []).append(change.name or change.kind)
    return ", ".join(f"{kind}s" if kind in (FILE, UNIT) or len(own) > _MOST_NAMES else ", ".join(own)
                     for kind, own in names.items())
