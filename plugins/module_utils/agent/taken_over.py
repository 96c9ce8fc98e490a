# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out with which options and objects kube-proxy has written the rules of a followed node.

The guard of a handover to the follower gets these options.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.result import RunResult
from ..reconcile.run import run
from ..reconcile.states import ModuleOptions
from ..state_dir import PENDING, StateDir
from . import last_applied
from .commit_confirm import guard
from .last_applied import Configuration, Params
from .option_changes import earlier_values


def options_before(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions], context: RunContext,
                   plans: Sequence[DataplanePlan]) -> dict[str, Any] | None:
    """Return the old values of the options that a run changes; None if they are unknown. Call this before it writes.

    With them, the rollback of a handover need not restore old endpoints.
    Rules do not show each option. So the values count only if they give the node's rules, apart from endpoints
    and from the Services that have changed since kube-proxy has ended.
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
        planned, check = _plan(module, params, detection, context)
        changes = module.review(replace(detection, params=params), check, planned.plans)["changes"]
        if changes and not _are_edits_of_services(changes, params, detection.objects):
            return None
    except (NetfilterError, ValueError):
        return None
    return old


def _are_edits_of_services(changes: Sequence[Sequence[str]], params: ModuleOptions,
                           objects: Sequence[Any] | None) -> bool:
    # Importing these at the top would make each Calico module load kube-proxy's code.
    from ..kube_proxy.arguments import ProxyParams
    from ..kube_proxy.module import cluster_for
    from ..kube_proxy.review.edited_services import are_edits_of_services
    from ..kube_proxy.review.outline import Change

    return isinstance(params, ProxyParams) and are_edits_of_services(
        list(map(Change._make, changes)), cluster_for(params, objects, []))


def has_other_objects(module: ModuleDefinition[ModuleOptions], detection: Detection[ModuleOptions], context: RunContext,
                      stored: Configuration) -> bool:
    """Return whether the rules have Services or endpoints that the run's objects lack. Missing rules do not count.

    It plans with the stored options, so that the new ones have no effect on the result.
    """
    if module.review is None or stored.params is None:
        return False
    params = replace(stored.options_for_rerun(module.options), check_mode=True)
    planned, check = _plan(module, params, detection, context)
    if not any(counts.get("removed") for counts in planned.counts.values()):
        return False
    # Importing this at the top would make each Calico module load kube-proxy's code.
    from ..kube_proxy.review.outline import Change

    review = module.review(replace(detection, params=params), check, planned.plans)
    changes = map(Change._make, review["changes"])
    return bool(review["moved"]) or any(change.is_frontend and change.sign == "-" for change in changes)


def _plan(module: ModuleDefinition[ModuleOptions], params: ModuleOptions, detection: Detection[ModuleOptions],
          context: RunContext) -> tuple[RunResult, RunContext]:
    """Plan with other options, which must have check mode, for the objects and the node of a run."""
    check = RunContext(params, module.tables, context.node)
    check.with_traffic = False
    return run(check, partial(module.build, params, detection.objects, check)), check


def note_handover(state_dir: StateDir, module: str, old: Params) -> None:
    """Tell the guard which options the rules had, so that a rollback need not restore old endpoints."""
    armed = guard.read_armed(state_dir)
    new = last_applied.read(state_dir, PENDING, module)
    if armed is None or new is None or new.params is None:
        return
    # This loads the code of all modules.
    from .commit_confirm.snapshot import note_taken_over

    note_taken_over(state_dir, new._replace(params={**new.params, **old}), guard.SNAPSHOT)
