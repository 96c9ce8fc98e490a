# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prints and saves the result of a command, for the role, apply, rollback and remove.

The files in ``nodenet_dir`` are Markdown for a ticket, and JSON. They are also saved while the command runs, so a
controller that is killed leaves true ones.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ansible.utils.display import Display

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.messages import first_names
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import WRITE_RESULT
from ...common.files import write_private
from ...common.report.host_ranges import compact_hosts
from ...common.report.markdown import as_text, bullets, code_block, document, section, table
from ...common.runtime.awx import is_awx_job
from ...common.runtime.running_playbook import RunState
from ...common.runtime.task_result import masked
from ...common.variables.settings import Variables
from ..journal import outcomes
from ..journal.entries import JournalEntry, all_entries, enter, saving_lock
from ..journal.outcomes import OutcomeTable
from ..journal.records import CommandBegun, CommandEnded, Left, Reported
from ..journal.result import APPLY, CommandResult, result_of
from ..records.statistics import write_statistics
from .armed_guards import (
    console_lines,
    describe_guards,
    describe_running_guards,
    earlier_guards,
    saved_guards,
    undo_commands,
)
from .commands import rollback_command
from .earlier_runs import note_outcomes
from .runs import attempts_directory
from .trials.batch import take_senders
from .trials.results import summarise_trials, trial_data

_NAME = "result"
#: GitHub takes no comment above 65,536 characters.
_MAX_BYTES = 60_000
_UNDONE = (outcomes.ROLLED_BACK, outcomes.UNCONFIRMED)
_TITLES = {"rollback": "the rollback", "remove": "the removal"}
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
    """Let the command end with a result for these hosts, which replaces the saved one at once."""
    folder = "" if is_check else attempts_directory(variables, may_create_default=True)
    is_wanted = command == APPLY or bool(attempts_directory(variables, may_create_default=False))
    guards = earlier_guards(os.path.join(folder, f"{_NAME}.json")) if folder else []
    enter(CommandBegun(command, hosts, is_check, time.time(), folder, is_wanted, guards))
    save_running_result()


def save_running_result() -> None:
    """Save the result so far. The end of the command reports a directory that cannot be written."""
    with saving_lock(), suppress(OSError, StateError):
        result = result_of(all_entries())
        if folder := _folder_of(result):
            _save(result, folder, {"expectations": [], "trials": [], "advice": list(_advice(result))})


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
    lines = []
    if result.begin.command:
        senders = take_senders()
        tried, advice = summarise_trials(senders), list(_advice(result))
        content = {"expectations": [line.strip() for line in tried], "trials": trial_data(senders), "advice": advice}
        advice = [*advice, *_save_last(result, content)]
        lines = OutcomeTable(result.outcomes, result.begin.is_check).format(Display().columns).splitlines()
        for paragraph in filter(None, (tried, advice)):
            lines += ["", *paragraph]
    return LastLines(list(map(masked, result.notes)), list(describe_guards(result)), lines, _stranded(result))


def _stranded(result: CommandResult) -> list[str]:
    lines = [f"Floating IP {first_names(addresses)}: removed from {host}, and now on no node of this run."
             for host, addresses in result.stranded_addresses().items()]
    return lines and [*lines, "If clients still need it, write it on its new node, or give it back to the old one."]


def _hosts_with(result: CommandResult, *results: str) -> list[str]:
    return [host for host, outcome in result.outcomes.items() if outcome.result in results]


def _advice(result: CommandResult) -> Iterator[str]:
    """Yield what the table does not say: why the command has stopped, and what to do next."""
    is_undone = result.is_write and bool(_hosts_with(result, *_UNDONE))
    said = [*result.notes, *(outcome.details for outcome in result.outcomes.values())]
    if result.reason and not is_undone and not any(result.reason in text for text in said):
        yield masked(f"{result.reason[0].upper()}{result.reason[1:]}")
    for handler, hosts in result.handlers.items():
        yield (f"The play has ended before its handlers. {handler!r} has not run on {compact_hosts(hosts)}, and the "
               "next run may not notify it again.")
    if is_undone:
        yield ("Correct the cause, review the change again, and write it. If a connection is meant to end, edit "
               "node_expect or the probe first.")
    elif result.is_ended and not result.is_complete and _hosts_with(result, *outcomes.UNFINISHED):
        yield "Correct the cause, and run the command again."
    if result.is_write:
        yield from _undo_advice(result, is_undone)


