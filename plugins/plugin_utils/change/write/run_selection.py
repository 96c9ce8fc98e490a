# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the run that the playbook rollback undoes, from the histories of all nodes."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from itertools import chain
from statistics import median_low
from typing import Any, NamedTuple

from ....module_utils.agent.commit_confirm.guard import CONFIRMATION, ROLLED_BACK, format_time
from ....module_utils.agent.commit_confirm.history import ARMED
from ....module_utils.agent.commit_confirm.writes import OBJECTS, SYSCTLS, has_undo
from ...common.report.host_ranges import compact_hosts
from .run_ids import time_in

#: The values of ``nodenet_rollback_run`` that are not the id of a run.
NEWEST = "newest"
LAST_PER_NODE = "last_per_node"

_LISTED_RUNS = 5
#: The way back that works for each change.
RESTORE_VARIABLES = "restore the old variables, for example with git revert. Then review and write them"

Run = Mapping[str, Any]


class SelectionError(Exception):
    """No node may be rolled back. ``run_id``: a run that the user can name to go on."""

    def __init__(self, message: str, run_id: str = "") -> None:
        super().__init__(message)
        self.run_id = run_id


class LaterChangesError(SelectionError):
    """The rollback would undo more than its runs. ``hosts_by_run``: the runs that the user can name to go on."""

    def __init__(self, message: str, hosts_by_run: Mapping[str, Sequence[str]]) -> None:
        super().__init__(message)
        self.hosts_by_run = hosts_by_run


class BlockedUndoError(SelectionError):
    """Some nodes cannot undo a run."""

    def __init__(self, message: str, guarded: Mapping[str, Sequence[str]], replaced: Sequence[str],
                 able: Sequence[str]) -> None:
        """``guarded``: the hosts by the run whose guard is in the way. ``replaced``: those without the old state."""
        super().__init__(message)
        self.guarded, self.replaced, self.able = guarded, replaced, able


class Choice(NamedTuple):
    """What the rollback does on one node."""

    undo: bool
    #: Empty if the node does not know the name of its last run.
    run_id: str
    details: str


