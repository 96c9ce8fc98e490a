# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a guarded write on one node, for apply and the role ``node``: arm, write, reconnect, try, confirm.

``roles/node/tasks/guard`` has their order.
"""

from __future__ import annotations

import time
from typing import Any

from ansible.errors import AnsibleError
from ansible.utils.display import Display

from ...common.node.running_guards import note_guard
from ...common.report.diff import with_explained_diff
from ...common.report.output import show
from ...common.runtime.private_names import connection_of, hide_source, task_of
from ..look.connection import reconnect
from ..look.modules import Demands, NodeModules, failure_of, task_result
from ..look.node_plan import refused_task
from ..pin.window import Window
from ..records.host_changes import HostChanges
from . import runs
from .commands import rollback_command
from .trials.steps import problem_after_write, problem_before_write, try_before


def announce_run(run_id: str, window: Window) -> None:
    """Print how to undo a run. A controller that is killed cannot say this later."""
    show(f"This is run {run_id}. If it is interrupted, a node that is not confirmed rolls back "
         f"{window.guard_timeout} seconds after its change began. To undo the whole run:\n"
         f"  {rollback_command(run_id)}")


def begin_write(modules: NodeModules, window: Window, record: HostChanges, run_id: str, folder: str) -> dict[str, Any]:
    """Try the connections of an approved host, and return what the tasks of its write need.

    ``folder``: where the controller notes the run.
    """
    changes = [module.name for module in record.modules if module.changed]
    is_real = bool(changes) and not task_of(modules.action).check_mode
    has_trials = is_real and window.tries_connections and any(module.plan_sha256 for module in record.modules)
    if has_trials and (error := try_before(modules, window, record)):
        return {"failed": True, "msg": f"the connections cannot be tried: {error}"}
    if is_real and window.has_guard:
        try:
            runs.save_last_run(folder, run_id, modules.host)
        except OSError as problem:
            Display().warning(f"nodenet_dir: the run cannot be noted in {folder}: {problem.strerror}. A rollback with "
                              "--limit must name it in nodenet_rollback_run")
    variant = "_with_tasks" if window.probe_tasks else ""
    return {"changes": changes, "probes": window.probes, "probe_tasks": window.probe_tasks, "run_id": run_id,
            "has_trials": has_trials, "variant": "_with_trials" if has_trials else variant}


def write_rules(modules: NodeModules, window: Window, run_id: str, has_trials: bool) -> dict[str, Any]:
    """Arm the guard and write, so that no guard runs while its node waits for the others of the batch.

    Return the diffs of all modules. ``armed`` is the run whose guard is armed, also after a failure.
    """
    if has_trials and (refusal := refused_task(problem_before_write())):
        return refusal
    armed, start = "", time.monotonic()
    if window.has_guard:
        result = modules.guard({"state": "armed", "run_id": run_id, "timeout": window.guard_timeout},
                               {"timeout": "nodenet_commit_confirm_timeout"})
        if result.get("failed"):
            return failure_of("commit_guard", result)
        armed = run_id
    try:
        result = _write(modules, Demands(is_judged_later=False, guard=armed, is_pinned=bool(window.plan_name)))
    except AnsibleError as error:
        result = {"failed": True, "msg": error.message}
    if armed and not result.get("failed") and not task_of(modules.action).check_mode:
        note_guard(modules.host, start, float(window.guard_timeout))
    return {**result, "armed": armed}


def _write(modules: NodeModules, demands: Demands) -> dict[str, Any]:
    results: dict[str, dict[str, Any]] = {}
    for name, result in modules.run(demands):
        results[name] = result
        if result.get("failed"):
            # Ansible prints the whole result of a failed task.
            return {**failure_of(name, result), **task_result(results, modules.facts), "modules": {}}
    # The next task then proves that new connections work.
    reconnect(connection_of(modules.action))
    changes = [name for name, result in results.items() if result.get("changed")]
    diff = [entry for result in results.values() for entry in with_explained_diff(result).get("diff") or ()]
    return {**task_result(results, modules.facts), "changed": bool(changes), "changes": changes, "diff": diff}


def confirm_write(modules: NodeModules, run_id: str, has_trials: bool) -> dict[str, Any]:
    """Keep the new rules of a node, unless the trials of its batch speak against that."""
    if has_trials and (problem := problem_after_write(modules.action, modules.variables)):
        hide_source(task_of(modules.action))
        return {"failed": True, "msg": problem}
    result = modules.guard({"state": "confirmed", "run_id": run_id}, {})
    if result.get("failed"):
        return {**failure_of("commit_guard", result), "msg": f"{task_of(modules.action).name}: {result.get('msg')}"}
    return result
