# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Roll a node back: a run that is armed, or one that has ended.

The guard restores its snapshot. So does the undo of a run that has only followed the cluster. The undo of an edit
writes the earlier options of the edited modules with the present objects; see ``followed_steps.py``.

A program can be killed at any moment, so one rename or one removal decides each step:

- *Confirm*: rename ``armed.json`` to ``confirmed.json``. From then on the new state stays. The next program under the
  lock finishes what is left: last-applied configurations, record, timer.
- *Roll back*: restore the rules, then remove ``armed.json``, then the other files. As long as ``armed.json`` exists,
  the rollback can start again from the beginning.
- *Undo an ended run*: the same with the link ``undoing``, which is made first.

A write can also fail at any moment. Before the deciding step, that is an error, and nothing has changed. After it, it
is a warning: the file of that step stays, and ``healing/confirmed.py`` tells what the other files should say.
All functions need the lock.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel import tool_limit
from ...netfilter.kernel.programs import describe
from ...netfilter.nftables.own_table import INGRESS_MODULE
from ...node_state.from_kernel import KernelState
from ...pods.records import write_pod_record
from ...reconcile.iptables import route_localnet
from ...reconcile.owner import SERVICE_MODULE, is_followed_node
from ...state_dir import APPLIED, StateDir
from ...stored.format import StateError
from .. import last_applied, opened_filter
from ..earlier_runs import ENDPOINTS, write_option_records
from ..endpoint_pods import dead_endpoints, read_endpoint_pods
from ..entry_records import ENTRY_MODULES, Record, read_record, write_records
from ..healing.confirmed_places import Places, note_rollback, places_before
from ..last_applied import MODULE_ORDER, Configuration
from ..lock import Purpose, declare, keep_only
from ..pod_entries import POD_MODULES, names_pods, read_unstored, write_unstored
from . import clock, guard, old_settings, runs, timer
from .confirm import remove_guard_files, try_to_finish_confirmation
from .guard import ArmedGuard
from .history import History
from .own_parts import plan_open_filter
from .scope import RollbackScope
from .snapshot import Snapshot, read_snapshot
from .steps import Step, carry_out, describe_steps, plan_steps

if TYPE_CHECKING:
    from .followed_steps import FollowedStep

Log = Callable[[str], None]
_Result = TypeVar("_Result")

#: Seconds to wait for the xtables lock in a rollback without a user.
LOCK_TIMEOUT = 30


class RollbackPlan(NamedTuple):
    """What undoes a run."""

    steps: Sequence[Step]
    #: The records of entries to restore, by module.
    records: Mapping[str, Record]
    #: The same for the records of options.
    options: Mapping[str, Record]
    #: The last-applied configurations to restore. A run that is not confirmed needs one only after a handover.
    configurations: Sequence[Configuration] = ()
    #: Says which rules and sysctls of the run stay, because kube-proxy or Felix runs now.
    not_restored: Sequence[str] = ()
    #: Says what stops working.
    warnings: Sequence[str] = ()
    #: The sysctls and files to restore. Only a run that is not confirmed has them.
    settings: Sequence[old_settings.OldSetting] = ()
    #: The modules whose rules are left to kube-proxy or Felix, and those that get the state before the run.
    left_modules: Sequence[str] = ()
    restored_modules: Sequence[str] = ()
    #: The places of Calico's jumps that healing must keep afterwards.
    places: Places = {}
    #: What modules have in place of a last-applied configuration afterwards.
    unstored: Sequence[Configuration] = ()
    #: Says which endpoints of Services lead to no pod afterwards, or to another one.
    dead_endpoints: Sequence[str] = ()

    def describe(self) -> list[str]:
        """Return the texts with which a result lists what is restored. Records are named if they are all of it."""
        restored = [*describe_steps(self.steps), *_describe_configurations(self.configurations),
                    *_describe_settings(self.settings)]
        return restored or [f"entries of {module}" for module in self.records]


