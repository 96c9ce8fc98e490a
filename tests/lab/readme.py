# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The installation, the example and the audit of README.md, and the files with which the guides begin."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

from support.harness import first_steps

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
EXAMPLE = first_steps.EXAMPLE
#: The module's own task, as a list of tasks.
TASKS = _find(r"^(- metal\.nodenet\.floating_ip:\n(?: .*\n)+)")
#: For nodes without kube-proxy. The commands are export, review, write and undo.
FILES, COMMANDS = first_steps.PLAIN_FILES, first_steps.PLAIN_COMMANDS
USER = _find(r"--user (\w+)")
