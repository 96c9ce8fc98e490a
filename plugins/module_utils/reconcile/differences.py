# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a plan changes by name: the field ``differences`` of a result."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

MISSING = "missing"
CHANGED = "changed"
LEFT_OVER = "left_over"

STALE = "stale"
_MAX_NAMES = 20


def summarize_kinds(changes: Iterable[tuple[str, object, object]]) -> dict[str, Any]:
    """Return number and names of what is missing, changed and left over.

    ``changes``: a name with what is removed and what is added. Empty values count as nothing.
    """
    kinds: dict[str, str] = {}
    for name, removed, added in changes:
        kind = CHANGED if removed and added else LEFT_OVER if removed else MISSING
        kinds[name] = kind if kinds.get(name, kind) == kind else CHANGED
    return {kind: counted([name for name, found in kinds.items() if found == kind])
            for kind in (MISSING, CHANGED, LEFT_OVER) if kind in kinds.values()}


def counted(names: Collection[str]) -> dict[str, Any]:
    """Return the number of names, and the names in alphabetical order: Services, then chains and sets."""
    return {"count": len(names), "names": sorted(names, key=lambda name: ("/" not in name, name))}


def shortened(differences: Mapping[str, Any]) -> dict[str, Any]:
    """Return differences as modules do, with only the first names of each kind."""
    return {key: {**value, "names": value["names"][:_MAX_NAMES]} if isinstance(value, dict) else str(value)
            for key, value in differences.items()}
