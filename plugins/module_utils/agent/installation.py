# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Installs the archive of the code as the node agent."""

from __future__ import annotations

import contextlib
import hashlib
import os
from typing import Any

from ..state_dir import AGENT, StateDir, write_atomically
from ..stored.format import StateError
from .commit_confirm import guard, runs
from .healing.confirmed_places import adopt_places
from .installed_agent import agent_path

#: Number of agents that are kept. A running agent may still load parts of itself from an older file.
_KEPT_AGENTS = 2


def is_installed(state_dir: StateDir, sha256: str) -> bool:
    """Return True if the installed agent is the one that was sent."""
    return archive_hash(agent_path(state_dir)) == sha256


def archive_hash(path: str) -> str | None:
    """Return the SHA-256 of an installed agent; None if there is none that can be read."""
    try:
        with open(path, "rb") as file:
            data = file.read()
    except OSError:
        return None
    # Usually this code runs from the same archive, and a comparison is faster than a hash.
    running: Any = __spec__.loader
    return str(running.sha256) if data == getattr(running, "data", None) else hashlib.sha256(data).hexdigest()


def install(state_dir: StateDir, sent: str | None, sha256: str) -> str:
    """Install the file ``sent``, or else the running archive, unless it is installed. Needs the lock.

    Returns the path of this version.
    """
    path = state_dir.file(AGENT, sha256 + ".pyz")
    if is_installed(state_dir, sha256):
        return path
    data = _read_agent(sent)
    if hashlib.sha256(data).hexdigest() != sha256:
        raise StateError(f"the node agent {sent or 'in memory'} was damaged in transfer: its SHA-256 is not {sha256}")
    # A damaged file must not prevent the upgrade. The next guard reports it.
    with contextlib.suppress(StateError):
        runs.migrate(state_dir)
    adopt_places(state_dir)
    state_dir.create(AGENT)
    write_atomically(path, data, 0o700)
    temporary = state_dir.file(AGENT, ".new-link")
    with contextlib.suppress(FileNotFoundError):
        os.unlink(temporary)
    try:
        os.symlink(os.path.basename(path), temporary)
        os.replace(temporary, agent_path(state_dir))
    except OSError as error:
        raise StateError(f"{agent_path(state_dir)} cannot be created: {error.strerror}") from None
    _remove_old_agents(state_dir, path)
    return path


def _read_agent(path: str | None) -> bytes:
    if not path:
        return bytes(__spec__.loader.data)  # type: ignore[union-attr]
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        raise StateError(f"the node agent {path} cannot be read: {error.strerror}") from None


def _remove_old_agents(state_dir: StateDir, newest: str) -> None:
    armed = guard.read_armed(state_dir)
    in_use = {newest, agent_path(state_dir), armed.agent if armed else newest}
    state_dir.remove_unfinished(AGENT)
    # The new agent is installed, so errors here do not matter.
    with contextlib.suppress(OSError):
        old = [path for path in (state_dir.file(AGENT, name) for name in state_dir.names(AGENT)) if path not in in_use]
        for path in sorted(old, key=os.path.getmtime, reverse=True)[_KEPT_AGENTS - 1:]:
            os.unlink(path)
