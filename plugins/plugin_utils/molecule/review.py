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

from ...module_utils.harms.accepted_names import AcceptedNames, without_codes
from ...module_utils.messages import first_names, join_first, printable
from ...module_utils.trace.compare.effects import LOSSES
from ..change.judge.gate_variables import REFUSING
from ..change.report import containers as of_report
from ..change.report.causing_edits import cause_sentence, refused_edits
from ..change.report.entries import EntryKind
from ..common.report.host_ranges import compact_hosts
from ..common.report.junit import FAILURE, SKIPPED, Case
from ..common.variables.entry_lists import EXPECT
from .base import BaseCheckout
from .checkout import Checkout, read_json
from .failure import Failure, StepFailed, undo_advice
from .isolation import review_command
from .plan import Plan
from .playbook.play_record import ModuleTask
from .playbook.task_review import task_diff, with_tasks
from .review_files import ReviewFiles, ScenarioResult
from .settings import Settings

_CASE = "review of the change"
_REFUSES = "The review refuses this change"
_ONLY_OURS = "A task has failed in check mode, so this review has run only the tasks with the tag nodenet"
#: The name that accepts a change without a review.
_NO_REVIEW = "no-review"
_HOW_TO_ACCEPT = "If this is intended, end a commit message with this line: Accept-Loss: {}"
_tasks = re.compile(r"(?ms)^(?:TASK|RUNNING HANDLER) \[([^\n]*)\] \**$(.*?)(?=^(?:TASK|RUNNING|PLAY) )").findall
_without_colours = partial(re.compile("\x1b\\[[0-9;]*m").sub, "")


