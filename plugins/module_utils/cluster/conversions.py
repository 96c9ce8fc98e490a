# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a value inside an entry as Ansible converts the value of an option, so that ``"yes"`` is true.

Each function returns any other value as it is, for the caller to report. The node agent runs without Ansible.
"""

from __future__ import annotations

import re
from typing import Any

_FLAGS = {**dict.fromkeys(("y", "yes", "on", "1", "true", "t"), True),
          **dict.fromkeys(("n", "no", "off", "0", "false", "f"), False)}
_whole_number = re.compile(r"\s*([+-]?[0-9]{1,20})(?:\.0*)?\s*").fullmatch


def as_flag(value: Any) -> Any:
    """Return the boolean that a text or a number stands for."""
    if isinstance(value, str):
        return _FLAGS.get(value.strip().lower(), value)
    return bool(value) if value in (0, 1) else value


def as_number(value: Any) -> Any:
    """Return the integer that a text or a float stands for."""
    match = _whole_number(str(value)) if isinstance(value, (str, float)) else None
    return int(match[1]) if match else value


def as_text(value: Any) -> Any:
    """Return an integer as text. YAML has lost the spelling of floats and booleans, so they stay."""
    return str(value) if isinstance(value, int) and not isinstance(value, bool) else value


def as_list(value: Any) -> Any:
    """Return the items of a text with commas. An empty text is no list, because it would lift a restriction."""
    if not isinstance(value, str) or not set(value).isdisjoint("[]{}'\""):
        return value
    items = [item.strip() for item in value.split(",")]
    return items if all(items) else value
