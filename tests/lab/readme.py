# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The installation, the example and the audit of README.md."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

from support.harness.manual_page import blocks_of

TOP = Path(__file__).parents[2]
_README = (TOP / "README.md").read_text(encoding="utf-8")


def _find(pattern: str) -> str:
    found = re.search(pattern, _README, re.MULTILINE)
    assert found, f"README.md has no match for {pattern}"
    return found[1]


INSTALL = shlex.split(_find(r"^(ansible-galaxy .*)"))
INVENTORY_FILE = _find(r"> (\S+\.nodenet\.yml)")
INVENTORY = _find(r"^echo '(.*)' >") + "\n"
AUDIT = shlex.split(_find(r"^(ansible-playbook .*metal\.nodenet\.verify.*)"))
_EXAMPLE = _README.partition("\n## Review a change\n")[2].partition("\n## ")[0]
FILES = {block.argument: block.text for block in blocks_of(_EXAMPLE) if block.kind == "file"}
#: Its blocks of commands: export, check, write, undo.
COMMANDS = re.findall(r"(?s)```sh\n(.*?)```", _EXAMPLE)
USER = _find(r"--user (\w+)")
