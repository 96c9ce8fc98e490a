# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Knows which entries of a module a role has written, so that a user's task does not take them away unnoticed.

A role lists all entries of its module. So the *note* of a role names only those that tasks have added since:
``{"of_tasks": [...]}``. It is empty if no entry is from a role. The last-applied configuration has the note, and so has
a record in ``/run``, because a role need not store a configuration.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ..netfilter.model import FAMILIES
from ..netfilter.nftables.own_table import EGRESS_MODULE
from ..reconcile.definition import Detection
from ..reconcile.states import ModuleOptions
from ..runtime_files import read_runtime_file, write_runtime_file
from .earlier_runs import ROLE
from .entry_records import ENTRY_MODULES
from .last_applied import Configuration
from .last_input import recorded_params


class RoleEntries(NamedTuple):
    """What one run does to the entries of a role."""

    #: The note after the run.
    note: Mapping[str, Any] = {}
    #: The names of those that a task removes without naming them.
    taken: Collection[str] = ()


def role_entries(task: ModuleOptions, detection: Detection[ModuleOptions], stored: Configuration,
                 is_role: bool) -> RoleEntries:
    """Return the answer for a run. ``stored``: the configuration before it."""
    only_plans = task.check_mode and task.default_refusal is None
    if stored.module not in (*ENTRY_MODULES, EGRESS_MODULE) or only_plans:
        return RoleEntries()
    removes_all = task.state == "absent" and task.exclusive and not task.families
    if is_role:
        return RoleEntries({} if removes_all else {"of_tasks": []})
    note = read_runtime_file(f"{ROLE}-{stored.module}") or _stored_note(task, stored)
    entries = _after_task(task, detection, stored, note["of_tasks"]) if note else RoleEntries()
    return entries._replace(note={}) if removes_all else entries


def _after_task(task: ModuleOptions, detection: Detection[ModuleOptions], stored: Configuration,
                of_tasks: Collection[str]) -> RoleEntries:
    last = recorded_params(stored.module) or stored.params or {}
    before, after = detection.entry_names() if detection.entry_names else _egress_names(task, last)
    of_role = set(before).difference(of_tasks)
    return RoleEntries({"of_tasks": sorted(set(after) - of_role)} if of_role.intersection(after) else {},
                       () if _is_asked_for(task, last) else sorted(of_role.difference(after)))


def _is_asked_for(task: ModuleOptions, last: Mapping[str, Any]) -> bool:
    """Return whether the user or the cluster means each entry that a task removes."""
    if task.state == "absent":
        # With a list, it still removes all entries, which users do not expect.
        return not (task.exclusive and any(getattr(task, name) for name in task.inline_inputs()))
    return not task.has_inline_data and all(last.get(name) is None for name in task.inline_inputs())


def record_role_note(module: str, note: Mapping[str, Any]) -> None:
    """Record the note of a run whose desired state the node now has."""
    if note != read_runtime_file(f"{ROLE}-{module}"):
        write_runtime_file(f"{ROLE}-{module}", note)


def _stored_note(task: ModuleOptions, stored: Configuration) -> Mapping[str, Any]:
    """An older file has no note. Only a role, or a task with the option ``remember``, can have created it."""
    if stored.params is None or stored.role_note is not None:
        return stored.role_note or {}
    return {} if (task.default_refusal or {}).get("remembers") else {"of_tasks": []}


def _egress_names(task: ModuleOptions, last: Mapping[str, Any]) -> tuple[Collection[str], Collection[str]]:
    from ..egress.entries import addresses_by_name, read_entries

    # The module reports an invalid entry of the task, and a task must be able to replace invalid stored ones.
    with suppress(ValueError):
        old, new = (read_entries(params.get("entries") or (), []) for params in (last, task.to_params()))
        managed = task.families or FAMILIES
        return addresses_by_name(old, FAMILIES), {**addresses_by_name(old, set(FAMILIES).difference(managed)),
                                                  **addresses_by_name(new, managed)}
    return (), ()
