# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks a manifest against a description of its fields.

A description is a :class:`ValueType`, a list with the description of its items, or a mapping from keys to descriptions.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable
from typing import Any, NamedTuple

from ....module_utils.cluster.misspellings import meant_key
from ....module_utils.messages import one_line, short_repr
from .documents import RENDER_ADVICE
from .objects import RejectedField

_is_template = re.compile(r"\{\{|\{%|\$[{(A-Za-z]").search


class ValueType(NamedTuple):
    """The values that a field accepts."""

    #: Follows "is not" in a message.
    description: str
    accepts: Callable[[Any], object]
    #: Messages must not show the value.
    is_private: bool = False


class SomeFields(dict[str, Any]):
    """A part of the fields of a mapping. Other keys are accepted unless they nearly are one of these."""


class TextMap(NamedTuple):
    """A mapping with any keys of one form, such as labels."""

    key: ValueType
    value: ValueType


def matching(description: str, pattern: str) -> ValueType:
    """Return the type of the strings that match a regular expression."""
    matches = re.compile(pattern, re.ASCII).fullmatch
    return ValueType(description, lambda value: isinstance(value, str) and matches(value))


def one_of(*choices: str) -> ValueType:
    """Return the type of an enumeration. An empty string stands for the default."""
    return ValueType(f"one of {', '.join(choices)}", lambda value: value in ("", *choices))


def integer(minimum: int, maximum: int) -> ValueType:
    """Return the type of the integers in a range."""
    return ValueType(f"an integer from {minimum} to {maximum}", lambda value: (
        isinstance(value, (int, float)) and not isinstance(value, bool) and minimum <= value <= maximum
        and value == int(value)))


def either(description: str, *types: ValueType) -> ValueType:
    """Return the type of the values that one of the types accepts."""
    return ValueType(description, lambda value: any(value_type.accepts(value) for value_type in types))


def _parsed_by(description: str, parse: Callable[[str], object]) -> ValueType:
    def accepts(value: Any) -> object:
        try:
            return isinstance(value, str) and "%" not in value and parse(value)
        except ValueError:
            return False

    return ValueType(description, accepts)


def _is_reachable(text: str) -> bool:
    address = ipaddress.ip_address(text)
    return not (address.is_unspecified or address.is_loopback or address.is_link_local)


ANY = ValueType("", lambda _value: True)
TEXT = ValueType("a string", lambda value: isinstance(value, str))
PRIVATE_TEXT = TEXT._replace(is_private=True)
FLAG = ValueType("true or false", lambda value: isinstance(value, bool))
ADDRESS = _parsed_by("an IP address", ipaddress.ip_address)
REACHABLE_ADDRESS = _parsed_by("an IP address other than a loopback, link-local or unspecified one", _is_reachable)
CIDR = _parsed_by("a CIDR such as 192.0.2.0/24",
                  lambda text: text.strip().partition("/")[2].isdecimal() and ipaddress.ip_network(text.strip(), False))


def check_fields(value: Any, description: Any, field: str = "") -> None:
    """Raise :class:`RejectedField` for the first wrong field. Null is allowed in mappings, where it removes a field."""
    if isinstance(description, ValueType):
        _check_value(value, description, field)
    elif isinstance(description, list):
        if not isinstance(value, list):
            raise RejectedField(field, "is not a list")
        for index, item in enumerate(value):
            check_fields(item, description[0], f"{field}[{index}]")
    elif not isinstance(value, dict):
        raise RejectedField(field, "is not a mapping")
    elif isinstance(description, TextMap):
        for key, text in value.items():
            _check_value(key, description.key, field)
            if text is not None:
                _check_value(text, description.value, f"{field}[{key}]")
    else:
        _check_mapping(value, description, f"{field}." if field else "")


def _check_mapping(mapping: dict[str, Any], fields: dict[str, Any], prefix: str) -> None:
    for key, value in mapping.items():
        if key in fields:
            if value is not None:
                check_fields(value, fields[key], prefix + key)
            continue
        meant = meant_key(key, tuple(fields)) or next(
            (f"{name}.{key}" for name, inner in fields.items() if isinstance(inner, dict) and key in inner), "")
        if meant:
            raise RejectedField(prefix + one_line(key), f"is an unknown field. Did you mean {prefix}{meant}?")
        if not isinstance(fields, SomeFields):
            raise RejectedField(prefix + one_line(key), f"is an unknown field. Known fields: {', '.join(fields)}")


def _check_value(value: Any, value_type: ValueType, field: str) -> None:
    if value_type.accepts(value):
        return
    problem = f"is not {value_type.description}"
    if not value_type.is_private and not isinstance(value, (dict, list)):
        problem = f"{short_repr(value)} {problem}"
    if isinstance(value, str) and _is_template(value):
        problem += f". It looks like a template. {RENDER_ADVICE}"
    elif isinstance(value, (bool, int, float)) and value_type.accepts(str(value).lower()):
        problem += ". Put it in quotes"
    elif isinstance(value, str) and value.isascii() and value.isdecimal() and value_type.accepts(int(value[:20])):
        problem += ". Remove the quotes"
    raise RejectedField(field, problem)
