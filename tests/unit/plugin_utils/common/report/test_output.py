# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Under ansible-runner, each call of Ansible's display is an event, of which AWX lists only 1,024 characters."""

from __future__ import annotations

import re

import pytest
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report import output

RED, PLAIN = "\x1b[0;31m", "\x1b[0m"
NAMES = [f"shop/service-{number}" for number in range(300)]


@pytest.fixture
def events(monkeypatch):
    """The texts that are displayed under ansible-runner. Each must fit an event, where a line ends with CRLF."""
    texts = []
    monkeypatch.setenv("AWX_ISOLATED_DATA_DIR", "/runner/artifacts/1")
    monkeypatch.setattr(Display(), "display", lambda text, **_options: texts.append(text))
    yield texts
    assert all(len(text.replace("\n", "\r\n")) <= 1024 for text in texts)


@pytest.mark.parametrize("line", ["", "x", "LOSS - Service shop/web → none", f"{RED}LOSS{PLAIN}", "x" * 990])
def test_a_report_is_printed_in_whole_lines(events, line):
    text = f"\n{line}" * 700 + "\nend\n"
    output.show(text)
    assert "".join(events) == text and all(event.endswith("\n") for event in events)
    assert len(events) <= 1 + 2 * len(text.replace("\n", "\r\n")) / 1000


@pytest.mark.parametrize("separator", [", ", ",", " "])
@pytest.mark.parametrize(("start", "end"), [("", ""), (RED, PLAIN)])
def test_a_long_line_is_broken_between_names_and_keeps_its_colour(events, separator, start, end):
    output.show(f"{start}{separator.join(NAMES)}{end}")
    lines = "".join(events).splitlines()
    assert all(line.startswith(start) and line.endswith(end) for line in lines)
    assert [name for line in lines for name in re.findall("[^ ,]+", line[len(start):].removesuffix(end))] == NAMES


def test_a_long_word_loses_no_character(events):
    output.show("0123456789" * 300)
    assert "".join(events).replace("\n", "") == "0123456789" * 300


def test_only_a_long_failure_is_repeated(events):
    output.show_long_failure("node1", "the disk is full")
    assert not events
    output.show_long_failure("node1", ", ".join(NAMES))
    assert re.findall(r"shop/[\w-]+", "".join(events)) == NAMES and "node1" in events[0]


def test_a_terminal_gets_the_text_as_it_is(events, monkeypatch):
    monkeypatch.delenv("AWX_ISOLATED_DATA_DIR")
    output.show(", ".join(NAMES))
    output.show_long_failure("node1", ", ".join(NAMES))
    assert events.pop() == ", ".join(NAMES) and not events
