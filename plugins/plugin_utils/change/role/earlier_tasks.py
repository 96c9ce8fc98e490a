# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a user's task from silently removing all entries that an earlier task of the same run has written."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.cluster.lenient import value_at
from ...common.command_state import STATE
from ...common.report.values import first_of

#: The list of each module, and the fields that can name one of its entries.
_LISTS: Mapping[str, tuple[str, list[tuple[str, ...]]]] = {
    "calico_masq": ("pools", [("cidr",), ("spec", "cidr")]), "floating_ip": ("mappings", [("external",)]),
    "service_loop_block": ("cidrs", []), "egress_nat": ("entries", [("from",)])}
_WITH_EXCLUSIVE = "Set exclusive: false to keep them, or exclusive: true to replace them"
_WITHOUT_EXCLUSIVE = "Put all entries into one task. If this is intended, give the task refuse: []"


class EarlierTasks:
    """What the tasks before this one have written with its module on its host."""

    def __init__(self, host: str, module: str, options: Mapping[str, Any]) -> None:
        self._module, self._options, self._entries = module, options, _entries(module, options)
        self._place = json.dumps([host, module, options.get("families"), options.get("state_dir")])
        self._earlier = set(STATE.task_entries.get(self._place) or ())
        self._is_present = (options.get("state") or "present") == "present"

    def check(self) -> None:
        """Raise ``AnsibleActionFail`` if the task has only other entries, and does not say that it replaces these."""
        if not (self._is_present and self._earlier and self._entries) or self._earlier & self._entries:
            return
        if self._module == "egress_nat":
            is_intended, advice = self._options.get("refuse") == [], _WITHOUT_EXCLUSIVE
        else:
            is_intended, advice = "exclusive" in self._options, _WITH_EXCLUSIVE
        if not is_intended:
            raise AnsibleActionFail(
                f"{_LISTS[self._module][0]}: this task would remove all that an earlier task of this run has written: "
                f"{first_of(sorted(self._earlier))}. Nothing was written. {advice}")

    def add_this_task(self) -> None:
        """Note that the task has succeeded."""
        kept = set() if boolean(self._options.get("exclusive", True), strict=False) else self._earlier
        entries = kept | self._entries if self._is_present else kept - self._entries
        STATE.task_entries.set(self._place, sorted(entries))


def _entries(module: str, options: Mapping[str, Any]) -> set[str]:
    """Return the names of the entries in a task's own list. The module reports invalid ones."""
    option, fields = _LISTS.get(module, ("", []))
    listed = options.get(option)
    if not isinstance(listed, list):
        return set()
    return {str(next(filter(None, (value_at(entry, *field) for field in fields)), entry)) for entry in listed}
