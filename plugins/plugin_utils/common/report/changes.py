# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes the changes of one module in a few words."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .groups import ModuleResult

_SIGNS = {"+": "added", "~": "changed", "-": "removed"}


def format_changes(module: ModuleResult) -> str:
    """Return the number of added, changed and removed objects, such as ``chains +4 ~2, rules +9 -1``."""
    parts = []
    for name, counts in module.counts.items():
        signs = [f"{sign}{counts[change]}" for sign, change in _SIGNS.items() if counts.get(change)]
        if signs:
            parts.append(f"{name} {' '.join(signs)}")
    if not parts and "changes" in module.review and module.plan_sha256:
        parts.append("only endpoints")
    if module.configuration_changed:
        parts.append("configuration")
    return ", ".join(parts) or "changes"


def format_options(changes: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return the options that change, such as ``mode nftables → iptables``."""
    return [f"{change['name']} {format_value(change['before'])} → {format_value(change['after'])}"
            for change in changes]


def format_value(value: Any) -> str:
    """Return the value of an option as an inventory has it, without empty keys."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {format_value(item)}" for key, item in sorted(value.items()) if item) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(format_value, value))}]"
    if isinstance(value, bool):
        return str(value).lower()
    return "not set" if value in (None, "") else str(value)
