# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the variables of one host refuse, and which names they accept."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.harms.accepted_names import is_plain_name
from ....module_utils.trace.compare.effects import LOSSES
from ...common.report.results import ACCEPTED, REFUSED_EFFECTS
from ...common.report.traffic import Change
from ...common.variables.blank_variables import is_role_default
from ...common.variables.resolver import resolve
from ...common.variables.settings import KUBE_PROXY, Variables, role_variables

REFUSING = ("nodenet_refuse", "node_refuse", "kube_nat_refuse", "calico_nat_refuse")
#: It replaces the default. The others only add, so an empty one lifts nothing.
REPLACING = "node_refuse"
#: Stands among the refused effects of a module for the default: the cause of a harm decides. See ``cause.py``.
BY_CAUSE = "by cause"
_ACCEPTING = ("nodenet_accept", "node_accept")


class Gate(NamedTuple):
    """The demands of one host on a verdict."""

    #: The values of the option ``refuse`` that any module has.
    refused: Sequence[str] = ()
    #: See ``accepted_names.py``.
    accepted: Sequence[str] = ()
    #: The values that each module has. A module that is missing has all.
    by_module: Mapping[str, Sequence[str]] = {}
    #: The plain names that are not from the command line, so that later commands can have them, too.
    lasting: Sequence[str] = ()
    #: The names from the command line. They hold even if a lasting one is the same, and is used up.
    of_command: Sequence[str] = ()
    #: Whether the command line replaces a variable, so that its lasting names are unknown.
    hides_names: bool = False

    @classmethod
    def of(cls, variables: Variables) -> Gate:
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
        return cls.of_modules(by_module, _items(variables, _ACCEPTING))._replace(
            lasting=list(filter(is_plain_name, others)), of_command=_items(variables, of_command),
            hides_names=bool(of_command))

    @classmethod
    def of_modules(cls, by_module: Mapping[str, Sequence[str]], accepted: Sequence[str]) -> Gate:
        """Return the gate of modules that refuse these effects."""
        return cls(list(dict.fromkeys(effect for effects in by_module.values() for effect in effects)), accepted,
                   by_module)

    def after_use(self, used: Mapping[str, Sequence[str]]) -> Gate:
        """Return the gate in which each used name stands for the exact names of the losses that it has accepted."""
        used = {name: exact for name, exact in used.items() if name not in self.of_command}
        return self._replace(accepted=[exact for name in self.accepted for exact in used.get(name, [name])])

    @property
    def is_default(self) -> bool:
        """Whether the cause of a harm decides, besides the effects that the variables add."""
        return BY_CAUSE in self.refused

    @property
    def has_own_effects(self) -> bool:
        """Whether the variables refuse anything."""
        return any(effect != BY_CAUSE for effect in self.refused)

    def refused_by(self, module: str) -> Sequence[str]:
        """Return the effects that the changes of a module must not have."""
        return self.by_module.get(module, self.refused)

    def refuses(self, effect: str, change: Change) -> bool:
        """Return whether a module that can cause a change refuses this effect of it."""
        is_of_service = bool(change.service) and not change.entries
        modules = [module for module in self.by_module if (module == KUBE_PROXY) == is_of_service]
        return any(effect in self.by_module[module] for module in modules) if modules else effect in self.refused

    def as_fields(self, module: str = "") -> dict[str, Any]:
        """Return the keys that the recorded result of a module gets."""
        return {REFUSED_EFFECTS: list(self.refused_by(module)), ACCEPTED: list(self.accepted)}


def _is_given(variables: Variables, name: str) -> bool:
    return variables.read(name) is not None and not is_role_default(name, variables.raw[name])


def _items(variables: Variables, names: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(item.strip() for name in names for item in resolve(variables, name)))
