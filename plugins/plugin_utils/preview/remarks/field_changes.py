# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the fields in which two states of an object differ."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from ....module_utils.messages import join_first, one_line
from ..manifests.objects import ApiObject

_MAX_FIELDS = 3
#: Deeper fields are compared as a whole.
_MAX_DEPTH = 12


class FieldChange(NamedTuple):
    """One field. None stands for no value."""

    #: Such as ``spec.ports[0].port`` or ``metadata.labels.app``.
    path: str
    old: Any
    new: Any


def field_changes(old: ApiObject | None, new: ApiObject | None) -> list[FieldChange]:
    """Return the innermost fields that differ. An empty mapping is a value: in a policy, it selects everything."""
    before, after = (dict(_leaves(item or {}, "", 0)) for item in (old, new))
    return [FieldChange(path, before.get(path), after.get(path)) for path in {**after, **before}
            if path and before.get(path) != after.get(path)]


def describe_fields(changes: Sequence[FieldChange], with_values: bool) -> str:
    """Return a text such as ``spec.vxlanMode Always → Never``. Values of unknown kinds can be secrets."""
    if with_values:
        return join_first([f"{one_line(path)} {_text(old)} → {_text(new)}" for path, old, new in changes], _MAX_FIELDS)
    paths = [one_line(change.path) for change in changes]
    return f"{join_first(paths, _MAX_FIELDS)} {'changes' if len(paths) == 1 else 'change'}"


def _leaves(value: Any, path: str, depth: int) -> Iterator[tuple[str, Any]]:
    if value and isinstance(value, dict) and depth < _MAX_DEPTH:
        for key, part in value.items():
            yield from _leaves(part, f"{path}.{key}" if path else str(key), depth + 1)
    elif isinstance(value, list) and depth < _MAX_DEPTH and any(isinstance(part, dict) for part in value):
        for index, part in enumerate(value):
            yield from _leaves(part, f"{path}[{index}]", depth + 1)
    else:
        yield path, value


def _text(value: Any) -> str:
    if value is None:
        return "not set"
    return one_line(value if isinstance(value, str) else json.dumps(value, default=str, skipkeys=True))
