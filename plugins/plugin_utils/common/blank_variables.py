# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the nulls and empty texts in the input of a module. The module judges them: see ``agent/lost_values.py``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ...module_utils.blanks import Blank, is_blank, leaves
from .role_defaults import NODE_DEFAULTS, ROLE_DEFAULTS


def blanks_in(option: str, spec: Mapping[str, Any], value: Any, names: Mapping[str, str]) -> Iterator[Blank]:
    """Yield the blanks in the value of an option. ``names``: the variables of options and of their entries."""
    if spec.get("type") == "list" and isinstance(value, str) and not is_blank(value):
        value = check_type_list(value)
    for path, leaf in leaves(value):
        if is_blank(leaf) and not _is_written_by_kubernetes(value, path):
            steps = [f"[{key}]" if isinstance(key, int) else f".{key}" for key in path]
            entry = names.get(option + steps[0]) if steps else None
            name = entry + "".join(steps[1:]) if entry else names.get(option, option) + "".join(steps)
            yield Blank(name, [option, *path], leaf is None)


def is_role_default(name: str, raw: Any) -> bool:
    """Return whether a variable has the default of our roles. ``raw``: its value before templating.

    Where it matters who has set a value, the default of the role ``node`` is a template that no user would write.
    """
    if name in NODE_DEFAULTS:
        return bool(raw == NODE_DEFAULTS[name])
    return name in ROLE_DEFAULTS and raw is ROLE_DEFAULTS[name]


def _is_written_by_kubernetes(value: Any, path: tuple[Any, ...]) -> bool:
    """Return whether a blank is part of an object as kubectl or the API server prints it, and so no lost value."""
    if path[-2:] == ("metadata", "creationTimestamp"):
        return True
    if path[-1:] not in (("endpoints",), ("ports",)):
        return False
    # The API server has null in these two fields of an EndpointSlice without pods.
    for key in path[:-1]:
        value = value[key]
    return isinstance(value.get("metadata"), Mapping) and bool(value["metadata"].get("resourceVersion"))
