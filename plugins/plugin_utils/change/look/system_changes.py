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

from ....module_utils.runs.pod_service_step import POD_SERVICE
from ....module_utils.system.end_state import ABSENT, PRESENT, HostItem, ItemKind, end_state_in, presence
from ....module_utils.system.localnet_options import AFTER_RULES, ALONE, BEFORE_RULES
from ....module_utils.system.prepare_options import BR_NETFILTER, MISSING, PrepareOptions, state_after_packages
from ....module_utils.system.system_change import (
    AGENT,
    FILE,
    KERNEL_MODULE,
    PACKAGE,
    SystemChange,
    system_changes_in,
)
from ...common.node.package_manager import PackageManager
from ...common.report.results import error_of
from ...common.runtime.private_names import task_of
from ...common.runtime.python import with_interpreter
from ...common.variables.settings import Options
from .host_settings import FILE_REMOVAL, PERSISTENCE, STOP_HEALING
from .host_steps import failure_of_execution
from .modules import NodeModules

#: The steps that make such changes, and what messages call them.
SYSTEM_STEPS = {ALONE: "prerequisites", BEFORE_RULES: "prerequisites", AFTER_RULES: "route_localnet",
                POD_SERVICE: "nodenet-pods", PERSISTENCE: "persistence", FILE_REMOVAL: "prerequisites",
                STOP_HEALING: "persistence"}
_HOST_STATE = "host_state"


def note_system_changes(modules: NodeModules) -> dict[str, Any]:
    """Put the changes into the record of a host, from the results of its look.

    Return the result of the package manager in check mode; an empty one if the node lacks nothing.
    """
    record, installed = modules.record, {}
    changes: list[SystemChange] = []
    record.end_state, record.sets_sysctls, record.missing = [], False, {}
    for step in filter(record.results.__contains__, SYSTEM_STEPS):
        options, result = record.results[step]
        if error := error_of(result):
            # Only a removal goes on after this error, because the step may succeed when the rules are gone.
            changes.append(SystemChange(AGENT if step == PERSISTENCE else FILE, "",
                                        f"unknown, and the removal may fail: {error}"))
            continue
        own, items = system_changes_in(result), end_state_in(result)
        record.sets_sysctls |= step in (ALONE, BEFORE_RULES, AFTER_RULES) and bool(own)
        if MISSING in result:
            installed = run_package_manager(modules, result[MISSING], options["packages"], is_check=True)
            packages = _packages(installed)
            of_packages = _state_of_packages(PrepareOptions.from_some(options), result[MISSING], packages, items)
            own, items = [*packages, *own, *_brought_modules(of_packages)], [*of_packages, *items]
            record.sets_sysctls |= bool(_brought_modules(of_packages))
            if packages:
                record.missing, record.work = result[MISSING], list(dict.fromkeys([step, *record.work]))
        changes += own
        record.end_state += items
    record.system_changes = list(dict.fromkeys(changes))
    return installed


def run_package_manager(modules: NodeModules, missing: Mapping[str, list[str]], packages: Sequence[str],
                        is_check: bool) -> dict[str, Any]:
    """Return its result for what ``prepare_node`` has found missing. An error is a failed result."""
    task_vars, python = modules.steps.task_vars, modules.record.python
    if python:
        task_vars = with_interpreter(task_vars, task_of(modules.action).delegate_to, python)
    try:
        return PackageManager(modules.action, task_vars, modules.settings.timeout, is_check).install(missing, packages)
    except AnsibleError as error:
        return failure_of_execution(error)


def _packages(installed: Mapping[str, Any]) -> list[SystemChange]:
    """Return what would be installed. The write can have a package manager that a check cannot ask."""
    if problem := error_of(installed):
        return [SystemChange(PACKAGE, "", f"unknown, and the write may fail: {problem}")]
    return system_changes_in(installed)


def present_values(modules: NodeModules, wanted: Sequence[tuple[str, str]]) -> dict[tuple[str, str], str]:
    """Return the value that each item, by kind and name, has on the host. Raises ``AnsibleError``."""
    values = {}
    for kind, name in wanted:
        if kind == ItemKind.PACKAGE:
            installed = _known(run_package_manager(modules, {}, [name], is_check=True))
            values[kind, name] = ABSENT if installed.get("changed") else PRESENT
    if others := [item for item in wanted if item not in values]:
        result = modules.steps.check(_HOST_STATE, Options({"wanted": list(map(list, others))}, {}))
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
