# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Roll a node back: a run that is not confirmed, or the last confirmed one.

A program can be killed at any moment, so every change of the state directory is one rename or one removal:

- *Confirm*: rename ``armed.json`` to ``confirmed.json``. From then on the new state stays. The next program under the
  lock finishes what is left: last-applied configurations, previous state, timer.
- *Roll back*: restore the rules, then remove ``armed.json``, then the other files. As long as ``armed.json`` exists,
  the rollback can start again from the beginning.
- *Roll back a confirmed run*: the same with ``rolling-back.json``, which is written first.
- *Roll back the rules that were left to kube-proxy or Felix*: restore them, then change ``left.json``.

A write can also fail at any moment. Before the deciding step, that is an error, and nothing has changed. After it, it
is a warning: the file of that step stays, and ``valid_configurations`` tells what the other files should say.

All functions need the lock.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel import tool_limit
from ...netfilter.kernel.programs import describe
from ...node_state.from_kernel import KernelState
from ...pods.records import write_pod_record
from ...reconcile.iptables import route_localnet
from ...reconcile.owner import SERVICE_MODULE, is_followed_node
from ...state_dir import APPLIED, PENDING, StateDir, WriteError
from ...stored.format import StateError
from .. import last_applied
from ..earlier_runs import write_option_records
from ..entry_records import ENTRY_MODULES, Record, read_record, write_records
from ..healing.confirmed_places import Places, note_rollback, places_before
from ..last_applied import MODULE_ORDER, Configuration
from ..lock import Purpose, declare
from ..pod_entries import POD_MODULES, names_pods, write_unstored
from . import clock, guard, history, later_changes, left_rules, old_settings, timer, writes
from .confirm import remove_guard_files, try_to_finish_confirmation
from .guard import ArmedGuard
from .rules_before import modules_with_rules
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
    #: The modules that had rules before the run. None if that is unknown.
    rules_before: list[str] | None = None
    #: The places of Calico's jumps that healing must keep afterwards.
    places: Places = {}
    #: What the modules that can name pods have in place of a last-applied configuration afterwards.
    unstored: Sequence[Configuration] = ()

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
    snapshot = read_snapshot(state_dir, guard.SNAPSHOT)
    if snapshot is None:
        raise StateError(f"{state_dir.file(*guard.SNAPSHOT)} is missing, so the old state is unknown")
    written = guard.read_modules(state_dir, guard.WRITTEN) if state_dir.exists(*guard.WRITTEN) else []
    run = writes.read(state_dir, armed.run_id, armed.since)
    scope = RollbackScope(state_dir, run, written, takeover, is_armed=True)
    lost = scope.lost_by_reboot() if rebooted else []
    steps = _steps(snapshot, scope, _followed_steps(state_dir, snapshot, scope, lost), lock_timeout, lost)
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
                        scope.changeable(scope.with_rules), modules_with_rules(snapshot),
                        places_before(state_dir, snapshot, scope.changeable(scope.with_rules), armed.run_id),
                        _unstored(snapshot, [*written, *lost]))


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


def _followed_steps(state_dir: StateDir, snapshot: Snapshot, scope: RollbackScope,
                    maybe_lost: Sequence[str] = ()) -> list[FollowedStep]:
    """Return the steps of those modules that keep the objects of the follower, or the pods of the node."""
    with_pods = [module for module in scope.changeable([*scope.written, *maybe_lost])
                 if names_pods(snapshot.configuration_of(module))]
    modules = [module for module in MODULE_ORDER if module in (*scope.followed(), *with_pods)]
    if not modules:
        return []
    # This loads the code of all modules.
    from .followed_steps import plan_followed

    return plan_followed(state_dir, snapshot, modules, scope.beside_felix)


def _unstored(snapshot: Snapshot, modules: Sequence[str]) -> list[Configuration]:
    return [snapshot.unstored.get(module, Configuration(module, None)) for module in POD_MODULES if module in modules]


