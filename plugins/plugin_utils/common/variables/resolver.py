# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a variable of the playbooks the type that ``variable_table.py`` declares, and checks its choices and limits.

Each function raises ``AnsibleActionFail`` with the name of the variable and its value.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_dict, check_type_int, check_type_list

from ....module_utils.blanks import is_blank
from ....module_utils.messages import short_repr
from ..arguments import given_arguments
from ..plan_value import pasted_value, plan_file
from ..typed_text import typed_list, unquoted
from .settings import Variables, as_switch
from .variable_table import PLAYBOOK_VARIABLES, VARIABLES

#: Each play of the playbooks has the name of its playbook in this variable.
PLAYBOOK = "fleet_playbook"
#: Its text can come from a form, which may be left blank, or get a name in each line.
_FROM_SURVEY = "nodenet_accept"
#: Makes the value of a variable that is not set and has no default.
_EMPTY: dict[str, Callable[[], Any]] = {"str": str, "path": str, "paths": list, "list": list}


def resolve(variables: Variables, name: str) -> Any:
    """Return the value of a variable in a task, or its default."""
    return value_or_default(name, variables.read(name))


def value_or_default(name: str, value: Any) -> Any:
    """Return a value with its type. Without a value and a default, texts and lists are empty, and others None."""
    variable, value = VARIABLES[name], given_value(name, value)
    if value is not None:
        return value
    if variable.default is not None:
        return given_value(name, variable.default)
    return _EMPTY[variable.type]() if variable.type in _EMPTY else None


def given_value(name: str, value: Any) -> Any:
    """Return a value with its type; None if it counts as not set."""
    variable = VARIABLES[name]
    if value is None or (variable.may_be_empty and is_blank(value)):
        return None
    can_be_off = variable.default is None and variable.type != "bool" and (variable.may_be_empty or variable.protects)
    if can_be_off and (value is False or value in ([], {})):
        return None
    try:
        return _CONVERSIONS[variable.type](name, value)
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None


def blank_warning(name: str, value: Any) -> str:
    """Return a warning for a null that can weaken a run, or for an empty string that counts as not set."""
    variable = VARIABLES[name]
    if not is_blank(value) or name == _FROM_SURVEY:
        return ""
    start = f"{name} is {'null' if value is None else 'an empty string'}, so it counts as not set"
    if not variable.protects and not variable.is_gate:
        return f"{start}. Give it a value, or remove it" if value is not None and name in PLAYBOOK_VARIABLES else ""
    if variable.default is not None:
        return f"{start}, and has its default: {json.dumps(variable.default)}. Give it a value, or remove it"
    if name.endswith("_refuse"):
        return f"{start}. Give it a value, or remove it"
    off = "false" if variable.type == "path" else "[]"
    return f"{start}, and this run lacks the check that it asks for. If you mean that, set it to {off}"


def _wrong(name: str, value: Any, expected: str) -> ValueError:
    shown = "the value" if VARIABLES[name].is_secret and not is_blank(value) else short_repr(value)
    return ValueError(f"{name}: {shown} is not {expected}")


def _number(name: str, value: Any) -> int:
    lowest, highest = VARIABLES[name].limits
    with suppress(TypeError, ValueError, ArithmeticError):
        number = int(check_type_int(value))
        if not isinstance(value, bool) and number >= lowest and (highest is None or number <= highest):
            return number
    raise _wrong(name, value, f"a whole number from {lowest} to {highest}" if highest else
                 f"a whole number of at least {lowest}")


def _text(name: str, value: Any) -> str:
    variable = VARIABLES[name]
    if variable.choices and value not in variable.choices:
        raise _wrong(name, value, f"one of {', '.join(variable.choices)}")
    if variable.form:
        with suppress(ValueError):
            if isinstance(value, (str, int)) and not isinstance(value, bool) and variable.form.matches(str(value)):
                return str(value)
        raise _wrong(name, value, variable.form.description)
    if is_blank(value):
        raise ValueError(f"{name} {'is' if variable.type in ('str', 'path') else 'has'} an empty string or null. "
                         "Give it a value, or remove it")
    if isinstance(value, (bool, list, tuple, Mapping)):
        raise _wrong(name, value, "a path" if variable.type.startswith("path") else "a string")
    return str(value)


def _path(name: str, value: Any) -> str:
    if isinstance(value, str):
        pasted = pasted_value(value) if name == "nodenet_plan" else ""
        value = pasted or unquoted(value)
        if value.startswith("[") and value.endswith("]"):
            value = typed_list(name, value)
    if isinstance(value, list) and len(value) == 1 and name in PLAYBOOK_VARIABLES:
        [value] = value
    return plan_file(_text(name, value)) if name == "nodenet_plan" else _text(name, value)


def _paths(name: str, value: Any) -> list[str]:
    value = typed_list(name, value)
    if is_blank(value):
        raise ValueError(f"{name} is an empty string. Give it a path, or remove it")
    if isinstance(value, str):
        # The name of a file can have a comma.
        value = [value] if os.path.exists(os.path.expanduser(value)) else value.split(",")
    if not isinstance(value, list) or not all(isinstance(path, str) and not is_blank(path) for path in value):
        # The value can be a manifest with secrets.
        raise ValueError(f"{name}: the value is neither a path nor a list of paths. Put objects into files")
    return [os.path.expanduser(str(path)) for path in value]


def _pattern(name: str, value: Any) -> Any:
    """The filter ``node_hosts`` compares the pattern with the inventory."""
    value = typed_list(name, value)
    parts = value if isinstance(value, list) else [value]
    if not parts or not all(isinstance(part, str) and not is_blank(part) for part in parts):
        raise _wrong(name, value, "a pattern for hosts")
    return value


def _dictionary(name: str, value: Any) -> dict[str, Any]:
    try:
        return dict(check_type_dict(value))
    except (TypeError, ValueError):
        raise _wrong(name, value, "a dictionary") from None


def _list(name: str, value: Any) -> list[Any]:
    elements = VARIABLES[name].elements
    if name == _FROM_SURVEY and isinstance(value, str) and not value.lstrip().startswith("["):
        lines = [line.strip().removesuffix(",") for line in value.splitlines() if line.strip()]
        value = ",".join(lines) if lines else []
    if name == "nodenet_serial" and isinstance(value, str) and not value.replace(",", "").strip():
        # The usual advice, an empty list, would write all nodes at once.
        raise ValueError(f"{name}: {str(value)!r} is not a list. Give it sizes such as 1,20%, or remove it")
    try:
        items = check_type_list(given_arguments({name: {"type": "list"}}, {name: value})[name])
    except TypeError:
        raise _wrong(name, value, "a list") from None
    if elements == "raw":
        return list(items)
    return [_dictionary(name, item) if elements == "dict" else _text(name, item) for item in items]


_CONVERSIONS: dict[str, Callable[[str, Any], Any]] = {
    "bool": as_switch, "int": _number, "str": _text, "pattern": _pattern, "path": _path, "paths": _paths, "list": _list,
    "dict": _dictionary}
