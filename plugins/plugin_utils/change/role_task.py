# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the task of a module in a role, as a part of the role's review."""

from __future__ import annotations

from typing import Any

from ...module_utils.agent.last_applied import MODULE_ORDER
from ..common.module_task import run_task
from ..common.report.diff import IS_SUMMARISED
from ..common.role_defaults import ROLE_DEFAULTS
from ..common.settings import CALICO_MODULES, KUBE_PROXY, Options, Variables, is_switched_on, task_options
from .checked_ahead import CheckedAhead, assume_results
from .role_review import HostReview


def run_role_task(action: Any, variables: Variables) -> dict[str, Any]:
    """Return the result of a task. ``action``: its plugin, that of ``kube_nat_chains``."""
    module = action._task.action.rpartition(".")[2]
    review = HostReview(variables, bool(action._task.check_mode))

    def run_module(options: Options) -> dict[str, Any]:
        modules = _modules_of_role(module, variables)
        is_alone = modules == [KUBE_PROXY]

        def guess_options(name: str) -> Options:
            return review.adjust(task_options(name, {}, assume_results(
                variables.of_values({**ROLE_DEFAULTS, **variables.raw}), modules)))

        ahead = CheckedAhead(modules, guess_options)
        if not review.is_open:
            ahead.check_blanks(action, module, variables.raw)
            return dict(action.run_module(review.adjust(options), variables.raw))
        ahead.waiting = review.checked_ahead()
        _options, sent, result = ahead.check(action, module, review.adjust(options), variables.raw)
        review.record(module, sent, result, ahead.waiting)
        # A module knows only the old rules of the others, and nothing of other nodes.
        return result if is_alone else {**result, IS_SUMMARISED: True}

    with review.noting_errors(module):
        result = run_task(action._task, variables, run_module)
    result.pop(IS_SUMMARISED, None)
    # A rehearsal must not notify handlers.
    return {**result, "changed": False, "diff": []} if review.is_rehearsal else result


def _modules_of_role(module: str, variables: Variables) -> list[str]:
    """Return the modules that are switched on in the role of a task. Raises ``ValueError``."""
    if variables.get("nodenet_node_options"):
        return [name for name in MODULE_ORDER if is_switched_on(name, variables)]
    if module == KUBE_PROXY:
        return [KUBE_PROXY]
    return [name for name in CALICO_MODULES if is_switched_on(name, variables)]
