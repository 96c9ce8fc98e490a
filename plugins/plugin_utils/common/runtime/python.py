# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a module on a node, with a newer Python if the one that Ansible uses there is too old."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.runs.module_exit import WARNINGS
from ..command_state import STATE
from .code import OUR_MODULES, run_from_archive
from .interpreters import NEEDED, Interpreters, read_interpreters, search_command

#: The key of a result with the path of the newer Python, if the module has needed one.
NEWER_PYTHON = "nodenet_newer_python"
#: Each of these keys of a result proves that the module has started. Newer versions of Ansible lack the first.
_OF_STARTED = ("invocation", WARNINGS)


def run_on_node(action: Any, module: str | None, arguments: Mapping[str, Any],
                variables: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the result of a module; of the task's own if ``module`` is None. ``action``: the task's action plugin.

    The node is asked for its interpreters only if a module may have failed to start. The module runs again only if its
    Python was too old, in which case it has ended during its imports (``modules/_run_code.py``).
    """
    def run(task_vars: Mapping[str, Any] | None) -> dict[str, Any]:
        if module is None or module.startswith(OUR_MODULES):
            try:
                return run_from_archive(action, (module or action._task.action).rpartition(".")[2], arguments,
                                        task_vars)
            finally:
                _note_python(action, task_vars or {})
        return dict(action._execute_module(module_name=module, module_args=dict(arguments), task_vars=task_vars))

    result = run(variables)
    if not result.get("failed") or any(key in result for key in _OF_STARTED):
        return result
    command = _used_python(action)
    interpreters = _search(action, command) if command else None
    if not interpreters or (interpreters.used and interpreters.used.version >= NEEDED):
        return result
    if not interpreters.used or not interpreters.newest or interpreters.newest.version < NEEDED:
        return {"failed": True, "changed": False, "msg": interpreters.problem(command)}
    path = interpreters.newest.path
    return {**run(with_interpreter(variables or {}, action._task.delegate_to, path)), NEWER_PYTHON: path}


def _used_python(action: Any) -> str:
    return str(action._used_interpreter or "").removeprefix("#!")


def _note_python(action: Any, variables: Mapping[str, Any]) -> None:
    host, command = str(action._task.delegate_to or variables.get("inventory_hostname", "")), _used_python(action)
    if command and STATE.used_python.get(host) != command:
        STATE.used_python.set(host, command)


def _search(action: Any, command: str) -> Interpreters | None:
    try:
        return read_interpreters(str(action._low_level_execute_command(search_command(command))["stdout"]))
    except AnsibleError:
        # The module's own error says more.
        return None


def with_interpreter(variables: Mapping[str, Any], delegate: str | None, path: str) -> dict[str, Any]:
    """Return the variables of a task with another Python for its host, or for the one to which it is delegated."""
    if not delegate:
        return {**variables, "ansible_python_interpreter": path}
    delegates = variables["ansible_delegated_vars"]
    return {**variables,
            "ansible_delegated_vars": {**delegates, delegate: with_interpreter(delegates[delegate], None, path)}}
