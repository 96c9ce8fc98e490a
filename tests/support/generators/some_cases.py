# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A seeded sample of the cases of a test whose cases each need a network of their own."""

from __future__ import annotations

import pytest
from fuzz.budget import LONG, sample

_ParameterSet = type(pytest.param())


def some_cases(size):
    """Decorate a test above ``parametrize``. It keeps its first case and a sample, and all cases in ``make fuzz``.

    Several lists are not multiplied: each case takes the next value of each list, so that it repeats few of them.
    """
    def decorate(test):
        if not LONG:
            marks = [mark for mark in test.pytestmark if mark.name == "parametrize"]
            test.pytestmark = [mark for mark in test.pytestmark if mark.name != "parametrize"]
            test = _side_by_side(marks, size)(test)
        return pytest.mark.seeded(test)

    return decorate


def _side_by_side(marks, size):
    columns = [[cases[0], *sample(cases[1:], size - 1)] for cases in map(_cases, marks)]
    rows = [[column[number % len(column)] for column in columns] for number in range(max(map(len, columns)))]
    return pytest.mark.parametrize(
        [name for mark in marks for name in _names(mark)], list(map(_joined, rows)),
        indirect=[name for mark in marks if mark.kwargs.get("indirect") for name in _names(mark)])


def _joined(cases):
    return pytest.param(*(value for case in cases for value in case.values), id="-".join(case.id for case in cases),
                        marks=[mark for case in cases for mark in case.marks])


def _names(mark):
    return [mark.args[0]] if isinstance(mark.args[0], str) else list(mark.args[0])


def _cases(mark):
    """Return the cases of one list. Those without an ID get their position in it."""
    cases, ids = [], mark.kwargs.get("ids")
    for position, case in enumerate(mark.args[1]):
        if not isinstance(case, _ParameterSet):
            case = pytest.param(case) if isinstance(mark.args[0], str) else pytest.param(*case)
        name = case.id or position
        if ids:
            name = "-".join(map(ids, case.values)) if callable(ids) else ids[position]
        cases.append(pytest.param(*case.values, marks=case.marks, id=str(name)))
    return cases
