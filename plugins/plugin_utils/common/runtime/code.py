# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a module of the collection from the archive of the code, which is sent only to a node that lacks it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ....module_utils.code_archive import MAY_STAY, NEEDS_ARCHIVE, REQUEST, RESIDENT
from ....module_utils.kept_code import DELETE, KEEP, LEAVE
from ..command_state import STATE
from ..node.agent_archive import archive_as_text, archive_sha256

OUR_MODULES = "metal.nodenet."
_RUN_CODE, _ASK_RESIDENT = OUR_MODULES + "_run_code", OUR_MODULES + "_ask_resident"
#: The commands of roles and playbooks. They are in ``module_utils/commands``, because no task can use them.
_COMMANDS = {"steps": "steps", "outlook": "plan_commands", "preview": "plan_commands", "trials": "trials",
             "identity": "identity", "offer": "plan_commands", "inside": "plan_commands", "sources": "plan_commands"}
#: These only read a node, and leave nothing on it.
_DIAGNOSES = ("node_audit", "connection_probe", "packet_trace", "nftables_readiness", "preview", "identity", "offer")
#: With ``state: absent``, these remove the collection's files from a node.
_REMOVERS = ("node_agent", "persist_rules", "prepare_node")
#: These can leave a resident process on the node, and run in it: see ``module_utils/commands/resident.py``.
_OF_WRITE = ("steps", "trials")
#: The key of a result of ``_ask_resident`` if nothing has run, and its value if no later request would run either.
_NOT_BEGUN, _REFUSED = "nodenet_not_begun", "refused"


def run_from_archive(action: Any, module: str, arguments: Mapping[str, Any],
                     variables: Mapping[str, Any] | None) -> dict[str, Any]:
    """Return the result of a module, such as ``floating_ip``. ``action``: the action plugin of the task."""
    is_job = bool(action._task.async_val) and not action._connection.has_native_async
    request = {"name": OUR_MODULES + module, "sha256": archive_sha256(),
               "entry": f"module_utils.commands.{_COMMANDS[module]}" if module in _COMMANDS else f"modules.{module}",
               "kept": _kept_code(module, arguments, bool(action._task.check_mode))}

    def run(name: str, given: Mapping[str, Any], **more: str) -> dict[str, Any]:
        return dict(action._execute_module(module_name=name, task_vars=variables, wrap_async=is_job,
                                           module_args={**given, REQUEST: {**request, **more}}))

    def start(given: Mapping[str, Any]) -> dict[str, Any]:
        result = run(_RUN_CODE, given)
        return run(_RUN_CODE, given, archive=archive_as_text()) if result.get(NEEDS_ARCHIVE) else result

    # A node that is only audited never has the archive. The result of a job comes too late to send it.
    if request["kept"] == LEAVE or is_job:
        return run(_RUN_CODE, arguments, archive=archive_as_text())
    host = str(action._task.delegate_to or (variables or {}).get("inventory_hostname", ""))
    path = STATE.residents.get(host)
    if module not in _OF_WRITE or request["kept"] != KEEP or path == _REFUSED:
        return start(arguments)
    if path:
        result = run(_ASK_RESIDENT, arguments, socket=path)
        # Any other result may be that of a command that has begun, so that is not repeated.
        if _NOT_BEGUN not in result:
            return result
        if result[_NOT_BEGUN] == _REFUSED:
            STATE.residents.set(host, _REFUSED)
            return start(arguments)
        STATE.residents.discard(host)
    result = start({**arguments, MAY_STAY: not action._task.check_mode})
    if RESIDENT in result:
        STATE.residents.set(host, str(result.pop(RESIDENT)))
    return result


def _kept_code(module: str, arguments: Mapping[str, Any], is_check: bool) -> str:
    if module in _DIAGNOSES:
        return LEAVE
    steps: Any = arguments["steps"] if module == "steps" else [{"module": module, "options": arguments}]
    if any(step["module"].lstrip("_") in _REMOVERS and step["options"].get("state") == "absent" for step in steps):
        return LEAVE if is_check else DELETE
    return KEEP
