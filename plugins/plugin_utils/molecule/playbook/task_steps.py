# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the modules' own tasks on one host to what they leave together, in the form in which a role gives it.

In check mode, each task is compared with the node alone. So no task shows an entry whose own task has been deleted.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Any

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.netfilter.model import FAMILIES
from ....module_utils.runs.arguments import ARGUMENTS
from ...change.role.loop_items import ENTRY_OPTIONS
from ...common.variables.entry_lists import ENTRY_LISTS
from .own_tasks import joined_entries
from .play_record import ModuleTask

_Options = Mapping[str, Any]
#: The options of each module in one look at a node.
Steps = dict[str, _Options]
#: These protect the write of one task.
_OF_ONE_WRITE = ("refuse", "expect_plan", "guard")


def task_steps(tasks: Sequence[ModuleTask], earlier: Sequence[ModuleTask], of_role: Collection[str]) -> list[Steps]:
    """Return the looks that show the tasks of a host. There is one, unless the tasks of a module cannot be joined.

    ``earlier``: its tasks in the base. ``of_role``: the modules that a role runs on it, and so reviews.
    """
    by_module = {}
    for module in MODULE_ORDER:
        new, old = ([_options_of(task) for task in side if task.module == module] for side in (tasks, earlier))
        by_module[module] = new if module in of_role else list(_of_families(module, new, old))
    return [{module: options for module, options in zip(by_module, of_look) if options is not None}
            for of_look in zip_longest(*by_module.values())]


def _options_of(task: ModuleTask) -> _Options:
    options = {name: given for name, given in task.options.items() if name not in _OF_ONE_WRITE}
    return {**options, **task.of_play}


def _of_families(module: str, tasks: Sequence[_Options], earlier: Sequence[_Options]) -> Iterator[_Options]:
    """A task for one family leaves the entries and the settings of the other."""
    by_family = {}
    for family in FAMILIES:
        new, old = ([options for options in side if family in check_type_list(options.get("families") or [*FAMILIES])]
                    for side in (tasks, earlier))
        by_family[family] = _joined(module, new) if new else _removal(module, _joined(module, old))
    first, second = by_family.values()
    if first == second:
        yield from first
    else:
        yield from ({**options, "families": [family]} for family, own in by_family.items() for options in own)


def _joined(module: str, tasks: Sequence[_Options]) -> list[_Options]:
    """Return options that replace all entries. If some of the entries come from an export, return the tasks."""
    start = max((position for position, options in enumerate(tasks) if _is_exclusive(options)), default=0)
    tasks = tasks[start:]
    if len(tasks) == 1 and (_is_exclusive(tasks[0]) or not _is_absent(tasks[0])):
        return [{**tasks[0], "exclusive": True} if "exclusive" in tasks[0] else tasks[0]]
    return _with_joined_lists(module, [options for options in tasks
                                       if not (_is_exclusive(options) and _is_absent(options))])


def _with_joined_lists(module: str, tasks: list[_Options]) -> list[_Options]:
    lists = [option for its_module, option in ENTRY_LISTS.values() if its_module == module]
    if not (tasks and all(options.keys() & {*lists} & {*ENTRY_OPTIONS[module]} for options in tasks)):
        return tasks
    joined: dict[str, Any] = {}
    for options in tasks:
        joined.update(options, **{name: joined_entries(joined.get(name, ()), options[name], _is_absent(options))
                                  for name in lists if name in options})
    return [_allowing_empty(module, {**joined, "state": "present", "exclusive": True})]


def _removal(module: str, earlier: Sequence[_Options]) -> list[_Options]:
    """Return the last of the options with an empty list. Its export stays, so that no loss looks like the cluster's."""
    lists = ENTRY_OPTIONS[module]
    kept = [{name: given for name, given in options.items() if name not in (*lists, "exclusive")}
            for options in earlier if not _is_absent(options)]
    return [_allowing_empty(module, {**kept[-1], lists[0]: []})] if kept else []


def _allowing_empty(module: str, options: _Options) -> _Options:
    return {**options, "allow_empty": True} if "allow_empty" in ARGUMENTS[module]["argument_spec"] else options


def _is_exclusive(options: _Options) -> bool:
    return bool(boolean(options.get("exclusive", True), strict=False))


def _is_absent(options: _Options) -> bool:
    return options.get("state") == "absent"
