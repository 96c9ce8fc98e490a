# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps around a run that modules and audits share: detect the options, and complete the result."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import BackendError, NetfilterError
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
    if context.options.saves:
        try:
            if module.absent_state(IPV4).owned_sets:
                context.node.all_sets()
        except BackendError as error:
            return Detection(params, not_compared=str(error))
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
    for warning in context.node.warnings:
        warn(warning)
    if "notes" in result:
        result = {**result, "notes": [*context.node.notes, *result["notes"]]}
    return result if found.options is None else {**result, "detected": found.options}
