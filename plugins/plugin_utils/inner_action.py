# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets one task of a playbook run several action plugins that work on the controller."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def run_action(outer: Any, name: str, arguments: Mapping[str, Any], task_vars: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of the collection's action plugin ``name``. ``outer``: the action plugin of the task."""
    task = outer._task.copy()
    task.action, task.args = f"metal.nodenet.{name}", dict(arguments)
    loaders = outer._shared_loader_obj
    action = loaders.action_loader.get(task.action, task=task, connection=outer._connection, loader=outer._loader,
                                       play_context=outer._play_context, templar=outer._templar,
                                       shared_loader_obj=loaders)
    return dict(action.run(task_vars=task_vars))
