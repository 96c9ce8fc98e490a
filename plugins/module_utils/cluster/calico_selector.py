# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Evaluates Calico's label selectors, such as ``has(gpu) && zone in {'a', 'b'}``."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any

_LABEL = r"[A-Za-z0-9_./-]+"
_TEXT = r"\"[^\"]*\"|'[^']*'"
_END_OF_WORD = r"(?![A-Za-z0-9_./-])"

#: Operators between a label and a text: pattern, and the result for a node with this label.
_TEXT_OPERATORS: tuple[tuple[str, Callable[[str, str], bool]], ...] = (
    ("==", lambda value, text: value == text),
    ("contains" + _END_OF_WORD, lambda value, text: text in value),
    (r"starts[ \t]*with" + _END_OF_WORD, lambda value, text: value.startswith(text)),
    (r"ends[ \t]*with" + _END_OF_WORD, lambda value, text: value.endswith(text)),
)


def selects(selector: str, labels: Mapping[str, Any]) -> bool:
    """Return whether a selector matches these labels. Raises ``ValueError`` for an invalid selector."""
    evaluation = _Evaluation(selector, labels)
    try:
        result = evaluation.any_term()
    except RecursionError:
        raise ValueError("has too many parentheses") from None
    evaluation.expect(r"\Z", "operator")
    return result


class _Evaluation:
    """Evaluates a selector while it reads the text from left to right."""

    def __init__(self, selector: str, labels: Mapping[str, Any]) -> None:
        self._rest = selector
        self._labels = labels

    def any_term(self) -> bool:
        """Read terms with ``||`` between them."""
        result = self._all_terms()
        while self._read(r"\|\|"):
            result = self._all_terms() or result
        return result

    def expect(self, pattern: str, what: str) -> str:
        """Read a part that must be there, and return it."""
        found = self._read(pattern)
        if found is None:
            raise ValueError(f"has no {what} before {self._rest!r}" if self._rest else f"ends without {what}")
        return found

    def _read(self, pattern: str) -> str | None:
        """Read a part and return it; None if the text goes on with something else."""
        match = re.match(rf"[ \t]*({pattern})", self._rest)
        if match is None:
            return None
        self._rest = self._rest[match.end():]
        return match.group(1)

    def _all_terms(self) -> bool:
        result = self._term()
        while self._read("&&"):
            result = self._term() and result
        return result

    def _term(self) -> bool:
        if self._read("!(?!=)"):
            return not self._term()
        if self._read(r"\("):
            result = self.any_term()
            self.expect(r"\)", "closing parenthesis")
            return result
        if self._read(r"(?:all|global)\([ \t]*\)"):
            return True
        if self._read(r"has\("):
            label = self.expect(_LABEL, "label")
            self.expect(r"\)", "closing parenthesis")
            return label in self._labels
        return self._comparison(self._labels.get(self.expect(_LABEL, "label")))

    def _comparison(self, value: str | None) -> bool:
        """Read an operator and what follows it. ``value``: that of the label, None if the node does not have it."""
        for pattern, compare in _TEXT_OPERATORS:
            if self._read(pattern):
                text = self._text()
                return value is not None and compare(value, text)
        if self._read("!="):
            return value != self._text()
        negated = self._read(r"not[ \t]*in" + _END_OF_WORD) is not None
        if not negated:
            self.expect("in" + _END_OF_WORD, "operator")
        return (value in self._texts()) != negated

    def _text(self) -> str:
        return self.expect(_TEXT, "text in quotes")[1:-1]

    def _texts(self) -> list[str]:
        self.expect("{", "opening brace")
        texts = []
        while not self._read("}"):
            texts.append(self._text())
            if not self._read(","):
                self.expect("}", "closing brace")
                break
        return texts
