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

from ....module_utils.blanks import read_blanks
from ....module_utils.reconcile.result import RUNNING_PROGRAMS

#: The parts of a module's result that contain messages.
_MESSAGES = ("msg", "warnings", "exception", "not_compared", RUNNING_PROGRAMS)
#: A word that can be an option. Without an underscore, it counts only where it cannot be a word of the sentence.
_OPTION = re.compile(r"(?:(?<![\w./'\"-])|(?<=argument '))[^\W_]+_\w+(?![\w/\"-])"
                     r"|(?:^|(?<=\b[Ss]et ))[^\W_]+(?=: |\[|\.\w| to )"
                     r"|(?:(?<=argument ')|(?<=value of ))[^\W_]+\b")
#: An entry of a list, or an object at the start of a statement about it.
_ENTRY = re.compile(r"(?<![\w./'\"-])(?:\w+\[\d+\]|[A-Z]\w+ [\w./-]+:)")
#: Two messages of Ansible's check of the options.
_NO_INPUT = re.compile(r"state is \w+ but any of the following are missing: (\w+(?:, \w+)+)")
_SEVERAL_INPUTS = re.compile(r"parameters are mutually exclusive: (\w+(?:\|\w+)+)")


def name_inputs(message: str, names: Mapping[str, str], values: Mapping[str, Any]) -> str:
    """Return a message that names variables if a module has no input or several. ``values``: its options."""
    def no_input(match: re.Match[str]) -> str:
        options = [option for option in match[1].split(", ") if option != "cluster"]
        if not {"cluster", *options} <= names.keys():
            return match[0]
        blanks = [blank.describe() for blank in read_blanks(values.get("blanks"))
                  if blank.option in match[1].split(", ")]
        text = f"{' and '.join(blanks)}, so " if blanks else ""
        text += f"there is no input. Set {names['cluster']} or {names[options[0]]}"
        return f"{text}. To remove the last entry of a node, set {names[options[0]]}: []"

    def several_inputs(match: re.Match[str]) -> str:
        given = [names[option] for option in match[1].split("|") if option in values and option in names]
        return f"{' and '.join(given)} are mutually exclusive. Set one of them" if len(given) > 1 else match[0]

    return _SEVERAL_INPUTS.sub(several_inputs, _NO_INPUT.sub(no_input, message))


def replacing_options(names: Mapping[str, str]) -> Callable[[str], str]:
    """Return a function that replaces options in a message. ``names``: the variable of each option and entry."""
    def variable(match: re.Match[str]) -> str:
        return names.get(match[0], match[0])

    return lambda text: _OPTION.sub(variable, _ENTRY.sub(variable, text))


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
