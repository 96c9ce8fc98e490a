# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a module under the lock and the guard of a node, and store what the node keeps of the run."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from functools import partial

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.saved_files import sets_file
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.node import last_applied
from ansible_collections.metal.nodenet.plugins.module_utils.node.commit_confirm import guard
from ansible_collections.metal.nodenet.plugins.module_utils.node.commit_confirm.confirm import finish_confirmation
from ansible_collections.metal.nodenet.plugins.module_utils.node.earlier_runs import read_earlier_runs, record_run
from ansible_collections.metal.nodenet.plugins.module_utils.node.healing.markers import find_markers
from ansible_collections.metal.nodenet.plugins.module_utils.node.installed_agent import (
    check_agent,
    reads_current_formats,
)
from ansible_collections.metal.nodenet.plugins.module_utils.node.last_applied import Configuration, Params
from ansible_collections.metal.nodenet.plugins.module_utils.node.lock import locked
from ansible_collections.metal.nodenet.plugins.module_utils.node.result_cache import ResultCache, is_cacheable
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.failure import ReconcileError
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.flow_cleanup import is_interrupted
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile import module_result
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.rules_reader import RulesReader, open_reader
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.run import RunResult, render, run
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.run_plan import PlanSummary
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import (
    Detection,
    EarlierRuns,
    ModuleDefinition,
    ReadRules,
    RunOptions,
    StateProvider,
    TableProvider,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.timings import PhaseTimer
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import StateDir
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import StateError


def run_session(module: ModuleDefinition, params: Params, options: RunOptions, warn: Callable[[str], None]) -> Params:
    """Run a module and return its result. Raises ``StateError``, and what ``run`` raises."""
    if options.state == "rendered":
        found = _detect(module, params, list, EarlierRuns(), warn)
        return _with_options(render(options, partial(module.build, found.params, found.objects), warn), found)
    if options.state == "gathered":
        with open_reader(module, params, options) as reader:
            return run(options, reader, partial(module.build, params, None), warn).result
    if options.saves:
        return _compare_saved(module, params, options, options.saves, warn)
    state_dir = StateDir(options.state_dir)
    if options.guard is not None:
        guard.check_run_id(options.guard)
    with _lock(state_dir, options, module.name):
        if not options.check_mode:
            finish_confirmation(state_dir)
        earlier = read_earlier_runs(state_dir, module.name, options.guard is not None)
        with open_reader(module, params, options) as reader:
            found = _detect(module, params, reader.rules, earlier, warn)
            if found.not_compared:
                return _not_compared(found, options)
            result = _with_options(_run(module, found, state_dir, options, reader, warn), found)
            return {**result, "notes": [*reader.notes, *result["notes"]]}


def _compare_saved(module: ModuleDefinition, params: Params, options: RunOptions, saves: str,
                   warn: Callable[[str], None]) -> Params:
    """Compare the saved rules of another machine. Nothing else is read from this machine, and nothing is stored."""
    if module.absent_state(IPV4).owned_sets and not os.path.exists(sets_file(saves)):
        reason = f"{sets_file(saves)} does not exist. Save the output of ipset save there, as root on the node"
        return _not_compared(Detection(params, not_compared=reason), options)
    # The files have the name of the node.
    params = {**params, "node_name": params.get("node_name") or os.path.basename(saves)}
    with open_reader(module, params, options) as reader:
        found = _detect(module, params, reader.rules, EarlierRuns(), warn)
        if found.not_compared:
            return _not_compared(found, options)

        def build() -> StateProvider:
            # The programs and flows of this machine are not those of the node.
            provider = module.build(found.params, found.objects)
            if isinstance(provider, TableProvider):
                raise NetfilterError("mode: saved rules can only be compared in iptables mode")
            return provider._replace(other_programs=lambda: (), stale_flows=lambda _current, _desired: [])

        return _with_options(run(options, reader, build, warn).result, found)


def _detect(module: ModuleDefinition, params: Params, rules: ReadRules, earlier: EarlierRuns,
            warn: Callable[[str], None]) -> Detection:
    found = module.detect(params, rules, earlier)
    for warning in found.warnings:
        warn(warning)
    return found


def _not_compared(found: Detection, options: RunOptions) -> Params:
    """Return a result without changes in check mode. Otherwise raise ``NetfilterError``."""
    if not options.check_mode:
        raise NetfilterError(found.not_compared)
    return {**module_result(PlanSummary(), (), (), 0, PhaseTimer()), "not_compared": found.not_compared}


def _with_options(result: Params, found: Detection) -> Params:
    return result if found.options is None else {**result, "detected": found.options}


def _run(module: ModuleDefinition, found: Detection, state_dir: StateDir, options: RunOptions, reader: RulesReader,
         warn: Callable[[str], None]) -> Params:
    configuration = Configuration.from_params(module.name, found.params, found.explicit)

    def before_write() -> None:
        state_dir.check_versions()
        if options.remember:
            check_agent(state_dir)
        if options.guard is not None and found.params.get("mode") == "nftables":
            _check_guard_covers_nftables(state_dir)
        guard.begin_write(state_dir, options.guard, module.name)

    cache, cached = None, None
    if module.facts is not None and is_cacheable(state_dir, configuration):
        cache = ResultCache(state_dir, configuration, module.facts(found.params))
        # A configuration that is not stored yet needs markers, and an interrupted run has left stale flows.
        stored = not options.remember or last_applied.is_stored(state_dir, configuration, options.guard is not None)
        if stored and not is_interrupted():
            cached = cache.read()
    if found.read_tables and not cached:
        reader.read_tables(found.read_tables)
    done = run(options, reader, partial(module.build, found.params, found.objects), warn, before_write, cached)
    if cache and not (options.check_mode and done.result["changed"]):
        cache.write(done)
    if not options.check_mode:
        record_run(module.name, found)
    if not options.remember:
        return done.result
    remembered = _store(state_dir, configuration, options, done, before_write)
    return {**done.result, "remembered": remembered, "changed": done.result["changed"] or remembered}


def _check_guard_covers_nftables(state_dir: StateDir) -> None:
    """Raise ``StateError`` if the guard is of a release that cannot roll back tables of nftables."""
    armed = guard.read_armed(state_dir)
    if armed and not reads_current_formats(armed.agent) and not (
            state_dir.read_json(*guard.SNAPSHOT) or {}).get("nftables"):
        raise StateError(f"guard: an older release armed the guard of run {armed.run_id}, and cannot roll back mode "
                         "nftables. Confirm that run or roll it back, then arm a new guard.")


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
            configuration = configuration._replace(markers=find_markers(done))
            last_applied.store(state_dir, configuration, options.guard is not None, cluster_file)
        return True
    except NetfilterError as error:
        if options.check_mode or not done.result["changed"]:
            raise
        raise ReconcileError("the rules were changed and stay, but the node could not store its last-applied "
                             f"configuration: {error}", {"changed": True, "rolled_back": False}) from None
