# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The neighbours of the node, and the entries of its tunnels in the FDB."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar

from ...netfilter.kernel.routes import MOST_NEIGHBOURS, FdbEntry, Neighbour
from ...netfilter.kernel.rtnetlink import read_fdb, read_neighbours
from ..part import Part

_Entry = TypeVar("_Entry", Neighbour, FdbEntry)


def bounded(entries: Iterable[_Entry]) -> list[_Entry] | None:
    """Return the entries in order; None if there are too many. With only some, one would seem to be missing."""
    listed = list(entries)
    return sorted(listed) if len(listed) <= MOST_NEIGHBOURS else None


NEIGHBOURS: Part[list[Neighbour]] = Part("neighbours", "neighbours", read=lambda _node: bounded(read_neighbours()),
                                         from_json=lambda rows: [Neighbour(*row) for row in rows], unknown=[])
FDB: Part[list[FdbEntry]] = Part("fdb", "FDB entries", read=lambda _node: bounded(read_fdb()),
                                 from_json=lambda rows: [FdbEntry(*row) for row in rows], unknown=[])
