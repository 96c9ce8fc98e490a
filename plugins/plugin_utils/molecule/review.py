# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews the working tree on containers that have the rules of the base, and decides whether the change may pass."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from ...module_utils.messages import first_names, join_first, printable
from ...module_utils.trace.compare.effects import LOSSES
from ..change.judge.accepted_names import AcceptedNames
from ..change.report import containers as of_report
from ..common.report.host_ranges import compact_hosts
from ..common.report.junit import FAILURE, SKIPPED, Case
from .base import BaseCheckout
from .checkout import Checkout, PlaybookFailed, read_json
from .isolation import review_command
from .plan import Plan
from .review_files import ReviewFiles, ScenarioResult
from .settings import Settings

_CASE = "review of the change"
_ONLY_OURS = "A task has failed in check mode, so this review has run only the tasks with the tag nodenet"
#: The name that accepts a change without a review.
_NO_REVIEW = "no-review"
_HOW_TO_ACCEPT = "If this is intended, end a commit message with this line: Accept-Loss: {}"
_tasks = re.compile(r"(?ms)^  \| (?:TASK|RUNNING HANDLER) \[([^\n]*)\] \**$"
                    r"(.*?)(?=^  \| (?:TASK|RUNNING|PLAY) )").findall
_without_colours = partial(re.compile("\x1b\\[[0-9;]*m").sub, "")


class ChangeReview:
    """The review of one scenario. Methods raise ``ScenarioError``."""

    def __init__(self, head: Checkout, base: BaseCheckout, plan: Plan) -> None:
        self._head, self._base, self._plan = head, base, plan
        self._work, self._files = head.work / "review", ReviewFiles(head)
        self._trailers = base.accepted()
        self._accepted = AcceptedNames(tuple(self._trailers))

    def leave_out(self, reason: str) -> Case:
        """Save why there is no review. That fails if the variables refuse losses."""
        text = f"This change has no review, so it may have losses. {reason}"
        is_refused = (self._plan.refuses_losses and not self._accepted.covering([_NO_REVIEW])
                      and not self._base.is_before_first_use())
        if is_refused:
            text += f". The variables refuse {LOSSES}, so it fails. {_HOW_TO_ACCEPT.format(_NO_REVIEW)}"
        result = ScenarioResult(text, self._differences())
        self._files.save(result)
        self._head.show(f"{'ERROR' if is_refused else 'WARNING'}: {result.lines[0]}")
        return Case(_CASE, FAILURE if is_refused else SKIPPED, "not reviewed", result.lines[:1])

    def run(self, hosts: Mapping[str, str], with_rules: Collection[str], skip_tags: Sequence[str]) -> Case:
        """Return the result. ``hosts``: the container of each. ``with_rules``: those that the base has written."""
        plan, settings = self._plan, self._head.settings
        notes = list(map(printable, _notes(plan, self._base)))
        about = of_report.ContainerReview(notes, not (plan.hosts.same_as or plan.hosts.untested), list(plan.moved_away))
        check = partial(self._check, hosts, skip_tags)
        output: list[str] = []
        failure, path = check(settings, about, output.append)
        other_tasks = _changing_tasks(output) if settings.playbook else []
        if failure and settings.playbook and not _is_refusal(path and read_json(path)):
            # Many roles fail in check mode on a new host, for example for a service that they have not installed.
            # The first summary then has losses only for lack of that host, so only the error is shown.
            repeated = [*(line for line in output if "[ERROR]" in line or "fatal:" in line), _ONLY_OURS]
            second = check(replace(settings, tags=["nodenet"]), about._replace(notes=[*notes, _ONLY_OURS]),
                           repeated.append)
            if second[1]:
                (failure, path), output = second, repeated
        self._head.show("\n".join(output))
        if path:
            case = self._judge(path, with_rules, other_tasks)
        else:
            case = self.leave_out("The playbook has failed in check mode" if failure else
                                  "In check mode, no role of metal.nodenet has saved one. The log has the diff")
        if failure and case.outcome != FAILURE:
            raise failure
        return case

    def _judge(self, path: Path, with_rules: Collection[str], other_tasks: Sequence[str]) -> Case:
        """Save the review in a file with its verdict, and return that."""
        saved = read_json(path)
        left = sorted({*with_rules}.difference(saved["failed"], *(group["hosts"] for group in saved["groups"])))
        refused = [host for host in left if not self._accepted.covering([host])]
        notes = [*([self._about_left_hosts(left, refused)] if left else ()), *self._differences()]
        reasons = _losses_in(saved)
        verdict = "The review refuses this change" if refused else _verdict_of(saved)
        if refused:
            reasons.insert(0, notes[0])
            self._head.show(f"ERROR: {notes[0]}")
        if other_tasks:
            notes.append("These other tasks would change something, which only verify tests: "
                         f"{join_first(other_tasks, 10)}")
        self._files.save(ScenarioResult(verdict, notes, *(path.with_suffix(suffix).read_text(encoding="utf-8")
                                                          for suffix in (".md", ".html"))))
        self._head.show(f"Review of the change: {self._files.path.with_suffix('.html')}")
        return Case(_CASE, FAILURE if refused or _is_refusal(saved) else "", "refused", reasons)

    def _about_left_hosts(self, left: Sequence[str], refused: Sequence[str]) -> str:
        alike = [host for host, tested in self._plan.hosts.same_as.items() if tested in left]
        ruling = _HOW_TO_ACCEPT.format(", ".join(refused)) if refused else "This is accepted"
        return printable(f"The playbook no longer writes to {compact_hosts([*left, *alike])}, whose rules then stay as "
                         f"they are. {ruling}")

    def _differences(self) -> list[str]:
        notes = list(self._plan.weaker)
        if self._base.has_other_collection():
            notes.append("The change installs another version of metal.nodenet. The base has run with the new one, "
                         "too, so only a plan on the real nodes shows what that changes")
        return notes

    def _check(self, hosts: Mapping[str, str], skip_tags: Sequence[str], settings: Settings,
               about: of_report.ContainerReview,
               show: Callable[[str], None]) -> tuple[PlaybookFailed | None, Path | None]:
        """Return the error of the playbook and the file of its review, as far as there are any."""
        work = self._work / ("ours" if _ONLY_OURS in about.notes else "all")
        shutil.rmtree(work, ignore_errors=True)
        # The review would say that the names of hosts cover no loss.
        failure, accepted = None, [name for name in self._trailers if name not in (_NO_REVIEW, *hosts)]
        try:
            self._head.run_playbook(review_command(settings, work, hosts, accepted, skip_tags),
                                    {**self._head.search_paths, of_report.VARIABLE: json.dumps(about)},
                                    ". It has run in check mode, to review the change", show)
        except PlaybookFailed as error:
            failure = error
        # A role other than node adds its name.
        return failure, min(work.glob(f"nodenet/{of_report.NAME}*.json"), key=lambda path: path.stem, default=None)


