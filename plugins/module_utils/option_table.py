# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Declares the options of a module once, as the fields of a dataclass.

Ansible's argument spec and the conversion from and to dictionaries follow from the fields. ``is_set`` decides
which values count as set.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any, TypeVar

#: The value that asks for detection. Most detected options have no value instead.
AUTO = "auto"

#: The values besides null that mean "not set", because no run can have them. The roles have them as defaults.
_NOT_SET: Mapping[str, tuple[Any, ...]] = {"cluster": ("", []), "families": ([],)}
#: The same only for variables. In a task, such a text is checked like any other.
_NOT_SET_IN_VARIABLES = ("node_name", "saves", "guard")

_Table = TypeVar("_Table", bound="OptionTable")


def is_set(name: str, value: Any, is_variable: bool = False) -> bool:
    """Return whether an option has a value. ``agent/lost_values.py`` judges the effect of one that has lost it."""
    if is_variable and name in _NOT_SET_IN_VARIABLES:
        return bool(value)
    return value is not None and value not in _NOT_SET.get(name, ())


class Option:
    """One option of a module."""

    def __init__(self, kind: str, default: Any, spec: Mapping[str, Any], is_detected: bool = False) -> None:
        """``kind``: Ansible's name of the type. ``spec``: the other keys of the argument spec."""
        self.spec, self.default, self.is_detected = {"type": kind, **spec}, default, is_detected

    def field(self) -> Any:
        """Return the field of a dataclass for this option."""
        # pylint: disable=invalid-field-call
        if isinstance(self.default, list):
            return dataclasses.field(default_factory=self.default.copy, metadata={Option: self})
        return dataclasses.field(default=self.default, metadata={Option: self})


def option(kind: str, default: Any = None, **spec: Any) -> Any:
    """Return the field for an option to which Ansible gives its default."""
    return Option(kind, default, spec if default is None else {**spec, "default": default}).field()


def detected(kind: str, default: Any, **spec: Any) -> Any:
    """Return the field for an option that is detected unless the task sets it. Until then, it has the default."""
    return Option(kind, default, spec, is_detected=True).field()


@dataclasses.dataclass(frozen=True)
class OptionTable:
    """The options of a module. Fields that are declared without an :class:`Option` are no arguments of the module."""

    check_mode: bool = False
    #: The options that are still to be detected.
    unset: frozenset[str] = frozenset()

    @classmethod
    def table(cls) -> dict[str, Option]:
        """Return the options by name."""
        return {field.name: field.metadata[Option] for field in dataclasses.fields(cls) if field.metadata}

    @classmethod
    def argument_spec(cls) -> dict[str, dict[str, Any]]:
        """Return the argument spec for Ansible."""
        return {name: dict(entry.spec) for name, entry in cls.table().items()}

    @classmethod
    def from_params(cls: type[_Table], params: Mapping[str, Any], check_mode: bool = False) -> _Table:
        """Convert parameters that Ansible has validated. Raises ``KeyError`` if one is missing."""
        table = cls.table()
        unset = frozenset(name for name, entry in table.items() if entry.is_detected and params[name] in (None, AUTO))
        return cls(check_mode, unset, **{name: params[name] for name in table if name not in unset})

    @classmethod
    def from_some(cls: type[_Table], params: Mapping[str, Any], check_mode: bool = False) -> _Table:
        """Like :meth:`from_params`, but a missing parameter gets its default."""
        defaults = {name: entry.spec.get("default") for name, entry in cls.table().items()}
        return cls.from_params({**defaults, **params}, check_mode)

    def to_params(self) -> dict[str, Any]:
        """Return the parameters from which :meth:`from_params` makes these options."""
        return {name: None if name in self.unset else getattr(self, name) for name in self.table()}

    def with_detected(self: _Table, values: Mapping[str, Any]) -> _Table:
        """Return a copy with the values that were detected."""
        return dataclasses.replace(self, unset=self.unset.difference(values), **values)
