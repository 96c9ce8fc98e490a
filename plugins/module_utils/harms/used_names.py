# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Remembers which losses a plain name in ``nodenet_accept`` or ``node_accept`` has accepted.

The name can stay in the inventory for ever, and each command can come from a new checkout. So the node keeps this.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..netfilter.errors import NetfilterError
from ..state_dir import GUARD, StateDir

USED_NAMES = (GUARD, "accepted.json")


def read_used_names(request: Mapping[str, Any] | None) -> dict[str, list[str]]:
    """Return the exact names for each of ``names`` that is used. If that is unknown, all are used up."""
    if not (request and request["names"]):
        return {}
    try:
        used = (StateDir(request["state_dir"]).read_json(*USED_NAMES) or {"names": {}})["names"]
        return {name: list(used[name]) for name in request["names"] if name in used}
    except (NetfilterError, LookupError, TypeError):
        return {name: [] for name in request["names"]}


def store_used_names(state_dir: str, names: Mapping[str, Sequence[str]], keeps_others: bool = False) -> list[str]:
    """Replace the record, or add to it. Return a warning if that fails."""
    if keeps_others and not names:
        return []
    try:
        if keeps_others:
            names = {**(StateDir(state_dir).read_json(*USED_NAMES) or {}).get("names", {}), **names}
        if names:
            StateDir(state_dir).write_json({"names": names}, *USED_NAMES)
        else:
            StateDir(state_dir).remove(*USED_NAMES)
    except NetfilterError as error:
        if names:
            return [f"remove the accepted names from your variables, because they may accept later losses: {error}"]
    return []
