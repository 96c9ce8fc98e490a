# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the role ``node`` write as apply does, for ``node_probe_expectations``.

The guarded write follows the verdict. The later task of each module returns its result. No other way may change rules.
"""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.system.localnet import BEFORE_RULES
from ...common.runtime.private_names import task_of
from ...common.runtime.python import NEWER_PYTHON
from ...common.variables.settings import Options
from ...common.variables.variable_values import check_node_values
from ..look.host_record import PACKAGES
from ..pin.window_settings import TRIES
from ..records.host_changes import HostChanges
from ..records.store import read_records
from ..write import runs
from ..write.guarded import begin_write, install_packages, write_rules
from .rollout import enter_batch
from .steps import RoleSteps, strategy_out_of_step


def needs_guard(role: RoleSteps, record: HostChanges) -> bool:
    """Return whether a host has something to write under a guard. Raises ``ValueError`` if it cannot get one."""
    if not (record.sets_sysctls or any(module.changed for module in record.modules)):
        return False
    check_guard(role, record)
    obstacle = _obstacle(role)
    if not obstacle and BEFORE_RULES in role.record.steps:
        # The task of the prerequisites makes this check, but it follows the write.
        check_node_values(role.variables)
    return not obstacle


def check_guard(role: RoleSteps, record: HostChanges) -> None:
    """Raise ``ValueError`` if a real run cannot give the changed rules of a host their protections."""
    if any(module.plan_sha256 for module in record.modules):
        if obstacle := _obstacle(role):
            raise ValueError(_refusal(obstacle))
        # A review makes the plan that a strict write needs.
        if role.is_pinned or not task_of(role.action).check_mode:
            role.window.check_protections()


def _obstacle(role: RoleSteps) -> str:
    if role.name != "node":
        return f"the role {role.name} has no guard. Use the role node, or metal.nodenet.apply"
    if strategy := strategy_out_of_step(task_of(role.action).get_play()):
        return f"the strategy {strategy} does not keep the hosts of a batch together. Use the strategy linear"
    return ""


def _refusal(obstacle: str) -> str:
    return f"{TRIES}: the rules are not written, because {obstacle}"


def forbid_changes(role: RoleSteps, module: str, options: Options) -> None:
    """Keep the task of a module from changing rules without a guard. Raises ``AnsibleError`` if it would."""
    result = role.result_without_write(module, options)
    if result is None:
        return
    if result.get("plan_sha256"):
        raise AnsibleActionFail(_refusal(_obstacle(role) or (
            "no guard is armed: tags or --start-at-task have skipped a task, one has failed, or the node has just "
            "changed. Run the whole role again")))
    # This is the checksum of a plan without changes.
    options.values["expect_plan"], options.variables["expect_plan"] = "", TRIES


def begin_role_write(role: RoleSteps) -> dict[str, Any]:
    """Return the result of ``begin_write`` for the changes that the verdict has approved."""
    enter_batch(role)
    if (installed := install_packages(role)).get("failed"):
        return installed
    record = read_records(role.record.review, [role.host])[role.host]
    python = max((known.result.get(NEWER_PYTHON, "") for known in role.record.results.values()), default="")
    folder = runs.controller_directory(role.variables)
    return {**begin_write(role, role.window, record, folder), "python": python,
            "changed": bool(installed.get("changed"))}


def write_role_rules(role: RoleSteps) -> dict[str, Any]:
    """Return the result of ``write_rules``, without the results and diffs that the task of each step returns."""
    installed = role.record.written.get(PACKAGES, {})
    # A later batch can begin minutes after the look. New packages can show rules that the look could not read.
    compares_again = role.is_pinned and role.record.write.is_late and not installed.get("changed")
    result = write_rules(role, role.window, _looked_plans(role) if compares_again else None)
    return {key: value for key, value in result.items() if key not in ("diff", "modules")}


def _looked_plans(role: RoleSteps) -> dict[str, str]:
    """Return the ``plan_sha256`` of each module at the look. Those of a followed module change with each pod."""
    record = read_records(role.record.review, [role.host])[role.host]
    return {module.name: module.plan_sha256 for module in record.modules
            if module.is_compared and not module.is_followed}