def again_after_hang(action: Callable[[], _Result], log: Log) -> _Result:
    """Return the result of an action that begins by reading the node. Repeat it once if it fails after a tool hung."""
    hangs: list[str] = []
    tool_limit.hang_listeners.append(hangs.append)
    try:
        return action()
    except NetfilterError as error:
        if not hangs:
            raise
        log(f"{error}; trying again")
    finally:
        tool_limit.hang_listeners.remove(hangs.append)
    return action()


def plan_rollback(state_dir: StateDir, armed: ArmedGuard, lock_timeout: int, rebooted: bool = False,
                  takeover: bool = False) -> RollbackPlan:
    """Return what undoes the run that is armed. It has no steps if no module has written.

    ``rebooted``: the node may have lost the rules of other modules, too. ``takeover``: also restore rules that
    kube-proxy or Felix manages by now. Raises ``NetfilterError``.
    """
    declare(Purpose.ROLLBACK)
    snapshot, run = _read_snapshot(state_dir, guard.SNAPSHOT), runs.of_guard(state_dir, armed)
    written = [module for module in MODULE_ORDER if module in run.modules]
    stays_open = guard.keeps_filter_open(state_dir)
    scope = RollbackScope(state_dir, run, _without_filter(written, stays_open), takeover, is_armed=True)
    lost = _without_filter(scope.lost_by_reboot(), stays_open) if rebooted else []
    steps = _steps_of_guard(state_dir, snapshot, scope, lock_timeout, lost, stays_open)
    # A run can replace a record without a write.
    recorded = [module for module in MODULE_ORDER if module in written or module in snapshot.records]
    kept, warnings = _left_to_follower(state_dir, snapshot, scope)
    settings, not_restored = _old_settings(state_dir, warnings), scope.left_rules()
    # A new kube-proxy or Felix needs the same sysctls, and has found them set. One that has only restarted has already
    # run with the old values.
    if settings and (programs := scope.new_programs()):
        settings = []
        not_restored.append(f"{describe(programs)}, and may need the sysctls of the run, so these stay")
    return RollbackPlan(steps, _changed_records(snapshot, scope.changeable(recorded)),
                        _option_records(snapshot, scope.changeable()), list(kept.values()), not_restored,
                        [*warnings, *(scope.overridden() if any(steps) else ())], settings, scope.left_modules(),
                        scope.changeable(scope.with_rules),
                        places_before(state_dir, snapshot, scope.changeable(scope.with_rules), armed.run_id),
                        [old for old in _unstored(snapshot.unstored, MODULE_ORDER)
                         if old.module in (*written, *lost) or old != read_unstored(state_dir, old.module)])


def _without_filter(modules: Sequence[str], stays_open: bool) -> list[str]:
    return [module for module in modules if not (stays_open and module == INGRESS_MODULE)]


def _steps_of_guard(state_dir: StateDir, snapshot: Snapshot, scope: RollbackScope, lock_timeout: int,
                    lost: Sequence[str], stays_open: bool) -> list[Step]:
    keep_only([*scope.written, *lost, *([INGRESS_MODULE] if stays_open else ())])
    steps = _steps(snapshot, scope, _followed_steps(state_dir, snapshot, scope, maybe_lost=lost), lock_timeout, lost)
    return [*steps, plan_open_filter()] if stays_open else steps


def _read_snapshot(state_dir: StateDir, path: Sequence[str]) -> Snapshot:
    snapshot = read_snapshot(state_dir, (path[0], path[1]))
    if snapshot is None:
        raise StateError(f"{state_dir.file(*path)} is missing, so the old state is unknown")
    return snapshot


def _old_settings(state_dir: StateDir, warnings: list[str]) -> list[old_settings.OldSetting]:
    try:
        return old_settings.read(state_dir)
    except StateError as error:
        warnings.append(f"the sysctls are not restored: {error}")
        return []


def _describe_settings(settings: Sequence[old_settings.OldSetting]) -> list[str]:
    return ["sysctls and their files"] if settings else []


