# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Frees memory between updates, so that Python's collector never delays one."""

from __future__ import annotations

import gc
import sys

from ...netfilter.rules.meaning import meanings

#: All objects are examined when the allocated memory has grown by this factor.
_GROWTH = 1.25


class GarbageCollector:
    """Replaces the automatic collection."""

    def __init__(self) -> None:
        gc.disable()
        self._blocks = 0

    def collect(self, may_take_long: bool) -> None:
        """Examine the new objects. The old ones, of which there can be millions, only if memory has grown."""
        # This cache would keep the rules of endpoints that are long gone.
        meanings.cache_clear()
        everything = may_take_long and sys.getallocatedblocks() > _GROWTH * self._blocks
        if everything:
            gc.unfreeze()
        gc.collect()
        gc.freeze()
        if everything:
            self._blocks = sys.getallocatedblocks()
