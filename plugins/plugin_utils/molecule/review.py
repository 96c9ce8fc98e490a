# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews the working tree on containers that have the rules of the base, and decides whether the change may pass."""

from __future__ import annotations

import json
import re
import shutil
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from ...module_utils.harms.accepted_names import AcceptedNames, without_codes
from ...module_utils.messages import first_names, join_first, printable
from ...module_utils.netfilter.nftables.own_table import FLOATING_IP_MODULE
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
from .isolation import isolated_playbook, review_command
from .plan import Plan
from .playbook.play_record import ModuleTask
from .playbook.task_review import TaskChange, review_tasks
from .review_files import ReviewFiles, ScenarioResult
from .settings import Settings
from .variables import TASKS

_CASE = "review of the change"
_REFUSES = "The review refuses this change"
_ONLY_OURS = "A task has failed in check mode, so this review has run only the tasks with the tag nodenet"
_OF_TASKS = ("This plan has the modules' own tasks. An entry that no task has any more counts as removed, although the "
             "nodes keep it until a task removes it")
_INCOMPLETE = "The review is incomplete"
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

    def run(self, hosts: Mapping[str, str], written: Mapping[str, Collection[str]], earlier: Sequence[ModuleTask],
            skip_tags: Sequence[str]) -> Case:
        """Return the result.

        ``hosts``: the container of each. ``written``: the modules whose rules it has. ``earlier``: the base's tasks.
        """
        plan, settings = self._plan, self._head.settings
        notes = list(map(printable, _notes(plan, self._base)))
        about = of_report.ContainerReview(notes, not (plan.hosts.same_as or plan.hosts.untested),
                                          self._taken_over(by_tasks=True), plan.left_by_pods, plan.pod_changes)
        check = partial(self._check, hosts, skip_tags)
        output: list[str] = []
        failure, path = check(settings, about, output.append)
        other_tasks, tasks = changing_tasks(output), self._listed_tasks()
        if failure and settings.playbook and not _is_refusal(path and read_json(path)):
            # Many roles fail in check mode on a new host, for example for a service that they have not installed.
            # The first summary then has losses only for lack of that host, so only the error is shown.
            repeated = [*(line for line in output if "[ERROR]" in line or "fatal:" in line), _ONLY_OURS]
            second = check(replace(settings, tags=["nodenet"]), about._replace(notes=[*notes, _ONLY_OURS]),
                           repeated.append)
            if second[1]:
                (failure, path), output = second, repeated
        self._head.show("\n".join(output))
        paths = [path] if path else []
        # No name accepts a playbook that fails, so that comes before any refusal.
        if failure and not _is_refusal(path and read_json(path)):
            self._save(_INCOMPLETE, self._differences(), paths)
            raise failure
        change = TaskChange(tasks, earlier, self._trailers, _modules_by_host(path))
        paths += self._review_tasks(change, hosts, about)
        if not paths:
            return self.leave_out("In check mode, no role or module of metal.nodenet has run")
        return self._judge(paths, _left_by_roles(change, written), [*_deleted_tasks(change), *_changing(other_tasks)])

    def _listed_tasks(self) -> list[ModuleTask]:
        """Return the tasks of a real run. Check mode skips some, but only it has noted the hosts of their plays."""
        of_plays = {(task.host, task.module): task.of_play for task in self._head.record.tasks if task.of_play}
        return [ModuleTask(node.host, module, options, of_plays.get((node.host, module), {}))
                for node in self._plan.nodes for module, options in node.variables.get(TASKS, ())]

    def _taken_over(self, by_tasks: bool) -> list[str]:
        """Return the floating IPs that a review does not follow: those that only the other kind of writer will have."""
        with_tasks = {task.host for task in self._listed_tasks() if task.module == FLOATING_IP_MODULE}
        taken, own = ({address for host, claims in self._plan.claims.items() if (host in with_tasks) == has_tasks
                       for address in claims} for has_tasks in (by_tasks, not by_tasks))
        return [*self._plan.moved_away, *sorted(taken - own)]

    def _review_tasks(self, change: TaskChange, hosts: Mapping[str, str],
                      about: of_report.ContainerReview) -> list[Path]:
        """Return the files of the reviews of the modules' own tasks."""
        work = self._work / "tasks"
        about = about._replace(notes=[_OF_TASKS, *(() if change.of_role else about.notes)],
                               has_all_hosts=about.has_all_hosts and not change.of_role,
                               moved_away=self._taken_over(by_tasks=False))

        def run(playbook: str, variables: Mapping[str, str]) -> None:
            # The checkout must keep the record of the user's playbook.
            copy(self._head).run_playbook(
                isolated_playbook(playbook, self._head.settings, work, hosts, variables),
                {**self._head.search_paths, of_report.VARIABLE: json.dumps(about)}, "the tasks cannot be reviewed")

        shutil.rmtree(work, ignore_errors=True)
        return review_tasks(change, work, run)

    def _judge(self, paths: Sequence[Path], left: Sequence[str], remarks: Sequence[str]) -> Case:
        """Save the reviews with their verdict, and return that. ``left``: the hosts that no role writes any more."""
        saved = _joined(list(map(read_json, paths)))
        refused = [host for host in left if not self._accepted.covering([host])]
        accepted = [host for host in left if host not in refused]
        notes = [*([f"{self._about_left_hosts(accepted)}. This is accepted"] if accepted else ()), *self._differences(),
                 *remarks]
        if saved["failed"]:
            self._save(_INCOMPLETE, notes, paths)
            first, *others = (printable(f"on {host}: {error}") for host, error in saved["failed"].items())
            raise StepFailed(Failure(f"the review has failed {first}", [], others))
        warnings = _without_effect(saved)
        verdict = _REFUSES if refused else _verdict_of(saved)
        headline = f"{verdict}. Without effect: {join_first(list(warnings), 3)}" if warnings else verdict
        self._save(headline, notes, paths)
        self._head.show(f"Review of the change: {self._files.path.with_suffix('.html')}")
        if refused or _is_refusal(saved):
            raise ReviewRefused(self._refusal(verdict, saved, refused))
        return Case(_CASE, "", "", [text for texts in warnings.values() for text in texts])

    def _save(self, verdict: str, notes: Sequence[str], paths: Sequence[Path] = ()) -> None:
        """``paths``: the saved reviews."""
        markdown = [path.with_suffix(".md").read_text(encoding="utf-8") for path in paths]
        page = paths[0].with_suffix(".html").read_text(encoding="utf-8") if paths else ""
        self._files.save(ScenarioResult(
            verdict, notes, "\n".join(markdown), page, writer_changes=self._plan.writer_changes,
            entries=[entry for path in paths for entry in read_json(path)["entries"]], beside_page=markdown[1:]))

    def _refusal(self, verdict: str, saved: Mapping[str, Any], left: Sequence[str]) -> Failure:
        """``saved``: the result of ``_joined``. ``left``: the hosts that the playbook leaves unaccepted."""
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
            advice.append(_HOW_TO_ACCEPT.format(", ".join(dict.fromkeys([*left, *names]))))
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


