# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The result of a whole write, for the role and for apply: what the connections have shown, and what to do next.

It is saved in ``nodenet_dir``, as Markdown for a ticket and as JSON.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.agent.commit_confirm.guard import format_time
from ....module_utils.agent.commit_confirm.writes import has_undo
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import WRITE_RESULT
from ...common.files import write_private
from ...common.report.host_ranges import compact_hosts
from ...common.report.markdown import as_text, bullets, code_block, document, section, table
from ...common.runtime.awx import is_awx_job
from ...common.runtime.task_result import masked
from ..look.host_record import GuardStage, HostRecord
from ..records.statistics import write_statistics
from . import outcomes
from .commands import Reach, rollback_command, rollback_commands
from .earlier_runs import note_outcomes
from .outcomes import Outcomes
from .trials.batch import take_senders
from .trials.results import summarise_trials, trial_data

_NAME = "result"
#: GitHub takes no comment above 65,536 characters.
_MAX_BYTES = 60_000
_COMPLETE = (outcomes.CHANGED, outcomes.UNCHANGED)
_UNDONE = (outcomes.ROLLED_BACK, outcomes.UNCONFIRMED)


class WriteRun(NamedTuple):
    """What a result needs to know about its command."""

    #: The hosts of each run that may have armed guards, by its id, the oldest first.
    hosts_by_run: Mapping[str, Sequence[str]]
    #: Where the result is saved; empty if it is not.
    folder: str


class WriteResult:
    """The result at the end of a command."""

    def __init__(self, run: WriteRun, table_of_hosts: Outcomes) -> None:
        self._run, self._table = run, table_of_hosts
        self._writes = {host: HostRecord.read(host).write for host in table_of_hosts.by_host}
        self._is_complete = all(outcome.result in _COMPLETE for outcome in table_of_hosts.by_host.values())

    def statistics(self) -> dict[str, Any]:
        """Return what a later job needs to know."""
        return write_statistics({host: outcome.result for host, outcome in self._table.by_host.items()},
                                self._run_ids())

    def _run_ids(self) -> list[str]:
        """Return the runs that some node knows, because it has armed their guard."""
        has_armed = any(write.stage != GuardStage.NONE for write in self._writes.values())
        return [run_id for run_id in self._run.hosts_by_run if run_id in self._confirmed() or has_armed]

    def finish(self) -> list[str]:
        """Take the trials of all batches, save the result, and return the lines that follow the table."""
        senders = take_senders()
        tried, advice = summarise_trials(senders), list(self._advice())
        if self._run.folder:
            try:
                path = self._save(tried, trial_data(senders), advice)
                advice += [] if is_awx_job() else [f"The result is saved in {os.path.relpath(path)}"]
            except (OSError, StateError) as error:
                advice.append(f"nodenet_dir: the result cannot be saved in {self._run.folder}: "
                              f"{getattr(error, 'strerror', None) or error}")
        return [*tried, "", *advice] if tried and advice else [*tried, *advice]

    def _hosts_with(self, *results: str) -> list[str]:
        return [host for host, outcome in self._table.by_host.items() if outcome.result in results]

    def _confirmed(self) -> dict[str, list[str]]:
        """Return the hosts that keep their new rules, by run."""
        last = list(self._run.hosts_by_run)[-1:]
        by_run = {run_id: [host for host in hosts if host in self._writes and (
            run_id not in last or self._writes[host].stage == GuardStage.CONFIRMED)]
            for run_id, hosts in self._run.hosts_by_run.items()}
        return {run_id: hosts for run_id, hosts in by_run.items() if hosts}

    def _advice(self) -> Iterator[str]:
        is_undone = bool(self._hosts_with(*_UNDONE))
        if is_undone:
            yield ("Correct the cause, review the change again, and write it. If a connection is meant to end, edit "
                   "node_expect or the probe first.")
        for run_id, hosts in reversed(self._confirmed().items()):
            writes = {host: self._writes[host] for host in hosts}
            reach = {host: Reach(*write.reach) for host, write in writes.items()
                     if write.run_id != run_id or has_undo(write.wrote)}
            if not reach:
                continue
            is_of_apply = not any(write.reach for write in writes.values())
            commands = [rollback_command(run_id)] if is_of_apply else rollback_commands(run_id, reach)
            purpose = "undo this run" if self._is_complete else (
                f"take {compact_hosts(list(reach))} back{', too' if is_undone else ''}")
            yield from (f"To {purpose}: {command}" for command in commands)

    def _save(self, tried: Sequence[str], trials: Sequence[Mapping[str, Any]], advice: Sequence[str]) -> str:
        """Write the files, and return the path of the Markdown."""
        folder, now, run_ids = self._run.folder, format_time(time.time()), self._run_ids()
        json_path, markdown_path = (os.path.join(folder, f"{_NAME}.{suffix}") for suffix in ("json", "md"))
        by_host = {host: outcome._replace(details=masked(outcome.details))
                   for host, outcome in self._table.by_host.items()}
        os.makedirs(folder, mode=0o700, exist_ok=True)
        WRITE_RESULT.check_replaceable(json_path)
        content = {"ended": now, "run_ids": run_ids, "complete": self._is_complete,
                   "hosts": {host: outcome._asdict() for host, outcome in by_host.items()},
                   "expectations": [line.strip() for line in tried], "trials": trials, "advice": advice}
        write_private(json_path, json.dumps(WRITE_RESULT.stamp(content), indent=1).encode())
        write_private(markdown_path, self._markdown(content).encode())
        undone = {host: (self._writes[host].marks, by_host[host].details) for host in self._hosts_with(*_UNDONE)}
        note_outcomes(folder, "".join(run_ids[-1:]), undone,
                      {host: self._writes[host].marks for host in self._hosts_with(outcomes.CHANGED)})
        return markdown_path

    def _markdown(self, content: Mapping[str, Any]) -> str:
        header, *rows = self._table.rows()
        runs = "".join(f"Run {run_id}. " for run_id in content["run_ids"])
        lines = ["# Result of the write", "", f"**{as_text(self._table.count())}.** {as_text(runs)} Ended at "
                 f"{content['ended']}.", "", *table(header, [[masked(cell) for cell in row] for row in rows])]
        lines += section("Next steps", code_block("text", content["advice"]) if content["advice"] else [])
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
