# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Replaces the names of options in messages by those of the variables that the user set.

A module only knows its options. ``settings.py`` knows the variable of each.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Mapping
from typing import Any

#: The parts of a module's result that contain messages.
_MESSAGES = ("msg", "warnings", "exception", "not_compared")
#: A word that can be an option. Without an underscore, it counts only where it cannot be a word of the sentence.
_OPTION = re.compile(r"(?:(?<![\w./'\"-])|(?<=argument '))[^\W_]+_\w+(?![\w/\"-])"
                     r"|(?:^|(?<=\b[Ss]et ))[^\W_]+(?=: |\[|\.\w| to )"
                     r"|(?:(?<=argument ')|(?<=value of ))[^\W_]+\b")


def replacing_options(names: Mapping[str, str]) -> Callable[[str], str]:
    """Return a function that replaces options in a message. ``names``: the variable of each option."""
    return lambda text: _OPTION.sub(lambda word: names.get(word[0], word[0]), text)


def rewrite_messages(result: dict[str, Any], change: Callable[[str], str]) -> dict[str, Any]:
    """Return a module's result with changed messages."""
    changed = {name: _rewrite(result[name], change) for name in _MESSAGES if name in result}
    cause = (result.get("differences") or {}).get("cause")
    if cause:
        changed["differences"] = {**result["differences"], "cause": change(cause)}
    if result.get("findings"):
        changed["findings"] = [{**one, "evidence": change(one["evidence"])} if "evidence" in one else one
                               for one in result["findings"]]
    return {**result, **changed}


def _rewrite(value: Any, change: Callable[[str], str]) -> Any:
    """Change the texts in a value. Ansible has data classes for errors and warnings."""
    if isinstance(value, str):
        return change(value)
    if isinstance(value, (list, tuple)):
        return type(value)(_rewrite(one, change) for one in value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return dataclasses.replace(value, **{field.name: _rewrite(getattr(value, field.name), change)
                                             for field in dataclasses.fields(value)})
    return value
