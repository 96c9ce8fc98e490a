# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reviews the working tree on containers that have the rules of the base, and saves the review in the scenario."""

from __future__ import annotations

import html
import json
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ...module_utils.messages import first_names, printable
from ..change.report import containers as of_report
from ..common.report.host_ranges import compact_hosts
from ..common.report.junit import FAILURE, SKIPPED, Case
from ..common.report.markdown import as_text
from .base import BaseCheckout
from .checkout import Checkout, PlaybookFailed, read_json
from .isolation import review_command
from .plan import Plan
from .settings import Settings

_SUFFIXES = (".md", ".html")
_CASE = "review of the change"
_ONLY_OURS = "A task has failed in check mode, so this review has run only the tasks with the tag nodenet"


class ChangeReview:
    """The review of one scenario. Methods raise ``ScenarioError``."""

    def __init__(self, head: Checkout) -> None:
        self._head, self._work = head, head.work / "review"
        self._path = head.settings_file.with_name(of_report.NAME)

    def remove(self) -> None:
        """Remove the files of an earlier run, which must not pass for those of this one."""
        for suffix in _SUFFIXES:
            self._path.with_suffix(suffix).unlink(missing_ok=True)

    def leave_out(self, reason: str) -> Case:
        """Save why there is no review."""
        text = printable(" ".join(f"This change has no review, so it may have losses. {reason}".split()))
        self._head.show(f"WARNING: {text}")
        self._path.with_suffix(".md").write_text(f"# No review\n\n{as_text(text)}\n", encoding="utf-8")
        self._path.with_suffix(".html").write_text(
            f'<!doctype html>\n<html lang="en"><meta charset="utf-8"><title>No review</title>\n<h1>No review</h1>\n'
            f"<p>{html.escape(text)}</p></html>\n", encoding="utf-8")
        return Case(_CASE, SKIPPED, "not reviewed", [text])

    def run(self, plan: Plan, base: BaseCheckout, hosts: Mapping[str, str], skip_tags: Sequence[str]) -> Case:
        """Return the result. ``hosts``: the container of each."""
        settings, notes = self._head.settings, list(map(printable, _notes(plan, base)))
        about = of_report.ContainerReview(notes, not (plan.hosts.same_as or plan.hosts.untested), list(plan.moved_away))
        check = partial(self._check, hosts, base.accepted(), skip_tags)
        output: list[str] = []
        failure, saved = check(settings, about, output.append)
        if failure and settings.playbook and not _is_refusal(saved):
            # Many roles fail in check mode on a new host, for example for a service that they have not installed.
            # The first summary then has losses only for lack of that host, so only the error is shown.
            repeated = [*(line for line in output if "[ERROR]" in line or "fatal:" in line), _ONLY_OURS]
            second = check(replace(settings, tags=["nodenet"]), about._replace(notes=[*notes, _ONLY_OURS]),
                           repeated.append)
            if second[1]:
                (failure, saved), output = second, repeated
        self._head.show("\n".join(output))
        return self._case(failure, saved)

    def _case(self, failure: PlaybookFailed | None, saved: Any) -> Case:
        """Return the result of a check. Raise its error unless that is a refusal."""
        if not saved:
            case = self.leave_out("The playbook has failed in check mode." if failure else
                                  "In check mode, no role of metal.nodenet has saved one. The log has the diff.")
        else:
            self._head.show(f"Review of the change: {self._path}.html")
            losses = [f"LOSS: {change['text']}" for change in saved["changes"]
                      if change["loss"] and not change["accepted"]]
            case = Case(_CASE, FAILURE if _is_refusal(saved) else "", "refused", losses)
        if failure and case.outcome != FAILURE:
            raise failure
        return case

    def _check(self, hosts: Mapping[str, str], accepted: Sequence[str], skip_tags: Sequence[str], settings: Settings,
               about: of_report.ContainerReview, show: Callable[[str], None]) -> tuple[PlaybookFailed | None, Any]:
        """Return the error of the playbook and the content of its review, as far as there are any."""
        shutil.rmtree(self._work, ignore_errors=True)
        failure = None
        try:
            self._head.run_playbook(review_command(settings, self._work, hosts, accepted, skip_tags),
                                    {**self._head.search_paths, of_report.VARIABLE: json.dumps(about)},
                                    ". It has run in check mode, to review the change", show)
        except PlaybookFailed as error:
            failure = error
        # A role other than node adds its name.
        saved = min(self._work.glob(f"nodenet/{of_report.NAME}*.json"), key=lambda path: path.stem, default=None)
        if saved:
            for suffix in _SUFFIXES:
                shutil.copyfile(saved.with_suffix(suffix), self._path.with_suffix(suffix))
        return failure, saved and read_json(saved)


def _is_refusal(saved: Any) -> bool:
    """Return whether a review that has read all its hosts refuses the change."""
    return bool(saved and saved["verdict"]["refused"] and not saved["failed"])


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
