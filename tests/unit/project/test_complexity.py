# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The lint refuses complex functions, and its list of exceptions can only shrink."""

from __future__ import annotations

from pathlib import Path
from textwrap import indent

import pytest
from tools.complexity import EXCEPTIONS, main, measure, parse, render


def _function(name: str, complexity: int) -> str:
    return f"def {name}(value):\n" + "    if value: pass\n" * (complexity - 1)


def _checkout(top: Path, functions: dict[str, int], listed: dict[str, int]) -> None:
    (top / "plugins").mkdir()
    (top / "plugins/a.py").write_text("".join(_function(name, value) for name, value in functions.items()))
    (top / EXCEPTIONS).parent.mkdir(parents=True)
    (top / EXCEPTIONS).write_text(render({f"plugins/a.py::{name}": value for name, value in listed.items()}))


@pytest.mark.parametrize(("functions", "listed", "message"), [
    ({"f": 15}, {}, ""),
    ({"f": 25}, {"f": 25}, ""),
    ({"f": 16}, {}, "a.py::f has the complexity 16. The limit is 15"),
    ({"f": 18}, {"f": 17}, "a.py::f has grown from 17 to 18"),
    ({"f": 16}, {"f": 17}, "a.py::f has fallen from 17 to 16"),
    ({"f": 15}, {"f": 17}, "a.py::f needs no entry"),
    ({}, {"f": 17}, "a.py::f needs no entry"),
    ({"f": 26}, {"f": 26}, "No exception may be above 25"),
])
def test_only_listed_functions_may_be_complex(tmp_path, capsys, functions, listed, message) -> None:
    _checkout(tmp_path, functions, listed)
    assert main([], tmp_path) == (1 if message else 0)
    assert message in capsys.readouterr().out


def test_lowering_neither_adds_nor_raises_an_entry(tmp_path) -> None:
    _checkout(tmp_path, {"new": 16, "grown": 20, "fallen": 17, "simple": 3},
              {"grown": 18, "fallen": 19, "simple": 16, "deleted": 16})
    assert main(["--lower"], tmp_path) == 1
    assert parse((tmp_path / EXCEPTIONS).read_text()) == {"plugins/a.py::grown": 18, "plugins/a.py::fallen": 17}


def test_the_printed_list_passes(tmp_path, capsys) -> None:
    _checkout(tmp_path, {"f": 16, "g": 2}, {})
    assert main(["--print"], tmp_path) == 0
    (tmp_path / EXCEPTIONS).write_text(capsys.readouterr().out)
    assert main([], tmp_path) == 0


def test_methods_and_inner_functions_of_playbooks_are_measured(tmp_path) -> None:
    (tmp_path / "playbooks").mkdir()
    (tmp_path / "playbooks/a.py").write_text("class Step:\n" + indent(_function("run", 16), "    ")
                                             + "def outer():\n" + indent(_function("inner", 17), "    "))
    assert measure(tmp_path) == {"playbooks/a.py::Step.run": 16, "playbooks/a.py::outer.inner": 17}