def _joined(reviews: Sequence[Any]) -> dict[str, Any]:
    """Return the fields that the scenario reads, from the saved review of the roles and those of the tasks."""
    verdicts = [review["verdict"] for review in reviews]
    return {"failed": {host: error for review in reviews for host, error in review["failed"].items()},
            "entries": [entry for review in reviews for entry in review["entries"]],
            "verdict": {**{key: [item for verdict in verdicts for item in verdict[key]] for key in ("harms", "accept")},
                        "refused": any(verdict["refused"] for verdict in verdicts)}}


def _modules_by_host(path: Path | None) -> dict[str, list[str]]:
    """Return the modules that the roles run on each of their hosts. ``path``: their review, if there is one."""
    groups = read_json(path)["groups"] if path else ()
    return {host: list(group["modules"]) for group in groups for host in group["hosts"]}


def _left_by_roles(change: TaskChange, written: Mapping[str, Collection[str]]) -> list[str]:
    """Return the hosts with rules of a role, to which the playbook no longer writes."""
    reached = {*change.of_role, *(task.host for task in change.tasks)}
    of_tasks = {(task.host, task.module) for task in change.earlier}
    return sorted(host for host, modules in written.items()
                  if host not in reached and any((host, module) not in of_tasks for module in modules))


def _deleted_tasks(change: TaskChange) -> Iterator[str]:
    """Yield a sentence for each module that has had a task on some hosts, and no longer runs there."""
    running = {(task.host, task.module) for task in change.tasks}
    hosts = defaultdict(set)
    for host, module, *_options in change.earlier:
        if (host, module) not in running and module not in change.of_role.get(host, ()):
            hosts[module].add(host)
    return (f"No task of {module} runs on {compact_hosts(sorted(names))} any more. Its rules stay there until a task "
            "with state: absent removes them" for module, names in hosts.items())


def _changing(other_tasks: Sequence[str]) -> Iterator[str]:
    if other_tasks:
        yield f"These other tasks would change something, which only verify tests: {join_first(other_tasks, 10)}"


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
    if saved["verdict"]["refused"]:
        return f"{_REFUSES}{', because it has losses' if 'refused' in rulings else ''}"
    if "reported" in rulings:
        return "The review has found losses, which the variables do not refuse"
    if rulings:
        return "The review has found losses, which are all accepted"
    has_gaps = any(harm["kind"] == "unknown" for harm in saved["verdict"]["harms"])
    return f"The review {'may have missed losses' if has_gaps else 'has found no loss'}"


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
