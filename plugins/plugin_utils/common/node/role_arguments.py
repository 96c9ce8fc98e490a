# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of ``_prepare_node`` and ``_persist_rules``, for their tasks and for the look of the role ``node``.

The functions raise ``AnsibleActionFail``, which names the variable.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.commands.persist_rules import PersistOptions
from ....module_utils.commands.prepare_node import PrepareOptions
from ..variables.settings import Variables, unstored_modules
from .agent import agent_arguments
from .role_task import checked_arguments
from .route_localnet import needs_route_localnet

_OF_PERSISTENCE = ("units", "unit_dir", "heal", "heal_interval", "timeout", "python")


def prepare_arguments(given: Mapping[str, Any], variables: Variables, of_role: bool) -> dict[str, Any]:
    """Return the arguments of ``_prepare_node``. ``of_role``: the variables of the role give all but the stage."""
    spec = PrepareOptions.argument_spec()
    if of_role:
        given = {**given, **{option: variables.read(f"prerequisites_{option}") for option in spec
                             if option not in ("state", "stage")}}
    arguments = checked_arguments(given, spec, "prerequisites_")
    try:
        if arguments["route_localnet"] == "auto" and not needs_route_localnet(
                arguments["layout"], arguments.get("nodeport_addresses", ()), arguments["localhost_nodeports"]):
            arguments["route_localnet"] = "never"
    except ValueError as error:
        raise AnsibleActionFail(f"route_localnet: {error}") from None
    return arguments


def persist_arguments(given: Mapping[str, Any], variables: Variables, of_node: bool) -> dict[str, Any]:
    """Return the arguments of ``_persist_rules``. ``of_node``: the variables of the role ``node`` give them."""
    try:
        if of_node:
            state = variables.read("persistence_state") if variables.is_on("node_persistence") else "forgotten"
            given = {**given, **{option: variables.read(f"persistence_{option}") for option in _OF_PERSISTENCE},
                     "state": state, "state_dir": variables.read("node_state_dir")}
        arguments = checked_arguments(given, PersistOptions.argument_spec(), "persistence_")
        if of_node:
            arguments["modules"] = unstored_modules(variables)
            arguments["leave_to_owner"] = not variables.is_on("node_kube_nat", True)
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None
    # The role node passes node_state_dir. As for its modules, only an extra variable has precedence over that.
    if "persistence_state_dir" in variables.extra and arguments["state"] in ("present", "absent"):
        arguments["state_dir"] = variables.get("persistence_state_dir")
    if arguments["state"] == "present":
        arguments.update(agent_arguments())
    return arguments
