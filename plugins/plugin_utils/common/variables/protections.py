# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether one value of a variable protects a change window better than another."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import accumulate, chain, repeat
from typing import Any

from ansible.module_utils.parsing.convert_bool import BOOLEANS_FALSE
from ansible.utils.helpers import pct_to_int

from ....module_utils.runs.arguments import ARGUMENTS
from .entry_lists import ENTRY_LISTS, SEPARATOR
from .variable_table import VARIABLES, Pin

PROTECTING = frozenset(name for name, variable in VARIABLES.items() if variable.protects)
#: Other software has many variables that begin like this one, such as ``node_ingress_class``.
COMMON_NAME = "node_ingress"


def may_be_meant_for(name: str, value: Any) -> bool:
    """Return whether a misspelled variable with this value can be the protection ``name``."""
    if name.partition(SEPARATOR)[0] != COMMON_NAME:
        return True
    if isinstance(value, str):
        # The command line gives a list as text.
        return "allow" in value and "ports" in value
    module, option = ENTRY_LISTS[COMMON_NAME]
    keys = ARGUMENTS[module]["argument_spec"][option]["options"].keys()
    entries = value if isinstance(value, (list, tuple)) else [value]
    return any("allow" in entry or ("ports" in entry and entry.keys() <= keys)
               for entry in entries if isinstance(entry, Mapping))


def would_protect(name: str, value: Any, current: Any) -> bool:
    """Return whether a value would add a protection to a run in which the variable is ``current``, or None.

    Both can be templates, whose results are unknown.
    """
    name = name.partition(SEPARATOR)[0]
    if name not in PROTECTING or value is None:
        return False
    current = VARIABLES[name].default if current is None else current
    if VARIABLES[name].type == "bool":
        return _is_on(value) and not _is_on(current)
    return bool(value) and value != current


def protects_less(pin: Pin, planned: Any, current: Any, hosts: int) -> bool:
    """Return whether a run on this number of hosts has less protection than its plan has shown."""
    if pin is Pin.ON:
        return bool(planned and not current)
    if pin is Pin.OFF:
        return bool(current and not planned)
    if pin is Pin.LOWER:
        return bool(current > planned)
    if pin is Pin.SMALLER_BATCHES:
        return any(now > then for now, then in zip(_changed_hosts(current, hosts), _changed_hosts(planned, hosts)))
    return not {*planned} <= {*current}


def _changed_hosts(sizes: Sequence[int | str], hosts: int) -> list[int]:
    """Return how many hosts have changed after each batch. Ansible repeats the last size, and takes 0 for all."""
    counts = [count if (count := pct_to_int(size, hosts)) > 0 else hosts for size in sizes] or [hosts]
    return [min(total, hosts) for total in accumulate(chain(counts, repeat(counts[-1], hosts)))]


def _is_on(value: Any) -> bool:
    return bool(value) and str(value).lower() not in BOOLEANS_FALSE
