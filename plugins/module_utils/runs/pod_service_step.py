# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The step ``pod_service``: shows a missing ``nodenet-pods`` as a change of the host, and starts it in the write."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..agent.own_entries import needs_service
from ..agent.pod_service import follow_pods_if_needed, stays_missing
from ..netfilter.nftables.own_table import PREFIXES
from ..runtime_files import POD_UNIT
from ..state_dir import DEFAULT_PATH
from ..system.changes import SystemChanges
from ..system.system_change import UNIT
from .module_exit import WARNINGS

POD_SERVICE = "pod_service"
_Step = Mapping[str, Any]


def pod_service_result(state_dir: str, steps: Sequence[_Step], results: Mapping[str, Mapping[str, Any]],
                       is_check: bool, with_diff: bool) -> dict[str, Any]:
    """Return the result of the step. ``results``: those of the modules among the ``steps``, which come before it."""
    changes = SystemChanges(is_check)
    warnings: list[str] = []
    if _is_own_change(steps, results) and stays_missing(state_dir):
        changes.describe(f"{POD_UNIT} is started")
        changes.list_change(UNIT, POD_UNIT, "started again")
        if not is_check:
            follow_pods_if_needed(state_dir, warnings.append)
    return {**changes.result(with_diff), WARNINGS: warnings}


def _is_own_change(steps: Sequence[_Step], results: Mapping[str, Mapping[str, Any]]) -> bool:
    """Return False if the changes of the modules include the start, or remove the last entry that needs the service."""
    modules = [step for step in steps if step["module"] in PREFIXES and step["name"] in results]
    changing = [step for step in modules if results[step["name"]].get("changed")]
    if any(needs_service(step["options"]) for step in changing):
        return False
    return not changing or any(needs_service(step["options"]) for step in modules)


def follow_pods(steps: Sequence[_Step], results: Mapping[str, dict[str, Any]]) -> None:
    """Start the service for the entries that a real run has written, or has found in place."""
    # That step has started the service, or leaves this to the write.
    if results.get(POD_SERVICE, {}).get("changed"):
        return
    for step in (step for step in steps if step["module"] in PREFIXES and not step["options"].get("saves")):
        if step["name"] in results and not results[step["name"]].get("failed"):
            follow_pods_if_needed(step["options"].get("state_dir") or DEFAULT_PATH,
                                  results[step["name"]].setdefault(WARNINGS, []).append)
            return
