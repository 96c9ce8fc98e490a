# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints and saves the result of a command, for the role, apply, rollback and remove.

The files in ``nodenet_dir`` are Markdown for a ticket, and JSON. They are also saved while the command runs, so a
controller that is killed leaves true ones.
"""

from __future__ import annotations

import os
import re
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

import ansible.constants as C
from ansible import context
from ansible.utils.display import Display

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.messages import first_names
from ....module_utils.stored.format import StateError
from ...common.report.host_ranges import compact_hosts
from ...common.report.system_lines import system_lines
from ...common.runtime.awx import is_awx_job
from ...common.runtime.running_playbook import RunState
from ...common.runtime.task_result import masked
from ...common.variables.settings import Variables
from ..journal import outcomes
from ..journal.entries import JournalEntry, all_entries, enter, saving_lock
from ..journal.outcomes import OutcomeTable
from ..journal.records import CommandBegun, CommandEnded, Left, Reported
from ..journal.result import APPLY, ROLLBACK, CommandResult, result_of
from ..records.statistics import write_statistics
from .armed_guards import console_lines, describe_guards, own_guards
from .brief_end import MOST_LINES, brief_end, fitted
from .earlier_runs import note_outcomes
from .run_ids import new_run_id
from .runs import enter_command, enter_failure, enter_success, log_directory
from .saved.content import SavedResult, unfinished_hosts
from .saved.earlier import with_earlier
from .saved.files import folder_lock, last_result, remove_last_result, save_result
from .saved.markdown import result_markdown, undo_lines, unfinished_text
from .trials.batch import take_senders
from .trials.built_in import about_untried
from .trials.results import summarise_trials, trial_data
from .undo_advice import (
    all_undo_commands,
    own_rollbacks,
    partial_undo_advice,
    rollback_advice,
    undo_advice,
    what_undo_leaves,
)

_UNDONE = (outcomes.ROLLED_BACK, outcomes.UNCONFIRMED)
#: The outcomes of a host that a command without a run has changed, or may have.
_WRITTEN = (outcomes.CHANGED, outcomes.ROLLED_BACK, outcomes.RULES_LEFT, outcomes.INTERRUPTED)
#: The callback of the playbooks adds its own end. Python may call the roles' function of ``atexit`` before it.
EARLIER_ENDS: list[Callable[[], None]] = []


class LastLines(NamedTuple):
    """What the output of a command ends with, in this order."""

    notes: Sequence[str]
    guards: Sequence[str]
    #: The table, and what follows it.
    table: Sequence[str]
    stranded: Sequence[str]


def begin_result(command: str, hosts: Sequence[str], variables: Variables, is_check: bool = False) -> None:
    """Enter the command in the log, and let it end with a result for these hosts, which is saved at once."""
    folder = "" if is_check else log_directory(variables)
    enter_command(folder, command)
    is_wanted = command == APPLY or bool(log_directory(variables, must_exist=True))
    begun = command_begun(command, hosts, folder, variables.raw["groups"]["all"])
    enter(replace(begun, is_check=is_check, is_wanted=is_wanted))
    save_running_result()


def command_begun(command: str, hosts: Sequence[str], folder: str, inventory_hosts: Sequence[str]) -> CommandBegun:
    """Return the first record of a result."""
    inventory = [os.path.realpath(source) for source in context.CLIARGS.get("inventory") or C.DEFAULT_HOST_LIST]
    last = None
    with suppress(OSError, StateError):
        last = last_result(folder) if folder else None
    return CommandBegun(command, hosts, time=time.time(), folder=folder, result_id=new_run_id(), inventory=inventory,
                        inventory_hosts=inventory_hosts, sequence=last.sequence if last else 0)


def save_running_result() -> None:
    """Save the result so far. The end of the command reports a directory that cannot be written."""
    with saving_lock(), suppress(OSError, StateError):
        result = result_of(all_entries())
        if _folder_of(result):
            save(result, own_result(result))


def _ended(run: RunState, has_succeeded: bool) -> CommandResult:
    """Return the result of a command that ends now. Ansible runs no task on a host that it has lost."""
    unreachable = run.unreachable_hosts()
    left = [JournalEntry(Left(host in unreachable), host) for host in run.failed_hosts() or ()]
    return result_of([*all_entries(), *left, JournalEntry(CommandEnded(has_succeeded))])


def result_statistics(run: RunState) -> dict[str, Any]:
    """Return what a later job needs to know about a write, after its last task."""
    result = _ended(run, has_succeeded=not run.failed_hosts())
    if not result.is_write:
        return {}
    return write_statistics({host: outcome.result for host, outcome in result.outcomes.items()}, result.run_ids())


def finish_result(run: RunState, has_succeeded: bool) -> LastLines:
    """Save the result of a command that has ended, and return its lines. A later playbook gets a new result."""
    result = _ended(run, has_succeeded)
    enter(Reported())
    if not result.begin.command:
        return LastLines(list(map(masked, result.notes)), list(describe_guards(own_guards(result), result)), [],
                         _stranded(result))
    senders = take_senders()
    tried = [*summarise_trials(senders), *about_untried(result)]
    own = replace(own_result(result), expectations=[line.strip() for line in tried], trials=trial_data(senders))
    saved, about_file = _save_last(result, own)
    lines = OutcomeTable(result.outcomes, result.begin.is_check).format(Display().columns).splitlines()
    stranded = _stranded(result)
    # Without a file that the user can read, the terminal must have everything.
    if result.is_write and result.is_complete and saved is not own and not is_awx_job():
        stranded = fitted([stranded], 1)
        sentences = [unfinished_text(earlier) for earlier in saved.earlier if earlier.unfinished]
        paragraphs = [[*map(masked, brief_end(result, senders, sentences, MOST_LINES - len(stranded))), *about_file]]
    else:
        paragraphs = [tried, _unfinished_lines(saved), [*own.advice, *about_file]]
    for paragraph in filter(None, paragraphs):
        lines += ["", *paragraph]
    return LastLines(own.notes, list(describe_guards(saved.guards, result)), lines, stranded)


def _unfinished_lines(saved: SavedResult) -> list[str]:
    return [line for earlier in saved.earlier if earlier.unfinished
            for line in (unfinished_text(earlier), *undo_lines(earlier, saved))]


def own_result(result: CommandResult) -> SavedResult:
    """Return what is saved of a command, without the results of earlier ones and without its connections."""
    begin, now, run_ids = result.begin, time.time(), result.run_ids()
    hosts = {host: outcome._replace(details=masked(outcome.details)) for host, outcome in result.outcomes.items()}
    return SavedResult(
        id=begin.result_id, command=begin.command, started=format_time(begin.time),
        ended=format_time(now) if result.is_ended else None, saved=now, complete=result.is_complete,
        reason=masked(result.reason), inventory=begin.inventory, run_ids=run_ids, hosts=hosts,
        host_changes=_host_changes(result), notes=list(map(masked, result.notes)), advice=list(_advice(result)),
        guards=own_guards(result), unfinished=unfinished_hosts(hosts, run_ids), undo=all_undo_commands(result),
        undone=_undone_runs(result))


def _undone_runs(result: CommandResult) -> list[str]:
    """Return the runs that a rollback has undone. A node can have rolled back by itself since its runs were read."""
    unchanged = _hosts_with(result, outcomes.UNCHANGED)
    return sorted({host.undone.run_id for name, host in result.hosts.items() if host.undone and name not in unchanged})


def _host_changes(result: CommandResult) -> list[str]:
    """Return what the table shortens. In a pinned run, that includes the drift that the run has repaired."""
    hosts_by_line = defaultdict(list)
    for name, host in sorted(result.hosts.items()):
        for title, detail in system_lines(host.kept_system()):
            hosts_by_line[f"{title}: {detail}"].append(name)
    return [masked(f"{compact_hosts(hosts)}: {line}") for line, hosts in hosts_by_line.items()]


def _stranded(result: CommandResult) -> list[str]:
    lines = [f"Floating IP {first_names(addresses)}: removed from {host}, and now on no node of this run."
             for host, addresses in result.stranded_addresses().items()]
    if lines:
        lines.append("If clients still need it, write it on its new node, or give it back to the old one.")
    if result.swapped:
        lines.append(f"Floating IP {first_names(result.swapped)}: the nodes swap these addresses. If only some of them "
                     "are confirmed, an address is on no node when the other guards end. Then run the command again.")
    return lines


def _hosts_with(result: CommandResult, *results: str) -> list[str]:
    return [host for host, outcome in result.outcomes.items() if outcome.result in results]


def _advice(result: CommandResult) -> Iterator[str]:
    """Yield what the table does not say: why the command has stopped, and what to do next."""
    is_undone = result.is_write and bool(_hosts_with(result, *_UNDONE))
    said = [*result.notes, *(outcome.details for outcome in result.outcomes.values())]
    yield from own_rollbacks(result)
    if result.reason and not is_undone and not any(result.reason in text for text in said):
        # A reason can also begin with the names of hosts.
        yield masked(re.sub("^the ", "The ", result.reason))
    for handler, hosts in result.handlers.items():
        yield (f"The play has ended before its handlers. {handler!r} has not run on {compact_hosts(hosts)}, and the "
               "next run may not notify it again.")
    if is_undone:
        yield ("Correct the cause, review the change again, and write it. If a connection is meant to end, edit "
               "node_expect or the probe first.")
    elif result.is_ended and not result.is_complete and _hosts_with(result, *outcomes.UNFINISHED):
        yield "Correct the cause, and run the command again."
    if result.is_write:
        yield from what_undo_leaves(result)
        yield from partial_undo_advice(result)
        yield from undo_advice(result, is_undone) if result.is_ended else _running_undo_advice(result)
    yield from rollback_advice(result)


def _running_undo_advice(result: CommandResult) -> Iterator[str]:
    for undo in all_undo_commands(result):
        yield f"To undo run {undo.run_id}: {undo.command}"
        yield from console_lines([guard for guard in own_guards(result)
                                  if guard.run_id == undo.run_id and guard.host in undo.hosts])


def _folder_of(result: CommandResult) -> str:
    """Return where a result is saved. A role without changes does not miss a default that cannot be created."""
    return result.begin.folder if result.runs or result.begin.is_wanted else ""


def _save_last(result: CommandResult, own: SavedResult) -> tuple[SavedResult, list[str]]:
    """Save the result of a command that has ended. Return what was saved, and a line about that."""
    folder = _folder_of(result)
    if not folder:
        return own, []
    if not own.complete and result.begin.command != ROLLBACK:
        enter_failure(folder, result.begin.command)
    elif result.begin.command != ROLLBACK:
        enter_success(folder, result.begin.command, result.is_write and bool(result.runs))
    try:
        saved, path = save(result, own)
        if result.is_write:
            marks = {name: host.turns[-1].member.turn.marks if host.turns else ()
                     for name, host in result.hosts.items()}
            undone = {host: (marks[host], own.hosts[host].details) for host in _hosts_with(result, *_UNDONE)}
            note_outcomes(folder, "".join(own.run_ids[-1:]), undone,
                          {host: marks[host] for host in _hosts_with(result, outcomes.CHANGED)})
    except (OSError, StateError) as error:
        problem = getattr(error, "strerror", None) or error
        return own, [f"nodenet_dir: the result cannot be saved in {folder}: {problem}"]
    return saved, [] if is_awx_job() else [f"The result is saved in {os.path.relpath(path)}"]


def save(result: CommandResult, own: SavedResult) -> tuple[SavedResult, str]:
    """Return what is saved, and the path of the Markdown. Raises ``OSError`` and ``StateError``.

    If the files cannot be written, those that they would replace are removed: no reader may take them for this result.
    """
    folder = result.begin.folder
    with folder_lock(folder):
        saved = with_earlier(own, result, last_result(folder))
        # While the command runs, its table has its own guards.
        guards = [guard for guard in saved.guards if result.is_ended or guard.run_id not in result.runs]
        steps = [*own.notes, *describe_guards(guards, result), *_stranded(result), *own.advice]
        has_written = bool(own.run_ids or _hosts_with(result, *_WRITTEN))
        names = list(result.runs) or [result.begin.result_id]
        try:
            return saved, save_result(folder, saved, lambda shown: result_markdown(shown, steps), names, has_written)
        except OSError:
            remove_last_result(folder)
            raise
