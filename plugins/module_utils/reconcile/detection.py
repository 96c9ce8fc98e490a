# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps around a run that modules and audits share: detect the options, and complete the result."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.saved_files import sets_file
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import PlanSummary
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import (
    Detection,
    EarlierRuns,
    ModuleDefinition,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile import module_result
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.timings import PhaseTimer

Warn = Callable[[str], None]


def detect_options(module: ModuleDefinition, params: dict[str, Any], context: RunContext, earlier: EarlierRuns,
                   objects: Sequence[Any] | None = None) -> Detection:
    """Return the parameters with detected values. Raises ``ValueError`` and ``NetfilterError``."""
    saves = context.options.saves
    if saves:
        if module.absent_state(IPV4).owned_sets and not os.path.exists(sets_file(saves)):
            return Detection(params, not_compared=f"{sets_file(saves)} does not exist. Save the output of ipset save "
                                                  "there, as root on the node")
        params = {**params, "node_name": params.get("node_name") or context.node.hostname()}
    context.read_ahead()
    return module.detect(params, context, earlier, objects)


def result_of_run(found: Detection, context: RunContext, warn: Warn,
                  carry_out: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """Carry out a run if there is something to compare, and add what was detected to its result.

    If there is nothing to compare, a run that may write raises ``NetfilterError``.
    """
    for warning in found.warnings:
        warn(warning)
    if found.not_compared:
        if not context.options.check_mode:
            raise NetfilterError(found.not_compared)
        return {**module_result(PlanSummary(), (), (), 0, PhaseTimer()), "not_compared": found.not_compared}
    result = carry_out()
    if "notes" in result:
        result = {**result, "notes": [*context.node.notes, *result["notes"]]}
    return result if found.options is None else {**result, "detected": found.options}
