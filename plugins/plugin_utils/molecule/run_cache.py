# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a value for the later steps of a scenario. It can come from a vault, so it stays in memory."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Any

from ...module_utils.netfilter.kernel.process_tree import read_process

_FOLDER = Path("/run/nodenet-molecule")


class RunCache:
    """One value with the key for which it is valid."""

    def __init__(self, work: Path, name: str) -> None:
        """``work``: the directory of a checkout."""
        self._path = _folder_of(work) / name

    def read(self, key: str) -> Any:
        """Return None unless the value has this key."""
        with suppress(OSError, ValueError):
            stored, content = json.loads(self._path.read_bytes())
            return content if stored == key else None
        return None

    def write(self, key: str, content: object) -> None:
        """Replace the value."""
        _FOLDER.mkdir(mode=0o700, exist_ok=True)
        self._path.parent.mkdir(exist_ok=True)
        self._path.write_text(json.dumps([key, content]), encoding="utf-8")

    def remove(self) -> None:
        """Remove the value."""
        self._path.unlink(missing_ok=True)


def clear_caches(*directories: Path) -> None:
    """Remove the values of some checkouts."""
    for work in directories:
        with suppress(FileNotFoundError):
            shutil.rmtree(_folder_of(work))


def command_of_molecule() -> str:
    """Return a key for the command of Molecule that has started this step; empty if something else has."""
    process = read_process(os.getppid())
    # This process is a worker of ansible-playbook.
    if process and (parent := read_process(process.parent)):
        words = Path(f"/proc/{parent.pid}/cmdline").read_bytes().split(b"\0")
        if b"molecule" in map(os.path.basename, words[:3]):
            return f"{parent.pid} {parent.started}"
    return ""


def _folder_of(work: Path) -> Path:
    return _FOLDER / hashlib.sha256(bytes(work)).hexdigest()[:16]
