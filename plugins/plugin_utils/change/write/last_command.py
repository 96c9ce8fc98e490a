# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the log and the histories of the nodes which run the plain rollback undoes.

Each command that may write counts, also ``prepare``, ``remove``, ``follow`` and ``ipvs_cleanup``. Of two that overlap,
the one that has started later is the last, unless the other fails after that. If the last command is unknown or has no
run on these nodes, nothing is undone: the run before it may be a good one.
"""

from __future__ import annotations

import os
from collections.abc import Collection
from typing import NamedTuple

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.stored.format import StateError
from ..journal.result import ROLE
from .run_selection import FleetRuns, SelectionError
from .saved.log import LOG, CommandLog, LoggedCommand, has_log, read_log


class RollbackHosts(NamedTuple):
    """The hosts about which a rollback knows nothing."""

    unread: Collection[str] = ()
    #: The other hosts of the inventory, if the command has ``--limit``.
    left_out: Collection[str] = ()


class NothingWrittenError(Exception):
    """The newest command has no run that these nodes know. The message says which command that is."""


def run_to_undo(fleet: FleetRuns, folder: str, hosts: RollbackHosts, is_check: bool = False) -> str:
    """Return the run of the newest command. Raises ``NothingWrittenError`` and ``SelectionError``.

    If the log has no write, as on a new controller, that is the newest run of the nodes.
    """
    log = _trusted_log(fleet, folder, is_check)
    last = log.last_write
    if last is None:
        return fleet.newest(hosts.unread)
    if not last.command:
        raise SelectionError(f"The last command is unknown, because {os.path.join(folder, LOG)} was damaged, or a "
                             "command could not write it. A play with include_role writes it only once it has loaded "
                             f"the role.{fleet.describe_newest()}", fleet.newest_known())
    if not last.runs:
        raise NothingWrittenError(_describe(last))
    selected = fleet.newest_of(list(last.runs))
    fleet.check_all_read(hosts.unread, selected)
    if not selected:
        run_id, of_run = list(last.runs.items())[-1]
        if not {*of_run}.isdisjoint(hosts.left_out):
            raise SelectionError(f"The newest run, {run_id}, was on nodes that --limit leaves out."
                                 f"{fleet.describe_newest()}", fleet.newest_known())
        raise NothingWrittenError(f"{_name(last)} has changed none of these nodes.")
    if later := fleet.later_than(selected, log.runs()):
        raise SelectionError(f"The last command in {folder} has made {fleet.describe(selected)}, but a command from "
                             f"elsewhere has followed with {fleet.describe(later)}.", later)
    return selected


def is_last_run(run_id: str, folder: str, hosts: Collection[str]) -> bool:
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
        raise SelectionError(f"{error}.{fleet.describe_newest()}", fleet.newest_known()) from None
    # A real rollback has tried to enter itself. Where it cannot, the write before it has left no trace either.
    is_usable = os.access(folder, os.W_OK) and (is_check or has_log(folder))
    if not is_usable and (os.path.exists(folder) or not is_check):
        raise SelectionError(f"The last command is unknown, because nodenet_dir cannot be written: {folder}."
                             f"{fleet.describe_newest()}", fleet.newest_known())
    return log


def _name(logged: LoggedCommand) -> str:
    return (f"The last command, {'a run of a role' if logged.command == ROLE else logged.command} of "
            f"{format_time(logged.started)},")


def _describe(logged: LoggedCommand) -> str:
    return f"{_name(logged)} has ended before it armed a guard. It has written nothing that a rollback can undo."
