# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a module under the lock and the guard of a node, and store what the node keeps of the run."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial

from ..felix.names import TABLE as CALICO_TABLE
from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.detection import detect_options, result_of_run
from ..reconcile.failure import ReconcileError
from ..reconcile.flow_cleanup import is_interrupted
from ..reconcile.result import RunResult
from ..reconcile.run import run
from ..reconcile.states import ModuleOptions, RunOptions
from ..state_dir import StateDir
from ..stored.format import StateError
from ..stored.formats import LAST_APPLIED
from . import last_applied
from .commit_confirm import guard
from .commit_confirm.confirm import finish_confirmation
from .contradictions import contradictions
from .earlier_runs import last_configuration, read_earlier_runs, record_run
from .healing.markers import find_markers
from .installed_agent import check_agent, formats_of, reads_current_formats
from .last_applied import Configuration
from .lock import locked
from .option_changes import option_changes
from .result_cache import ResultCache, is_cacheable


def run_session(module: ModuleDefinition[ModuleOptions], params: ModuleOptions, context: RunContext) -> RunResult:
    """Run a module. Raises ``StateError``, and what ``run`` raises."""
    options = context.options
    if options.state in ("rendered", "gathered") or options.saves:
        found = detect_options(module, params, context, EarlierRuns())
        build = partial(module.build, found.params, found.objects, context)
        return result_of_run(found, context, partial(run, context, build))
    state_dir = StateDir(options.state_dir)
    if options.guard is not None:
        guard.check_run_id(options.guard)
    with _lock(state_dir, options, module.name):
        if not options.check_mode:
            finish_confirmation(state_dir)
        earlier = read_earlier_runs(state_dir, module.name, options.guard is not None)
        found = detect_options(module, params, context, earlier)
        return result_of_run(found, context, partial(_run, module, found, state_dir, context))


def _run(module: ModuleDefinition[ModuleOptions], found: Detection[ModuleOptions], state_dir: StateDir,
         context: RunContext) -> RunResult:
    options = context.options
    configuration = Configuration.of(module.name, found.params, found.explicit)
    stored = last_configuration(state_dir, module.name, options.guard is not None)

    def before_write() -> None:
        state_dir.check_versions()
        if options.remember:
            check_agent(state_dir)
        if options.guard is not None:
            _check_guard_can_roll_back(state_dir, module, found, context)
        guard.begin_write(state_dir, options.guard, module.name)

    cache, cached = None, None
    if module.facts is not None and found.newer is None and is_cacheable(state_dir, configuration):
        cache = ResultCache(state_dir, configuration, module.facts(found.params, context.node))
        # A configuration that is not stored yet needs markers, and an interrupted run has left stale flows.
        must_store = options.remember and not last_applied.is_stored(state_dir, configuration,
                                                                     options.guard is not None)
        if not must_store and not is_interrupted():
            cached = cache.read(context, stored.kept if options.remember else None)
    # The plan for a shared table decides how much of it is read.
    if found.table and not cached and module.absent_part is None:
        context.read_ahead(found.table)
    done = cached or run(context, partial(module.build, found.params, found.objects, context), before_write)
    if done.plans and options.state == "present":
        configuration = configuration._replace(kept=module.kept(found.params, done.plans[0]))
    if cache and not (options.check_mode and done.changed):
        cache.write(done, context.warnings, configuration.kept)
    if not options.check_mode:
        record_run(module.name, found)
    elif module.review and found.params.review:
        done = done._replace(review=module.review(found, context, done.plans))
    if options.state == "present":
        configuration = configuration._replace(markers=find_markers(done))
    if options.check_mode and options.state == "present":
        # Runs that store no configuration may have changed the rules since the last one was stored.
        replaced = stored if options.remember else Configuration(module.name, None)
        changes = option_changes(replaced, configuration,
                                 module.observed_changes(found.params, context.node, done.plans))
        done = done._replace(option_changes=changes or None)
    context.warnings += contradictions(module, found, context, stored, configuration,
                                       bool(done.summary and done.summary.changed))
    if not options.remember:
        return done
    if options.state == "absent" and options.families:
        configuration = stored.without_families(options.families)
    return done._replace(remembered=_store(state_dir, configuration, options, done, before_write))


def _check_guard_can_roll_back(state_dir: StateDir, module: ModuleDefinition[ModuleOptions],
                               found: Detection[ModuleOptions], context: RunContext) -> None:
    """Raise ``StateError`` if the guard could not undo this run."""
    armed = guard.read_armed(state_dir)
    if armed is None:
        return

    def lacks(key: str) -> bool:
        return not (state_dir.read_json(*guard.SNAPSHOT) or {}).get(key)

    older = f"an older release armed the guard of run {armed.run_id}"
    if module.absent_part and (found.table or CALICO_TABLE in context.node.table_names()) and lacks("calico"):
        problem = (f"the guard of run {armed.run_id} cannot roll back the tables {CALICO_TABLE}, because an older "
                   "release armed it, or nft could not read them")
    elif found.table and not reads_current_formats(armed.agent) and lacks("nftables"):
        problem = f"{older}, and cannot roll back mode nftables"
    elif context.options.remember and 0 < formats_of(armed.agent).get(LAST_APPLIED.name, 0) < LAST_APPLIED.version:
        problem = f"{older}, and would not roll back after this release has stored a configuration"
    else:
        return
    raise StateError(f"guard: {problem}. Confirm that run or roll it back, then arm a new guard.")


def _lock(state_dir: StateDir, options: RunOptions, module: str) -> contextlib.AbstractContextManager[None]:
    """Lock the state directory, unless nothing is written. Without the directory, the node has no guard or agent."""
    if options.check_mode or not (options.remember or options.guard is not None or state_dir.exists()):
        return contextlib.nullcontext()
    return locked(state_dir, f"module {module}")


def _store(state_dir: StateDir, configuration: Configuration, options: RunOptions, done: RunResult,
           before_write: Callable[[], None]) -> bool:
    """Store the last-applied configuration, except in check mode. Return True if it differs from the stored one."""
    try:
        configuration, cluster_file = last_applied.refer_to_copy(state_dir, configuration)
        if last_applied.is_stored(state_dir, configuration, options.guard is not None):
            return False
        if not options.check_mode:
            before_write()
            last_applied.store(state_dir, configuration, options.guard is not None, cluster_file)
        return True
    except NetfilterError as error:
        if options.check_mode or not done.changed:
            raise
        raise ReconcileError("the rules were changed and stay, but the node could not store its last-applied "
                             f"configuration: {error}", {"changed": True, "rolled_back": False}) from None
