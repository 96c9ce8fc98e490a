# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Declares the options of a module once, as the fields of a dataclass.

Ansible's argument spec and the conversion from and to dictionaries follow from the fields. ``given_options`` decides
which values count as set.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any, TypeVar

from .typed_text import typed_list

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


def given_options(spec: Mapping[str, Mapping[str, Any]], params: Mapping[str, Any], prefix: str = "") -> dict[str, Any]:
    """Return the parameters that are set, before Ansible converts them with the argument spec ``spec``.

    Null means not set, also for a suboption. Only ``[]`` is a list without items. Ansible would count null as a given
    option, and convert an empty text to a list. Raises ``ValueError`` for such a text, and for a null item.
    A list may be a text with brackets or quotes, see ``typed_list``.
    """
    given = {}
    for name, value in params.items():
        # Ansible reports an unknown option.
        if name not in spec:
            given[name] = value
        elif is_set(name, value):
            given[name] = _given_value(spec[name], value, f"{prefix}{name}")
    return given


def _given_value(spec: Mapping[str, Any], value: Any, place: str) -> Any:
    if spec.get("type") == "dict" and isinstance(value, str) and not value.strip():
        raise ValueError(f"{place}: {str(value)!r} is not a dictionary. Give it a value, or remove it")
    if spec.get("type") != "list":
        has_suboptions = "options" in spec and isinstance(value, Mapping)
        return _given_suboptions(spec, value, place) if has_suboptions else value
    value = typed_list(place, value)
    if isinstance(value, str) and not value.replace(",", "").strip():
        raise ValueError(f"{place}: {str(value)!r} is not a list. Use [] for none, or null to leave it unset")
    if not isinstance(value, (list, tuple)):
        return value
    for index, item in enumerate(value):
        if item is None:
            raise ValueError(f"{place}[{index}]: the item is null. Give it a value, or remove it")
    return [_given_value({**spec, "type": spec.get("elements")}, item, f"{place}[{index}]")
            for index, item in enumerate(value)]


def _given_suboptions(spec: Mapping[str, Any], value: Mapping[str, Any], place: str) -> dict[str, Any]:
    required = {name for name, suboption in spec["options"].items() if suboption.get("required")}
    for alternatives in spec.get("required_one_of", ()):
        if all(value.get(name) is None for name in alternatives):
            required.update(alternatives)
    for name, item in value.items():
        # Ansible would name neither the item nor the variable.
        if item is None and name in required:
            raise ValueError(f"{place}.{name}: the field is null. Give it a value")
    return given_options(spec["options"], value, f"{place}.")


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
