# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Does on the lab's controller what a page of the manual says. ``manual_page.py`` describes the marks of its blocks."""

from __future__ import annotations

from lab.cluster import Lab
from lab.example import SITE
from support.harness.first_steps import section_of
from support.harness.manual_page import PageBlock, matches, saving_commands
from support.harness.playbooks import PlaybookRun

__all__ = ["follow_blocks", "section_of", "type_commands"]


def type_commands(lab: Lab, commands: str) -> PlaybookRun:
    """Run commands in the directory of the inventory."""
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
