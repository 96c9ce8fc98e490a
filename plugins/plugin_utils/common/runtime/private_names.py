# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what Ansible's objects keep under private names. ``action`` is the action plugin of a task."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ansible.utils.display import Display

#: An escape sequence of JSON. The group has a surrogate that is not part of a pair.
_JSON_ESCAPE = re.compile(r"\\(?:ud[89ab]..\\ud[c-f]..|(ud[89a-f]..)|.)")


def task_of(action: Any) -> Any:
    """Return the task that an action plugin runs."""
    return action._task


def loader_of(action: Any) -> Any:
    """Return the ``DataLoader``."""
    return action._loader


def templar_of(action: Any) -> Any:
    """Return the templar with the variables of the task."""
    return action._templar


def connection_of(action: Any) -> Any:
    """Return the connection plugin for the task's host."""
    return action._connection


def port_of(action: Any) -> int | None:
    """Return the port that the play or Ansible's configuration gives the connection."""
    return action._play_context.port or None


def find_file(action: Any, path: str) -> str:
    """Return where the module ``copy`` would find a file. Raises ``AnsibleError``."""
    return str(action._find_needle("files", path))


def remove_sent_files(action: Any) -> None:
    """Remove the task's temporary directory on its host."""
    action._remove_tmp_path(action._connection._shell.tmpdir)


def play_id(play: Any) -> str:
    """Return a text that is equal for all batches of a play, and for no other play."""
    return str(play._uuid)


def task_id(task: Any) -> str:
    """Return a text that is equal for all hosts of a task. Each include of its file gives another one."""
    return str(task._uuid)


def inherited_tags(task: Any) -> list[Any]:
    """Return the tags that a task has from its play, role and blocks."""
    # In the process of a running task, the attribute ``tags`` of a block has only the block's own tags.
    return list(task._parent._get_parent_attribute("tags"))


def parents_of(task: Any) -> list[Any]:
    """Return the blocks and includes around a task, the innermost first."""
    return [task._parent, *parents_of(task._parent)] if task._parent else []


def hide_source(task: Any) -> None:
    """Keep Ansible from printing the lines that define a task when it fails."""
    task._ds = None


def role_name_of(task: Any) -> str:
    """Return the full name of the role of a task; an empty text if it has none."""
    return str(task._role.get_name()) if task._role else ""


def inventory_of(manager: Any) -> Any:
    """Return the inventory of a ``VariableManager``."""
    return manager._inventory


def variables_in_play(task: Any, host: str, hosts: list[str]) -> dict[str, Any]:
    """Return the variables of a host in the play of a task. ``hosts``: those of the play. Raises ``AnsibleError``.

    The variables of the task itself cannot serve for other hosts: Ansible adds those of its connection to them.
    """
    manager = task.get_variable_manager()
    return dict(manager.get_vars(play=task.get_play(), host=inventory_of(manager).get_host(host),
                                 _hosts=hosts, _hosts_all=hosts))


def display_lock() -> Any:
    """Return the lock that Ansible holds while it prints or forks."""
    return Display()._lock


def ciphertext_of(value: Any) -> Any:
    """Return the encrypted form of a vault value; None for any other value."""
    return getattr(value, "_ciphertext", None)


@contextmanager
def accepting_any_bytes(action: Any) -> Iterator[None]:
    """Replace the bytes that are not UTF-8 in the results of modules. Ansible would refuse the whole result."""
    execute = action._low_level_execute_command

    def execute_and_replace(*arguments: Any, **options: Any) -> dict[str, Any]:
        done = execute(*arguments, **options)
        text = _JSON_ESCAPE.sub(lambda escape: r"\ufffd" if escape[1] else escape[0], done["stdout"])
        return {**done, "stdout": text.encode(errors="replace").decode()}

    action._low_level_execute_command = execute_and_replace
    try:
        yield
    finally:
        action._low_level_execute_command = execute
