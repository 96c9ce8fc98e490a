# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The commands of the node agent that restore rules: ``restore`` after a reboot, and ``heal`` after a flush.

``heal`` runs every 30 seconds. So the code that compares or changes rules is only imported when it is needed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.programs import FELIX_PROGRAMS, running_programs
from ...reconcile.flow_cleanup import finish_cleanup, is_interrupted, recorded_selectors
from ...reconcile.iptables import route_localnet
from ...runtime_files import is_running, read_runtime_file, write_runtime_file
from ...state_dir import APPLIED, FOLLOW, GUARD, StateDir
from ...stored.format import StateError
from .. import last_applied
from ..commit_confirm import guard
from ..last_applied import Configuration
from ..lock import LockedError, locked
from ..pod_entries import (
    announces_addresses,
    configurations_with_inside,
    is_outdated,
    pod_configurations,
    with_present_markers,
)
from .confirmed import Failures, confirmed_configurations
from .markers import UNFINISHED_RESTORE, MarkerCheck, own_table_faults
from .places import misplaced_modules
from .schedule import ComparisonSchedule

Log = Callable[[str], None]

#: Seconds that a guard's own timer has after the deadline before the healer rolls back.
_GRACE_SECONDS = 15.0


def restore(state_dir: StateDir, log: Log) -> bool:
    """Restore the last confirmed state after a reboot. Return False if anything failed."""
    failures = Failures(log)
    with locked(state_dir, "restore"):
        state_dir.check_versions()
        configurations = _finish(state_dir, log, failures, "the node was rebooted, or restore was run by hand")
        route_localnet.resume(state_dir)
        return _reapply(state_dir, configurations, log) and not failures


def heal(state_dir: StateDir, log: Log) -> bool:
    """Restore what is missing or misplaced. Return False if anything failed.

    Does nothing while another program changes the node.
    """
    failures, results = Failures(log), []
    with failures.logged():
        results.append(_restore_damage(state_dir, log, failures))
    with failures.logged():
        results.append(_follow_pods(state_dir, log))
    with failures.logged():
        results.append(_follow_pools(state_dir, log))
    return all([*results, _tell_neighbours(log), not failures])


def _tell_neighbours(log: Log) -> bool:
    """A router can have learned another MAC from an answer that this node has not seen."""
    if announces_addresses():
        from ...announcements.plan import repeat_announcements

        try:
            repeat_announcements()
        except NetfilterError as error:
            log(str(error))
            return False
    return True


def _follow_pods(state_dir: StateDir, log: Log) -> bool:
    """Do the work of a follower that was killed or hangs, also while a guard is armed."""
    if not state_dir.exists() or guard.is_rolling_back(state_dir) or not pod_configurations(state_dir):
        return True
    from ...pods.local import PodReader

    try:
        with locked(state_dir, None, wait=0):
            pods = PodReader().read()
            # The first read spares most nodes the lock. A run can have replaced the configurations since.
            outdated = [configuration for configuration in pod_configurations(state_dir)
                        if is_outdated(configuration.module, pods)]
            if not outdated:
                return True
            from .reapply import apply_to_present_pods

            return apply_to_present_pods(state_dir, outdated, log)
    except LockedError:
        return True


def _follow_pools(state_dir: StateDir, log: Log) -> bool:
    """A rollback must find the rules that its run has written, so this waits for the end of a guard."""
    if not state_dir.exists() or guard.is_unfinished(state_dir):
        return True
    if not (configurations_with_inside(state_dir) and running_programs(FELIX_PROGRAMS)):
        return True
    from .pools import follow_pools

    return follow_pools(state_dir, log)


