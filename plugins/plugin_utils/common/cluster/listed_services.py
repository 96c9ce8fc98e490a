# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps, for the tasks of a run, which snapshots come from a list of all Services of the API."""

from __future__ import annotations

import json
from collections.abc import Iterable

from ..host_notes import HostNotes

_DESELECTED = HostNotes("listed-services")


def note_listing(sha256: str, deselected: Iterable[str]) -> None:
    """Note such a snapshot. ``deselected``: the Services of which ``select`` has left out an object."""
    _DESELECTED.add(sha256, json.dumps(sorted(deselected)))


def unlisted_services(sha256: str, missing: Iterable[str]) -> list[str]:
    """Return those of the Services that a snapshot lacks which the API has shown not to exist."""
    text = _DESELECTED.get(sha256)
    return sorted({*missing}.difference(json.loads(text))) if text else []