def _left_to_follower(state_dir: StateDir, snapshot: Snapshot,
                      scope: RollbackScope) -> tuple[dict[str, Configuration], list[str]]:
    """Return the configurations that the follower needs besides the snapshot's, and a warning if it gets none."""
    if SERVICE_MODULE not in scope.written or not is_followed_node(state_dir):
        return {}, []
    # This loads the code of all modules.
    from .followed_steps import idle_warnings, options_after_handover

    has_proxy = bool(scope.owners[SERVICE_MODULE].programs)
    if not has_proxy and (kept := options_after_handover(state_dir, snapshot)):
        return {SERVICE_MODULE: kept}, []
    return {}, idle_warnings(state_dir, snapshot.applied.get(SERVICE_MODULE), has_proxy)


def _followed_steps(state_dir: StateDir, snapshot: Snapshot, scope: RollbackScope, edited: Collection[str] = (),
                    maybe_lost: Sequence[str] = ()) -> list[FollowedStep]:
    """Return the steps of those modules that keep the present objects, or the pods of the node."""
    modules = [module for module in scope.changeable([*scope.written, *maybe_lost]) if module in scope.followed()
               or module in edited or names_pods(snapshot.configuration_of(module))]
    if not modules:
        return []
    # This loads the code of all modules.
    from .followed_steps import plan_followed

    return plan_followed(state_dir, snapshot, sorted({*modules}, key=MODULE_ORDER.index), scope.beside_felix, edited)


def _unstored(configurations: Mapping[str, Configuration], modules: Sequence[str]) -> list[Configuration]:
    return [configurations.get(module, Configuration(module, None)) for module in modules]


def _steps(snapshot: Snapshot, scope: RollbackScope, followed: Sequence[FollowedStep], lock_timeout: int,
           maybe_lost: Sequence[str] = ()) -> list[Step]:
    """Return the steps that restore the rules of a run: from the snapshot, unless one of ``followed`` does it."""
    repeated = {step.label for step in followed if not step.follows_snapshot}
    others, lost = ([module for module in names if module not in (*repeated, *scope.beside_felix)]
                    for names in (scope.changeable(scope.with_rules), maybe_lost))
    own_parts = [*scope.left_modules(), *{*scope.beside_felix}.intersection(scope.with_rules).difference(repeated)]
    return [*plan_steps(snapshot, others, KernelState(lock_timeout), lost, own_parts), *followed]


def _changed_records(snapshot: Snapshot, modules: Sequence[str]) -> dict[str, Record]:
    """Return the records that these modules have in the snapshot, if they have others now."""
    records = {module: snapshot.records.get(module, {}) for module in ENTRY_MODULES if module in modules}
    return {module: record for module, record in records.items() if record != read_record(module)}


def _option_records(snapshot: Snapshot, modules: Sequence[str]) -> dict[str, Record]:
    return {module: records for module, records in snapshot.options.items() if module in modules}


def _restore(state_dir: StateDir, plan: RollbackPlan, log: Log) -> list[str]:
    """Restore sysctls, rules and records. See ``carry_out``."""
    old_settings.restore(plan.settings, log)
    # The settings say whether it is wanted. The writer of the rules does the rest.
    route_localnet.settle()
    for configuration in plan.unstored:
        write_unstored(state_dir, configuration)
        if configuration.module in POD_MODULES:
            # A step that runs the module writes a new one. Without it, the follower and healing run the module.
            write_pod_record(configuration.module, {})
    restored = [*carry_out(plan.steps, log), *_describe_settings(plan.settings)]
    with _recording(log):
        note_rollback(state_dir, plan.places)
    write_records(plan.records)
    for module, records in plan.options.items():
        write_option_records(module, records)
    return restored


@contextmanager
def _recording(log: Log) -> Iterator[None]:
    """Log a failure of the block as a warning. The node has its old rules by now, which matters most."""
    try:
        yield
    except StateError as error:
        log(f"warning: {error}")