def _restore_damage(state_dir: StateDir, log: Log, failures: Failures) -> bool:
    # The program that follows the cluster restores newer rules than those of the last-applied configuration.
    if (is_running(FOLLOW) or not state_dir.exists(APPLIED)) and not guard.is_unfinished(state_dir):
        write_runtime_file(UNFINISHED_RESTORE, {})
        return True
    try:
        with locked(state_dir, "heal", wait=0):
            route_localnet.resume(state_dir)
            if _is_guarded(state_dir):
                return True
            configurations = list(map(with_present_markers, _finish(
                state_dir, log, failures, "the guard had expired, but its timer did not roll back")))
            # That program goes on while a confirmation cannot be recorded.
            if is_running(FOLLOW) and state_dir.exists(*guard.CONFIRMED):
                return True
            check = MarkerCheck()
            configurations, is_flushed = _check_markers(state_dir, configurations, check, log, failures)
            if is_flushed:
                return _reapply(state_dir, configurations, log)
            _finish_cleanup(log)
            outdated = _outdated_modules(state_dir, configurations, check, log)
            is_in_place = not outdated or _reapply(state_dir, outdated, log)
            # All chains of the other modules are markers.
            return all(_compare_if_due(state_dir, configuration, log) for configuration in configurations
                       if configuration.module == "kube_nat_chains") and is_in_place
    except LockedError:
        return True


def _is_guarded(state_dir: StateDir) -> bool:
    """Return whether a run can still be confirmed, or its timer is about to roll back."""
    try:
        armed = guard.read_armed(state_dir)
    except StateError:
        # No run is confirmed with a damaged file. ``_finish`` reports it.
        return False
    return armed is not None and armed.remaining > -_GRACE_SECONDS


def _finish(state_dir: StateDir, log: Log, failures: Failures, reason: str) -> list[Configuration]:
    """End a guard or what was interrupted. Return the configurations that the node must have, also if that fails."""
    # The snapshot is the last file that a rollback removes. One that was killed at once has left only a temporary file.
    if guard.is_unfinished(state_dir) or state_dir.exists(*guard.SNAPSHOT) or state_dir.unfinished(GUARD):
        from ..commit_confirm.rollback import finish

        with failures.logged():
            finish(state_dir, log, reason)
    with failures.logged():
        last_applied.check_names(state_dir)
    return confirmed_configurations(state_dir, failures)


def _check_markers(state_dir: StateDir, configurations: Sequence[Configuration], check: MarkerCheck, log: Log,
                   failures: Failures) -> tuple[list[Configuration], bool]:
    """Return the configurations whose markers can be checked, and whether all of these must run again."""
    if read_runtime_file(UNFINISHED_RESTORE):
        log("the last attempt to restore the rules did not finish")
        return list(configurations), True
    checked, is_flushed = [], False
    for configuration in configurations:
        with failures.logged(f"{configuration.module}: NOT restored"):
            path = state_dir.file(APPLIED, configuration.module + ".json")
            for text in check.missing(configuration.markers or {}, path):
                log(f"{configuration.module}: missing: {text}")
                is_flushed = True
            checked.append(configuration)
    return checked, is_flushed


def _outdated_modules(state_dir: StateDir, configurations: Sequence[Configuration], check: MarkerCheck,
                      log: Log) -> list[Configuration]:
    """Return those that must run again although nothing was flushed that they share with others, and log why."""
    outdated = {configuration.module for configuration in misplaced_modules(state_dir, configurations, check, log)}
    for configuration in configurations:
        for fault in own_table_faults(configuration):
            log(f"{configuration.module}: {fault}")
            outdated.add(configuration.module)
    return [configuration for configuration in configurations if configuration.module in outdated]


def _compare_if_due(state_dir: StateDir, configuration: Configuration, log: Log) -> bool:
    schedule = ComparisonSchedule()
    if is_running(FOLLOW) or not schedule.is_due():
        return True
    from .comparison import compare_and_repair

    has_succeeded = compare_and_repair(state_dir, configuration, schedule.has_other_addresses, log)
    schedule.record(has_succeeded)
    return has_succeeded


def _finish_cleanup(log: Log) -> None:
    """Delete the stale flows that an interrupted run has left."""
    if is_interrupted():
        log(f"deleted {finish_cleanup(recorded_selectors())} stale flows of an interrupted run")


def _reapply(state_dir: StateDir, configurations: Sequence[Configuration], log: Log) -> bool:
    from .reapply import reapply

    return reapply(state_dir, configurations, log)
