# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shares facts about hosts between the processes of Ansible's tasks and its callback plugins."""

from __future__ import annotations

import hashlib
import json
import shutil
from pathlib import Path

import ansible.constants as C

from .files import write_private


class HostNotes:
    """A text for each of some hosts, in Ansible's temporary directory of this run."""

    def __init__(self, name: str) -> None:
        self._name = name

    @property
    def _folder(self) -> Path:
        return Path(C.DEFAULT_LOCAL_TMP, f"nodenet-{self._name}")

    def add(self, host: str, text: str = "") -> None:
        """Store the text of a host."""
        self._folder.mkdir(mode=0o700, exist_ok=True)
        write_private(str(self._path(host)), json.dumps({host: text}).encode())

    def discard(self, host: str) -> None:
        """Remove a host, if it is there."""
        self._path(host).unlink(missing_ok=True)

    def clear(self) -> None:
        """Remove all hosts."""
        shutil.rmtree(self._folder, ignore_errors=True)

    def get(self, host: str) -> str:
        """Return the text of a host; empty if it has none."""
        return _read(self._path(host)).get(host, "")

    def __contains__(self, host: str) -> bool:
        return self._path(host).exists()

    def all(self) -> dict[str, str]:
        """Return the texts by host."""
        return {host: text for path in self._folder.glob("*.json") for host, text in _read(path).items()}

    def _path(self, host: str) -> Path:
        return self._folder / f"{hashlib.sha256(host.encode(errors='replace')).hexdigest()}.json"


def _read(path: Path) -> dict[str, str]:
    try:
        return dict(json.loads(path.read_bytes()))
    except FileNotFoundError:
        return {}