class FleetRuns:
    """The runs of all nodes that were read. ``gathered``: the result of ``commit_guard`` by host."""

    def __init__(self, gathered: Mapping[str, Mapping[str, Any]]) -> None:
        self._runs: dict[str, list[Run]] = {host: list(result["runs"]) for host, result in gathered.items()}
        self._later_changes = {host: result["since_last_run"]["changes"] for host, result in gathered.items()}
        now, times = time.time(), defaultdict(list)
        for host, runs in self._runs.items():
            for run in runs:
                # A node whose clock is wrong still knows how long ago a run was.
                times[run["run_id"]].append(now - (gathered[host]["clock"] - run["since"]))
        times.pop("", None)
        #: By run id: the time of the controller if the id has it, and that of the nodes.
        self._times = {run_id: (time_in(run_id) or median_low(seen), median_low(seen))
                       for run_id, seen in times.items()}

    def describe(self, run_id: str) -> str:
        """Return the name and the time of a run."""
        return f"run {run_id} of {format_time(self._times[run_id][0])}" if run_id else "a run of an earlier release"

    def newest(self, unread: Collection[str] = ()) -> str:
        """Return the id of the newest run, also if it is rolled back. Raises ``SelectionError`` if that is unknown.

        ``unread``: hosts that could not be read.
        """
        newest = self.newest_known()
        self.check_all_read(unread, newest)
        if not newest and any(self._runs.values()):
            raise SelectionError("The nodes do not know the name of their last run.", LAST_PER_NODE)
        if not newest:
            raise SelectionError("There is no previous state to roll back to: no run with a guard has changed a node. "
                                 f"To take another change back, {RESTORE_VARIABLES}.")
        return newest

    def check_all_read(self, unread: Collection[str], selected: str) -> None:
        """Raise ``SelectionError`` if hosts could not be read. ``selected``: the run that the others would undo."""
        if unread:
            selected = selected or self.newest_known()
            known = f" The newest run on the other nodes is {self.describe(selected)}." if selected else ""
            raise SelectionError(f"{compact_hosts(list(unread))} could not be read, and may have a newer run.{known}",
                                 selected)

    def describe_newest(self) -> str:
        """Return a sentence about the newest run, to follow another one; an empty text if there is no run."""
        newest = self.newest_known()
        return f" The newest run on these nodes is {self.describe(newest)}." if newest else ""

    def newest_of(self, run_ids: Sequence[str]) -> str:
        """Return the last of these runs that a node can undo, or else the last that one knows; empty if none is."""
        undoable = {run_id for host in self._runs for run_id in self.undoable(host)}
        candidates = [run_id for known in (self._times, undoable) for run_id in run_ids if run_id in known]
        return candidates[-1] if candidates else ""

    def later_than(self, run_id: str, logged: Collection[str]) -> str:
        """Return the newest run after this one that is not among the ``logged`` ones; empty if there is none.

        The order on a node is certain. If no node has both runs, the ages that the nodes report decide.
        """
        before, after = set(), set()
        for runs in self._runs.values():
            ids = [run["run_id"] for run in runs]
            if run_id in ids:
                before.update(ids[:ids.index(run_id)])
                after.update(ids[ids.index(run_id):])
        others = {run["run_id"] for runs in self._runs.values() for run in runs
                  if run["run_id"] and run["run_id"] not in logged and not _kept_writes(run)}
        later = [other for other in others - before if other in after or self._times[other][1] > self._times[run_id][1]]
        return max(later, key=lambda other: self._times[other][1], default="")

    def newest_known(self) -> str:
        """Return the id of the newest run that a node knows; empty if there is none."""
        # The order on a node is certain. Times decide only between runs that no node has seen both of.
        # A run that has only stored newer objects does not hide the last change.
        by_host = [[run["run_id"] for run in runs if _kept_writes(run) != [OBJECTS]] for runs in self._runs.values()]
        candidates = self._times.keys() & {run_id for ids in by_host for run_id in ids} or self._times.keys()
        followed = {run_id for ids in by_host for run_id in ids if run_id != ids[-1]}
        return max(candidates - followed or candidates, key=self._times.__getitem__, default="")

    def choose(self, selected: str) -> dict[str, Choice]:
        """Return what to do on each node to undo a run, or ``LAST_PER_NODE``. Raises ``SelectionError``."""
        if selected != LAST_PER_NODE and selected not in self._times:
            recent = sorted(self._times, key=self._times.__getitem__, reverse=True)[:_LISTED_RUNS]
            raise SelectionError(f"nodenet_rollback_run: no node that was read has the run {selected!r}. Use one of "
                                 f"{', '.join([NEWEST, LAST_PER_NODE, *recent])}. To take an older change back, "
                                 f"{RESTORE_VARIABLES}.")
        choices, blocked = {}, {}
        for host, runs in self._runs.items():
            run = self._current(host) if selected == LAST_PER_NODE else next(
                (run for run in reversed(runs) if run["run_id"] == selected), None)
            if choice := self._choice(host, run):
                choices[host] = choice
            elif run:
                blocked[host] = run
        if blocked:
            raise self._blocked_error(selected, blocked, [host for host, choice in choices.items() if choice.undo])
        return choices

    def _choice(self, host: str, run: Run | None) -> Choice | None:
        """Return what undoes a run on a host; None if the host cannot do that."""
        if run is None:
            return Choice(False, "", self._describe_kept(self._runs[host]))
        if run["outcome"] == ROLLED_BACK:
            return Choice(False, "", f"{self.describe(run['run_id'])} is already rolled back")
        if _kept_writes(run):
            return Choice(False, "", self._describe_kept_writes(run))
        if run["has_snapshot"] and self._armed(host) in ("", run["run_id"]):
            return Choice(True, run["run_id"], self._describe_undone(host, run))
        return None

    def _blocked_error(self, selected: str, blocked: Mapping[str, Run], able: Sequence[str]) -> BlockedUndoError:
        guarded, replaced = defaultdict(list), defaultdict(list)
        for host, run in blocked.items():
            if run["has_snapshot"]:
                guarded[self._armed(host)].append(host)
            else:
                changes = [later["run_id"] for later in self._runs[host][self._runs[host].index(run) + 1:]
                           if later["has_snapshot"] and later["outcome"] != ARMED]
                replaced[f", and {self.describe(changes[0])} has followed" if changes else ""].append(host)
        reasons = [*(f"On {compact_hosts(hosts)}, the guard of run {run_id} is armed."
                     for run_id, hosts in guarded.items()),
                   *(f"On {compact_hosts(hosts)}, the state before it is gone: a node stores only that of its last "
                     f"change{later}." for later, hosts in replaced.items())]
        return BlockedUndoError(f"{'Not all nodes' if able else 'No node'} can undo {self.describe(selected)}. "
                                f"{' '.join(reasons)}", guarded, [*chain(*replaced.values())], able)

    def undoable(self, host: str) -> list[str]:
        """Return the runs that a host can undo, at the latest after its armed guard."""
        return [run["run_id"] for run in self._runs[host] if run["has_snapshot"] and run["outcome"] != ROLLED_BACK]

    def _armed(self, host: str) -> str:
        return next((run["run_id"] for run in self._runs[host] if run["outcome"] == ARMED), "")

    def has(self, run_id: str) -> bool:
        """Return whether a node knows a run."""
        return run_id in self._times

    def last_change(self) -> str:
        """Return the id of the newest run that some node can still undo; empty if there is none."""
        undoable = [run["run_id"] for run in map(self._current, self._runs)
                    if run and run["run_id"] and run["outcome"] != ROLLED_BACK]
        return max(undoable, key=self._times.__getitem__, default="")

    def passed_over(self, choices: Mapping[str, Choice]) -> list[str]:
        """Return a line about the newest run without an undo that has followed a run which these choices undo."""
        undone = [self._times[choice.run_id] for choice in choices.values() if choice.undo and choice.run_id]
        later = [run for runs in self._runs.values() for run in runs
                 if _kept_writes(run) and undone and self._times[run["run_id"]] > max(undone)]
        later.sort(key=lambda run: self._times[run["run_id"]])
        return [f"The later {self._describe_kept_writes(run)}." for run in later[-1:]]

    def _describe_kept_writes(self, run: Run) -> str:
        what = "set sysctls, which a rollback keeps" if SYSCTLS in run["wrote"] else "stored newer objects"
        return f"{self.describe(run['run_id'])} has only {what}"

    def keep_all(self) -> dict[str, Choice]:
        """Return the choices that change no node."""
        return {host: Choice(False, "", self._describe_kept(runs)) for host, runs in self._runs.items()}

    def check_later_changes(self, selected: str) -> None:
        """Raise ``LaterChangesError`` if a run that the user has not named cannot be undone alone."""
        undone = {host: choice.run_id for host, choice in self.choose(selected).items() if choice.undo}
        # A run without a name cannot be named. ``newest`` has refused it, and has told its later changes.
        if not any(run_id and self._later(host, self._current(host), in_rollback=True)
                   for host, run_id in undone.items()):
            return
        hosts_by_run = defaultdict(list)
        for host, run_id in undone.items():
            hosts_by_run[run_id or LAST_PER_NODE].append(host)
        subject = "the last run of each node" if selected == LAST_PER_NODE else self.describe(selected)
        raise LaterChangesError(f"The nodes cannot undo only {subject}.", hosts_by_run)

    def describe_later_changes(self, selected: str) -> list[str]:
        """Return lines that name the later changes which the rollback of a run, or ``LAST_PER_NODE``, also undoes."""
        hosts_by_module, last_times = defaultdict(list), defaultdict(list)
        for host in self._runs:
            run = self._current(host)
            if run is not None and selected in (LAST_PER_NODE, run["run_id"]):
                for change in self._later(host, run, in_rollback=True):
                    hosts_by_module[change["module"]].append(host)
                    last_times[change["module"]].append(change["at"])
        if not hosts_by_module:
            return []
        return ["A role or a task without a guard has made later changes, which the rollback would undo, too:",
                *(f"  {module} on {compact_hosts(hosts)}, last at {format_time(max(last_times[module]))}"
                  for module, hosts in hosts_by_module.items())]

    def _current(self, host: str) -> Run | None:
        """Return the run whose snapshot a rollback of the host restores."""
        return next((run for run in reversed(self._runs[host]) if run["has_snapshot"]), None)

    def _later(self, host: str, run: Run | None, in_rollback: bool) -> list[Mapping[str, Any]]:
        """Return the changes after a host's current run that its rollback undoes, or those that it keeps."""
        # While a guard is armed, only its own run can write.
        if run is None or run["outcome"] != CONFIRMATION:
            return []
        return [change for change in self._later_changes[host] if change["in_rollback"] == in_rollback]

    def _describe_undone(self, host: str, run: Run) -> str:
        text = self.describe(run["run_id"])
        if undone := self._later(host, run, in_rollback=True):
            text += f", and the later changes of {', '.join(change['module'] for change in undone)}"
        if kept := self._later(host, run, in_rollback=False):
            text += f", but not the later changes of {', '.join(change['module'] for change in kept)}"
        return text

    def _describe_kept(self, runs: list[Run]) -> str:
        kept = next((run for run in reversed(runs) if run["outcome"] != ROLLED_BACK and not _kept_writes(run)), None)
        if kept is None:
            return "has no run to undo"
        return f"{'is guarded by' if kept['outcome'] == ARMED else 'keeps'} {self.describe(kept['run_id'])}"


def _kept_writes(run: Run) -> list[str]:
    """Return what a confirmed run has written, if none of that can be undone. Otherwise return nothing."""
    wrote = run.get("wrote") or []
    return list(wrote) if run["outcome"] == CONFIRMATION and not (run["has_snapshot"] or has_undo(wrote)) else []
