# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the variables of one host what it refuses, and which names it accepts."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.harms.accepted_names import is_plain_name
from ....module_utils.harms.gate import BY_CAUSE, Gate
from ....module_utils.trace.compare.effects import LOSSES
from ...common.report.results import ACCEPTED, REFUSED_EFFECTS
from ...common.variables.blank_variables import is_role_default
from ...common.variables.resolver import resolve
from ...common.variables.settings import Variables, role_variables

REFUSING = ("nodenet_refuse", "node_refuse", "kube_nat_refuse", "calico_nat_refuse")
#: It replaces the default. The others only add, so an empty one lifts nothing.
REPLACING = "node_refuse"
_ACCEPTING = ("nodenet_accept", "node_accept")


def gate_of(variables: Variables) -> Gate:
    """Return the gate of a host. Its lists add up. Raises ``AnsibleActionFail``."""
    # A loss can come from several modules together, so any variable refuses those of all.
    of_all = [LOSSES] if LOSSES in _items(variables, REFUSING) else []
    by_module = {}
    for module in MODULE_ORDER:
        names = ("nodenet_refuse", "node_refuse", role_variables(module)["refuse"])
        by_module[module] = list(dict.fromkeys([*of_all, *_items(variables, names)]))
        if not _is_given(variables, REPLACING):
            by_module[module].append(BY_CAUSE)
    of_command = [name for name in _ACCEPTING if name in variables.extra]
    others = _items(variables, (name for name in _ACCEPTING if name not in of_command))
    return Gate.of_modules(by_module, _items(variables, _ACCEPTING))._replace(
        lasting=list(filter(is_plain_name, others)), of_command=names_of_command(variables),
        hides_names=bool(of_command))


def names_of_command(variables: Variables) -> list[str]:
    """Return the accepted names in extra variables. Those of the inventory are meant for a write, not for its undo."""
    return _items(variables, (name for name in _ACCEPTING if name in variables.extra))


def gate_fields(gate: Gate, module: str = "") -> dict[str, Any]:
    """Return the keys that the recorded result of a module gets."""
    return {REFUSED_EFFECTS: list(gate.refused_by(module)), ACCEPTED: list(gate.accepted)}


def _is_given(variables: Variables, name: str) -> bool:
    return variables.read(name) is not None and not is_role_default(name, variables.raw[name])


def _items(variables: Variables, names: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(item.strip() for name in names for item in resolve(variables, name)))
