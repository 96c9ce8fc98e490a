# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the options of the rules that a handover replaces, so that its rollback need not restore old endpoints."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.run import run
from ..reconcile.states import ModuleOptions
from .option_changes import earlier_values


def options_before(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions], context: RunContext,
                   plans: Sequence[DataplanePlan]) -> dict[str, Any] | None:
    """Return the old values of the options that a run changes; None if they are unknown. Call this before it writes.

    Rules do not show each option. So the values count only if they give the node's rules, apart from endpoints.
    """
    if not any(plans):
        return {}
    if module.review is None:
        return None
    observed = module.observed_changes(detection.params, context.node, plans)
    old = earlier_values(module.options, {name: before for name, (before, _after) in observed.items()})
    try:
        params = module.options.from_params({**detection.params.to_params(), **old, "refuse": [], "expect_plan": None},
                                            check_mode=True)
        check = RunContext(params, module.tables, context.node)
        check.with_traffic = False
        planned = run(check, partial(module.build, params, detection.objects, check))
        changes = module.review(replace(detection, params=params), check, planned.plans)["changes"]
    except (NetfilterError, ValueError):
        return None
    return None if changes else old