def _undo_advice(result: CommandResult, is_undone: bool) -> Iterator[str]:
    if not result.is_ended:
        for run_id in reversed(result.run_ids()):
            hosts = [name for name, host in result.hosts.items() if host.turns and host.turns[-1].run_id == run_id]
            yield from (f"To undo run {run_id}: {command}" for command in undo_commands(result, run_id, hosts))
            yield from console_lines(result, run_id, hosts)
        return
    for run_id, hosts in result.undoable().items():
        # Rollback has the same hosts as apply.
        is_whole = result.is_complete and result.begin.command == APPLY
        commands = [rollback_command(run_id)] if is_whole else undo_commands(result, run_id, hosts)
        purpose = "undo this run" if result.is_complete else (
            f"take {compact_hosts(hosts)} back{', too' if is_undone else ''}")
        yield from (f"To {purpose}: {command}" for command in commands)


def _folder_of(result: CommandResult) -> str:
    """Return where a result is saved. A role without changes creates no directory that the user has not named."""
    return result.begin.folder if result.runs or result.begin.is_wanted else ""


def _save_last(result: CommandResult, content: Mapping[str, Any]) -> list[str]:
    """Save the result of a command that has ended, and return a line about that."""
    folder = _folder_of(result)
    if not folder:
        return []
    try:
        path = _save(result, folder, content)
        if result.is_write:
            marks = {name: host.turns[-1].member.turn.marks if host.turns else ()
                     for name, host in result.hosts.items()}
            undone = {host: (marks[host], masked(result.outcomes[host].details))
                      for host in _hosts_with(result, *_UNDONE)}
            note_outcomes(folder, "".join(result.run_ids()[-1:]), undone,
                          {host: marks[host] for host in _hosts_with(result, outcomes.CHANGED)})
    except (OSError, StateError) as error:
        return [f"nodenet_dir: the result cannot be saved in {folder}: {getattr(error, 'strerror', None) or error}"]
    return [] if is_awx_job() else [f"The result is saved in {os.path.relpath(path)}"]


def _save(result: CommandResult, folder: str, of_end: Mapping[str, Any]) -> str:
    """Write the files, and return the path of the Markdown. Raises ``OSError`` and ``StateError``."""
    json_path, markdown_path = (os.path.join(folder, f"{_NAME}.{suffix}") for suffix in ("json", "md"))
    os.makedirs(folder, mode=0o700, exist_ok=True)
    WRITE_RESULT.check_replaceable(json_path)
    content = {
        "command": result.begin.command, "started": format_time(result.begin.time),
        "ended": format_time(time.time()) if result.is_ended else None, "complete": result.is_complete,
        "run_ids": result.run_ids(), "notes": list(map(masked, result.notes)),
        "hosts": {host: outcome._replace(details=masked(outcome.details))._asdict()
                  for host, outcome in result.outcomes.items()},
        "guards": saved_guards(result), **of_end}
    write_private(json_path, json.dumps(WRITE_RESULT.stamp(content), indent=1).encode())
    write_private(markdown_path, _markdown(result, content).encode())
    return markdown_path


def _markdown(result: CommandResult, content: Mapping[str, Any]) -> str:
    of_hosts = OutcomeTable(result.outcomes, check_mode=False)
    header, *rows = of_hosts.rows()
    runs = "".join(f"Run {run_id}. " for run_id in content["run_ids"])
    count, times = as_text(of_hosts.count()), f"Ended at {content['ended']}."
    if not result.is_ended:
        count, times = f"Incomplete. {count}", (f"The command has started at {content['started']}. It is still "
                                                "running, or it was cancelled or killed.")
    lines = [f"# Result of {_TITLES.get(content['command'], 'the write')}", "", f"**{count}.** {as_text(runs)} {times}",
             "", *table(header, [[masked(cell) for cell in row] for row in rows])]
    guards = describe_guards(result) if result.is_ended else describe_running_guards(result)
    steps = [*content["notes"], *guards, *_stranded(result), *content["advice"]]
    lines += section("Next steps", code_block("text", steps) if steps else [])
    lines += section("Expectations", bullets(content["expectations"]))
    # The broken ones must not be cut off.
    trials = [[trial["connection"], *(_tally_text(trial[phase]) for phase in ("before", "after", "again"))]
              for trial in sorted(content["trials"], key=lambda trial: not trial["broken"])]
    if trials:
        lines += section("Connections", table(("connection", "before", "after", "after the rollback"), trials))
    return document(lines, _MAX_BYTES, f"{_NAME}.json has all connections.")


def _tally_text(tally: Mapping[str, Any] | None) -> str:
    if tally is None:
        return ""
    if tally["not_tried"]:
        return f"not tried: {tally['not_tried']}"
    total = tally["worked"] + tally["failed"]
    return f"{tally['failed']} of {total} {tally['error']}" if tally["failed"] else f"{total} of {total} worked"
