# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what a run changes on a host besides its rules, and the state in which it leaves the host.

That is packages, kernel modules, sysctls, files, units and the agent.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError

from ....module_utils.commands.prepare_node import BR_NETFILTER, MISSING, PrepareOptions, state_after_packages
from ....module_utils.system.end_state import ABSENT, PRESENT, HostItem, ItemKind, end_state_in, presence
from ....module_utils.system.localnet import AFTER_RULES, BEFORE_RULES
from ....module_utils.system.system_change import (
    AGENT,
    FILE,
    KERNEL_MODULE,
    PACKAGE,
    SystemChange,
    system_changes_in,
)
from ...common.report.results import error_of
from ...common.runtime.inner_action import load_action
from ...common.runtime.private_names import task_of
from .host_record import PACKAGES
from .host_steps import PERSISTENCE
from .modules import NodeModules

#: The steps that make such changes, and what messages call them.
SYSTEM_STEPS = {BEFORE_RULES: "prerequisites", AFTER_RULES: "route_localnet", PERSISTENCE: "persistence"}
_HOST_STATE, _REMOVAL = "host_state", "removal"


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
        changes, items = system_changes_in(result), end_state_in(result)
        if MISSING in result:
            packages = _packages(modules, result, options.values)
            prepare = PrepareOptions.from_some(options.values)
            of_packages = _state_of_packages(prepare, result[MISSING], packages, items)
            changes, items = [*packages, *changes, *_brought_modules(of_packages)], [*of_packages, *items]
        record.changes_by_step[step], record.items_by_step[step] = changes, items
    if _REMOVAL not in record.changes_by_step and (arguments := modules.removal_arguments()):
        record.changes_by_step[_REMOVAL] = [change for module, result in modules.steps.check_aside(arguments).items()
                                            for change in _deletions(module, result)]


def _deletions(module: str, result: Mapping[str, Any]) -> list[SystemChange]:
    """Return what a module of a removal deletes. Its own task reports an error, after the rules are gone."""
    if error := error_of(result):
        return [SystemChange(AGENT if module == "persist_rules" else FILE, "",
                             f"unknown, and the removal may fail: {error}")]
    return system_changes_in(result)


def present_values(modules: NodeModules, wanted: Sequence[tuple[str, str]]) -> dict[tuple[str, str], str]:
    """Return the value that each item, by kind and name, has on the host. Raises ``AnsibleError``."""
    values = {}
    for kind, name in wanted:
        if kind == ItemKind.PACKAGE:
            installed = _known(run_package_manager(modules, {}, {"packages": [name]}, is_check=True))
            values[kind, name] = ABSENT if installed.get("changed") else PRESENT
    if others := [item for item in wanted if item not in values]:
        result = modules.steps.check_aside({_HOST_STATE: {"wanted": list(map(list, others))}})[_HOST_STATE]
        values.update(zip(others, _known(result)["present"], strict=True))
    return values


def _known(result: Mapping[str, Any]) -> Mapping[str, Any]:
    if error := error_of(result):
        raise AnsibleActionFail(f"whether the host has the planned state is unknown: {error}")
    return result


def _state_of_packages(options: PrepareOptions, missing: Mapping[str, Sequence[str]],
                       packages: Sequence[SystemChange], known: Sequence[HostItem]) -> list[HostItem]:
    """Return the packages that the user has named, and the kernel module that a missing package may bring."""
    items = [HostItem(ItemKind.PACKAGE.value, name, PRESENT, presence(not packages)) for name in options.packages]
    may_bring_module = BR_NETFILTER in missing["optional"] or "modprobe" in missing["required"]
    has_module = any(item.kind == ItemKind.KERNEL_MODULE for item in known)
    if packages and options.br_netfilter and may_bring_module and not has_module:
        items += state_after_packages(options)
    return items


def _brought_modules(items: Sequence[HostItem]) -> list[SystemChange]:
    return [SystemChange(KERNEL_MODULE, item.name, "loaded if it is available") for item in items
            if item.kind == ItemKind.KERNEL_MODULE]


def run_package_manager(modules: NodeModules, found: Mapping[str, Any], options: Mapping[str, Any],
                        is_check: bool) -> dict[str, Any]:
    """Return its result for what ``prepare_node`` has found missing."""
    action = load_action(modules.action, "_prepare_node", "_prepare_node", {}, modules.variables.templar)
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
