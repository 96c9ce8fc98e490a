# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the run that the playbook rollback undoes, from the histories of all nodes."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from statistics import median_low
from typing import Any, NamedTuple

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.agent.commit_confirm.runs import ARMED, CONFIRMED, OBJECTS, ROLLED_BACK, SYSCTLS, has_undo
from ...common.report.host_ranges import compact_hosts
from .commands import rollback_command
from .run_ids import time_in

#: The values of ``nodenet_rollback_run`` that are not the id of a run.
NEWEST = "newest"
LAST_PER_NODE = "last_per_node"

_LISTED_RUNS = 5
#: The way back that works for each change.
_RESTORE_VARIABLES = "restore the old variables, for example with git revert. Then review and write them"

Run = Mapping[str, Any]


class SelectionError(Exception):
    """No node may be rolled back. ``lines``: the message, and the commands with which the user can go on."""

    def __init__(self, message: str, advice: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.lines = [f"{message} No node was changed.", *advice]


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
        self._undoable = {host: result["undoable"] for host, result in gathered.items()}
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
            raise self.error("The nodes do not know the name of their last run.", LAST_PER_NODE)
        if not newest:
            raise SelectionError("There is no previous state to roll back to: no run with a guard has changed a node. "
                                 f"To take another change back, {_RESTORE_VARIABLES}.")
        return newest

    def check_all_read(self, unread: Collection[str], selected: str) -> None:
        """Raise ``SelectionError`` if hosts could not be read. ``selected``: the run that the others would undo."""
        if unread:
            selected = selected or self.newest_known()
            known = f" The newest run on the other nodes is {self.describe(selected)}." if selected else ""
            raise self.error(f"{compact_hosts(list(unread))} could not be read, and may have a newer run.{known}",
                             selected)

    def error(self, message: str, run_id: str) -> SelectionError:
        """Return an error with the command for a run that the user can name to go on, if there is one."""
        target = "the last change of each node" if run_id == LAST_PER_NODE else "that run"
        advice = [*self._later_change_lines(run_id), f"To undo {target}:", f"  {rollback_command(run_id)}"]
        return SelectionError(message, advice if run_id else ())

    def unknown(self, reason: str) -> SelectionError:
        """Return the error for a last command whose run is unknown."""
        newest = self.newest_known()
        return self.error(f"{reason} The newest run on these nodes is {self.describe(newest)}." if newest else reason,
                          newest)

    def newest_of(self, run_ids: Sequence[str]) -> str:
        """Return the last of these runs that a node can undo, or else the last that one knows; empty if none is."""
        undoable = {run_id for run_ids_of_host in self._undoable.values() for run_id in run_ids_of_host}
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
                                 f"{_RESTORE_VARIABLES}.")
        runs = {host: self._selected(host, selected) for host in self._runs}
        with_edits = {run["run_id"] for run in runs.values() if run and run["edited"]}
        choices = {host: self._choice(host, run, with_edits) for host, run in runs.items()}
        if None in choices.values():
            raise self._blocked_error(selected, runs, choices)
        return {host: choice for host, choice in choices.items() if choice}

    def _selected(self, host: str, selected: str) -> Run | None:
        """Return the run of a host. Its last change can be undone already, so a repeated rollback goes no further."""
        return next((run for run in reversed(self._runs[host]) if run["run_id"] == selected
                     or (selected == LAST_PER_NODE and (run["has_snapshot"] or run["was_confirmed"]))), None)

    def _choice(self, host: str, run: Run | None, with_edits: Collection[str]) -> Choice | None:
        """Return what undoes a run on a host; None if the host cannot do that. ``with_edits``: runs on any host."""
        if run is None:
            return Choice(False, "", self._describe_kept(self._runs[host]))
        if run["outcome"] == ROLLED_BACK:
            return Choice(False, "", f"{self.describe(run['run_id'])} is already rolled back")
        if _kept_writes(run):
            return Choice(False, "", self._describe_kept_writes(run))
        if run["outcome"] == CONFIRMED and run["run_id"] in with_edits and not run["edited"]:
            return Choice(False, "", f"{self.describe(run['run_id'])} has only followed the cluster here")
        if run["has_snapshot"] and not run["later_edit"] and self._armed(host) in ("", run["run_id"]):
            return Choice(True, run["run_id"], self._describe_undone(run))
        return None

    def _blocked_error(self, selected: str, runs: Mapping[str, Run | None],
                       choices: Mapping[str, Choice | None]) -> SelectionError:
        hosts_by_obstacle = defaultdict(list)
        for host, run in runs.items():
            if run and choices[host] is None:
                hosts_by_obstacle[self._obstacle(host, run)].append(host)
        able = [host for host, choice in choices.items() if choice and choice.undo]
        reasons, advice = [], []
        for (reason, run_id), hosts in hosts_by_obstacle.items():
            reasons.append(f"On {compact_hosts(hosts)}, {reason}.")
            advice += ([f"Roll back run {run_id} first, then repeat this command:",
                        f"  {rollback_command(run_id, hosts if run_id in map(self._armed, hosts) else ())}"]
                       if run_id else [f"To take the change back, {_RESTORE_VARIABLES}."])
        if able:
            advice += [f"To undo it only on {compact_hosts(able)}:", f"  {rollback_command(selected, able)}"]
        return SelectionError(f"{'Not all nodes' if able else 'No node'} can undo {self.describe(selected)}. "
                              f"{' '.join(reasons)}", advice)

    def _obstacle(self, host: str, run: Run) -> tuple[str, str]:
        """Return why a host cannot undo a run, and the run whose rollback helps."""
        if not run["has_snapshot"]:
            later = [other["run_id"] for other in self._runs[host][self._runs[host].index(run) + 1:]
                     if other["outcome"] != ARMED and (other["has_snapshot"] or other["was_confirmed"])]
            return f"the state before it is gone{f', and {self.describe(later[0])} has followed' if later else ''}", ""
        if armed := self._armed(host):
            return f"the guard of run {armed} is armed", armed
        return f"{self.describe(run['later_edit'])} has edited the same modules since", run["later_edit"]

    def _armed(self, host: str) -> str:
        return next((run["run_id"] for run in self._runs[host] if run["outcome"] == ARMED), "")

    def has(self, run_id: str) -> bool:
        """Return whether a node knows a run."""
        return run_id in self._times

    def has_only_stored(self, run_id: str) -> bool:
        """Return whether a run has written nothing but newer objects, on each node that knows it."""
        return all(_kept_writes(run) == [OBJECTS] for runs in self._runs.values() for run in runs
                   if run["run_id"] == run_id)

    def earlier_undo(self) -> list[str]:
        """Return the lines about the newest run that some node can still undo."""
        undoable = [run_id for run_ids in self._undoable.values() for run_id in run_ids[-1:] if run_id]
        earlier = max(undoable, key=self._times.__getitem__, default="")
        if not earlier:
            return []
        try:
            self.choose(earlier)
            hosts = []
        except SelectionError:
            hosts = [host for host, run_ids in self._undoable.items() if earlier in run_ids]
        where = f" on {compact_hosts(hosts)}, where that is still possible" if hosts else ""
        return [*self._later_change_lines(earlier), f"To undo the earlier {self.describe(earlier)}{where}:",
                f"  {rollback_command(earlier, hosts)}"]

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
        """Raise ``SelectionError`` if a run that the user has not named cannot be undone alone."""
        undone = {host: choice.run_id for host, choice in self.choose(selected).items() if choice.undo}
        # A run without a name cannot be named. ``newest`` has refused it, and has told its later changes.
        if not any(run_id and _later(self._selected(host, selected), True) for host, run_id in undone.items()):
            return
        hosts_by_run = defaultdict(list)
        for host, run_id in undone.items():
            hosts_by_run[run_id or LAST_PER_NODE].append(host)
        subject = "the last run of each node" if selected == LAST_PER_NODE else self.describe(selected)
        raise SelectionError(f"The nodes cannot undo only {subject}.", [
            *self._later_change_lines(selected), "To undo them all:",
            *(f"  {rollback_command(run_id, hosts if selected == LAST_PER_NODE else ())}"
              for run_id, hosts in hosts_by_run.items())])

    def _later_change_lines(self, selected: str) -> list[str]:
        """Return lines that name the later changes which the rollback of a run, or ``LAST_PER_NODE``, also undoes."""
        times: dict[str, dict[str, float]] = defaultdict(dict)
        for host in self._runs:
            for change in _later(self._selected(host, selected), True):
                times[change["module"]][host] = change["at"]
        lines = [f"  {module} on {compact_hosts(list(by_host))}, last at {format_time(max(by_host.values()))}"
                 for module, by_host in times.items()]
        return lines and ["A role or a task without a guard has made later changes, which the rollback would undo, "
                          "too:", *lines]

    def _describe_undone(self, run: Run) -> str:
        parts = [f"{words} the later changes of {', '.join(change['module'] for change in changes)}"
                 for words, changes in (("and", _later(run, True)), ("but not", _later(run, False))) if changes]
        return ", ".join([self.describe(run["run_id"]), *parts])

    def _describe_kept(self, runs: list[Run]) -> str:
        kept = next((run for run in reversed(runs) if run["outcome"] != ROLLED_BACK and not _kept_writes(run)), None)
        if kept is None:
            return "has no run to undo"
        return f"{'is guarded by' if kept['outcome'] == ARMED else 'keeps'} {self.describe(kept['run_id'])}"


def _later(run: Run | None, in_rollback: bool) -> list[Mapping[str, Any]]:
    """Return the changes without a guard that the undo of a run takes along, or those that it keeps."""
    return [change for change in (run["later_changes"] if run else ()) if change["in_rollback"] == in_rollback]


def _kept_writes(run: Run) -> list[str]:
    """Return what a confirmed run has written, if none of that can be undone. Otherwise return nothing."""
    wrote = run.get("wrote") or []
    return list(wrote) if run["outcome"] == CONFIRMED and not has_undo(wrote) else []
