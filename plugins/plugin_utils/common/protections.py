# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The variables that protect a change window."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.module_utils.parsing.convert_bool import BOOLEANS_FALSE


def _is_on(value: Any) -> bool:
    """Return True also for a template, whose result is unknown."""
    return bool(value) and str(value).lower() not in BOOLEANS_FALSE


#: Each variable with its default, and with a test of whether a value protects anything.
_PROTECTIONS: dict[str, tuple[Any, Callable[[Any], bool]]] = {
    "nodenet_strict": (False, _is_on), "nodenet_commit_confirm": (True, _is_on),
    "nodenet_commit_confirm_timeout": (120, bool), "nodenet_serial": ([1, "20%", "100%"], bool),
    "nodenet_max_service_loss_percent": (20, lambda percent: percent is not None),
    "nodenet_overlaps": ("fail", lambda action: action not in ("warn", "ignore", None)),
    **dict.fromkeys(("nodenet_plan", "nodenet_probes", "nodenet_probe_tasks", "nodenet_hosts", "nodenet_refuse",
                     "nodenet_service_cidrs", "nodenet_node_networks", "node_refuse", "kube_nat_refuse",
                     "calico_nat_refuse", "node_guard", "kube_nat_guard", "calico_nat_guard", "node_expect_plans",
                     "kube_nat_expect_plan", "calico_nat_expect_plans"), (None, bool))}
PROTECTING = frozenset(_PROTECTIONS)


def would_protect(name: str, value: Any, current: Any) -> bool:
    """Return whether a value would add a protection to a run in which the variable is ``current``, or None."""
    if name not in _PROTECTIONS:
        return False
    default, protects = _PROTECTIONS[name]
    current = default if current is None else current
    if isinstance(default, bool):
        return protects(value) and not protects(current)
    if name == "nodenet_max_service_loss_percent" and isinstance(value, int) and isinstance(current, int):
        return value < current
    return protects(value) and value != current