class ReviewRefused(StepFailed):
    """The change may not pass. ``case``: for the JUnit file."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure)
        self.case = Case(_CASE, FAILURE, "refused", [failure.cause, *failure.details, *failure.advice])


class ChangeReview:
    """The review of one scenario. Methods raise ``ScenarioError``, and ``ReviewRefused`` if the change may not pass."""

    def __init__(self, head: Checkout, base: BaseCheckout, plan: Plan) -> None:
        self._head, self._base, self._plan = head, base, plan
        self._work, self._files = head.work / "review", ReviewFiles(head)
        self._trailers = base.accepted()
        self._accepted = AcceptedNames(tuple(self._trailers))

    def leave_out(self, reason: str) -> Case:
        """Save why there is no review. That fails if the variables refuse losses."""
        text = f"This change has no review, so it may have losses. {reason}"
        self._save(text, self._differences())
        if (self._plan.refuses_losses and not self._accepted.covering([_NO_REVIEW])
                and not self._base.is_before_first_use()):
            raise ReviewRefused(Failure(f"{text}. The variables refuse {LOSSES}, so it fails",
                                        [_HOW_TO_ACCEPT.format(_NO_REVIEW)]))
        self._head.show(f"WARNING: {printable(text)}")
        return Case(_CASE, SKIPPED, "not reviewed", [printable(text)])

    def run(self, hosts: Mapping[str, str], with_rules: Collection[str], skip_tags: Sequence[str]) -> Case:
        """Return the result. ``hosts``: the container of each. ``with_rules``: those that the base has written."""
        plan, settings = self._plan, self._head.settings
        notes = list(map(printable, _notes(plan, self._base)))
        about = of_report.ContainerReview(notes, not (plan.hosts.same_as or plan.hosts.untested), list(plan.moved_away),
                                          plan.left_by_pods)
        check = partial(self._check, hosts, skip_tags)
        output: list[str] = []
        failure, path = check(settings, about, output.append)
        other_tasks, tasks = changing_tasks(output), self._head.record.tasks
        if failure and settings.playbook and not _is_refusal(path and read_json(path)):
            # Many roles fail in check mode on a new host, for example for a service that they have not installed.
            # The first summary then has losses only for lack of that host, so only the error is shown.
            repeated = [*(line for line in output if "[ERROR]" in line or "fatal:" in line), _ONLY_OURS]
            second = check(replace(settings, tags=["nodenet"]), about._replace(notes=[*notes, _ONLY_OURS]),
                           repeated.append)
            if second[1]:
                (failure, path), output = second, repeated
        self._head.show("\n".join(output))
        # No name accepts a playbook that fails, so that comes before any refusal.
        if failure and not _is_refusal(path and read_json(path)):
            self._save("The review is incomplete", self._differences(), path)
            raise failure
        if not (path or tasks):
            return self.leave_out("In check mode, no role or module of metal.nodenet has run")
        return self._judge(path, tasks, with_rules, other_tasks)

    def _judge(self, path: Path | None, tasks: Sequence[ModuleTask], with_rules: Collection[str],
               other_tasks: Sequence[str]) -> Case:
        """Save the review with its verdict, and return that. ``path``: that of a role."""
        saved = with_tasks(read_json(path) if path else None, tasks, self._plan.with_edited_tasks, self._accepted)
        left = sorted({*with_rules}.difference(saved["failed"], *(group["hosts"] for group in saved["groups"])))
        refused = [host for host in left if not self._accepted.covering([host])]
        accepted = [host for host in left if host not in refused]
        notes = [*([f"{self._about_left_hosts(accepted)}. This is accepted"] if accepted else ()), *self._differences()]
        warnings = _without_effect(saved)
        if other_tasks:
            notes.append("These other tasks would change something, which only verify tests: "
                         f"{join_first(other_tasks, 10)}")
        verdict = _REFUSES if refused else _verdict_of(saved)
        headline = f"{verdict}. Without effect: {join_first(list(warnings), 3)}" if warnings else verdict
        self._save(headline, notes, path, task_diff(tasks))
        self._head.show(f"Review of the change: {self._files.path.with_suffix('.html')}")
        if refused or _is_refusal(saved):
            raise ReviewRefused(self._refusal(verdict, saved, refused))
        return Case(_CASE, "", "", [text for texts in warnings.values() for text in texts])

    def _save(self, verdict: str, notes: Sequence[str], path: Path | None = None, diff: Sequence[str] = ()) -> None:
        """``path``: the role's review. ``diff``: that of the modules' own tasks."""
        markdown, page = _formats_of(path) or ("", "")
        if diff and not path:
            # A role has these in its own review.
            notes = [*notes, *map(printable, _notes(self._plan, self._base))]
        self._files.save(ScenarioResult(verdict, notes, markdown, page, writer_changes=self._plan.writer_changes,
                                        entries=read_json(path)["entries"] if path else (), diff=diff))

    def _refusal(self, verdict: str, saved: Mapping[str, Any], left: Sequence[str]) -> Failure:
        """``saved``: the role's review. ``left``: the hosts that the playbook leaves unaccepted."""
        data = saved["verdict"]
        harms = [harm for harm in data["harms"] if harm["ruling"] == "refused"]
        reasons = [f"{harm['subject'] or harm['kind']} on {compact_hosts(harm['hosts'])}: {harm['text']}"
                   for harm in harms]
        if left:
            reasons.insert(0, self._about_left_hosts(left))
        subjects, advice = {harm["subject"] for harm in harms}, []
        if "" in subjects:
            advice.append("No name accepts a gap in the review, or another effect than a loss. Correct its cause, or "
                          f"take that effect out of these variables: {', '.join(REFUSING)}")
        else:
            names = without_codes(data["accept"], {harm["subject"] for harm in data["harms"]})
            advice.append(_HOW_TO_ACCEPT.format(", ".join([*left, *names])))
        if expected := subjects & {entry.subject for node in self._plan.nodes for entry in node.expectations}:
            advice.insert(0, f"Verify also sends {first_names(sorted(expected))}. So if that may break, correct or "
                             f"remove its entry in {EXPECT}")
        return _with_first_cause(verdict, [] if left else refused_edits(saved), advice, reasons)

    def _about_left_hosts(self, left: Sequence[str]) -> str:
        alike = [host for host, tested in self._plan.hosts.same_as.items() if tested in left]
        return printable(f"The playbook no longer writes to {compact_hosts([*left, *alike])}, whose rules then stay as "
                         "they are")

    def _differences(self) -> list[str]:
        notes = [*self._plan.weaker, *self._plan.assumptions]
        if self._base.has_other_collection():
            notes.append("The change installs another version of metal.nodenet. The base has run with the new one, "
                         "too, so only a plan on the real nodes shows what that changes")
        return notes

    def _check(self, hosts: Mapping[str, str], skip_tags: Sequence[str], settings: Settings,
               about: of_report.ContainerReview,
               show: Callable[[str], None]) -> tuple[StepFailed | None, Path | None]:
        """Return the error of the playbook and the file of its review, as far as there are any."""
        work = self._work / ("ours" if _ONLY_OURS in about.notes else "all")
        shutil.rmtree(work, ignore_errors=True)
        # The review would say that the names of hosts cover no loss.
        failure, accepted = None, [name for name in self._trailers if name not in (_NO_REVIEW, *hosts)]
        try:
            self._head.run_playbook(review_command(settings, work, hosts, accepted, skip_tags),
                                    {**self._head.search_paths, of_report.VARIABLE: json.dumps(about)},
                                    "the playbook has failed in check mode, which reviews the change", show)
        except StepFailed as error:
            failure = error
        # A role other than node adds its name.
        return failure, min(work.glob("nodenet/review*.json"), key=lambda path: path.stem, default=None)


