# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Handles the connection to a node whose rules change."""

from __future__ import annotations

from typing import Any

from ansible.plugins.connection import ConnectionBase

from ...common.runtime.private_names import connection_of, port_of, task_of
from ...common.variables.settings import Variables

_SSH_PORT = 22


def reconnect(connection: Any) -> None:
    """Close a connection: only a new one proves that the node can still be reached after a change."""
    # A plugin that does not override reset() connects anew for every command.
    if type(connection).reset is not ConnectionBase.reset:
        connection.reset()


def server_of(action: Any, variables: Variables) -> dict[str, Any] | None:
    """Return the option ``keep_reachable`` for the host of a task; None if Ansible runs on that host itself."""
    if str(connection_of(action).transport).rpartition(".")[2] == "local":
        return None
    name = variables.raw["inventory_hostname"]
    if delegate := task_of(action).delegate_to:
        name, variables = delegate, variables.of_values(variables.raw["ansible_delegated_vars"][delegate])
    host = variables.get("ansible_host") or name
    return {"host": str(host), "port": int(variables.get("ansible_port") or port_of(action) or _SSH_PORT)}
