# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ensures that the installed node agent can read what a module is about to store."""

from __future__ import annotations

import json
import os

from ..state_dir import AGENT, StateDir
from ..stored.format import StateError
from ..stored.formats import AGENT_FORMATS, AGENT_MANIFEST

#: The key of a failed result that asks the action plugin to install its agent, and to run the module again.
AGENT_OUTDATED = "agent_outdated"


class OutdatedAgentError(StateError):
    """The installed agent is too old for the files of this release. Nothing was written."""


def agent_path(state_dir: StateDir) -> str:
    """Return the symbolic link to the installed agent. Systemd units use it."""
    return state_dir.file(AGENT, "nodenet.pyz")


def _formats_of(path: str) -> dict[str, int]:
    """Return the version of each format that the agent in a file reads. Empty if the file does not tell."""
    import zipfile

    try:
        with zipfile.ZipFile(path) as archive:
            return dict(json.loads(archive.read(AGENT_MANIFEST)))
    except (OSError, KeyError, ValueError, zipfile.BadZipFile):
        return {}


def reads_current_formats(path: str) -> bool:
    """Return True if the agent in a file reads all formats that this release writes."""
    known = _formats_of(path)
    return all(known.get(name, 0) >= version for name, version in AGENT_FORMATS.items())


def check_agent(state_dir: StateDir) -> None:
    """Raise ``OutdatedAgentError`` if the node has an agent that does not read the current formats."""
    path = agent_path(state_dir)
    if os.path.exists(path) and not reads_current_formats(path):
        raise OutdatedAgentError(f"the node agent {path} cannot read the files of this release, so nothing was "
                                 "written. Upgrade it with the module node_agent")
