# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""No name in an error or a warning reaches the terminal as a control character or as a line of its own."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from ansible.errors import AnsibleActionFail
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import escaping, show_warning

NAME, SHOWN = "cart\x1b[2J\nFORGED", r"cart\x1b[2J\nFORGED"
TOP = Path(__file__).parents[4]
SOURCES = [*TOP.glob("plugins/**/*.py"), *TOP.glob("playbooks/*_plugins/*.py")]


def test_the_error_and_the_warnings_of_a_result_are_escaped():
    assert escaping(lambda: {"failed": True, "msg": NAME, "warnings": [NAME]})() == {
        "failed": True, "msg": SHOWN, "warnings": [SHOWN]}
    assert escaping(lambda: {"failed": True, "msg": [NAME, "  command"]})()["msg"] == f"{SHOWN}\n  command"


def test_a_raised_error_is_escaped():
    def run():
        raise AnsibleActionFail(NAME)

    with pytest.raises(AnsibleActionFail) as raised:
        escaping(run)()
    assert raised.value.message == SHOWN


def test_a_warning_is_escaped(monkeypatch):
    shown = []
    monkeypatch.setattr(Display(), "warning", shown.append)
    show_warning(NAME)
    assert shown == [SHOWN]


def test_no_plugin_prints_in_another_way():
    texts = {path: path.read_text() for path in SOURCES if "module_utils" not in path.parts}
    assert [path.name for path, text in texts.items() if re.search(r"isplay\S*\.warning", text)] == ["terminal.py"]
    assert [path for path, text in texts.items() if "(ActionBase)" in text and "@escaping" not in text] == []
