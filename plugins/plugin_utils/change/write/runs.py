# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the directory of the controller, and enters the running command and its guarded runs in the log there."""

from __future__ import annotations

import os
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.stored.format import StateError
from ...common.command_state import STATE
from ...common.files import REPORTS
from ...common.run_store import once_per_run
from ...common.terminal import show_warning
from ...common.variables.resolver import resolve
from ...common.variables.settings import Variables
from ..journal.entries import all_entries
from ..journal.records import RunNamed
from ..journal.result import ROLE, ROLLBACK
from .run_ids import new_run_id
from .saved.log import UNKNOWN_COMMAND, LoggedCommand, edited_log, has_log


def controller_directory(variables: Variables) -> str:
    """Return the absolute path of ``nodenet_dir``, or of its default. Raises ``AnsibleError``."""
    return _absolute(resolve(variables, "nodenet_dir")) or _default_directory(variables)


def _default_directory(variables: Variables) -> str:
    # With "-i node1,", Ansible sets the variable to the text "None".
    folder = str(variables.get("inventory_dir"))
    return _absolute(f"{folder if os.path.isabs(folder) else '~'}/{REPORTS}")


def _absolute(path: str) -> str:
    return path and os.path.realpath(os.path.expanduser(path))


def log_directory(variables: Variables, must_exist: bool = False) -> str:
    """Return the directory of the log; empty if there is none. ``must_exist`` concerns only the default."""
    # An invalid nodenet_dir may be the reason of the failure. A rollback that works is then started without it.
    with suppress(AnsibleError, ValueError):
        if given := _absolute(resolve(variables, "nodenet_dir")):
            return given
    with suppress(AnsibleError, ValueError):
        default = _default_directory(variables)
        if not must_exist or os.path.isdir(default):
            return default
    return ""


def runs_of_role() -> dict[str, list[str]]:
    """Return the hosts of each run that the role has named in this command, the oldest run first."""
    hosts_by_run: dict[str, list[str]] = {}
    for record, _host in all_entries():
        if isinstance(record, RunNamed):
            hosts_by_run.setdefault(record.run_id, []).extend(record.hosts)
    return hosts_by_run


def _own_id(command: str) -> str:
    """Return the id of the running command. All writes of one ``ansible-playbook`` share it."""
    return once_per_run(f"id of the command {command == ROLLBACK}", (), lambda _path: new_run_id())


def enter_command(folder: str, command: str) -> None:
    """Enter the running command, unless the log has it. If that fails, the plain rollback finds out by itself."""
    if folder:
        with suppress(OSError, StateError), edited_log(folder) as log:
            log.add(LoggedCommand(_own_id(command), command, time.time()))


def withdraw_command(folder: str, command: str) -> None:
    """Remove the entry of a command that has skipped all its tasks that may write."""
    with suppress(OSError, StateError), edited_log(folder) as log:
        log.commands = [logged for logged in log.commands if logged.runs or logged.id != _own_id(command)]


def enter_failure(folder: str, command: str) -> None:
    """Make a command that has failed the newest again.

    A rollback follows it now. That must not undo another command, which has begun and succeeded in the meantime.
    """
    with suppress(OSError, StateError), edited_log(folder) as log:
        own_id = _own_id(command)
        log.add(LoggedCommand(own_id, command, time.time()))
        log.commands.sort(key=lambda logged: logged.id == own_id)


def note_early_entry() -> None:
    """Note that the running command has entered itself before its first task."""
    STATE.has_early_entry.set(True)


def enter_success(folder: str, command: str, has_runs: bool) -> None:
    """Note that the running command has succeeded.

    If it could have failed without an entry, as behind an include, so can the next one. A rollback must then not take
    the runs of this command for those of the last one.
    """
    with suppress(OSError, StateError), edited_log(folder) as log:
        log.add(LoggedCommand(_own_id(command), command, time.time(), has_succeeded=True))
        if has_runs and not STATE.has_early_entry.get():
            log.commands.append(UNKNOWN_COMMAND)


def enter_run(folder: str, run_id: str, hosts: Collection[str]) -> None:
    """Enter a run of the running command, before a host arms its guard. Warns if that is not possible."""
    if not folder:
        return
    try:
        with edited_log(folder) as log:
            log.add(LoggedCommand(_own_id(ROLE), ROLE, time.time(), {str(run_id): sorted(map(str, hosts))}))
    except (OSError, StateError) as error:
        show_warning(f"nodenet_dir: the run cannot be noted in {folder}: {getattr(error, 'strerror', None) or error}. "
                     "A rollback must name it in nodenet_rollback_run")


def enter_own_guard(variables: Variables, arguments: Mapping[str, Any], host: str) -> None:
    """Enter the run that a task of the user arms with ``commit_guard``. Without a log, a rollback asks the nodes."""
    run_id = arguments.get("state") == "armed" and arguments.get("run_id")
    if run_id and (folder := log_directory(variables)) and has_log(folder):
        enter_run(folder, run_id, [host])
