# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the holder of the announced addresses the locks and the log of this program."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from functools import partial

from ...announcements.holder import AddressHolder
from ...node_state.from_kernel import KernelState
from ...node_state.state import NodeState
from ...state_dir import StateDir
from ..lock import LockedError, lock_time, module_locked
from ..pod_entries import POD_MODULES
from .loop import Loop
from .quick_nft import QuickNft


def address_holder(loop: Loop) -> AddressHolder:
    """Return the holder, which is an :class:`EventSource` of the loop."""
    return AddressHolder(POD_MODULES, loop.changed, loop.log, partial(lock_time, loop.state_dir),
                         partial(_unless_locked, loop.state_dir))


def _unless_locked(state_dir: StateDir, module: str, write: Callable[[NodeState, str], None]) -> None:
    with suppress(LockedError), module_locked(state_dir, module):
        node = KernelState()
        node.new_nft = QuickNft
        write(node, module)
