# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the task of a module, and records its result for a report if the play asks for that."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.module_utils.parsing.convert_bool import boolean

from .command_state import STATE
from .report.diff import with_explained_diff, without_hidden_diff
from .report.results import UNREACHABLE, Recorder, without_index
from .runtime.task_result import shown_as_skipped
from .variables.settings import Options, Variables, task_options
from .variables.unknown_variables import warn_about_unknown


def run_task(task: Any, variables: Variables, run_module: Callable[[Options], dict[str, Any]]) -> dict[str, Any]:
    """Return the result of a task. ``task``: Ansible's object. ``run_module`` runs the module on the node."""
    warn_about_unknown(variables.raw)
    module = task.action.rpartition(".")[2]

    def run() -> dict[str, Any]:
        return run_module(task_options(module, task.args, variables))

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
    STATE.finished.add(str(variables.raw["inventory_hostname"]))
    # The task of a host that failed is shown as skipped. The report shows the error. Check mode changes nothing.
    return {"changed": bool(result.get("changed")) and not task.check_mode,
            "unreachable_node": "unreachable" in result, **shown_as_skipped(bool(result.get("failed")))}
