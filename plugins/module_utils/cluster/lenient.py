# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads fields of objects that were not checked. A value of the wrong type counts as missing.

``fields.py`` reports such a value instead.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def value_at(value: Any, *path: str) -> Any:
    """Return a field of nested mappings; None if it is missing."""
    for key in path:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def mapping_in(parent: Mapping[str, Any], key: str) -> dict[str, Any]:
    """Return a field that is a mapping; empty if it is missing."""
    value = parent.get(key)
    return value if isinstance(value, dict) else {}


def mappings_among(values: Any) -> list[dict[str, Any]]:
    """Return the mappings in a list."""
    return [value for value in values if isinstance(value, dict)] if isinstance(values, list) else []


def list_or_empty(value: object) -> list[Any]:
    """Return a value that is a list; empty if it is missing."""
    return value if isinstance(value, list) else []


def namespace_of(item: Mapping[str, Any]) -> str:
    """Return the namespace of an object."""
    return str(value_at(item, "metadata", "namespace") or "default")


def namespaced_name(item: Mapping[str, Any]) -> str:
    """Return NAMESPACE/NAME of an object."""
    return f"{namespace_of(item)}/{value_at(item, 'metadata', 'name')}"
