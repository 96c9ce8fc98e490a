# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps around a run that modules and audits share: detect the options, and complete the result."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypeVar

from ..finding import text_of
from ..netfilter.errors import NetfilterError
from .context import RunContext
from .dataplane import PlanSummary
from .definition import Detection, EarlierRuns, ModuleDefinition, Task
from .result import RunResult
from .states import ModuleOptions

_Params = TypeVar("_Params", bound=ModuleOptions)


def detect_options(module: ModuleDefinition[_Params], params: _Params, context: RunContext, earlier: EarlierRuns,
                   objects: Sequence[Any] | None = None) -> Detection[_Params]:
    """Return the parameters with detected values. Raises ``ValueError`` and ``NetfilterError``."""
    if context.options.saves:
        params = replace(params, node_name=params.node_name or context.node.hostname())
    context.read_ahead()
    context.task = Task(module, params, earlier)
    return module.detect(params, context, earlier, objects)


def with_texts(detected: Mapping[str, Mapping[str, Any]] | None) -> dict[str, dict[str, Any]] | None:
    """Return the result ``detected``, which has the text of each source."""
    if detected is None:
        return None
    return {name: {**setting, "source": str(setting["source"])} for name, setting in detected.items()}


def result_of_run(found: Detection[ModuleOptions], context: RunContext,
                  carry_out: Callable[[], RunResult]) -> RunResult:
    """Carry out a run if there is something to compare, and add the detected options and all warnings to its result.

    If there is nothing to compare, a run that may write raises ``NetfilterError``.
    """
    context.newer = found.newer
    try:
        if not found.not_compared:
            result = carry_out()._replace(detected=with_texts(found.detected))
            context.warnings += context.node.warnings
            if result.summary:
                result = result._replace(
                    summary=result.summary._replace(notes=[*context.node.notes, *result.summary.notes]))
        elif context.options.check_mode:
            result = RunResult(PlanSummary(), timings={}, not_compared=found.not_compared)
        else:
            raise NetfilterError(text_of(found.not_compared))
    finally:
        context.warnings[:] = dict.fromkeys((*found.warnings, *context.warnings))
    return result._replace(warnings=context.warnings, is_node=found.is_node, origins=found.origins)
