# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the task of a module as the roles and playbooks need it: with options from variables, and a recorded result."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleConnectionFailure, AnsibleError
from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils.agent.last_applied import MODULE_ORDER
from .report.diff import with_explained_diff, without_hidden_diff
from .report.pending import note_recorded
from .report.results import UNREACHABLE, Recorder, without_index
from .runtime.task_result import shown_as_skipped
from .variables.near_misses import refuse_near_misses
from .variables.settings import CALICO_MODULES, KUBE_PROXY, Options, Variables, is_switched_on, task_options
from .variables.unknown_variables import warn_about_unknown
from .variables.variable_values import check_module_values, warn_about_unused_entries


def run_task(task: Any, variables: Variables, run_module: Callable[[Options], dict[str, Any]],
             with_node_values: Callable[[], Variables] | None = None) -> dict[str, Any]:
    """Return the result of a task. ``task``: Ansible's object. ``run_module`` runs the module on the node.

    ``with_node_values`` returns the variables together with those that must be read from the node.
    """
    warn_about_unknown(variables.raw)
    module = task.action.rpartition(".")[2]
    if module == KUBE_PROXY and variables.get("nodenet_node_options"):
        warn_about_unused_entries(variables)
    try:
        if not is_switched_on(module, variables):
            return {"changed": False, **shown_as_skipped(), "skip_reason": "a variable has switched the module off"}
        if variables.get("nodenet_role_options"):
            refuse_near_misses(variables)
            _check_later_modules(module, variables)
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None

    def run() -> dict[str, Any]:
        return run_module(task_options(module, task.args, with_node_values() if with_node_values else variables))

    folder = variables.get("nodenet_results_dir")
    if not folder:
        return without_hidden_diff(with_explained_diff(without_index(run())), task)
    recorder = Recorder(str(folder), str(variables.raw["inventory_hostname"]), module)
    if not boolean(variables.get("nodenet_results_only"), strict=False):
        result = run()
        recorder.write(result)
        return without_hidden_diff(without_index(result), task)
    try:
        result = run()
    except AnsibleConnectionFailure as error:
        result = {"failed": True, "msg": f"{UNREACHABLE}: {error.message}", "unreachable": True}
    except AnsibleError as error:
        result = {"failed": True, "msg": error.message}
    recorder.write(result)
    note_recorded(module, result, variables)
    # The task of a host that failed is shown as skipped. The report shows the error. Check mode changes nothing.
    return {"changed": bool(result.get("changed")) and not task.check_mode,
            "unreachable_node": "unreachable" in result, **shown_as_skipped(bool(result.get("failed")))}


def _check_later_modules(module: str, variables: Variables) -> None:
    """In the first task of a role, check the variables of the others, so that none fails after this one has written."""
    is_node = bool(variables.get("nodenet_node_options"))
    if not is_node and module not in CALICO_MODULES:
        return
    modules = [name for name in (MODULE_ORDER if is_node else CALICO_MODULES) if is_switched_on(name, variables)]
    if modules[0] == module:
        check_module_values(variables, modules[1:], is_node)
