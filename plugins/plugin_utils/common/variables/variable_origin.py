# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether a variable comes from the inventory alone. Equal values say nothing about that."""

from __future__ import annotations

from typing import Any

from ansible.vars.manager import VariableManager

from ..runtime.private_names import inventory_of
from .role_defaults import ROLE_DEFAULTS
from .settings import Variables
from .unknown_variables import is_public


def is_set_beside_inventory(name: str, variables: Variables, task: Any) -> bool:
    """Return whether the command line, the play, a role or an earlier task sets a variable. In doubt, one does."""
    if name not in variables.raw or name in variables.extra:
        return name in variables.raw
    manager = task.get_variable_manager()
    # Without a host, Ansible leaves out the inventory.
    if name in manager.get_vars(play=task.get_play(), task=task):
        return True
    of_inventory = _of_inventory(variables, task)
    return name not in of_inventory or of_inventory[name] is not variables.raw[name]


def variables_of_play(variables: Variables, task: Any) -> list[str]:
    """Return our variables that the play, its files, a role or an earlier task sets. Our playbooks do not get them."""
    of_inventory = _of_inventory(variables, task)
    return sorted(str(name) for name, value in variables.raw.items()
                  if is_public(str(name)) and name not in variables.extra and value is not of_inventory.get(name)
                  and not (name in ROLE_DEFAULTS and value == ROLE_DEFAULTS[name]))


def _of_inventory(variables: Variables, task: Any) -> Any:
    """A new manager lacks what set_fact and include_vars have set. Ansible parses each file of the inventory once."""
    inventory = inventory_of(task.get_variable_manager())
    host = inventory.get_host(variables.raw["inventory_hostname"])
    return VariableManager(task.get_loader(), inventory).get_vars(host=host)
