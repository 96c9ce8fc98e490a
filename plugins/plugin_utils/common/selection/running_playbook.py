# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the playbook that ansible-playbook is running, and loads the callback plugins that belong to it.

Ansible shows a playbook only to callback plugins, and loads these only for the first playbook of a command. So this
code reads them from the stack, while Ansible evaluates ``hosts`` of a play. The
process of a task inherits that stack.
"""

from __future__ import annotations

import traceback
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ansible.executor.playbook_executor import PlaybookExecutor
from ansible.plugins.loader import callback_loader

from ..files import COLLECTION

PLAYBOOKS = COLLECTION / "playbooks"


class RunningPlaybook(NamedTuple):
    """What the executor of ansible-playbook knows."""

    plays: Sequence[Any]
    play: Any
    #: Whether the run has reached the task of ``--start-at-task``.
    has_started: bool
    #: Ansible's own list of the loaded callback plugins.
    callbacks: list[Any]


def running_playbook() -> RunningPlaybook | None:
    """Return the playbook; None if none is running, or if Ansible keeps it in another way."""
    try:
        names = _executor_variables()
        manager = names["self"]._tqm
        return RunningPlaybook(names["pb"].get_plays(), names["play"], manager._start_at_done,
                               manager._callback_plugins)
    except (StopIteration, KeyError, AttributeError):
        return None


def run_statistics() -> Any:
    """Return Ansible's counts for the recap, which it keeps up to date; None in the same cases."""
    try:
        return _executor_variables()["self"]._tqm._stats
    except (StopIteration, KeyError, AttributeError):
        return None


def _executor_variables() -> Mapping[str, Any]:
    return next(frame.f_locals for frame, _line in traceback.walk_stack(None)
                if frame.f_code is PlaybookExecutor.run.__code__)


def load_callbacks(playbook: RunningPlaybook) -> None:
    """Load the callback plugins beside one of our plays, unless Ansible has done that. Reports and limits need them."""
    path = file_of(playbook.play)
    if not is_ours(path):
        return
    loaded = {getattr(callback, "CALLBACK_NAME", "") for callback in playbook.callbacks}
    for file in sorted(path.parent.glob("callback_plugins/nodenet_*.py")):
        if file.stem in loaded:
            continue
        callback_loader.add_directory(str(file.parent))
        callback = callback_loader.get(file.stem)
        # ansible-core 2.18 has no such step.
        if hasattr(callback, "_init_callback_methods"):
            callback._init_callback_methods()
        callback.set_options()
        playbook.callbacks.append(callback)


def file_of(play: Any) -> Path:
    """Return the file that defines a play."""
    return Path(play.get_path().rpartition(":")[0]).resolve()


def is_ours(path: Path) -> bool:
    """Return whether a file is a playbook of the collection."""
    return path.parent in (PLAYBOOKS, PLAYBOOKS / "molecule")
