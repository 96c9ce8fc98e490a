# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Does on the lab's controller what a page of the manual says. ``manual_page.py`` describes the marks of its blocks."""

from __future__ import annotations

from lab.cluster import Lab
from lab.example import SITE
from lab.readme import TOP
from support.harness.manual_page import PageBlock, matches, saving_commands
from support.harness.playbooks import PlaybookRun


def section_of(page: str, heading: str = "") -> str:
    """Return the text below a heading of a page in docs, by default that below its title."""
    text = (TOP / "docs" / page).read_text(encoding="utf-8")
    if heading:
        _before, found, text = text.partition(f"\n## {heading}\n")
        assert found, f"{page} has no section {heading}"
    return text.partition("\n## ")[0]


def type_commands(lab: Lab, commands: str) -> PlaybookRun:
    """Run commands in the directory of the README's files."""
    done = lab.ctl.run("env", "-C", SITE, "bash", "-ec", commands)
    print(f"$ {commands.strip()}\n{done.stdout[-4000:]}{done.stderr}")
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


def follow_blocks(lab: Lab, blocks: list[PageBlock]) -> list[PlaybookRun]:
    """Save the files, type the commands, and compare their exit codes and outputs with the page."""
    assert blocks
    runs: list[PlaybookRun] = []
    for block in blocks:
        if block.kind == "output":
            assert matches(block.text, runs[-1].stdout), runs[-1].stdout
        elif block.kind == "run":
            run = type_commands(lab, block.text)
            runs.append(run.failed() if block.argument == "fails" else run.ok())
        else:
            type_commands(lab, saving_commands(block)).ok()
    return runs