def roll_back(state_dir: StateDir, armed: ArmedGuard, reason: str, log: Log, lock_timeout: int = LOCK_TIMEOUT,
              rebooted: bool = False, takeover: bool = False) -> None:
    """Undo the run that is armed. Raises ``NetfilterError`` if that fails. The guard stays armed then."""
    def restore() -> tuple[list[str], RollbackPlan]:
        plan = plan_rollback(state_dir, armed, lock_timeout, rebooted, takeover)
        return _restore(state_dir, plan, log), plan

    log(f"rolling back run {armed.run_id}: {reason}")
    if opened_filter.was_opened_before_run(state_dir):
        with _recording(log):
            opened_filter.note_opened(state_dir)
    restored, plan = again_after_hang(restore, log)
    for sentence in (*plan.not_restored, *plan.warnings):
        log(f"warning: {sentence}")
    with _recording(log):
        for configuration in plan.configurations:
            last_applied.store(state_dir, configuration)
    _disarm(state_dir, armed, "; ".join([reason, *plan.not_restored]), plan.left_modules, log)
    nothing = "nothing" if plan.not_restored else "nothing, because nothing had changed"
    log(f"run {armed.run_id} is rolled back; restored: {', '.join(restored) or nothing}")


def _disarm(state_dir: StateDir, armed: ArmedGuard, reason: str, left: Sequence[str], log: Log) -> None:
    """Record a rollback, as far as the disk allows."""
    # If armed.json cannot be removed, the run must neither write nor be confirmed.
    clock.run_out(armed.run_id, armed.since)
    with _recording(log):
        runs.update(state_dir, runs.of_guard(state_dir, armed)._replace(
            outcome=runs.ROLLED_BACK, ended=time.time(), reason=reason, is_told=reason.startswith(guard.REQUESTED),
            left=left))
    with _recording(log):
        state_dir.remove(*guard.ARMED)
    timer.stop(state_dir, armed.timer, armed.run_id)
    with _recording(log):
        remove_guard_files(state_dir)


def plan_undo(state_dir: StateDir, history: History, run: runs.Run, lock_timeout: int,
              takeover: bool = False) -> RollbackPlan:
    """Return what undoes a confirmed run, or the rules that a rollback has left. Raises ``NetfilterError``."""
    snapshot = _read_snapshot(state_dir, run.snapshot)
    scope = RollbackScope(state_dir, run, history.open_modules(run), takeover)
    keep_only([*scope.written, *run.edited])
    kept, warnings = _left_to_follower(state_dir, snapshot, scope)
    followed = _followed_steps(state_dir, snapshot, scope, run.edited)
    rewritten = {step.label: step.configuration for step in followed}
    steps, modules = _steps(snapshot, scope, followed, lock_timeout), scope.changeable(scope.written)
    applied = {**_with_present_objects(state_dir, snapshot, {*run.edited} - {*modules}), **kept}
    applied.update({module: rewritten[module] for module in rewritten if module in snapshot.applied})
    configurations = [applied.get(module, Configuration(module, None))
                      for module in (scope.written if run.outcome == runs.CONFIRMED else modules)
                      if last_applied.read(state_dir, APPLIED, module) != applied.get(module)]
    unstored = _unstored({module: rewritten.get(module, old) for module, old in snapshot.unstored.items()},
                         scope.written)
    options = _option_records(snapshot, modules)
    if SERVICE_MODULE in {*options} & {*rewritten}:
        options[SERVICE_MODULE] = {**options[SERVICE_MODULE], ENDPOINTS: read_endpoint_pods()}
    plan = RollbackPlan(steps, _changed_records(snapshot, modules), options, configurations, scope.left_rules(),
                        [*warnings, *(scope.overridden() if any(steps) else ())], (), scope.left_modules(), modules,
                        places_before(state_dir, snapshot, scope.changeable(scope.with_rules)), unstored)
    return plan._replace(dead_endpoints=_dead_endpoints(state_dir, scope, plan))


def _with_present_objects(state_dir: StateDir, snapshot: Snapshot,
                          modules: Collection[str]) -> dict[str, Configuration]:
    """Return the last-applied configurations of a snapshot. Those of some modules get the present objects."""
    return {module: old.with_objects_of(last_applied.read(state_dir, APPLIED, module) or old) if module in modules
            else old for module, old in snapshot.applied.items()}


