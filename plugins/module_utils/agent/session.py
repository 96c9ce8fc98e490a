# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a module under the lock and the guard of a node, and store what the node keeps of the run."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from ..cluster.input import cluster_objects
from ..cluster.versions import older_warning
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import describe
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..reconcile.context import RunContext, WriteNeeded
from ..reconcile.dataplane import Dataplane, DataplanePlan, PlanSummary
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition, PlanCheck
from ..reconcile.detection import detect_options, result_of_run
from ..reconcile.flow_cleanup import is_interrupted
from ..reconcile.owner import Owner, owner_of, processes_of
from ..reconcile.result import RunResult
from ..reconcile.run import run
from ..reconcile.states import ModuleOptions, RunOptions
from ..state_dir import StateDir
from ..stored.format import StateError
from . import last_applied
from .checked_edits import CheckedEdits
from .commit_confirm import guard, runs, writes
from .commit_confirm.confirm import finish_confirmation
from .contradictions import check_left_out_families
from .earlier_runs import last_configuration, read_earlier_runs, record_run
from .entry_records import record_entries
from .followed_input import (
    FollowedInput,
    followed_input,
    input_for_check,
    may_be_followed,
    wait_for_follower,
    with_stored_cluster,
)
from .healing.place_recorder import PlaceRecorder
from .installed_agent import check_agent
from .last_applied import Configuration, Params
from .last_input import objects_of, other_readable_params, record_input
from .last_versions import last_stamp, older_on_node, record_stamp, source_of_entries
from .lock import end_quiet, keep_only, locked
from .look_hashes import with_hashes
from .lost_values import BlankJudge
from .opened_filter import is_opened, note_closed
from .pod_entries import (
    POD_MODULES,
    between_pod_updates,
    is_watched,
    keep_until_reboot,
    read_rules_with_pods,
    read_unstored,
    record_pods,
    unfollowed_warnings,
    write_unstored,
)
from .result_cache import ResultCache, is_cacheable
from .role_entries import record_role_note, role_entries
from .taken_over import has_other_objects, note_handover, options_before
from .unread_objects import differs_only_in_unread_objects


def run_session(module: ModuleDefinition[ModuleOptions], params: ModuleOptions, context: RunContext) -> RunResult:
    """Run a module. Raises ``StateError``, and what ``run`` raises."""
    options = context.options
    if options.state in ("rendered", "gathered") or options.saves:
        found = detect_options(module, params, context, EarlierRuns())
        context = context.with_options(found.run_options)
        build = partial(module.build, found.params, found.objects, context)
        return result_of_run(found, context, partial(run, context, build))
    state_dir = StateDir(options.state_dir)
    if options.guard is not None:
        guard.check_run_id(options.guard)
    followed, has_follower = FollowedInput(), may_be_followed(params)
    lock: Callable[[], contextlib.AbstractContextManager[object]] = partial(_lock, state_dir, options, module.name)
    if module.name in POD_MODULES and options.check_mode:
        read_rules_with_pods(state_dir, context.node)
    elif module.name in POD_MODULES:
        lock = partial(between_pod_updates, context.node, lock)
    if has_follower and options.check_mode:
        followed = input_for_check(state_dir, module.name, context.node, params.cluster_read_at)
    elif has_follower:
        wait_for_follower(state_dir, module.name)
    with lock():
        if not options.check_mode:
            finish_confirmation(state_dir)
            keep_only([module.name])
        if has_follower and not options.check_mode:
            followed = followed_input(state_dir, module.name, params.cluster_read_at)
        earlier = read_earlier_runs(state_dir, module.name, options.guard is not None)
        with writes.keeping_notes(state_dir, module.name):
            return _Session(module, params, earlier, state_dir, context, followed).run()


def _lock(state_dir: StateDir, options: RunOptions, module: str) -> contextlib.AbstractContextManager[object]:
    """Lock the state directory, unless nothing is written. Without the directory, the node has no guard or agent."""
    if options.check_mode or not (options.remember or options.guard is not None or state_dir.exists()):
        return contextlib.nullcontext()
    # Without a stored configuration, a run can change what the services keep although it writes no rules.
    return locked(state_dir, f"module {module}", is_quiet=options.remember)


