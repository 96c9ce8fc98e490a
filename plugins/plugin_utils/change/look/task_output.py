# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns the results of the steps into the result of one task: whether it has changed something, diffs and warnings."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.agent.last_applied import MODULE_ORDER
from ...common.node.role_task import warnings_of
from ...common.report.diff import with_explained_diff
from ...common.report.results import without_index
from ...common.variables.settings import KUBE_PROXY

#: The step of the package manager.
PACKAGES = "packages"


def task_result(host: str, results: Mapping[str, Mapping[str, Any]], is_summarised: bool = False) -> dict[str, Any]:
    """Return the result of a task that has run these steps. ``is_summarised``: a summary has the modules' warnings."""
    modules = {step: without_index(result) for step, result in results.items() if step in MODULE_ORDER}
    diffs: list[Any] = []
    warnings: list[str] = []
    for step, result in results.items():
        if step in modules:
            # A module knows only the old rules of the others, and nothing of other nodes.
            result = with_explained_diff(modules[step], is_summarised=list(modules) != [KUBE_PROXY])
            warnings += [] if is_summarised else result.get("warnings") or []
        else:
            warnings += warnings_of(result, host)
        if result.get("changed"):
            diffs += _diffs_in(result)
    shown = {name: {key: value for key, value in result.items() if key not in ("diff", "warnings")}
             for name, result in modules.items()}
    return {"changed": any(result.get("changed") for result in results.values()),
            **{key: value for key, value in (("diff", diffs), ("warnings", warnings), ("modules", shown)) if value}}


def _diffs_in(result: Mapping[str, Any]) -> list[Any]:
    diff = result.get("diff") or []
    return diff if isinstance(diff, list) else [diff]
