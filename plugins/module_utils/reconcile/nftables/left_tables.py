# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keep the tables that a run has left valid for the next run, while other programs change other tables."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack, suppress

from ...netfilter.kernel.busy.changes import ChangeMonitor
from ...netfilter.nftables.model import NftTable
from ...node_state.from_kernel import KernelState

#: Nobody reads the notifications between two runs. If they need more room, the next run reads the table.
_BUFFER_BYTES = 1 << 20


class LeftTables:
    """The tables that a run has left. The kernel's notifications tell whether somebody changes them."""

    def __init__(self) -> None:
        self._sockets = ExitStack()
        self._watched: list[tuple[str, str, NftTable | None, ChangeMonitor]] = []

    def watch(self, tables: Sequence[tuple[str, str, NftTable | None]], generation: int) -> None:
        """Start to watch tables, given as family, name and the content that they have in this generation."""
        with suppress(OSError):
            for family, name, table in tables:
                monitor = self._sockets.enter_context(ChangeMonitor(family, name, _BUFFER_BYTES))
                if monitor.generation == generation:
                    self._watched.append((family, name, table, monitor))

    def hand_over(self, node: KernelState | None) -> None:
        """Tell the state of the next run which tables are unchanged, and stop watching."""
        watched, self._watched = self._watched, []
        with self._sockets, suppress(OSError):
            for family, name, table, monitor in watched:
                if node is not None and not monitor.take():
                    node.assume_table(family, name, table, monitor.generation)