def _steps(snapshot: Snapshot, scope: RollbackScope, followed: Sequence[FollowedStep], lock_timeout: int,
           maybe_lost: Sequence[str] = ()) -> list[Step]:
    """Return the steps that restore the rules of a run: from the snapshot, unless one of ``followed`` does it."""
    repeated = {step.label for step in followed}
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
    restored, plan = again_after_hang(restore, log)
    for sentence in (*plan.not_restored, *plan.warnings):
        log(f"warning: {sentence}")
    with _recording(log):
        for configuration in plan.configurations:
            last_applied.store(state_dir, configuration)
    with _recording(log):
        left_rules.note_left(state_dir, armed.run_id, armed.since, plan.left_modules, guard.SNAPSHOT)
    _disarm(state_dir, armed, "; ".join([reason, *plan.not_restored]), log)
    nothing = "nothing" if plan.not_restored else "nothing, because nothing had changed"
    log(f"run {armed.run_id} is rolled back; restored: {', '.join(restored) or nothing}")


def _disarm(state_dir: StateDir, armed: ArmedGuard, reason: str, log: Log) -> None:
    """Record a rollback, as far as the disk allows."""
    # If armed.json cannot be removed, the run must neither write nor be confirmed.
    clock.run_out(armed.run_id, armed.since)
    with _recording(log):
        # An earlier release has not noted the run when it armed the guard.
        history.add(state_dir, history.Run(armed.run_id, armed.since, guard.ROLLED_BACK))
    with _recording(log):
        try:
            guard.write_outcome(state_dir, armed.run_id, guard.ROLLED_BACK, reason)
        except WriteError:
            # It would name the run before this one as the last.
            state_dir.remove(*guard.LAST)
            raise
    with _recording(log):
        state_dir.remove(*guard.ARMED)
    timer.stop(state_dir, armed.timer, armed.run_id)
    with _recording(log):
        remove_guard_files(state_dir)


def plan_previous(state_dir: StateDir, lock_timeout: int, takeover: bool = False) -> RollbackPlan:
    """Return what undoes the last confirmed run.

    Raises ``NetfilterError``, also if no run that changed the node was confirmed.
    """
    previous = read_snapshot(state_dir, guard.PREVIOUS_SNAPSHOT)
    if previous is None:
        raise StateError("there is no previous state to roll back to: no run that changed this node was confirmed "
                         f"({state_dir.file(*guard.PREVIOUS_SNAPSHOT)} does not exist)")
    return _plan_ended_run(state_dir, previous, _scope_of_previous(state_dir, takeover), lock_timeout)


def plan_left(state_dir: StateDir, run: history.Run, lock_timeout: int, takeover: bool = False) -> RollbackPlan:
    """Return what restores the rules that the rollback of a run has left. Raises ``NetfilterError``."""
    path = left_rules.snapshot_path(run.run_id, run.since)
    snapshot = read_snapshot(state_dir, path)
    if snapshot is None:
        raise StateError(f"{state_dir.file(*path)} is missing, so the old state is unknown")
    modules = left_rules.read(state_dir, history.read(state_dir)).get((run.run_id, run.since), [])
    scope = RollbackScope(state_dir, writes.read(state_dir, run.run_id, run.since), modules, takeover)
    plan = _plan_ended_run(state_dir, snapshot, scope, lock_timeout)
    return plan._replace(configurations=[configuration for configuration in plan.configurations
                                         if configuration.module in plan.restored_modules])


def _plan_ended_run(state_dir: StateDir, previous: Snapshot, scope: RollbackScope, lock_timeout: int) -> RollbackPlan:
    """Return what restores the rules and configurations of a run whose guard is no longer armed."""
    followed = _followed_steps(state_dir, previous, scope)
    kept, warnings = _left_to_follower(state_dir, previous, scope)
    old = {**previous.applied, **kept}
    old.update((step.label, step.configuration) for step in followed if step.label in previous.applied)
    configurations = [old.get(module, Configuration(module, None)) for module in scope.written
                      if last_applied.read(state_dir, APPLIED, module) != old.get(module)]
    steps, modules = _steps(previous, scope, followed, lock_timeout), scope.changeable(scope.written)
    return RollbackPlan(steps, _changed_records(previous, modules), _option_records(previous, modules), configurations,
                        scope.left_rules(), [*warnings, *(scope.overridden() if any(steps) else ())], (),
                        scope.left_modules(), scope.changeable(scope.with_rules), modules_with_rules(previous),
                        places_before(state_dir, previous, scope.changeable(scope.with_rules)),
                        _unstored(previous, scope.written))


