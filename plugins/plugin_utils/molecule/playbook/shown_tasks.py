# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what the log of a scenario may say about a play or a task. Only the collection's own have values there."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ...common.files import COLLECTION
from ...common.runtime.private_names import ciphertext_of, role_name_of
from ...common.runtime.vault import is_encrypted

_PREFIX = "metal.nodenet."
#: The scenario gives Ansible its passwords only in these variables of the environment.
_PASSWORDS = ("ANSIBLE_VAULT_PASSWORD_FILE", "ANSIBLE_VAULT_IDENTITY_LIST")
#: The playbooks below this directory read the user's files, so their errors can quote these.
_OF_SCENARIO = COLLECTION / "playbooks/molecule"


def can_decrypt(environment: Mapping[str, str]) -> bool:
    """Return whether Ansible has a vault password with this environment."""
    return any(environment.get(name) for name in _PASSWORDS)


class ShownTask(NamedTuple):
    """A task, without the values of its templates."""

    name: str
    #: Its file and line; empty if the user has not written it.
    place: str
    #: Whether it belongs to the collection, or runs one of its modules. Then its diffs and messages are shown.
    is_ours: bool

    @classmethod
    def of(cls, task: Any) -> ShownTask:
        """``task``: as a callback gets it at its start."""
        file, role = _file_of(task), role_name_of(task)
        if file.is_relative_to(_OF_SCENARIO):
            return cls(task.get_name(), "", is_ours=False)
        # Ansible adds the task that validates the variables of a role, without a file.
        is_validation = role.startswith(_PREFIX) and task.action.endswith("validate_argument_spec")
        if is_validation or any(file.is_relative_to(COLLECTION / folder) for folder in ("roles", "playbooks")):
            return cls(task.get_name(), "", is_ours=True)
        name = written_name(task) or task.action
        return cls(f"{role} : {name}" if role else name, task.get_path() and os.path.relpath(task.get_path()),
                   is_ours=str(task.resolved_action or task.action).startswith(_PREFIX))


def written_name(play_or_task: Any) -> str:
    """Return the name as its file has it, with its templates; empty if there is none, or if it is encrypted."""
    # The task that gathers facts has no definition.
    definition = play_or_task.get_ds() or {}
    name = definition.get("name") or definition.get("hosts") or ""
    if is_encrypted(str(_file_of(play_or_task))) or ciphertext_of(name) or not isinstance(name, str):
        return ""
    return " ".join(name.split())


def _file_of(play_or_task: Any) -> Path:
    return Path(play_or_task.get_path().rpartition(":")[0] or "/").resolve()