def _dead_endpoints(state_dir: StateDir, scope: RollbackScope, plan: RollbackPlan) -> list[str]:
    """Return that field of a plan. kube-proxy and the follower keep their endpoints up to date."""
    if scope.owners[SERVICE_MODULE].programs or is_followed_node(state_dir):
        return []
    stored, unstored = (next((old for old in restored if old.module == SERVICE_MODULE), None)
                        for restored in (plan.configurations, plan.unstored))
    noted = plan.options[SERVICE_MODULE].get(ENDPOINTS, {}) if SERVICE_MODULE in plan.options else read_endpoint_pods()
    # Nothing that only this check needs may stop an undo.
    with suppress(NetfilterError, ValueError, KeyError):
        stored = stored or last_applied.read(state_dir, APPLIED, SERVICE_MODULE)
        return dead_endpoints(stored if stored and stored.params
                              else unstored or read_unstored(state_dir, SERVICE_MODULE), noted)
    return []


def undo(state_dir: StateDir, run: runs.Run, log: Log, lock_timeout: int = LOCK_TIMEOUT,
         takeover: bool = False) -> None:
    """Carry out ``plan_undo``. Raises ``NetfilterError`` if that fails. ``finish`` does the rest then."""
    history = History(state_dir)
    plan = plan_undo(state_dir, history, run, lock_timeout, takeover)
    if not guard.is_rolling_back(state_dir):
        state_dir.link((run.snapshot[0], run.snapshot[1]), guard.UNDOING, is_symbolic=True)
    restored = [*_restore(state_dir, plan, log), *_describe_configurations(plan.configurations)]
    for sentence in plan.not_restored:
        log(f"warning: {sentence}")
    with _recording(log):
        for configuration in plan.configurations:
            last_applied.store(state_dir, configuration)
        if INGRESS_MODULE in plan.restored_modules:
            opened_filter.note_closed(state_dir)
        history.note_undone(run, plan.restored_modules, plan.left_modules)
        _end_undo(state_dir)
    log(f"{f'run {run.run_id}' if run.run_id else 'the last confirmed run'} is rolled back; restored: "
        f"{', '.join(restored) or 'nothing'}")


def _end_undo(state_dir: StateDir) -> None:
    for path in guard.ROLLING_BACK_FILES:
        state_dir.remove(*path)


def interrupted_undo(state_dir: StateDir, history: History) -> runs.Run | None:
    """Return the run whose undo has begun, and is not recorded."""
    run = history.last_change if guard.is_rolling_back(state_dir) else None
    if state_dir.exists(*guard.UNDOING):
        target = os.path.realpath(state_dir.file(*guard.UNDOING))
        run = next((run for run in history.runs if os.path.realpath(state_dir.file(*run.snapshot)) == target), None)
    return run if run and history.open_modules(run) else None


def _describe_configurations(configurations: Sequence[Configuration]) -> list[str]:
    """Return the texts with which a result lists restored configurations."""
    return [f"last-applied configuration of {one.module}" for one in configurations]


def finish(state_dir: StateDir, log: Log, reason: str) -> None:
    """Finish everything that was interrupted, and roll back a run that is armed.

    Call this after a reboot, or if a timer did not roll back in time, which may also be due to a reboot. What
    cannot be recorded is logged, and stays unfinished.
    """
    if state_dir.exists(*guard.CONFIRMED):
        log("finishing an interrupted confirmation")
        try_to_finish_confirmation(state_dir, log)
    armed = guard.read_armed(state_dir)
    if armed is not None:
        # If the rollback fails, the services of the node must not write the rules of this run again.
        clock.run_out(armed.run_id, armed.since)
        roll_back(state_dir, armed, reason, log, rebooted=True)
    if guard.is_rolling_back(state_dir):
        log("finishing the interrupted rollback of a confirmed run")
        if run := interrupted_undo(state_dir, History(state_dir)):
            undo(state_dir, run, log)
        else:
            with _recording(log):
                _end_undo(state_dir)
    with _recording(log):
        remove_guard_files(state_dir)


def undone_configurations(state_dir: StateDir) -> dict[str, Configuration]:
    """Return the last-applied configurations that an interrupted undo has yet to store, by module."""
    history = History(state_dir)
    run = interrupted_undo(state_dir, history)
    configurations = plan_undo(state_dir, history, run, LOCK_TIMEOUT).configurations if run else ()
    return {configuration.module: configuration for configuration in configurations}
