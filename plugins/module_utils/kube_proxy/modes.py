# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The modes of kube-proxy whose rules the collection writes. IPVS mode is only audited."""

from __future__ import annotations

from typing import Any

from ..node_state.state import NodeState
from .iptables.mode import IPTABLES_MODE
from .mode import WritableMode
from .nftables.mode import NFTABLES_MODE

#: The mode that kube-proxy has if its configuration names none.
DEFAULT_MODE: WritableMode[Any] = IPTABLES_MODE
WRITABLE_MODES: dict[str, WritableMode[Any]] = {mode.name: mode for mode in (DEFAULT_MODE, NFTABLES_MODE)}


def mode_of_rules(node: NodeState) -> WritableMode[Any]:
    """Return the mode that has its table on the node; otherwise the default one."""
    return next((mode for mode in WRITABLE_MODES.values() if mode.table and mode.may_have_rules(node)), DEFAULT_MODE)


def mode_named(name: str) -> WritableMode[Any]:
    """Return the mode with this name; the default one for ``auto``, and for a mode that is not written."""
    return WRITABLE_MODES.get(name, DEFAULT_MODE)


def replaced_mode(mode: WritableMode[Any], node: NodeState) -> WritableMode[Any] | None:
    """Return the other mode, if the node may have rules of it."""
    return next((other for other in WRITABLE_MODES.values() if other is not mode and other.may_have_rules(node)), None)