def _is_refusal(saved: Any) -> bool:
    """Return whether a review that has read all its hosts refuses the change."""
    return bool(saved and saved["verdict"]["refused"] and not saved["failed"])


def _losses_in(saved: Any) -> list[str]:
    return [f"LOSS: {change['text']}" for change in saved["changes"] if change["loss"] and not change["accepted"]]


def _verdict_of(saved: Any) -> str:
    rulings = {harm["ruling"] for harm in saved["verdict"]["harms"] if harm["kind"] == "loss"}
    if saved["failed"]:
        return "The review is incomplete, because a host has failed"
    if saved["verdict"]["refused"]:
        return f"The review refuses this change{', because it has losses' if 'refused' in rulings else ''}"
    if "reported" in rulings:
        return "The review has found losses, which the variables do not refuse"
    if rulings:
        return "The review has found losses, which are all accepted"
    return f"The review {'may have missed losses' if saved['verdict']['result'] == 'unknown' else 'has found no loss'}"


def _changing_tasks(output: Sequence[str]) -> list[str]:
    """Return the tasks of other roles that a run in check mode has printed as changed."""
    tasks = _tasks(_without_colours("\n".join(output)))
    return list(dict.fromkeys(name for name, results in tasks
                              if "\n  | changed: " in results and not name.startswith("metal.nodenet.")))


def _notes(plan: Plan, base: BaseCheckout) -> Iterator[str]:
    yield f"This review is from containers with the rules of commit {base.commit[:12]}, not from the real nodes"
    for node in plan.nodes:
        alike = [host for host, tested in plan.hosts.same_as.items() if tested == node.host]
        yield f"The container {node.host} stands for {compact_hosts([node.host, *alike])}"
    if plan.hosts.untested:
        yield f"No container stands for {compact_hosts(list(plan.hosts.untested))}"
    if moves := [f"{address} to {host}" for address, host in plan.moved_away.items()]:
        yield f"These floating IPs move to a host without a container, and are not judged: {first_names(moves)}"
    if shared := base.unversioned():
        yield f"Git does not have {first_names(shared)}, so no change there is reviewed"
