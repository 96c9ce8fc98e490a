# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the log and the histories of the nodes which run the plain rollback undoes.

Each command that may write counts, also ``prepare``, ``remove``, ``follow`` and ``ipvs_cleanup``. Of two that overlap,
the one that has started later is the last, unless the other fails after that. If the last command is unknown or has no
run on these nodes, nothing is undone: the run before it may be a good one.

That is a success after a command that has failed, as in ``write || rollback``. After a command that has succeeded
without a change, the user means an earlier change. The rollback then fails, and prints the command for that change.
"""

from __future__ import annotations

import os
from collections.abc import Collection
from typing import NamedTuple

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.stored.format import StateError
from ..journal.result import ROLE
from ..records.statistics import NO_RUN
from .run_selection import LAST_PER_NODE, NEWEST, Choice, FleetRuns, SelectionError
from .saved.log import LOG, CommandLog, LoggedCommand, has_log, read_log


class RollbackHosts(NamedTuple):
    """The hosts of a rollback."""

    read: Collection[str] = ()
    unread: Collection[str] = ()
    #: The other hosts of the inventory, if the command has ``--limit``.
    left_out: Collection[str] = ()


class NothingWrittenError(Exception):
    """The newest command has not succeeded, and has no run that these nodes know. The message names it."""


def select_run(fleet: FleetRuns, given: str, folder: str, hosts: RollbackHosts,
               is_check: bool) -> tuple[dict[str, Choice], list[str]]:
    """Return what each host does, and the lines about that. Raises ``SelectionError``.

    ``given``: the value of ``nodenet_rollback_run``.
    """
    if given == NO_RUN:
        return fleet.keep_all(), [f"There is nothing to roll back, because nodenet_rollback_run is {NO_RUN}."]
    if not (fleet.has(given) or hosts.unread) and _is_last_run(given, folder, hosts.read):
        return fleet.keep_all(), [f"There is nothing to roll back, because run {given} has changed none of these "
                                  "nodes."]
    selected, notes = given, []
    if given == NEWEST:
        try:
            selected = run_to_undo(fleet, folder, hosts, is_check)
        except NothingWrittenError as nothing:
            return fleet.keep_all(), [str(nothing), "There is nothing to roll back. No node was changed.",
                                      *fleet.earlier_undo()]
        notes.append(f"The newest run{' within --limit' if hosts.left_out else ''} is {fleet.describe(selected)}.")
    if given in (NEWEST, LAST_PER_NODE):
        fleet.check_later_changes(selected)
    choices = fleet.choose(selected)
    if not any(choice.undo for choice in choices.values()):
        notes.append("There is nothing to roll back. To undo an earlier run, name it in nodenet_rollback_run.")
        notes += fleet.earlier_undo() if given == NEWEST else []
    return choices, [*notes, *fleet.passed_over(choices)]


def run_to_undo(fleet: FleetRuns, folder: str, hosts: RollbackHosts, is_check: bool = False) -> str:
    """Return the run of the newest command. Raises ``NothingWrittenError`` and ``SelectionError``.

    If the log has no write, as on a new controller, that is the newest run of the nodes.
    """
    log = _trusted_log(fleet, folder, is_check)
    last = log.last_write
    if last is None:
        return fleet.newest(hosts.unread)
    if not last.command:
        raise fleet.unknown(f"The last command is unknown, because {os.path.join(folder, LOG)} was damaged, or a "
                            "command could not write it. A play with include_role writes it only once it has loaded "
                            "the role.")
    if last.has_succeeded and not last.runs:
        raise _unchanged(fleet, last)
    if not last.runs:
        raise NothingWrittenError(f"{_name(last)} has ended before it armed a guard. It has written nothing that a "
                                  "rollback can undo.")
    selected = fleet.newest_of(list(last.runs))
    fleet.check_all_read(hosts.unread, selected)
    if not selected:
        run_id, of_run = list(last.runs.items())[-1]
        if not {*of_run}.isdisjoint(hosts.left_out):
            raise fleet.unknown(f"The newest run, {run_id}, was on nodes that --limit leaves out.")
        if last.has_succeeded:
            raise _unchanged(fleet, last)
        raise NothingWrittenError(f"{_name(last)} has changed none of these nodes.")
    if later := fleet.later_than(selected, log.runs()):
        raise fleet.error(f"The last command in {folder} has made {fleet.describe(selected)}, but a command from "
                          f"elsewhere has followed with {fleet.describe(later)}.", later)
    if last.has_succeeded and fleet.has_only_stored(selected):
        raise _unchanged(fleet, last)
    return selected


def _unchanged(fleet: FleetRuns, last: LoggedCommand) -> SelectionError:
    return SelectionError(f"{_name(last)} has succeeded, and has changed nothing on these nodes that a rollback can "
                          "undo.", fleet.earlier_undo() or ["The nodes have no earlier run that can be undone."])


def _is_last_run(run_id: str, folder: str, hosts: Collection[str]) -> bool:
    """Return whether the last run of the log has this id, and was meant for some of these hosts."""
    try:
        runs = read_log(folder).runs()
    except StateError:
        # That must not stop the rollback of a named run.
        return False
    return [*runs][-1:] == [run_id] and not {*runs[run_id]}.isdisjoint(hosts)


def _trusted_log(fleet: FleetRuns, folder: str, is_check: bool) -> CommandLog:
    try:
        log = read_log(folder)
    except StateError as error:
        raise fleet.unknown(f"{error}.") from None
    # A real rollback has tried to enter itself. Where it cannot, the write before it has left no trace either.
    is_usable = os.access(folder, os.W_OK) and (is_check or has_log(folder))
    if not is_usable and (os.path.exists(folder) or not is_check):
        raise fleet.unknown(f"The last command is unknown, because nodenet_dir cannot be written: {folder}.")
    return log


def _name(logged: LoggedCommand) -> str:
    return (f"The last command, {'a run of a role' if logged.command == ROLE else logged.command} of "
            f"{format_time(logged.started)},")
