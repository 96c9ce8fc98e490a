# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Determines what apply would change on one node, and whether it may."""

from __future__ import annotations

from typing import Any

from .modules import Demands, NodeModules, failure_of
from .window import Window

Results = dict[str, dict[str, Any]]


def check_node(host: str, modules: NodeModules, window: Window) -> tuple[Results, dict[str, Any] | None]:
    """Return the results of the modules in check mode, and the result of a failed task if the node must not change."""
    results: Results = {}
    for name, result in modules.run(Demands(only_checks=True, refuse=window.refuse, review=window.compares_review)):
        if result.get("failed"):
            return results, failure_of(name, result)
        results[name] = result
    problem = window.node_problem(host, results)
    return results, {"failed": True, "refused": True, "msg": problem} if problem else None
