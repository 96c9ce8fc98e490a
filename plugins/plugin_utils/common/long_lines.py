# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Breaks the long values in generated YAML files, because ansible-lint allows only 160 characters in a line."""

from __future__ import annotations

import json
from collections.abc import Sequence

#: With its key and indentation, a value of this length fits into a line.
_LONGEST = 125


def quoted(text: str, indent: int) -> str:
    """Return a text as a YAML scalar. ``indent``: the number of spaces before further lines.

    PyYAML breaks lines only at spaces, which a list of paths does not have.
    """
    lines = [""]
    for character in text:
        escaped = json.dumps(character, ensure_ascii=False)[1:-1]
        if len(lines[-1]) + len(escaped) > _LONGEST:
            # YAML would drop a space at the start of a line.
            lines.append("\\" if character == " " else "")
        lines[-1] += escaped
    return '"' + f"\\\n{' ' * indent}".join(lines) + '"'


def joined(parts: Sequence[str], separator: str, line_break: str) -> str:
    """Return the parts in one line if they fit, or else with ``line_break`` in place of each separator."""
    line = separator.join(parts)
    return line if len(line) <= _LONGEST else line_break.join(parts)
