# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Every bug in ``tests/field_cases.md`` has a test that is not disabled and contains a check.

The number of the bug is part of the test's name: ``test_f057_…``.
"""

from __future__ import annotations

import ast
import re
from pathlib import Path

import pytest

_TESTS = Path(__file__).resolve().parent.parent
#: Functions that fail the test if the result is wrong.
_CHECKS = {"raises", "four_ways"}


def checked_bugs(source: str) -> set[str]:
    """Return the numbers of the bugs that a test file checks."""
    numbers = set()
    for test in ast.parse(source).body:
        if isinstance(test, ast.FunctionDef) and test.name.startswith("test_"):
            parts = list(ast.walk(test))
            names = {part.attr for part in parts if isinstance(part, ast.Attribute)}
            asserts = any(isinstance(part, ast.Assert) and not isinstance(part.test, ast.Constant) for part in parts)
            if (asserts or names & _CHECKS) and not names & {"skip", "skipif", "xfail"}:
                numbers.update(re.findall(r"f\d{3}", test.name))
    return numbers


def test_every_bug_has_a_test() -> None:
    bugs = set(re.findall(r"^\| (f\d{3}) ", (_TESTS / "field_cases.md").read_text().lower(), re.MULTILINE))
    assert len(bugs) >= 76
    files = [path for folder in ("unit", "integration", "conformance", "fuzz")
             for path in (_TESTS / folder).rglob("test_*.py")]
    assert bugs - {number for path in files for number in checked_bugs(path.read_text())} == set()


@pytest.mark.parametrize("source", [
    "def test_f001(): run()",
    "def test_f001(): assert True",
    "# def test_f001(): assert run()",
    "@pytest.mark.skip\ndef test_f001(): assert run()",
], ids=["no check", "constant", "comment", "skipped"])
def test_a_name_alone_does_not_count(source: str) -> None:
    assert checked_bugs(source) == set()