def _with_first_cause(verdict: str, edits: Sequence[str], advice: Sequence[str], reasons: Sequence[str]) -> Failure:
    """Return a refusal that begins with its edits. If no edit is known, it begins with the first reason."""
    if not edits:
        return Failure(f"{verdict}: {reasons[0]}", advice, reasons[1:])
    return Failure(f"{verdict}. {cause_sentence(edits)}", [undo_advice(edits), *advice], reasons)


def _is_refusal(saved: Any) -> bool:
    """Return whether a review that has read all its hosts refuses the change."""
    return bool(saved and saved["verdict"]["refused"] and not saved["failed"])


def _formats_of(path: Path | None) -> list[str]:
    """Return the role's review as Markdown and as a page."""
    return [path.with_suffix(suffix).read_text(encoding="utf-8") for suffix in (".md", ".html")] if path else []


def _without_effect(saved: Any) -> dict[str, list[str]]:
    """Return the warnings by title, for the entries that are without effect and no loss."""
    warnings: dict[str, list[str]] = {}
    for entry in saved["entries"]:
        if entry["kind"] == EntryKind.INEFFECTIVE and not entry["loss"]:
            warnings.setdefault(entry["title"], []).extend(
                f"{entry['title']}: without effect on {compact_hosts(entry['hosts'])}. Warning: {text}"
                for text in entry["warnings"])
    return warnings


def _verdict_of(saved: Any) -> str:
    rulings = {harm["ruling"] for harm in saved["verdict"]["harms"] if harm["kind"] == "loss"}
    if saved["failed"]:
        return "The review is incomplete, because a host has failed"
    if saved["verdict"]["refused"]:
        return f"{_REFUSES}{', because it has losses' if 'refused' in rulings else ''}"
    if "reported" in rulings:
        return "The review has found losses, which the variables do not refuse"
    if rulings:
        return "The review has found losses, which are all accepted"
    return f"The review {'may have missed losses' if saved['verdict']['result'] == 'unknown' else 'has found no loss'}"


def changing_tasks(output: Sequence[str]) -> list[str]:
    """Return the tasks of other roles that a playbook has printed as changed."""
    tasks = _tasks(_without_colours("\n".join(line.removeprefix("  | ") for line in output)))
    return list(dict.fromkeys(name for name, results in tasks
                              if "\nchanged: " in results and not name.startswith("metal.nodenet.")))


def _notes(plan: Plan, base: BaseCheckout) -> Iterator[str]:
    yield f"This review is from containers with the rules of commit {base.commit[:12]}, not from the real nodes"
    for node in plan.nodes:
        alike = [host for host, tested in plan.hosts.same_as.items() if tested == node.host]
        yield f"The container {node.host} stands for {compact_hosts([node.host, *alike])}"
    if plan.hosts.untested:
        yield f"No container stands for {compact_hosts(list(plan.hosts.untested))}"
    if moves := [f"{address} to {host}" for address, host in plan.moved_away.items()]:
        yield f"These floating IPs move to a host without a container, and are not judged: {first_names(moves)}"
    for host in (node.host for node in plan.nodes if node.host in plan.left_by_pods):
        yield (f"The pods of {first_names(plan.left_by_pods[host])} have left {host}. With the traffic policy Local, "
               "their load balancer no longer uses that node, so its losses are accepted")
    if shared := base.unversioned():
        yield f"Git does not have {first_names(shared)}, so no change there is reviewed"
