# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets one task of a playbook run several action plugins."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .templating import evaluate


def run_action(outer: Any, name: str, arguments: Mapping[str, Any], task_vars: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of the collection's action plugin ``name``. ``outer``: the action plugin of the task."""
    return dict(load_action(outer, name, name, arguments).run(task_vars=task_vars))


def load_action(outer: Any, plugin: str, module: str, arguments: Mapping[str, Any]) -> Any:
    """Return an action plugin of the collection for a copy of the task, which names ``module``."""
    return load_plugin(outer, f"metal.nodenet.{plugin}", f"metal.nodenet.{module}", arguments)


def load_plugin(outer: Any, plugin: str, module: str, arguments: Mapping[str, Any]) -> Any:
    """The same for any action plugin and module, by their full names."""
    task = outer._task.copy(exclude_tasks=True)
    task.action, task.args = module, dict(arguments)
    loaders = outer._shared_loader_obj
    return loaders.action_loader.get(plugin, task=task, connection=outer._connection, loader=outer._loader,
                                     play_context=outer._play_context, templar=outer._templar,
                                     shared_loader_obj=loaders)


def module_defaults(task: Any, templar: Any, *names: str) -> dict[str, Any]:
    """Return the arguments that Ansible would give another task in the place of this one.

    ``names``: keys of ``module_defaults``. The defaults of a later one override those of an earlier one.
    """
    defaults = {name: values for level in task.module_defaults or () for name, values in level.items()}
    arguments: dict[str, Any] = {}
    for name in names:
        arguments.update(evaluate(templar, defaults.get(name, {})))
    return arguments
