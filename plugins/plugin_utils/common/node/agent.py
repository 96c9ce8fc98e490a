# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Upgrades the installed node agent when a module needs that."""

from __future__ import annotations

from typing import Any

from ....module_utils.agent.installed_agent import AGENT_OUTDATED
from ..runtime.python import run_on_node
from ..runtime.transfer import remote_state_dir
from .agent_archive import archive_sha256


def agent_arguments() -> dict[str, Any]:
    """Return the arguments with which a module installs the archive from which it runs as the node agent."""
    return {"agent": None, "agent_sha256": archive_sha256()}


def execute_module(action: Any, arguments: dict[str, Any], variables: dict[str, Any] | None) -> dict[str, Any]:
    """Run the module of a task. If the node's agent could not read what it stores, upgrade the agent first."""
    result = run_on_node(action, None, arguments, variables)
    if result.get(AGENT_OUTDATED):
        result = run_on_node(action, "metal.nodenet.node_agent",
                             {"state_dir": remote_state_dir(arguments).path, **agent_arguments()}, variables)
        if not result.get("failed"):
            result = {**run_on_node(action, None, arguments, variables), "changed": True}
    return result
