# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Restores a module's part of the table ``nodenet`` as soon as another program has removed or changed anything in it.

Until then, ports are open or clients reach another pod, so this cannot wait for healing.
"""

from __future__ import annotations

import math
import time
from contextlib import suppress

from ...netfilter.errors import NetfilterError
from ..lock import LockedError
from .kept_module import KeptModule
from .loop import Loop, not_updated

#: Seconds between two looks, and before the next attempt after an error.
_PERIOD, _RETRY_SECONDS = 0.25, 2.0


class TableWatch:
    """Implements :class:`EventSource`, for one module."""

    def __init__(self, loop: Loop, module: KeptModule) -> None:
        self._loop, self._module, self._part = loop, module, loop.left_parts[module.name]
        self._next_look, self._problem = -math.inf, ""

    def start(self) -> None:
        """Bring the rules up to date. The first flush then finds the code and the cluster file loaded."""
        self.step()

    def stop(self) -> None:
        """Do nothing."""

    def seconds_until_due(self) -> float:
        """Return the time until the next look. A look that could find nothing is left out, which saves a step."""
        if not self._module.configuration:
            return math.inf
        now = time.monotonic()
        with suppress(OSError):
            if now >= self._next_look and self._module.is_applied() and self._part.is_untouched():
                return _PERIOD - now % _PERIOD
        return self._next_look - now

    def step(self) -> None:
        """Restore the rules if they are not those that the last update has left."""
        if time.monotonic() < self._next_look:
            return
        error, problem = "", ""
        try:
            error = self._look()
        except LockedError:
            problem = self._problem
        except (NetfilterError, OSError) as cause:
            error = problem = not_updated(cause)
        if problem or (self._problem and self._loop.errors.get(self._module.name) == self._problem):
            self._loop.report(self._module.name, problem)
        self._problem = problem
        # All modules look at the same moments, so that the program wakes up only once for them.
        self._next_look = (time.monotonic() + (_RETRY_SECONDS if error else 0)) // _PERIOD * _PERIOD + _PERIOD

    def _look(self) -> str:
        """Return the error of the update, if one was needed and has failed."""
        if not (self._module.may_have_other_configuration() or self._is_unverified() or self._is_damaged()):
            return ""
        with self._module.locked():
            is_damaged = self._is_damaged()
            return self._module.update(is_damaged=is_damaged) if is_damaged or self._is_unverified() else ""

    def _is_unverified(self) -> bool:
        return self._module.configuration is not None and not (self._module.is_applied() and self._part.is_verified)

    def _is_damaged(self) -> bool:
        return self._module.is_applied() and self._part.is_changed()
