# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What earlier runs mean for this one: a guard that is still armed, and a change that was rolled back before."""

from __future__ import annotations

import hashlib
import json
import os
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.stored.format import NewerFormatError, StateError
from ....module_utils.stored.formats import UNDONE_CHANGES
from ...common.files import write_private
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ...common.variables.settings import KUBE_PROXY
from ..look.modules import NodeModules
from ..pin.module_changes import change_keys
from ..records.host_changes import HostChanges
from .armed_guards import note_guard

_FILE = "rolled-back.json"
_KEPT = 20
#: Begins the mark that also depends on the endpoints of all Services.
_ALL_RULES = "rules-"


class UndoneChange(NamedTuple):
    """A change that a run has rolled back."""

    run_id: str
    #: Seconds since the epoch.
    time: float
    hosts: Sequence[str]
    reason: str
    marks: Sequence[str]

    def is_repeated_by(self, marks: Collection[str]) -> bool:
        """Return whether a host has all its edits again. Moved pods count only if there was nothing else."""
        edits = [mark for mark in self.marks if not mark.startswith(_ALL_RULES)]
        return bool(self.marks) and all(mark in marks for mark in edits or self.marks)


def marks_of(modules: Sequence[ModuleResult]) -> list[str]:
    """Return a hash for each edit that changes the rules of a host."""
    marks = []
    for module in (module for module in modules if module.plan_sha256):
        edits = [f"{change['name']} {json.dumps(change['after'], sort_keys=True)}" for change in module.option_changes]
        if module.name == KUBE_PROXY:
            edits += change_keys(module.review.get("changes", ()))
            marks.append(_ALL_RULES + module.plan_sha256[:20])
        elif not edits:
            edits.append(module.plan_sha256)
        marks += [hashlib.sha256(f"{module.name} {edit}".encode()).hexdigest()[:20] for edit in edits]
    return marks


def note_outcomes(folder: str, run_id: str, undone: Mapping[str, tuple[Sequence[str], str]],
                  confirmed: Mapping[str, Sequence[str]]) -> None:
    """Store what a run has rolled back, and forget what it has confirmed. Raises ``OSError`` and ``StateError``.

    ``undone``: the marks and the reason by host. ``confirmed``: the marks by host.
    """
    known: list[UndoneChange] = []
    try:
        known = _read(folder)
    except NewerFormatError:
        raise
    except StateError:
        # A damaged file is replaced.
        os.unlink(os.path.join(folder, _FILE))
    changes = [change for change in known
               if not all(change.is_repeated_by(confirmed.get(host, ())) for host in change.hosts)]
    hosts_by_change: dict[tuple[tuple[str, ...], str], list[str]] = {}
    for host, (marks, reason) in undone.items():
        if marks:
            hosts_by_change.setdefault((tuple(marks), reason), []).append(host)
    changes += [UndoneChange(run_id, time.time(), hosts, reason, marks)
                for (marks, reason), hosts in hosts_by_change.items()]
    if changes != known:
        content = UNDONE_CHANGES.stamp({"changes": [change._asdict() for change in changes[-_KEPT:]]})
        write_private(os.path.join(folder, _FILE), json.dumps(content).encode())


def _read(folder: str) -> list[UndoneChange]:
    path = os.path.join(folder, _FILE)
    try:
        with open(path, encoding="utf-8") as file:
            return [UndoneChange(**change) for change in UNDONE_CHANGES.read(json.load(file), path)["changes"]]
    except (FileNotFoundError, NotADirectoryError):
        return []
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise StateError(f"{path} cannot be read: {error!r}. Remove it") from None


def rollback_warnings(folder: str, marks: Collection[str]) -> list[str]:
    """Return a warning if a host with these marks repeats a change that was rolled back."""
    if not (folder and marks):
        return []
    try:
        repeated = [change for change in _read(folder) if change.is_repeated_by(marks)]
    except StateError as error:
        return [f"whether this change was rolled back before is unknown: {error}"]
    of_last_run = [change for change in repeated if change.run_id == repeated[-1].run_id]
    reasons = ". ".join(f"{compact_hosts(change.hosts)}: {change.reason}" for change in of_last_run)
    return [f"this change was rolled back at {format_time(change.time)}, in run {change.run_id}. {reasons}"
            for change in of_last_run[:1]]


def with_earlier_runs(modules: NodeModules, record: HostChanges) -> HostChanges:
    """Return the record of a host with its warnings about earlier runs."""
    return record._replace(warnings=[*_guard_warnings(modules.record.other_guard),
                                     *rollback_warnings(modules.record.folder, marks_of(record.modules))])


def _guard_warnings(other: Mapping[str, Any]) -> Iterator[str]:
    if guard := other.get("guard"):
        controller = f" from {guard['controller']}" if guard["controller"] else ""
        yield (f"the guard of run {guard['run_id']}{controller} is still armed. Unless that run is confirmed, the "
               "rules that this review has read are rolled back. No write is possible until then")
    elif other:
        yield other["problem"]


def guard_problem(modules: NodeModules) -> str:
    """Return why a real run must stop on a host that another run guards; empty if none does.

    Even rules that need no change would be gone when that guard expires.
    """
    other = modules.record.other_guard
    with suppress(KeyError):
        note_guard(modules.host, other["guard"])
    return str(other.get("problem", ""))
