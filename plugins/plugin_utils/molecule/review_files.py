# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes ``review.md`` and ``review.html`` of a scenario: the result of the whole run, and then the role's review.

A CI job shows only this Markdown in its summary. So each step writes both files again with what it has found,
and the first lines say whether the run has passed, or else why not.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ...module_utils.harms.harm import Risk
from ...module_utils.messages import join_first, printable
from ..change.report.formats import headline_of
from ..common.report.markdown import FOLD, UNFOLD, as_text, bullets, code_block
from ..common.report.page.render import render_template
from .checkout import Checkout, read_json
from .failure import Failure
from .isolation import write_json

#: The lines of details that the files have, and how many they show without a fold.
_MOST_LINES, _MOST_OPEN_LINES = 60, 4
_TEMPLATE = Path(__file__).with_name("result.html.j2")
_EMPTY_PAGE = ('<!doctype html>\n<html lang="en"><meta charset="utf-8"><title>Molecule</title>\n'
               "<header></header></html>\n")


class ScenarioResult(NamedTuple):
    """What stands before the role's review. Sentences have no full stop."""

    verdict: str = "The review has not run"
    #: What that review does not show, or what makes it weaker.
    notes: Sequence[str] = ()
    #: The reviews of the roles and of the modules' own tasks, and the page of the first; empty if there is none.
    markdown: str = ""
    page: str = ""
    #: Empty until verify has passed.
    tests: str = ""
    #: The first step that has failed, and the fields of its ``Failure``.
    failed_step: str = ""
    failure: Sequence[Any] = ("",)
    #: Who will write the Services, if that changes.
    writer_changes: Sequence[str] = ()
    #: ``entries`` of these reviews, in which verify looks for the edit that makes it fail.
    entries: Sequence[Mapping[str, Any]] = ()
    #: The changed playbooks and roles that the scenario has not run.
    not_run: Sequence[str] = ()
    #: The Markdown of the reviews that ``page`` lacks.
    beside_page: Sequence[str] = ()

    @property
    def warnings(self) -> list[str]:
        """What stands directly below the title."""
        texts = list(self.writer_changes)
        if self.not_run:
            texts.append("The scenario has not run, and so not tested, these parts of the change: "
                         f"{join_first(self.not_run, _MOST_LINES)}. See playbook and tags in settings.yml")
        return _sentences(texts)

    @property
    def title(self) -> str:
        """The result of the whole run."""
        if self.failed_step:
            return f"Molecule has failed in the step {self.failed_step}"
        return "Molecule has passed" if self.tests else "Molecule has not finished"

    @property
    def cause(self) -> list[str]:
        """The first cause of a failure, and the ways out. Without a failure, the verdict."""
        failure = Failure(*self.failure)
        return _sentences([failure.cause, *failure.advice] if self.failed_step else [self.verdict])

    @property
    def remarks(self) -> list[str]:
        """What else is known. A good verdict must not stand before the cause of a failure, or look like the result."""
        is_stated = self.cause[0].startswith(_sentences([self.verdict])[0])
        tests = self.tests or ("" if self.failed_step == "verify" else "Verify has not run")
        return _sentences(filter(None, ["" if is_stated else self.verdict, tests, *self.notes]))


def _sentences(texts: Iterable[str]) -> list[str]:
    return [printable(" ".join(text.split())) for text in texts]


class ReviewFiles:
    """The files of one scenario."""

    def __init__(self, head: Checkout) -> None:
        self.path, self._state = head.scenario / "review.md", head.work / "result.json"

    def read(self) -> ScenarioResult | None:
        """Return what an earlier step of this run has saved."""
        fields = read_json(self._state)
        return ScenarioResult(**fields) if isinstance(fields, dict) else None

    def take(self) -> ScenarioResult | None:
        """Return the same at the end of the run. The files stay."""
        result = self.read()
        self._state.unlink(missing_ok=True)
        return result

    def save(self, result: ScenarioResult) -> None:
        """Write both files."""
        write_json(self._state, result._asdict())
        if result.failed_step:
            good, failed = headline_of(Risk.NO_LOSS), f"{result.title}, although this plan shows no cause"
            result = result._replace(markdown=result.markdown.replace(good, failed),
                                     page=result.page.replace(good, failed))
        (cause, *advice), details = result.cause, list(map(printable, Failure(*result.failure).details[:_MOST_LINES]))
        is_folded = len(details) > _MOST_OPEN_LINES
        _write(self.path, [f"# {result.title}", "",
                           *(f"> **Warning:** {as_text(text)}.\n" for text in result.warnings),
                           f"**{as_text(cause)}**", "",
                           *(f"{as_text(text)}\n" for text in advice),
                           *_markdown_of_details(details, is_folded), *bullets(result.remarks), "", result.markdown])
        block = render_template(_TEMPLATE, result=result, details=details, is_folded=is_folded)
        # The role has rendered its page in another process, before the result was known.
        page = (result.page or _EMPTY_PAGE).replace("<header>", f"<header>\n{block}", 1)
        _write(self.path.with_suffix(".html"), [page])

    def add_not_run(self, names: Sequence[str]) -> None:
        """Save that field."""
        self.save((self.read() or ScenarioResult())._replace(not_run=names))

    def add_failure(self, step: str, failure: Failure) -> None:
        """Save why a step has failed, unless an earlier one has."""
        self._end_step(step, tests="", failed_step=step, failure=failure)

    def add_success(self, tests: str) -> None:
        """Save that verify has passed, unless an earlier step has failed."""
        self._end_step("verify", tests=tests, failed_step="", failure=Failure(""))

    def _end_step(self, step: str, **fields: Any) -> None:
        result = self.read() or ScenarioResult()
        if result.failed_step in ("", step):
            self.save(result._replace(**fields))


def _markdown_of_details(lines: Sequence[str], is_folded: bool) -> list[str]:
    """Return traces or output as lines of Markdown."""
    block = code_block("text", lines) if lines else []
    return [FOLD, "<summary>Details of the failure</summary>", "", *block, "", UNFOLD, ""] if is_folded else block


def _write(path: Path, lines: Sequence[str]) -> None:
    path.write_text("\n".join(lines), encoding="utf-8")