def _scope_of_previous(state_dir: StateDir, takeover: bool) -> RollbackScope:
    run, modules = history.writes_of_last_change(state_dir), guard.read_modules(state_dir, guard.PREVIOUS_WRITTEN)
    if only_stored := {*modules} - {*run.with_rules(modules)}:
        # The rules of a later change stay, so the configuration that belongs to them must stay, too.
        kept = only_stored.intersection(later_changes.read(state_dir).times)
        modules = [module for module in modules if module not in kept]
    return RollbackScope(state_dir, run, modules, takeover)


def roll_back_previous(state_dir: StateDir, log: Log, lock_timeout: int = LOCK_TIMEOUT, takeover: bool = False) -> None:
    """Undo the last confirmed run. Raises ``NetfilterError`` if that fails. ``finish`` does the rest then."""
    plan = plan_previous(state_dir, lock_timeout, takeover)
    if not guard.is_rolling_back(state_dir):
        state_dir.write_json({"since": time.time()}, *guard.ROLLING_BACK)
    restored = _restore(state_dir, plan, log)
    for sentence in plan.not_restored:
        log(f"warning: {sentence}")
    restored += _describe_configurations(plan.configurations)
    with _recording(log):
        for configuration in plan.configurations:
            last_applied.store(state_dir, configuration)
        _note_left_by_previous(state_dir, plan)
        history.mark_undone(state_dir)
        for path in guard.ROLLING_BACK_FILES:
            state_dir.remove(*path)
        later_changes.clear_runtime_files()
        later_changes.clear_stored(state_dir)
    log(f"the last confirmed run is rolled back; restored: {', '.join(restored) or 'nothing'}")


def _note_left_by_previous(state_dir: StateDir, plan: RollbackPlan) -> None:
    runs = history.read(state_dir)
    if change := history.last_change(runs):
        # A repeated rollback must not take the rules of a program that has started since for those of the run.
        if change.outcome == guard.CONFIRMATION:
            left_rules.note_left(state_dir, change.run_id, change.since, plan.left_modules, guard.PREVIOUS_SNAPSHOT)
        left_rules.note_restored(state_dir, runs[runs.index(change):], plan.restored_modules)


def roll_back_left(state_dir: StateDir, run: history.Run, log: Log, lock_timeout: int, takeover: bool) -> None:
    """Restore the rules that the rollback of a run has left. Raises ``NetfilterError``, and can then be repeated."""
    plan = plan_left(state_dir, run, lock_timeout, takeover)
    restored = [*_restore(state_dir, plan, log), *_describe_configurations(plan.configurations)]
    for sentence in plan.not_restored:
        log(f"warning: {sentence}")
    with _recording(log):
        for configuration in plan.configurations:
            last_applied.store(state_dir, configuration)
        runs = history.read(state_dir)
        left_rules.note_restored(state_dir, runs[runs.index(run):], plan.restored_modules)
    log(f"the rules that were left of run {run.run_id} are rolled back; restored: {', '.join(restored) or 'nothing'}")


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
        roll_back(state_dir, armed, reason, log, rebooted=True)
    if guard.is_rolling_back(state_dir):
        log("finishing the interrupted rollback of the last confirmed run")
        roll_back_previous(state_dir, log)
    with _recording(log):
        remove_guard_files(state_dir)


def valid_configurations(state_dir: StateDir) -> list[Configuration]:
    """Return the last-applied configurations as they will be once a confirmation or a rollback is recorded."""
    configurations = {configuration.module: configuration for configuration in last_applied.read_all(state_dir)}
    if state_dir.exists(*guard.CONFIRMED):
        for module in MODULE_ORDER:
            if pending := last_applied.read(state_dir, PENDING, module):
                configurations[module] = pending
    if guard.is_rolling_back(state_dir) and (previous := read_snapshot(state_dir, guard.PREVIOUS_SNAPSHOT)):
        scope = _scope_of_previous(state_dir, takeover=False)
        kept, _warnings = _left_to_follower(state_dir, previous, scope)
        for module in scope.written:
            configurations[module] = kept.get(module) or previous.applied.get(module, Configuration(module, None))
    return [configurations[module] for module in MODULE_ORDER
            if module in configurations and configurations[module].params is not None]
