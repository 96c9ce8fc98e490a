# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether a variable comes from the inventory alone. Equal values say nothing about that."""

from __future__ import annotations

from typing import Any

from ansible.vars.manager import VariableManager

from ..runtime.private_names import inventory_of
from .settings import Variables


def is_set_beside_inventory(name: str, variables: Variables, task: Any) -> bool:
    """Return whether the command line, the play, a role or an earlier task sets a variable. In doubt, one does."""
    if name not in variables.raw or name in variables.extra:
        return name in variables.raw
    manager = task.get_variable_manager()
    # Without a host, Ansible leaves out the inventory.
    if name in manager.get_vars(play=task.get_play(), task=task):
        return True
    # A new manager lacks what set_fact and include_vars have set. Ansible parses each file of the inventory once.
    host = inventory_of(manager).get_host(variables.raw["inventory_hostname"])
    of_inventory = VariableManager(task.get_loader(), inventory_of(manager)).get_vars(host=host)
    return name not in of_inventory or of_inventory[name] is not variables.raw[name]
