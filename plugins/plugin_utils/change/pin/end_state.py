# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pins the state in which a run leaves a host besides its rules, and compares a later run with it.

What counts is the end state, and not the changes that lead there. So a run may repair drift that its review has not
seen, and it need not make a change that was made meanwhile.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils.messages import join_first
from ....module_utils.system.end_state import ABSENT, PRESENT, HostItem, ItemKind
from ..records.host_changes import Pins

#: The part of the pins. A playbook can use the role ``node`` several times on a host, with other variables. So the part
#: has the items of each use, by its number. The playbooks plan and apply have the number 0.
END_STATES = "end_states"
_Key = tuple[str, str]
#: Returns the present value of items, by kind and name.
ReadItems = Callable[[Sequence[_Key]], Mapping[_Key, str]]
_UNITS = (ItemKind.UNIT, ItemKind.UNIT_AT_BOOT, ItemKind.UNIT_NOW)
_MOST_LINES = 3


def end_state_pins(items: Iterable[HostItem], use: int) -> Pins:
    """Return the part of the pins that only a review of the whole node has."""
    by_key = {(item.kind, item.name): item for item in items}
    return {END_STATES: {str(use): [{"kind": kind, "name": name, "value": item.value, "required": item.is_required}
                                    for (kind, name), item in sorted(by_key.items())]}}


def has_end_states(pinned: Mapping[str, Any]) -> bool:
    """Return whether a part of a plan's pins has the form that ``end_state_pins`` gives it."""
    try:
        return all(use.isdecimal() and isinstance(items, list) and all(
            ItemKind(item["kind"]) and isinstance(item["name"], str) and isinstance(item["value"], str)
            and isinstance(item["required"], bool) for item in items) for use, items in pinned.items())
    except (KeyError, TypeError, ValueError):
        return False


def other_end_state(pinned: Mapping[str, Sequence[Mapping[str, Any]]], use: int, items: Iterable[HostItem],
                    read: ReadItems) -> list[str]:
    """Return how the end state of a run differs from the pinned one, with one text for each object.

    ``items``: those that the steps of the run look after. The other pinned ones keep the value that they have.
    """
    of_use = pinned.get(str(use), pinned[max(pinned, key=int)])
    planned = {(item["kind"], item["name"]): item["value"] for item in of_use}
    managed = {(item.kind, item.name): item for item in items}
    left = [key for item in of_use if item["required"] and (key := (item["kind"], item["name"])) not in managed]
    texts: dict[str, str] = {}
    for key, text in _differences(planned, managed, read(left) if left else {}):
        texts.setdefault(_title(*key), text)
    return [f"{title} {text}" for title, text in texts.items()]


def _differences(planned: Mapping[_Key, str], managed: Mapping[_Key, HostItem],
                 unmanaged: Mapping[_Key, str]) -> Iterator[tuple[_Key, str]]:
    for key, item in managed.items():
        if key in planned and item.value != planned[key]:
            old, new = _both_values(item.kind, planned[key], item.value)
            yield key, f"was planned {old}, but this run would leave it {new}"
        elif key not in planned and item.value != item.present:
            old, new = _both_values(item.kind, item.present, item.value)
            yield key, f"is not in the plan. It is {old.removeprefix('as ')}, but this run would leave it {new}"
    for key, present in unmanaged.items():
        if present != planned[key]:
            old, new = _both_values(key[0], planned[key], present)
            yield key, f"was planned {old}, but this run does not manage it, and would leave it {new}"


def _title(kind: str, name: str) -> str:
    if kind in _UNITS:
        return f"unit {os.path.basename(name)} in {os.path.dirname(name)}"
    return f"sysctl {name}" if kind == ItemKind.SAVED_SYSCTL else f"{kind} {name}"


def _both_values(kind: str, old: str, new: str) -> tuple[str, str]:
    if kind in (ItemKind.FILE, ItemKind.UNIT):
        if ABSENT not in (old, new):
            return _own_lines(old, new), _own_lines(new, old)
        old, new = (ABSENT if text == ABSENT else PRESENT for text in (old, new))
    elif kind == ItemKind.AGENT:
        old, new = (ABSENT if sha256 == ABSENT else f"the version with sha256 {sha256[:12]}" for sha256 in (old, new))
    return f"as {old}", f"as {new}"


def _own_lines(text: str, other: str) -> str:
    """Return the lines that the other text lacks. Comments count only if there are no others."""
    lines = [line for line in text.splitlines() if line not in other.splitlines()]
    lines = [line for line in lines if not line.startswith("#")] or lines
    if not lines:
        return f"with {len(text.splitlines())} lines"
    return f"with {join_first([json.dumps(line) for line in lines], _MOST_LINES)}"
