# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts last-applied configurations of version 5, which do not tell where the value of an option came from.

The values in this file describe that version, so they must not follow later changes of the code.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from .format import Content

_DEFAULTS: Content = {"layout": None, "detect_local": None, "localhost_nodeports": True, "masquerade_all": False,
                      "masquerade_bit": 14, "nodeport_addresses": []}


def last_applied(old: Content) -> Content:
    """Convert a last-applied configuration."""
    if old.get("module") != "kube_nat_chains" or not all(isinstance(old.get(key), dict) for key in ("params", "kept")):
        return old
    explicit = old["explicit"] if isinstance(old.get("explicit"), list) else ()
    return {**old, "kept": {**old["kept"], "origins": option_origins(old["params"], explicit)}}


def option_origins(params: Mapping[str, Any], explicit: Collection[str]) -> Content:
    """Return ``kept.origins``. A value that can have been a guess counts as one."""
    values = {name: params[name] for name in _DEFAULTS if name in params}
    return {"mode": params.get("mode", "iptables"), "primary": [], "has_read_cluster": False,
            "given": {name: value for name, value in values.items() if name in explicit},
            "options": {name: {"value": value, "origin": _origin(name, value)} for name, value in values.items()
                        if name not in explicit}}


def _origin(name: str, value: Any) -> str:
    if value == _DEFAULTS[name]:
        return "default"
    if name != "nodeport_addresses":
        return "last_applied"
    # Rules have only single addresses, and no limit at all.
    return "rules" if all(str(cidr).endswith(("/32", "/128", "/0")) for cidr in value) else "last_applied"
