# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends the node agent to a node, and upgrades an installed one when a module needs that."""

from __future__ import annotations

import tempfile
from typing import Any

from ....module_utils.agent.installed_agent import AGENT_OUTDATED
from ....module_utils.commands.module_exit import MODULE_OPTION
from ....module_utils.state_dir import AGENT
from ..files import COLLECTION
from .agent_archive import agent_archive
from .python import run_on_node
from .transfer import ensure_on_node, remote_state_dir


def _shared_module(action: Any) -> str:
    """Return the name of the module that contains all others. Unless told, Ansible finds it only for our playbooks."""
    action._shared_loader_obj.module_loader.add_directory(str(COLLECTION / "playbooks/library"))
    return "ansible.legacy.nodenet_module"


def send_agent(action: Any, arguments: dict[str, Any]) -> dict[str, str]:
    """Send the agent unless the node has it. Return the module arguments that name it."""
    data, sha256 = agent_archive()
    with tempfile.NamedTemporaryFile(suffix=".pyz") as file:
        file.write(data)
        file.flush()
        folder = remote_state_dir(arguments).file(AGENT)
        path, _cached = ensure_on_node(action, file.name, sha256, folder, f"{sha256}.pyz")
    return {"agent": path, "agent_sha256": sha256}


def execute_module(action: Any, arguments: dict[str, Any], variables: dict[str, Any] | None,
                   shares_payload: bool) -> dict[str, Any]:
    """Run the module of a task. If the node's agent could not read what it stores, upgrade the agent first.

    ``shares_payload``: run it through the module that contains all modules of the playbooks.
    """
    module = None
    if shares_payload:
        module = _shared_module(action)
        arguments = {**arguments, MODULE_OPTION: action._task.action.rpartition(".")[2]}
    result = run_on_node(action, module, arguments, variables)
    if result.get(AGENT_OUTDATED):
        result = run_on_node(action, "metal.nodenet.node_agent",
                             {"state_dir": remote_state_dir(arguments).path, **send_agent(action, arguments)},
                             variables)
        if not result.get("failed"):
            result = {**run_on_node(action, module, arguments, variables), "changed": True}
    return result


def run_shared(action: Any, command: str, arguments: dict[str, Any], variables: dict[str, Any]) -> dict[str, Any]:
    """Run a command of the module that contains all modules of the playbooks."""
    try:
        return run_on_node(action, _shared_module(action), {**arguments, MODULE_OPTION: command}, variables)
    finally:
        action._remove_tmp_path(action._connection._shell.tmpdir)
