# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the guarded runs, and notes the last one on the controller.

The nodes know only the runs that have armed a guard. The controller notes the other failures as *failed attempts*, so
that a rollback which answers one of them does not undo the good run before it.
"""

from __future__ import annotations

import json
import os
import secrets
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import datetime, timezone
from typing import NamedTuple

from ansible.errors import AnsibleError
from ansible.utils.display import Display

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import FAILED_ATTEMPTS, LAST_RUN
from ...common.files import REPORTS, make_report_folder, write_private
from ...common.report.host_ranges import compact_hosts
from ...common.variables.resolver import resolve
from ...common.variables.settings import Variables
from ..journal.entries import all_entries
from ..journal.records import RunNamed
from .saved.files import folder_lock

_ID_TIME = "%Y%m%dT%H%M%SZ"
_LAST_RUN_FILE = "last-run.json"
_ATTEMPTS_FILE = "failed-attempts.json"


class FailedAttempt(NamedTuple):
    """An apply that has not succeeded, or a run of the role that was refused."""

    #: ``apply`` or ``role``.
    started_by: str
    #: Seconds since the epoch, by the controller's clock.
    time: float

    def describe(self, hosts: Sequence[str]) -> str:
        """Return why a rollback has nothing to undo."""
        place = f"on {compact_hosts(hosts)}, of {format_time(self.time)},"
        if self.started_by == "role":
            return f"The last run of the role {place} was refused or has failed."
        return (f"The last apply {place} has failed or was interrupted before it armed a guard. What it has written "
                "without a guard cannot be undone alone.")


def controller_directory(variables: Variables) -> str:
    """Return the absolute path of ``nodenet_dir``, or of its default. Raises ``AnsibleError``."""
    return _absolute(resolve(variables, "nodenet_dir")) or _default_directory(variables)


def _default_directory(variables: Variables) -> str:
    # With "-i node1,", Ansible sets the variable to the text "None".
    folder = str(variables.get("inventory_dir"))
    return _absolute(f"{folder if os.path.isabs(folder) else '~'}/{REPORTS}")


def _absolute(path: str) -> str:
    return path and os.path.realpath(os.path.expanduser(path))


def new_run_id() -> str:
    """Return an id that begins with the time of the controller."""
    return f"{datetime.now(timezone.utc):{_ID_TIME}}-{secrets.randbelow(10**6):06}"


def save_last_run(folder: str, run_id: str, host: str) -> None:
    """Note on the controller that a run changes a host, for a rollback that ``--limit`` keeps away from that host."""
    path = os.path.join(folder, _LAST_RUN_FILE)
    make_report_folder(folder)
    LAST_RUN.check_replaceable(path)
    write_private(path, json.dumps(LAST_RUN.stamp({"run_id": run_id, "host": host})).encode())


def last_run_on(folder: str, hosts: Collection[str]) -> str:
    """Return the id of this controller's last run if it was noted for one of these hosts. Raises ``StateError``."""
    path = os.path.join(folder, _LAST_RUN_FILE)
    try:
        with open(path, encoding="utf-8") as file:
            last = LAST_RUN.read(json.load(file), path)
        return str(last["run_id"]) if last["host"] in hosts else ""
    except (FileNotFoundError, NotADirectoryError):
        return ""
    except (ValueError, KeyError) as error:
        raise StateError(f"{path} is damaged: {error!r}. Remove it") from None


def runs_of_role() -> dict[str, list[str]]:
    """Return the hosts of each run that the role has named in this command, the oldest run first."""
    hosts_by_run: dict[str, list[str]] = {}
    for record, _host in all_entries():
        if isinstance(record, RunNamed):
            hosts_by_run.setdefault(record.run_id, []).extend(record.hosts)
    return hosts_by_run


def note_failure(folder: str, host: str, started_by: str) -> None:
    """Note that a real run has failed or was refused on a host."""
    # A rollback must undo the batches that a guarded run has confirmed, so the attempt begins with that run.
    began = max(map(time_in, runs_of_role()), default=time.time())
    note_attempt(folder, [host], FailedAttempt(started_by, began))


def end_failed_attempt(folder: str, host: str) -> None:
    """Remove the note about an earlier run of a role, because this one has brought a host to its desired state."""
    # A rollback reports a file that cannot be read.
    with suppress(OSError, StateError):
        if folder and (attempt := failed_attempts(folder).get(host)) and attempt.started_by == "role":
            note_attempt(folder, [host], None)


def attempts_directory(variables: Variables, may_create_default: bool) -> str:
    """Return the directory in which a rollback looks for failed attempts; empty if there is none."""
    # An invalid nodenet_dir may be the reason of the failure. A rollback that works is then started without it.
    with suppress(AnsibleError, ValueError):
        if given := _absolute(resolve(variables, "nodenet_dir")):
            return given
    with suppress(AnsibleError, ValueError):
        default = _default_directory(variables)
        if may_create_default or os.path.isdir(default):
            return default
    return ""


def note_attempt(folder: str, hosts: Collection[str], attempt: FailedAttempt | None) -> None:
    """Replace the failed attempt of these hosts, or remove it with None. Warns if that is not possible."""
    if not folder or not hosts:
        return
    try:
        # Each host of a role can be refused in its own process.
        with folder_lock(folder):
            _replace_attempts(folder, hosts, attempt)
    except (OSError, StateError) as error:
        Display().warning(f"nodenet_dir: the result of this run cannot be noted in {folder}: "
                          f"{getattr(error, 'strerror', None) or error}. If it fails, a rollback must name its run in "
                          "nodenet_rollback_run, or it may undo an earlier one")


def _replace_attempts(folder: str, hosts: Collection[str], attempt: FailedAttempt | None) -> None:
    path, attempts = os.path.join(folder, _ATTEMPTS_FILE), {}
    FAILED_ATTEMPTS.check_replaceable(path)
    # A damaged file is replaced.
    with suppress(StateError):
        attempts = failed_attempts(folder)
    for host in hosts:
        attempts.pop(host, None)
        if attempt:
            attempts[str(host)] = attempt
    if attempts:
        by_host = {host: noted._asdict() for host, noted in attempts.items()}
        write_private(path, json.dumps(FAILED_ATTEMPTS.stamp({"hosts": by_host})).encode())
    elif os.path.lexists(path):
        os.unlink(path)


def failed_attempts(folder: str) -> dict[str, FailedAttempt]:
    """Return the last attempt of each host on which no apply has succeeded since. Raises ``StateError``."""
    path = os.path.join(folder, _ATTEMPTS_FILE)
    try:
        with open(path, encoding="utf-8") as file:
            by_host = FAILED_ATTEMPTS.read(json.load(file), path)["hosts"]
        return {host: FailedAttempt(str(noted["started_by"]), float(noted["time"])) for host, noted in by_host.items()}
    except (FileNotFoundError, NotADirectoryError):
        return {}
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        raise StateError(f"{path} is damaged: {error!r}. Remove it, or name the run in nodenet_rollback_run") from None


def time_in(run_id: str) -> float:
    """Return the time in an id of ``new_run_id``; 0 for another id."""
    try:
        return datetime.strptime(run_id.partition("-")[0], _ID_TIME).replace(tzinfo=timezone.utc).timestamp()
    except ValueError:
        return 0
