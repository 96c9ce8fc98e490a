# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps what the tasks of one role or playbook have computed for a host, so that they all use the same values.

Ansible evaluates a template each time that it is read, and a lookup can give another answer each time.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping
from datetime import date
from typing import Any

from ..host_notes import HostNotes

#: The tasks that share the values of a host have this variable. The first of them calls :func:`forget_values`.
HAS_LOOK = "nodenet_has_look"


def evaluated_once(variables: Mapping[str, Any], key: str, compute: Callable[[], Any]) -> Any:
    """Return the result of ``compute`` in the first task that asks for this key, as JSON would have it.

    ``variables``: those of the task, without evaluation. An error is not kept.
    """
    if HAS_LOOK not in variables:
        return compute()
    values = _values_of(str(variables["inventory_hostname"]))
    if not (text := values.get(key)):
        text = json.dumps(compute(), default=_as_json)
        values.add(key, text)
    return json.loads(text)


def forget_values(host: str) -> None:
    """Let the next task evaluate the variables of a host again."""
    _values_of(host).clear()


def _values_of(host: str) -> HostNotes:
    return HostNotes(f"values-{hashlib.sha256(host.encode(errors='replace')).hexdigest()}")


def _as_json(value: Any) -> Any:
    """Convert a value as Ansible does for the arguments of a module."""
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, (set, frozenset, range)):
        return list(value)
    return value.isoformat() if isinstance(value, date) else str(value)