class _Session:
    """One run on a node. The caller holds the lock."""

    def __init__(self, module: ModuleDefinition[ModuleOptions], task: ModuleOptions, earlier: EarlierRuns,
                 state_dir: StateDir, context: RunContext, followed: FollowedInput) -> None:
        self._stored = last_configuration(state_dir, module.name, task.guard is not None)
        #: The configuration that the rules belong to, also if no task has stored it.
        self._in_force = self._stored
        if self._stored.params is None:
            self._in_force = read_unstored(state_dir, module.name)
        warnings = [followed.warning] if followed.warning else []
        self._followed = followed
        is_healed = self._stored.params is not None or task.remember
        self._places = PlaceRecorder() if is_healed and not (task.check_mode or module.has_services) else None
        #: None unless the run has the objects of the follower.
        self._followed_objects = followed.merged(task, warnings)
        context.warnings += warnings
        if self._followed_objects is not None:
            task = with_stored_cluster(task, self._stored, state_dir)
        detection = detect_options(module, task, context, earlier, self._followed_objects)
        self._task, self._earlier = task, earlier
        of_role = role_entries(task, detection, self._stored, context.has_verdict)
        context.taken_from_role = of_role.taken
        self._module, self._detection, self._state_dir = module, detection, state_dir
        self._context = context.with_options(detection.run_options)
        self._params, self._options = detection.params, self._context.options
        self._is_guarded = self._options.guard is not None
        #: What the node will store. The steps add what they learn from the rules.
        self._configuration = Configuration.of(module.name, detection.params, detection.explicit)._replace(
            generation=self._stored.generation, role_note=of_role.note)
        #: Whether the run has another last-applied configuration. None until ``_commit`` has run.
        self._remembered: bool | None = None
        #: The result of the module's ``input_check``. None until ``_build`` has run.
        self._plan_check: PlanCheck | None = None
        self._changes_rules = False
        #: Whether the node keeps an older cluster file, because that gives the same rules.
        self._keeps_cluster = False
        #: In a handover to the follower: the old values of the changed options, if they are known.
        self._options_before: Params | None = None
        #: The fields of the result with these names.
        self._older_objects: dict[str, str] = {}
        self._last_stamp: tuple[str, str] | None = None

    def run(self) -> RunResult:
        """Compare or write the rules, and store what later runs need."""
        result = result_of_run(replace(self._detection, objects=None), self._context, self._carry_out)
        return result._replace(is_followed=self._followed_objects is not None, older_objects=self._older_objects,
                               last_stamp=self._last_stamp)

    def _carry_out(self) -> RunResult:
        if self._detection.unknown:
            raise NetfilterError(self._detection.unknown)
        if self._task.blanks:
            BlankJudge(self._module, self._task, self._earlier, self._detection, self._context,
                       self._followed_objects).judge(self._stored)
        about_families = check_left_out_families(self._module, self._detection, self._context, self._stored,
                                                 self._configuration)
        options, cache = self._options, self._cache()
        result = self._left_by_removal() or self._cached_result(cache) or self._reconcile()
        if self._remembered is None:
            self._commit(result)
        if cache and not result.left_to and not (options.check_mode and result.changed):
            cache.write(result, self._context.warnings, self._configuration.kept)
        # The next run must not get these warnings from the cache.
        self._context.warnings += [*about_families,
                                   *unfollowed_warnings(self._state_dir, self._configuration, self._context.node)]
        if self._older_objects:
            self._context.warnings.append(older_warning(self._older_objects))
        return self._for_controller(result)

    def _for_controller(self, result: RunResult) -> RunResult:
        options = self._options
        if options.check_mode:
            result = self._of_check(self._with_review(result))
        elif not self._context.may_write:
            self._context.after_look()
            # The look of a pinned run has found no change. Its result is compared with the plan.
            result = self._with_review(result)
        if not self._context.may_write:
            result = with_hashes(result, self._module, self._followed_detection(), self._context, self._in_force,
                                 is_followed=self._followed_objects is not None)
        return result._replace(remembered=self._remembered) if options.remember or self._remembered else result

    def _of_check(self, result: RunResult) -> RunResult:
        if self._options.state != "present":
            return result._replace(removes_all=self._task.exclusive and (result.changed or not result.left_to))
        edits = CheckedEdits(self._module, self._task, self._detection, self._stored, self._configuration)
        result = edits.with_option_changes(result, self._context)
        # The follower has its own Nodes.
        return edits.with_left_nodes(result) if self._followed_objects is None else result

    def _owner(self) -> Owner:
        return owner_of(processes_of(self._module.name, self._context.node), self._options.takeover, self._state_dir)

    def _left_by_removal(self) -> RunResult | None:
        """Return the result of a removal that leaves the rules of a running program to it; None for any other run."""
        if self._options.state != "absent" or not (owner := self._owner()).is_program:
            return None
        # This loads the code of all modules.
        from .left_backends import other_place_warnings, own_rules_to_remove

        own_rules = own_rules_to_remove(self._params, self._context)
        if not (own_rules or self._options.leave_to_owner):
            return None
        self._context.warnings += [f"{describe(owner.programs)}, so its rules are left to it.",
                                   *other_place_warnings(self._stored, self._context, owner.programs[0].name)]
        result = RunResult(PlanSummary(), timings=self._context.timer.timings)
        if own_rules:
            result = run(self._context, lambda: own_rules, self._before_plan, self._commit, self._check_plans)
        return result._replace(left_to=owner.programs[0].name)

    def _cache(self) -> ResultCache | None:
        facts = self._module.facts if self._followed_objects is None else None
        if facts is None or self._detection.newer is not None or not is_cacheable(self._state_dir, self._configuration):
            return None
        return ResultCache(self._state_dir, self._configuration, facts(self._params, self._context.node))

    def _cached_result(self, cache: ResultCache | None) -> RunResult | None:
        if cache is None:
            return None
        remember = self._options.remember
        # A configuration that is not stored yet needs markers, and an interrupted run has left stale flows.
        must_store = remember and not last_applied.is_stored(self._state_dir, self._configuration, self._is_guarded)
        if must_store or is_interrupted():
            return None
        return cache.read(self._context, self._stored.kept if remember else None)

    def _reconcile(self) -> RunResult:
        # The plan for a shared table decides how much of it is read.
        if self._detection.table and self._module.absent_part is None:
            self._context.read_ahead(self._detection.table)
        return run(self._context, self._build, self._before_plan, self._commit, self._check_plans,
                   self._leaves_rules_to_proxy)

    def _leaves_rules_to_proxy(self, plans: Sequence[DataplanePlan]) -> bool:
        """Return whether the run only stores options for the follower, because kube-proxy has their rules.

        Both get each change of endpoints at a slightly different time, so these do not count.
        """
        review, options = self._module.review, self._options
        if self._followed_objects is None or review is None or not options.remember or not self._owner().is_program:
            return False
        if any(plans) and review(self._followed_detection(), self._context, plans)["changes"]:
            return False
        if self._is_guarded and self._stored.params is None:
            self._options_before = {}
        return True

    def _build(self) -> Dataplane:
        if self._followed_objects is not None:
            return self._module.build(self._params, self._detection.objects or self._followed_objects, self._context)
        objects = self._detection.objects
        if self._module.input_check:
            warnings: list[str] = []
            objects = cluster_objects(self._params, objects, warnings)
            self._context.warnings += warnings
            self._plan_check = self._module.input_check(self._params, objects, self._context,
                                                        partial(other_readable_params, self._task, self._stored))
        if self._module.has_services and not self._params.review:
            # Services take much memory, which the rules can use again. A rare later step reads the file once more.
            self._detection = replace(self._detection, objects=None)
        return self._module.build(self._params, objects, self._context)

    def _check_plans(self, plans: Sequence[DataplanePlan]) -> None:
        self._changes_rules = any(plans)
        if self._followed.refusal and any(plans) and (self._followed.is_unsaved or has_other_objects(
                self._module, self._followed_detection(), self._context, self._stored)):
            raise StateError(self._followed.refusal)
        if self._plan_check:
            self._plan_check(plans)
        is_handover = self._is_guarded and self._followed_objects is not None and self._stored.params is None
        if is_handover and not self._options.check_mode:
            self._options_before = options_before(self._module, self._followed_detection(), self._context, plans)

    def _followed_detection(self) -> Detection[ModuleOptions]:
        return replace(self._detection, objects=self._detection.objects or self._followed_objects)

    def _before_plan(self) -> None:
        """Prepare to carry out a plan. Without changes of rules, it only deletes flows."""
        self._before_write(runs.RULES if self._changes_rules else runs.OBJECTS)

    def _before_write(self, kind: str) -> None:
        """Raise ``StateError`` if this run must not change the node. Otherwise note what it writes."""
        if not self._context.may_write:
            raise WriteNeeded
        end_quiet()
        if self._task.expect_followed not in (None, self._followed_objects is not None):
            judged = "nodenet-follow" if self._task.expect_followed else "the controller"
            raise StateError(f"the changes were judged with the objects of {judged}, which the run would no longer "
                             "use. Nothing was written. Run it again")
        self._state_dir.check_versions()
        if self._options.remember or is_watched(self._configuration):
            check_agent(self._state_dir)
        if self._is_guarded:
            writes.check_guard_can_roll_back(self._state_dir, self._module, self._detection, self._context)
        writes.begin_write(self._state_dir, self._options.guard, writes.ModuleWrite(
            self._module.name, kind, not self._in_force.has_same_options(self._configuration), self._options.takeover,
            self._params.beside_felix))

    def _with_review(self, result: RunResult) -> RunResult:
        # The rules of a followed node have the endpoints that the run has.
        if self._module.review and self._params.review and self._followed_objects is None:
            return result._replace(review=self._module.review(self._detection, self._context, result.plans))
        return result

    def _compare_versions(self, result: RunResult) -> None:
        """Look for older objects in a run that changes rules, before it replaces the records of the last run."""
        if self._followed_objects is not None or not (result.summary and result.summary.changed):
            return
        if not (self._task.cluster_sha256 and source_of_entries(self._module.name, objects_of(self._task))["cluster"]):
            self._older_objects = older_on_node(self._task, self._stored)
        elif self._task.cluster_versions and (stamp := last_stamp(self._task, self._stored)):
            self._last_stamp = self._module.name, stamp

    def _commit(self, result: RunResult) -> None:
        """Store and record a run whose desired state the node has. If this fails, its writes are undone."""
        options = self._options
        if options.state == "present":
            self._compare_versions(result)
            kept = self._module.kept(self._params, result.plans[0]) if result.plans else None
            self._configuration = self._configuration._replace(kept=kept, markers=result.markers())
        if self._followed.warning and self._followed_objects is None and result.changed:
            self._configuration = self._configuration._replace(generation=self._stored.generation + 1)
        if self._detection.changes_entries and not options.check_mode:
            self._before_write(runs.OPTIONS)
        if options.remember:
            self._remembered = self._store()
        else:
            self._remembered = self._stored.params is None and keep_until_reboot(
                self._state_dir, self._in_force, self._configuration, options,
                partial(self._before_write, runs.RULES))
        self._close_opened_filter()
        if not options.check_mode:
            self._record()
            if self._places and result.plans:
                self._places.note_run(self._state_dir, self._module.name, result.plans[0], options)
            if self._options_before is not None:
                note_handover(self._state_dir, self._module.name, self._options_before)

    def _close_opened_filter(self) -> None:
        """End what the agent's command ``open-filter`` has begun. That is a change, even if no rule differs."""
        if self._module.name != INGRESS_MODULE or not is_opened(self._state_dir):
            return
        self._remembered = self._remembered or not self._changes_rules
        if not self._options.check_mode:
            self._before_write(runs.RULES)
            note_closed(self._state_dir, self._is_guarded)

    def _record(self) -> None:
        """Record what later runs need to know of a run whose desired state the node now has."""
        detection, stored = self._detection, self._stored
        # Only the stored file is certain to stay in the cache.
        task = with_stored_cluster(self._task, stored, self._state_dir) if self._keeps_cluster else self._task
        if self._options.remember:
            write_unstored(self._state_dir, Configuration(stored.module, None))
        if stored.module in POD_MODULES:
            record_pods(self._configuration, self._context)
        is_changed = self._changes_rules or self._remembered
        if self._module.has_services and is_changed and (self._options.remember or self._is_guarded):
            # A task that stores nothing loads no code for pods.
            from .endpoint_pods import note_endpoint_pods

            note_endpoint_pods(self._configuration)
        record_run(stored.module, detection)
        record_role_note(stored.module, self._configuration.role_note or {})
        record_input(stored.module, task, detection.params)
        if self._followed_objects is None:
            record_stamp(task)
        if detection.record:
            record_entries(stored.module, detection.record(), stored.params is not None)

    def _store(self) -> bool:
        """Store the last-applied configuration, except in check mode. Return True if it differs from the stored one."""
        options, configuration = self._options, self._configuration
        if options.state == "absent" and options.families:
            configuration = self._stored.without_families(options.families)
        configuration, cluster_file = last_applied.refer_to_copy(self._state_dir, configuration)
        if last_applied.is_stored(self._state_dir, configuration, self._is_guarded):
            return False
        if differs_only_in_unread_objects(self._module, self._detection, self._context, self._stored, configuration):
            self._keeps_cluster = True
            return False
        if not options.check_mode:
            # The follower can write the rules for other entries before the run is rolled back.
            kind = runs.RULES if is_watched(self._in_force) or is_watched(configuration) else runs.OPTIONS
            self._before_write(runs.OBJECTS if self._stored.has_same_options(configuration) else kind)
            last_applied.store(self._state_dir, configuration, self._is_guarded, cluster_file)
        return True
