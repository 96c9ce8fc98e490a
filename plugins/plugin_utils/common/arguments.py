# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of action plugins: their specs, and which of them are set."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.yaml import yaml_load

from ...module_utils.option_table import is_set
from .runtime.private_names import task_of
from .typed_text import typed_list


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


def given_arguments(spec: Mapping[str, Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments that are set, see ``given_options``. Raises ``AnsibleActionFail``."""
    try:
        return given_options(spec, arguments)
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None


def validated_arguments(action: Any, spec: Mapping[str, Any], **rules: Any) -> dict[str, Any]:
    """Return the arguments of a task with their types and defaults. ``rules``: such as ``required_one_of``."""
    task_of(action).args = given_arguments(spec, task_of(action).args)
    return dict(action.validate_argument_spec(argument_spec=spec, **rules)[1])


def documented_arguments(documentation: str) -> dict[str, Any]:
    """Return the argument spec for the options in a module's ``DOCUMENTATION``."""
    return _argument_spec(yaml_load(documentation)["options"])


def _argument_spec(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: {**option, "options": _argument_spec(option["suboptions"])} if "suboptions" in option else option
            for name, option in options.items()}
