# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Restores the rules of ``ingress_filter`` as soon as another program has removed or changed them.

The ports are open until then, so this cannot wait for healing. It asks the kernel for the number of its transactions,
and subscribes to none: with a subscriber, the kernel would describe each rule that kube-proxy writes.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.netlink import nft_generation
from ...netfilter.kernel.nft import read_handles
from ...netfilter.kernel.repetition import renew_limit
from ...netfilter.nftables.own_table import INGRESS, INGRESS_MODULE, TABLE
from ..healing.markers import own_table_faults
from ..last_applied import Configuration
from ..lock import LockedError, lock_time, locked
from ..pod_entries import filter_configuration
from .loop import Loop
from .resources import Objects
from .systemd import notify

#: Seconds between two looks, and before the next attempt after an error.
_PERIOD, _RETRY_SECONDS = 0.25, 2.0


class FilterWatch:
    """Implements :class:`EventSource`."""

    def __init__(self, loop: Loop, objects_of: Callable[[Configuration], Objects | None]) -> None:
        """``objects_of``: returns the objects of a module's rules; None for those of its cluster file."""
        self._loop, self._objects_of = loop, objects_of
        self._configuration: Configuration | None = None
        self._lock_time, self._generation, self._next_look = -1, -1, -math.inf
        #: The handles of the rules when they were known to be right.
        self._handles: object = None
        self._error = ""

    def start(self) -> None:
        """Bring the rules up to date."""
        self.step()

    def stop(self) -> None:
        """Do nothing."""

    def seconds_until_due(self) -> float:
        """Return the time until the next look."""
        return self._next_look - time.monotonic() if self._configuration else math.inf

    def step(self) -> None:
        """Restore the rules if nftables has changed, and they are not the same."""
        if time.monotonic() < self._next_look:
            return
        try:
            error = self._look()
        except LockedError:
            error, self._lock_time = "", -1
        except (NetfilterError, OSError) as problem:
            # The other sources report a damaged state directory.
            error, self._lock_time = f"NOT watched: {problem}" if self._configuration else "", -1
        if error != self._error:
            self._error = error
            self._loop.report(INGRESS_MODULE, error)
        self._next_look = time.monotonic() + (_RETRY_SECONDS if error else _PERIOD)

    def _look(self) -> str:
        """Return the error of the update, if one was needed and has failed."""
        state_dir = self._loop.state_dir
        if state_dir.is_empty():
            self._configuration = None
            return ""
        if self._lock_time == lock_time(state_dir) and not self._is_damaged():
            return ""
        # Only the end of a run shows its configuration.
        with locked(state_dir, None, while_waiting=self._while_waiting):
            self._lock_time, configuration = lock_time(state_dir), filter_configuration(state_dir)
            if configuration != self._configuration:
                # This causes an update, so that the first flush finds the code and the cluster file loaded.
                self._configuration, self._handles = configuration, None
            self._generation = -1
            if self._configuration is None or not self._is_damaged():
                return ""
            renew_limit()
            error = self._loop.update(self._configuration, self._objects_of(self._configuration), compare=True)[1]
            self._handles = None if error else self._read_handles()
            return error

    def _is_damaged(self) -> bool:
        """Return whether the rules may not be those of the configuration."""
        if self._configuration is None or (generation := nft_generation()) == self._generation:
            return False
        if self._handles != self._read_handles() or own_table_faults(self._configuration):
            return True
        self._generation = generation
        return False

    def _read_handles(self) -> object:
        """Those of the table and its rules. Other modules change the number of its objects."""
        found = (read_handles(family, TABLE, [INGRESS]) for family in ("ip", "ip6"))
        return [handles and (handles.table, handles.rules) for handles in found]

    def _while_waiting(self) -> None:
        notify("WATCHDOG=1")
        self._loop.give_up_if_stopped()
