# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what a run changes on a host besides its rules: packages, kernel modules, sysctls, files, units, the agent."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError

from ....module_utils.commands.prepare_node import MISSING
from ....module_utils.system.localnet import AFTER_RULES, BEFORE_RULES
from ....module_utils.system.system_change import PACKAGE, SystemChange, system_changes_in
from ...common.report.results import error_of
from ...common.runtime.inner_action import load_action
from ...common.runtime.private_names import task_of
from .host_record import PACKAGES
from .host_steps import PERSISTENCE
from .modules import NodeModules

#: The steps that make such changes, and what messages call them.
SYSTEM_STEPS = {BEFORE_RULES: "prerequisites", AFTER_RULES: "route_localnet", PERSISTENCE: "persistence"}


def note_system_changes(modules: NodeModules) -> None:
    """Put the changes into the record of a host, from the results of its look. Each step is noted once.

    Raises ``AnsibleError`` if a step would fail.
    """
    record = modules.record
    for step, title in SYSTEM_STEPS.items():
        if step not in record.steps or step in record.changes_by_step:
            continue
        options = modules.steps.options(step)
        result = modules.steps.result(step, options, is_check=True).result
        if error := error_of(result):
            raise AnsibleActionFail(f"{title}: {error}")
        packages = _packages(modules, result, options.values) if MISSING in result else []
        record.changes_by_step[step] = [*packages, *system_changes_in(result)]


def run_package_manager(modules: NodeModules, found: Mapping[str, Any], options: Mapping[str, Any],
                        is_check: bool) -> dict[str, Any]:
    """Return its result for what ``prepare_node`` has found missing."""
    action = load_action(modules.action, "prepare_node", "prepare_node", {}, modules.variables.templar)
    task_of(action).check_mode = is_check
    return dict(action.install(found, options, modules.variables.raw))


def _packages(modules: NodeModules, found: Mapping[str, Any], options: Mapping[str, Any]) -> list[SystemChange]:
    """Return what would be installed. The write can have a package manager that this command cannot ask."""
    try:
        installed = run_package_manager(modules, found, options, is_check=True)
    except AnsibleError as error:
        installed = {"failed": True, "msg": error.message}
    if problem := error_of(installed):
        return [SystemChange(PACKAGE, "", f"unknown, and the write may fail: {problem}")]
    if task_of(modules.action).check_mode:
        # The task of the prerequisites need not ask again.
        modules.record.written[PACKAGES] = installed
    return system_changes_in(installed)
