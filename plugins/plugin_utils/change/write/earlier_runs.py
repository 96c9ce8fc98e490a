# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What earlier runs mean for this one: a guard that is still armed, and a change that was rolled back before."""

from __future__ import annotations

import hashlib
import json
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.stored.format import StateError
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ...common.variables.settings import KUBE_PROXY
from ..look.modules import NodeModules
from ..pin.module_changes import change_keys
from ..records.host_changes import HostChanges
from .armed_guards import note_guard
from .saved.log import UndoneChange, edited_log, read_log

#: Begins the mark that also depends on the endpoints of all Services.
_ALL_RULES = "rules-"
_UNKNOWN = "whether this change was rolled back before is unknown"


def _is_repeated(change: UndoneChange, marks: Collection[str]) -> bool:
    """Return whether a host has all edits of a change again. Moved pods count only if there was nothing else."""
    edits = [mark for mark in change.marks if not mark.startswith(_ALL_RULES)]
    return bool(change.marks) and all(mark in marks for mark in edits or change.marks)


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
                  confirmed: Mapping[str, Sequence[str]], undone_at: float = 0) -> None:
    """Store what a run has rolled back, and forget what it has confirmed. Raises ``OSError`` and ``StateError``.

    ``undone``: the marks and the reason by host. ``confirmed``: the marks by host. ``undone_at``: seconds since
    the epoch, by default now.
    """
    with edited_log(folder) as log:
        known = {host for change in log.rolled_back if change.run_id == run_id for host in change.hosts}
        hosts_by_change: dict[tuple[tuple[str, ...], str], list[str]] = {}
        for host, (marks, reason) in undone.items():
            if marks and host not in known:
                hosts_by_change.setdefault((tuple(marks), reason), []).append(host)
        log.rolled_back = [change for change in log.rolled_back
                           if not all(_is_repeated(change, confirmed.get(host, ())) for host in change.hosts)]
        log.rolled_back += [UndoneChange(run_id, undone_at or time.time(), hosts, reason, marks)
                            for (marks, reason), hosts in hosts_by_change.items()]


def rollback_warnings(folder: str, marks: Collection[str], of_node: Sequence[UndoneChange] = ()) -> list[str]:
    """Return a warning if a host with these marks repeats a change that was rolled back.

    ``of_node``: the changes that its node remembers. The log can have more hosts of the same runs.
    """
    if not marks:
        return []
    logged, problem = _logged_changes(folder)
    known = {(change.run_id, host) for change in logged for host in change.hosts}
    changes = [*logged, *(change for change in of_node if (change.run_id, *change.hosts) not in known)]
    repeated = [change for change in changes if _is_repeated(change, marks)]
    if problem and not repeated:
        return [f"{_UNKNOWN}: {problem}"]
    of_last_run = [change for change in repeated if change.run_id == repeated[-1].run_id]
    reasons = ". ".join(f"{compact_hosts(change.hosts)}: {change.reason}" for change in of_last_run)
    return [f"this change was rolled back at {format_time(change.time)}, in run {change.run_id}. {reasons}"
            for change in of_last_run[:1]]


def _logged_changes(folder: str) -> tuple[Sequence[UndoneChange], str]:
    """Return the changes in the log, and why they are unknown if it cannot be read."""
    if not folder:
        return [], ""
    try:
        log = read_log(folder)
    except StateError as error:
        return [], str(error)
    return log.rolled_back, log.problem


def changes_of_node(host: str, noted_runs: Sequence[Mapping[str, Any]]) -> list[UndoneChange]:
    """Return the changes that a node has rolled back for a cause, and has not confirmed since."""
    changes: list[UndoneChange] = []
    for run in noted_runs:
        if run["is_confirmed"]:
            changes = [change for change in changes if not _is_repeated(change, run["marks"])]
        elif not run["is_requested"]:
            changes.append(UndoneChange(run["run_id"], run["time"] or run["since"], [host], run["reason"],
                                        run["marks"]))
    return changes


def with_earlier_runs(modules: NodeModules, record: HostChanges) -> HostChanges:
    """Return the record of a host with its warnings about earlier runs."""
    folder, noted_runs = modules.record.folder, modules.record.noted_runs
    of_node, marks = changes_of_node(modules.host, noted_runs), marks_of(record.modules)
    untold_ids = {run["run_id"] for run in noted_runs if run["is_untold"]}
    untold = [change for change in of_node if change.run_id in untold_ids]
    repeats = rollback_warnings(folder, marks, of_node)
    for change in untold if folder else ():
        # A review of other hosts must warn, too.
        with suppress(OSError, StateError):
            note_outcomes(folder, change.run_id, {modules.host: (change.marks, change.reason)}, {}, change.time)
    own = [f"the node had rolled back run {change.run_id} without the controller: {change.reason}"
           for change in untold if not any(change.reason in warning for warning in repeats)]
    return record._replace(warnings=[*_guard_warnings(modules.record.other_guard), *own, *repeats])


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
