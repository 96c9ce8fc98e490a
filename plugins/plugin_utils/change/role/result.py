# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out at the end of a command what the guarded role has done on each host, and prints that.

No task could do this: Ansible runs none after the last host has failed, and prints its recap after all tasks.
"""

from __future__ import annotations

import json
from typing import Any

from ansible.utils.display import Display

from ...common.host_notes import HostNotes
from ...common.report.output import show_report
from ...common.runtime.private_names import play_id, task_of
from ...common.runtime.running_playbook import RunState
from ...common.written import written_modules
from ..look.clearance import is_refused
from ..look.host_record import GuardStage, HostRecord, ReviewStage
from ..records.store import ReviewStore
from ..write import outcomes, runs
from ..write.outcomes import Outcome, Outcomes
from ..write.result import WriteResult, WriteRun
from .steps import RoleSteps

#: The hosts and the directory of each play in which the role may write under a guard.
_PLAYS = HostNotes("guarded-plays")
_NOT_REACHED = Outcome(outcomes.NOT_REACHED)


def note_play(role: RoleSteps) -> None:
    """Let the command end with a result for the hosts of the running play."""
    play = play_id(task_of(role.action).get_play())
    if play not in _PLAYS:
        folders = [runs.attempts_directory(role.variables, may_create) for may_create in (False, True)]
        _PLAYS.add(play, json.dumps([list(map(str, role.variables.get("ansible_play_hosts_all"))), *folders]))


def has_result() -> bool:
    """Return whether the role has had a real run with ``node_probe_expectations``."""
    return bool(_PLAYS.all())


def outcomes_of_role(run: RunState, has_succeeded: bool) -> Outcomes:
    """Return the outcome of each host. One that a condition has kept from the role is left out."""
    hosts = sorted({host for text in _PLAYS.all().values() for host in json.loads(text)[0]})
    written, unreachable, failed = written_modules(), run.unreachable_hosts(), run.failed_hosts() or set()
    by_host = {}
    for record in map(HostRecord.read, hosts):
        host = record.host
        if record.stage != ReviewStage.NONE:
            by_host[host] = _outcome(record, list(written.get(host, ())), host in unreachable)
        elif host in unreachable:
            by_host[host] = Outcome(outcomes.UNREACHABLE, "before the role, see above")
        elif not has_succeeded:
            has_failed = host in failed and not is_refused(host)
            by_host[host] = Outcome(outcomes.FAILED, "before the role, see above") if has_failed else _NOT_REACHED
    table = Outcomes(list(by_host), check_mode=False)
    for host, outcome in by_host.items():
        table.host_ended(host, outcome)
    return table


def _outcome(record: HostRecord, written: list[str], is_unreachable: bool) -> Outcome:
    write = record.write
    if write.outcome:
        return Outcome(*write.outcome)
    if write.stage == GuardStage.ARMED:
        return Outcome(outcomes.UNCONFIRMED, "it has left the run before its confirmation. The node rolls back by "
                                             "itself when its guard expires")
    if record.error:
        return Outcome(outcomes.UNREACHABLE if is_unreachable else outcomes.FAILED, record.error)
    if record.needs_guard and write.stage == GuardStage.NONE:
        # Without a batch, the verdict has refused the run.
        return _NOT_REACHED if write.batch else Outcome(outcomes.REFUSED, "the summary says why")
    if written:
        return Outcome(outcomes.CHANGED, ", ".join(written))
    if record.has_other_changes:
        return outcomes.WITHOUT_RULES
    # The run can end before the tasks of a host that needs no guard.
    has_work = any(known.result.get("changed") or known.result.get("failed") for known in record.results.values())
    return _NOT_REACHED if has_work or not record.has_looked else Outcome(outcomes.UNCHANGED)


def statistics_of_write(run: RunState) -> dict[str, Any]:
    """Return what a later job needs to know about the hosts, after the last task."""
    table = outcomes_of_role(run, has_succeeded=not run.failed_hosts())
    return WriteResult(WriteRun(ReviewStore.read().role_runs, ""), table).statistics()


def show_result(table: Outcomes) -> None:
    """Print the table and what follows it, and save both."""
    hosts_by_run = ReviewStore.read().role_runs
    _hosts, existing, default = json.loads(min(_PLAYS.all().values()))
    _PLAYS.clear()
    # A run without changes creates no directory that the user has not named.
    lines = WriteResult(WriteRun(hosts_by_run, default if hosts_by_run else existing), table).finish()
    rows = table.format(Display().columns).splitlines()
    show_report([*rows, "", *lines] if lines else rows)
