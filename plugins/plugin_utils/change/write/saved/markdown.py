# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The file ``result.md``, for a ticket."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Any

from ....common.report.host_ranges import compact_hosts
from ....common.report.markdown import as_text, bullets, code_block, document, section, table
from ...journal.outcomes import OutcomeTable
from ...journal.result import REMOVE, ROLLBACK
from .content import SavedResult
from .earlier import answered_write, is_undone

#: The folder of the own results in ``nodenet_dir``.
RUNS = "runs"
#: GitHub takes no comment above 65,536 characters.
_MAX_BYTES = 60_000
#: Further earlier results follow the command's own sections, so they are what is cut.
_EARLIER_FIRST = 5
_TITLES: dict[str | None, str] = {ROLLBACK: "the rollback", REMOVE: "the removal"}


def own_name(result_id: str) -> str:
    """Return the path of an own result in ``nodenet_dir``, without its suffix."""
    return f"{RUNS}/result-{result_id}"


def result_markdown(result: SavedResult, steps: Sequence[str]) -> str:
    """Return the file. ``steps``: the lines that say what to do next."""
    lines = [f"# Result of {_TITLES.get(result.command, 'the write')}", "", _headline(result)]
    for warning in _warnings(result):
        lines += ["", f"**{as_text(warning)}**"]
    lines += ["", *_table(result), *section("Next steps", code_block("text", steps) if steps else [])]
    for saved in result.earlier[:_EARLIER_FIRST]:
        lines += _earlier_section(saved, result)
    lines += section("Changes besides the rules", bullets(result.host_changes))
    lines += section("Expectations", bullets(result.expectations))
    # The broken ones must not be cut off.
    trials = [[trial["connection"], *(_tally_text(trial[phase]) for phase in ("before", "after", "again"))]
              for trial in sorted(result.trials, key=lambda trial: not trial["broken"])]
    if trials:
        lines += section("Connections", table(("connection", "before", "after", "after the rollback"), trials))
    for saved in result.earlier[_EARLIER_FIRST:]:
        lines += _earlier_section(saved, result)
    lines += section("Earlier results", [f"- `{own_name(run_id)}.md`" for run_id in result.refers_to])
    return document(lines, _MAX_BYTES, "result.json has all of it.")


def undo_lines(saved: SavedResult, result: SavedResult) -> Iterator[str]:
    """Yield the commands that undo what remains of an earlier write, which ``result`` includes."""
    # These may or may not be confirmed. One that is known to be has already ended the undo of this run.
    newer = [undo for other in takewhile(lambda other: other is not saved, (result, *result.earlier))
             for undo in other.undo]
    for undo in saved.undo:
        hosts_by_runs = defaultdict(list)
        for host in undo.hosts:
            hosts_by_runs[" or ".join(later.run_id for later in newer if host in later.hosts)].append(host)
        for runs, hosts in hosts_by_runs.items():
            condition = f", unless run {runs} was confirmed there" if runs else ""
            yield f"To undo run {undo.run_id} on {compact_hosts(hosts)}{condition}: {undo.only_on(hosts).command}"


def unfinished_text(saved: SavedResult) -> str:
    """Return the sentence about an earlier write that has left hosts unfinished."""
    return f"The earlier {saved.title} is unfinished on {compact_hosts(saved.unfinished)}."


def _headline(result: SavedResult) -> str:
    # After a failed write, a rollback has the ``run_ids`` of that write, whatever it has undone.
    run_ids = filter(None, result.undone) if result.command == ROLLBACK else result.run_ids
    runs = as_text("".join(f"Run {run_id}. " for run_id in run_ids))
    count = as_text(OutcomeTable(result.hosts, check_mode=False).count())
    if result.ended:
        return f"**{count}.** {runs} Ended at {result.ended}."
    return (f"**Incomplete. {count}.** {runs} The command has started at {result.started}. It is still running, or it "
            "was cancelled or killed.")


def _warnings(result: SavedResult) -> Iterator[str]:
    for saved in result.earlier:
        if saved.unfinished:
            yield f"{unfinished_text(saved)} See below."
        elif _is_answered(saved, result):
            yield "The write before this rollback was not complete. See below."


def _is_answered(saved: SavedResult, result: SavedResult) -> bool:
    """Return whether a write has failed, and a rollback is its only successor."""
    return saved is answered_write(result.command, result.earlier) and not saved.complete


def _table(result: SavedResult) -> list[str]:
    header, *rows = OutcomeTable(result.hosts, check_mode=False).rows()
    return table(header, rows)


def _earlier_section(saved: SavedResult, result: SavedResult) -> list[str]:
    """Return the lines of an earlier result. A write that has succeeded needs only its undo, until that has run."""
    lines, steps = [], list(undo_lines(saved, result))
    if saved.unfinished or is_undone(saved, result) or _is_answered(saved, result):
        lines = [_headline(saved), "", *_table(saved)]
        if saved.reason and not any(saved.reason in outcome.details for outcome in saved.hosts.values()):
            steps.insert(0, saved.reason)
    if steps:
        lines += ["", *code_block("text", steps)] if lines else code_block("text", steps)
    if lines and saved.id and saved.run_ids:
        lines += ["", f"Its whole result is in `{own_name(saved.run_ids[0])}.md`."]
    undone = [run_id for run_id in saved.run_ids if run_id in result.undone]
    return section(f"Undone: run {', '.join(undone)}" if is_undone(saved, result) else f"Earlier: {saved.title}", lines)


def _tally_text(tally: Mapping[str, Any] | None) -> str:
    if tally is None:
        return ""
    if tally["not_tried"]:
        return f"not tried: {tally['not_tried']}"
    total = tally["worked"] + tally["failed"]
    return f"{tally['failed']} of {total} {tally['error']}" if tally["failed"] else f"{total} of {total} worked"
