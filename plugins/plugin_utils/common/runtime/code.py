# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a module of the collection from the archive of the code, which is sent only to a node that lacks it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.code_archive import NEEDS_ARCHIVE, REQUEST
from ....module_utils.kept_code import DELETE, KEEP, LEAVE
from ..node.agent_archive import archive_as_text, archive_sha256

OUR_MODULES = "metal.nodenet."
_RUN_CODE = OUR_MODULES + "_run_code"
#: The commands of roles and playbooks. They are in ``module_utils/commands``, because no task can use them.
_COMMANDS = {"steps": "steps", "outlook": "plan_commands", "preview": "plan_commands", "trials": "trials",
             "identity": "identity", "offer": "plan_commands", "inside": "plan_commands"}
#: These only read a node, and leave nothing on it.
_DIAGNOSES = ("node_audit", "connection_probe", "packet_trace", "nftables_readiness", "preview", "identity", "offer")
#: With ``state: absent``, these remove the collection's files from a node.
_REMOVERS = ("node_agent", "persist_rules", "prepare_node")


def run_from_archive(action: Any, module: str, arguments: Mapping[str, Any],
                     variables: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the result of a module, such as ``floating_ip``. ``action``: the action plugin of the task."""
    is_job = bool(action._task.async_val) and not action._connection.has_native_async
    request = {"name": OUR_MODULES + module, "sha256": archive_sha256(),
               "entry": f"module_utils.commands.{_COMMANDS[module]}" if module in _COMMANDS else f"modules.{module}",
               "kept": _kept_code(module, arguments, bool(action._task.check_mode))}

    def run(**archive: str) -> dict[str, Any]:
        return dict(action._execute_module(module_name=_RUN_CODE, task_vars=variables, wrap_async=is_job,
                                           module_args={**arguments, REQUEST: {**request, **archive}}))

    # A node that is only audited never has the archive. The result of a job comes too late to send it.
    if request["kept"] == LEAVE or is_job:
        return run(archive=archive_as_text())
    result = run()
    return run(archive=archive_as_text()) if result.get(NEEDS_ARCHIVE) else result


def _kept_code(module: str, arguments: Mapping[str, Any], is_check: bool) -> str:
    if module in _DIAGNOSES:
        return LEAVE
    steps: Any = arguments["steps"] if module == "steps" else [{"module": module, "options": arguments}]
    if any(step["module"].lstrip("_") in _REMOVERS and step["options"].get("state") == "absent" for step in steps):
        return LEAVE if is_check else DELETE
    return KEEP
