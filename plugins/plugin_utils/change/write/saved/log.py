# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The file ``log.json``: the commands that may have written, in their order, and the changes that were rolled back.

The nodes know only the runs that have armed a guard. The log also knows the commands that have ended before that, so
a rollback which answers one of them does not undo the good run before it. No time decides anything here.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from .....module_utils.stored.format import Content, Format, NewerFormatError, StateError
from .....module_utils.stored.formats import COMMAND_LOG, FAILED_ATTEMPTS, LAST_RUN, UNDONE_CHANGES
from ....common.files import write_private
from ...journal.result import ROLE, ROLLBACK
from ..run_ids import time_in
from .files import aside_of, folder_lock, set_aside

LOG = "log.json"
#: The files that releases before 0.14.0 have instead.
_OLDER_FILES = _LAST_RUN, _ATTEMPTS, _UNDONE = "last-run.json", "failed-attempts.json", "rolled-back.json"
#: So many commands stay, as many that have a run, and as many changes. A node remembers as many runs.
_KEPT = 20


class LoggedCommand(NamedTuple):
    """A command that may have written."""

    id: str
    #: ``role``, or the name of a playbook. Empty for one or more commands whose entries may be missing.
    command: str
    #: Seconds since the epoch. Only messages use it.
    started: float = 0
    #: The hosts of each guarded run that it has begun, the oldest run first.
    runs: Mapping[str, Sequence[str]] = {}
    #: Whether it is known to have ended with success. A rollback after it then answers no failure.
    has_succeeded: bool = False


class UndoneChange(NamedTuple):
    """A change that a run has rolled back."""

    run_id: str
    #: Seconds since the epoch.
    time: float
    hosts: Sequence[str]
    reason: str
    marks: Sequence[str]


UNKNOWN_COMMAND = LoggedCommand("", "")


@dataclass
class CommandLog:
    """The content of the file. The newest entries are last."""

    commands: list[LoggedCommand] = field(default_factory=list)
    rolled_back: list[UndoneChange] = field(default_factory=list)
    #: Why entries may be missing; empty if all files could be read. It is not stored.
    problem: str = ""

    @property
    def last_write(self) -> LoggedCommand | None:
        """The command that the plain rollback undoes. An interrupted rollback can be repeated, so none counts."""
        return next((logged for logged in reversed(self.commands) if logged.command != ROLLBACK), None)

    def runs(self) -> dict[str, Sequence[str]]:
        """Return the hosts of each run, the oldest first."""
        return {run_id: hosts for logged in self.commands for run_id, hosts in logged.runs.items()}

    def add(self, command: LoggedCommand) -> None:
        """Add a command. One that the log has keeps its place, gains the runs, and gets the new outcome."""
        for position, known in enumerate(self.commands):
            if known.id == command.id:
                runs = {run_id: sorted({*known.runs.get(run_id, ()), *hosts}) for run_id, hosts in command.runs.items()}
                self.commands[position] = known._replace(runs={**known.runs, **runs},
                                                         has_succeeded=command.has_succeeded)
                return
        self.commands.append(command)

    def as_data(self) -> Content:
        """Return what is stored."""
        kept = [*self.commands[-_KEPT:], *[logged for logged in self.commands if logged.runs][-_KEPT:], self.last_write]
        return {"commands": [logged._asdict() for logged in self.commands if any(logged is other for other in kept)],
                "rolled_back": [change._asdict() for change in self.rolled_back[-_KEPT:]]}


def read_log(folder: str) -> CommandLog:
    """Return the log, with the files of older releases. Raises ``NewerFormatError``.

    A file that is damaged or was set aside counts as a last command about which nothing is known.
    """
    log, path = CommandLog(), Path(folder, LOG)
    is_aside = not path.exists() and aside_of(path).exists()
    _load(log, aside_of(path) if is_aside else path, COMMAND_LOG, _add_stored)
    # An older release that is used again has written these after the log.
    _load(log, Path(folder, _LAST_RUN), LAST_RUN, _add_last_run)
    _load(log, Path(folder, _ATTEMPTS), FAILED_ATTEMPTS, _add_attempts)
    has_lost_commands = is_aside or bool(log.problem)
    _load(log, Path(folder, _UNDONE), UNDONE_CHANGES, lambda _log, old: _add_changes(log, old["changes"]))
    if has_lost_commands:
        log.commands.append(UNKNOWN_COMMAND)
    return log


def has_log(folder: str) -> bool:
    """Return whether a command has entered itself in a directory, or has left word that it could not."""
    path = Path(folder, LOG)
    return path.exists() or aside_of(path).exists()


@contextmanager
def edited_log(folder: str) -> Iterator[CommandLog]:
    """Yield the log under the lock, and store it if it has changed. Raises ``OSError`` and ``NewerFormatError``.

    If the newest write cannot be stored, the file is set aside. Otherwise it would name an older one as the newest.
    """
    path = Path(folder, LOG)
    with folder_lock(folder):
        log = read_log(folder)
        before, last_write = log.as_data(), log.last_write
        yield log
        if log.as_data() == before and not log.problem:
            return
        try:
            write_private(str(path), json.dumps(COMMAND_LOG.stamp(log.as_data())).encode())
        except OSError:
            if log.last_write != last_write:
                set_aside(path)
                with suppress(OSError):
                    aside_of(path).touch(0o600)
            raise
        for replaced in (aside_of(path), *(Path(folder, name) for name in _OLDER_FILES)):
            replaced.unlink(missing_ok=True)


def _load(log: CommandLog, path: Path, kind: Format, add: Callable[[CommandLog, Content], None]) -> None:
    try:
        add(log, kind.read(json.loads(path.read_bytes()), str(path)))
    except (FileNotFoundError, NotADirectoryError):
        pass
    except NewerFormatError:
        raise
    except (OSError, ValueError, KeyError, TypeError, AttributeError, RecursionError, StateError) as error:
        log.problem = f"{path} cannot be read: {error!r}"


def _add_stored(log: CommandLog, stored: Content) -> None:
    log.commands += [LoggedCommand(str(entry["id"]), str(entry["command"]), float(entry["started"]),
                                   {run_id: list(map(str, hosts)) for run_id, hosts in entry["runs"].items()},
                                   bool(entry.get("has_succeeded")))
                     for entry in stored["commands"]]
    _add_changes(log, stored["rolled_back"])


def _add_changes(log: CommandLog, changes: Sequence[Mapping[str, Any]]) -> None:
    log.rolled_back += [UndoneChange(str(change["run_id"]), float(change["time"]), list(map(str, change["hosts"])),
                                     str(change["reason"]), list(map(str, change["marks"]))) for change in changes]


def _add_last_run(log: CommandLog, old: Content) -> None:
    run_id = str(old["run_id"])
    log.add(LoggedCommand(run_id, ROLE, time_in(run_id), {run_id: [str(old["host"])]}))


def _add_attempts(log: CommandLog, old: Content) -> None:
    """Add the last failed attempt, unless the last run is its own or a later one. These files have no other order."""
    attempts = [(float(attempt["time"]), str(attempt["started_by"])) for attempt in old["hosts"].values()]
    began, command = max(attempts, default=(0, ""))
    if int(began) > time_in(next(reversed(log.runs()), "")):
        log.add(LoggedCommand(f"attempt-{began}", command, began))
