# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes ``review.md`` and ``review.html`` of a scenario: the result of the whole run, and then the role's review.

A CI job shows only this Markdown in its summary. So each step writes both files again with what it has found.
"""

from __future__ import annotations

import html
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from ...module_utils.messages import printable
from ..change.report.containers import NAME
from ..common.report.markdown import as_text, code_block
from .checkout import Checkout, read_json
from .isolation import write_json

_MOST_LINES = 60
_EMPTY_PAGE = ('<!doctype html>\n<html lang="en"><meta charset="utf-8"><title>No review</title>\n'
               "<header><h1>No review</h1></header></html>\n")


class ScenarioResult(NamedTuple):
    """What stands before the role's review. Sentences have no full stop."""

    verdict: str
    #: What that review does not show, or what makes it weaker.
    notes: Sequence[str] = ()
    #: The role's review in both formats; empty if there is none.
    markdown: str = ""
    page: str = ""
    #: The result of the last step, and the lines that explain it.
    tests: str = "Verify has not run"
    details: Sequence[str] = ()

    @property
    def lines(self) -> list[str]:
        """The result for a terminal."""
        return [printable(" ".join(text.split())) for text in (self.verdict, self.tests, *self.notes)]


class ReviewFiles:
    """The files of one scenario."""

    def __init__(self, head: Checkout) -> None:
        self.path, self._state = head.settings_file.with_name(f"{NAME}.md"), head.work / "result.json"

    def remove(self) -> None:
        """Remove the files of an earlier run, which must not pass for those of this one."""
        for path in (self.path, self.path.with_suffix(".html"), self._state):
            path.unlink(missing_ok=True)

    def read(self) -> ScenarioResult | None:
        """Return what an earlier step of this run has saved."""
        fields = read_json(self._state)
        return ScenarioResult(*fields) if fields else None

    def take(self) -> ScenarioResult | None:
        """Return the same at the end of the run. The files stay."""
        result = self.read()
        self._state.unlink(missing_ok=True)
        return result

    def save(self, result: ScenarioResult) -> None:
        """Write both files."""
        write_json(self._state, result)
        (verdict, tests, *notes), details = result.lines, list(map(printable, result.details[:_MOST_LINES]))
        _write(self.path, ["# Result", "", f"**{as_text(verdict)}**", "", f"**{as_text(tests)}**", "",
                           *(code_block("text", details) if details else ()),
                           *(f"- {as_text(note)}" for note in notes), "", result.markdown])
        before, header, after = (result.page or _EMPTY_PAGE).partition("</header>")
        _write(self.path.with_suffix(".html"), [
            before, *(f"<p><strong>{html.escape(text)}</strong></p>" for text in (verdict, tests)),
            *([f"<pre>{html.escape(chr(10).join(details))}</pre>"] if details else ()),
            *(f"<p>{html.escape(note)}</p>" for note in notes), header + after])

    def add_tests(self, text: str, details: Sequence[str] = ()) -> None:
        """Save the result of a later step, if this run has a base."""
        if result := self.read():
            self.save(result._replace(tests=text, details=details))


def _write(path: Path, lines: Sequence[str]) -> None:
    path.write_text("\n".join(lines), encoding="utf-8")
