# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the variables and facts that a variable uses, without evaluating it.

An evaluation would not show them all: the filter ``default`` hides a missing fact, and gives another value.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import ansible.constants as C

#: The result of the task that gathers facts. It has the key ``problem`` if the host has not got them.
GATHERED = "fleet_facts"
_FACT_PREFIXES = ("ansible_", "facter_", "ohai_")
_OF_CONNECTIONS = {name for names in C.MAGIC_VARIABLE_MAPPING.values() for name in names}
#: Their values contain all other variables.
_CONTAINERS = ("vars", "hostvars", "ansible_facts")
_words = re.compile(r"[A-Za-z_]\w*").findall


class References:
    """The words in the templates of variables. A word that is no variable does no harm."""

    def __init__(self) -> None:
        #: Each value with its words, by id. Hosts share the values of their groups, which can be large.
        self._known: dict[int, tuple[Any, frozenset[str]]] = {}

    def of(self, names: Iterable[str], hosts: Sequence[Mapping[str, Any]]) -> set[str]:
        """Return the words that these variables use, also through others. ``hosts``: the variables of each host."""
        used: set[str] = set()
        pending = list(names)
        while pending:
            name = pending.pop()
            for values in hosts:
                if name in values and name not in _CONTAINERS:
                    new = self._words(values[name]) - used
                    used |= new
                    pending += new
        return used

    def _words(self, value: Any) -> frozenset[str]:
        if id(value) not in self._known:
            self._known[id(value)] = value, frozenset(_template_words(value))
        return self._known[id(value)][1]


def _template_words(value: Any) -> list[str]:
    if isinstance(value, str):
        return _words(value) if "{{" in value or "{%" in value else []
    if isinstance(value, dict):
        value = [*value, *value.values()]
    return [word for item in value for word in _template_words(item)] if isinstance(value, (list, tuple)) else []


def has_fact(words: Iterable[str], values: Mapping[str, Any]) -> bool:
    """Return whether one of the words names a fact. ``values``: the variables of a host, which may have old facts."""
    facts = values.get("ansible_facts") or {}
    return any(word not in values or word == "ansible_facts" or word in facts or word.removeprefix("ansible_") in facts
               for word in words if word.startswith(_FACT_PREFIXES) and word not in _OF_CONNECTIONS)


def missing_facts(name: str, values: Mapping[str, Any]) -> str:
    """Return why a variable lacks the facts that it uses; empty if it has them, or uses none."""
    problem = (values.get(GATHERED) or {}).get("problem")
    if problem and has_fact(References().of([name], [values]), values):
        return f"the value uses facts, but {problem}"
    return ""
