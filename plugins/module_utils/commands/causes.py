# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the edits that cause the effects of a plan. It takes back one edit at a time, and plans the run again.

An edit is an option of a module, or all its objects. Objects are told apart by the Service, floating IP, pool or range
that an effect is about. Only the summary reads the result, so no verdict depends on it.
"""

from __future__ import annotations

import gc
import os
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, NamedTuple

from ..agent.earlier_runs import last_configuration
from ..agent.last_input import items_in, last_objects, objects_of, recorded_params
from ..agent.option_changes import earlier_values
from ..cluster.input import with_one_file
from ..cluster.lenient import mappings_among
from ..expectations.node_check import has_no_rules
from ..kube_proxy.service_edits import NAME, service_edits, services_by_address
from ..netfilter.errors import NetfilterError
from ..netfilter.rules.addresses import family_of
from ..reconcile.dataplane import RunPlan
from ..reconcile.definition import ModuleDefinition
from ..reconcile.replacement import Replacement
from ..reconcile.states import ModuleOptions
from ..reconcile.traffic import ALL_DESTINATIONS, with_surroundings
from ..reconcile.whole_run import WholeRun
from ..state_dir import CACHE_SUFFIX, StateDir
from ..trace.compare.effects import STOPS
from ..trace.compare.entries import explaining_entries
from ..trace.compare.footprints import Footprint, Footprints, aspects_of
from ..trace.compare.rows import Row, RowContent, compared_rows, describe_row, listed_rows
from ..trace.compare.traffic import row_key
from ..trace.model.limits import MOST_DESTINATIONS
from ..trace.model.ranges import Ranges, intersect, only, union
from ..trace.model.values import network_ranges
from .outlook import begin_whole_run, entries_in, plans_on

#: A cause is one of these kinds, a module, and the name of the option, the entry or the Service.
OPTION, OBJECTS, ENTRY, SERVICE = "option", "objects", "entry", "service"
_Cause = tuple[str, str, str]
_Run = tuple[ModuleDefinition[ModuleOptions], dict[str, Any]]
#: No further plan begins after so many seconds.
_TIME_LIMIT = 30


class _Planned(NamedTuple):
    """The result of planning all modules."""

    rows: Sequence[tuple[Row, RowContent]]
    unfinished: str
    #: Kind, name and value of the floating IPs, pools and blocked ranges before and after it.
    entries: Sequence[set[tuple[str, str, str]]]


class _Edit(NamedTuple):
    """Something that can be taken back."""

    module: str
    #: The options, if it is not about the objects.
    options: Sequence[str]
    old_params: Mapping[str, Any]
    #: The old and new addresses of the edited Services, each with the name of its Service.
    addresses: Sequence[tuple[str, str]] = ()


class _Without(NamedTuple):
    """The plan without an edit."""

    edit: _Edit
    footprints: Footprints
    #: The entries that the edit adds, removes or alters.
    entries: Sequence[str]


def causes(runs: Sequence[_Run], option_changes: Mapping[str, Sequence[Mapping[str, Any]]], is_joint: bool,
           compares_all: bool, followed: Collection[str] = ()) -> dict[str, Any]:
    """Return what ``change/report/causes.py`` reads. Raises what the modules raise.

    ``option_changes``: the old and new values of each module's options. ``is_joint`` and ``compares_all`` say how the
    plan has compared the traffic. ``followed``: the modules with the follower's objects, which no run edits.
    """
    result: dict[str, Any] = {"changed": False, "known": [], "rows": {}, "unfinished": ""}
    edits: list[_Edit] = []
    for definition, params in runs:
        task = definition.options.from_params(with_one_file(params), True)
        stored = last_configuration(StateDir(task.state_dir), definition.name)
        old, new = last_objects(task, recorded_params(definition.name), stored), objects_of(task)
        edits += _option_edits(definition, option_changes.get(definition.name, ()))
        if definition.name in followed:
            result["known"].append(definition.name)
            continue
        if old is None and task.state == "present" and definition.has_services and _has_no_rules(runs):
            return {**result, "first_services": _count_services(items_in({**new, "cluster": task.cluster}))}
        if old is None or task.state != "present":
            continue
        result["known"].append(definition.name)
        addresses: list[tuple[str, str]] = []
        if definition.has_services:
            result["services"], addresses = _edited_services(old, {**new, "cluster": task.cluster})
        if old != new:
            edits.append(_Edit(definition.name, (), _params_for(old), addresses))
    # Without another edit, each effect on a Service is that of its own objects.
    if any(edit.options for edit in edits) or not all(definition.has_services for definition, _params in runs):
        result.update(_Search(runs, is_joint, compares_all).result(edits))
    return result


def _edited_services(old: Mapping[str, Any], new: Mapping[str, Any]) -> tuple[dict[str, Any], list[tuple[str, str]]]:
    """Return the result of ``service_edits``, and the addresses of these Services."""
    sides = items_in(old), items_in(new)
    services = service_edits(*sides)
    names = {*services, *(before for _sign, fields in services.values() for name, before, _after in fields
                          if name == NAME)}
    return services, [pair for items in sides for pair in services_by_address(items, names)]


def _option_edits(definition: ModuleDefinition[ModuleOptions], changes: Sequence[Mapping[str, Any]]) -> Iterator[_Edit]:
    """Yield each option, and all together: two can have the same effect, so that neither is needed for it."""
    old = earlier_values(definition.options, {change["name"]: change["before"] for change in changes})
    for name, value in old.items():
        yield _Edit(definition.name, [name], {name: value})
    if len(old) > 1:
        yield _Edit(definition.name, list(old), old)


def _params_for(objects: Mapping[str, Any]) -> dict[str, Any]:
    path = objects["cluster"]
    return {**objects, "cluster": [path] if path else None, "allow_empty": True,
            "cluster_sha256": os.path.basename(path).removesuffix(CACHE_SUFFIX) if path else None}


def _has_no_rules(runs: Sequence[_Run]) -> bool:
    return has_no_rules([change.before for change in begin_whole_run(runs).changes])


def _count_services(items: Sequence[Any]) -> int:
    """Count the Services that have an address."""
    return sum(item.get("kind") == "Service" and (item.get("spec") or {}).get("clusterIP") not in (None, "", "None")
               for item in mappings_among(items))


class _Search:
    """Compares the whole plan with those that lack an edit."""

    def __init__(self, runs: Sequence[_Run], is_joint: bool, compares_all: bool) -> None:
        self._runs, self._is_joint, self._end = runs, is_joint, time.monotonic() + _TIME_LIMIT
        self._whole = self._plan([], ALL_DESTINATIONS if compares_all else MOST_DESTINATIONS)
        self._others: list[_Without] = []

    def result(self, edits: Sequence[_Edit]) -> dict[str, Any]:
        """Return the causes of each row and of each changed entry, and why some may be missing."""
        problems = [problem for edit in edits if (problem := self._take_back(edit))]
        before, after = self._whole.entries
        of_objects = [other for other in self._others if not other.edit.options]
        entries = {name: [other.edit.module for other in of_objects if name in other.entries]
                   for _kind, name, _value in before ^ after}
        rows = {}
        for row, content in listed_rows(self._whole.rows):
            change = describe_row(row, content, has_chains=False)
            rows[row_key(change)] = {aspect: self._causes(row, content, aspect, change.get("entries", ()))
                                     for aspect in aspects_of(row, content)}
        return {"rows": rows, "entries": entries, "unfinished": problems[0] if problems else ""}

    def _take_back(self, edit: _Edit) -> str:
        """Plan without an edit. Return why that shows nothing; empty if it does."""
        if time.monotonic() > self._end:
            return f"the search took more than {_TIME_LIMIT} seconds"
        gc.collect()
        try:
            planned = self._plan([edit], ALL_DESTINATIONS)
        except (NetfilterError, ValueError) as error:
            return f"{edit.module} cannot be planned with its old values: {error}"
        if not planned.unfinished:
            entries = sorted({name for _kind, name, _value in planned.entries[1] ^ self._whole.entries[1]})
            self._others.append(_Without(edit, Footprints(planned.rows), entries))
        return planned.unfinished

    def _plan(self, without: Sequence[_Edit], limit: int) -> _Planned:
        whole = begin_whole_run(self._runs)
        for definition, params in self._runs:
            old = {name: value for edit in without if edit.module == definition.name
                   for name, value in edit.old_params.items()}
            plans, context = plans_on(whole, definition, {**params, **old, "blanks": None})
            if not self._is_joint:
                # The rows must be those of the module's own result.
                own: RunPlan = Replacement(plans[0], plans[1], context) if any(plans[1:]) else plans[0]
                compared = compared_rows([with_surroundings(change, whole.node) for change in own.rules_changes()],
                                         own.service_of, limit)
            for plan in plans:
                whole.add(plan)
        if self._is_joint:
            compared = compared_rows([with_surroundings(change, whole.node) for change in whole.changes],
                                     whole.service_of, limit)
        rows, comparisons, error = compared
        unfinished = next((comparison.unfinished for comparison in comparisons if comparison.unfinished), error)
        return _Planned(rows, unfinished, _entries_around(whole))

    @cached_property
    def _single_edits(self) -> list[tuple[_Without, Footprints]]:
        """Each edit, with the plan that lacks all others."""
        singles = []
        for other in self._others:
            if len(other.edit.options) < 2 and time.monotonic() <= self._end:
                rest = [each.edit for each in self._others if each is not other and len(each.edit.options) < 2]
                with suppress(NetfilterError, ValueError):
                    singles.append((other, Footprints(self._plan(rest, ALL_DESTINATIONS).rows)))
        return singles

    def _causes(self, row: Row, content: RowContent, aspect: str, entries: Sequence[str]) -> dict[str, Any]:
        """Return the causes of an effect, and whether it needs them all. ``entries``: those that the row is about."""
        footprint = Footprint.of(content)
        alone = [other for other in self._others if len(other.edit.options) < 2]
        needed = [other for other in alone if not other.footprints.has_some(row, aspect, footprint)]
        partly = [] if needed else self._partly_needed(row, content, aspect, footprint)
        named = [cause for other in (*needed, *partly) for cause in _named(other, row, content, entries)]
        if partly and content.is_loss:
            # A row can have the pods of several pools, of which an edit concerns only one.
            named += _entries_of_parts(row, content)
        return {"causes": list(dict.fromkeys(named)), "needs_all": len(needed) > 1}

    def _partly_needed(self, row: Row, content: RowContent, aspect: str, footprint: Footprint) -> list[_Without]:
        """Return the edits that cause a part of an effect, or else the options that cause it together."""
        partly = ([other for other in self._others
                   if len(other.edit.options) < 2 and not other.footprints.has_all(row, aspect, footprint)]
                  or [other for other in self._others if not other.footprints.has_some(row, aspect, footprint)])
        if partly and content.is_loss:
            # Two edits can each stop the same connections, so that neither is needed for them.
            partly += [other for other, alone in self._single_edits if alone.has_destinations(row, aspect, footprint)]
        return partly


def _entries_around(whole: WholeRun) -> list[set[tuple[str, str, str]]]:
    sides = entries_in(change.before for change in whole.changes), entries_in(change.after for change in whole.changes)
    return [{(kind, *entry) for kind, values in side.items() for entry in values.items()} for side in sides]


def _entries_of_parts(row: Row, content: RowContent) -> list[_Cause]:
    comparison = content.comparison
    return [(ENTRY, "", entry) for part, _from_node in content.failing for entry in explaining_entries(
        content.changes, bool(row.service), [part], comparison.rules, comparison.judge)]


def _ends(row: Row, content: RowContent) -> list[Ranges]:
    """Return the clients of a row, and its destinations with their receivers. What it is listed under comes first."""
    footprint = Footprint.of(content)
    receivers = union(outcome.address for change in content.changes for outcome in (*change.before, *change.after))
    ends = [union([footprint.destinations, receivers]), footprint.remote]
    # Rules stop connections by their destination.
    is_about_clients = only(footprint.destinations) is None and not row.place.title and STOPS.isdisjoint(row.effects)
    return ends[::-1] if is_about_clients else ends


def _services_at(addresses: Sequence[tuple[str, str]], destinations: Ranges, family: str) -> list[str]:
    """Return the Services that have one of the destinations."""
    return sorted({name for address, name in addresses
                   if family_of(address) == family and intersect(network_ranges(address), destinations)})


def _named(other: _Without, row: Row, content: RowContent, entries: Sequence[str]) -> list[_Cause]:
    """Return the options of an edit, or else those of its entries that concern a row."""
    module = other.edit.module
    if other.edit.options:
        return [(OPTION, module, name) for name in other.edit.options]
    if services := _services_at(other.edit.addresses, Footprint.of(content).destinations, row.family):
        return [(SERVICE, module, name) for name in services]
    changed = [entry for entry in other.entries if family_of(entry.partition("/")[0]) == row.family]
    ends = _ends(row, content)
    candidates = [[entry for entry in changed if entry in entries],
                  *([entry for entry in changed if intersect(network_ranges(entry), end)] for end in ends), changed]
    return [(ENTRY, module, entry) for entry in next(filter(None, candidates), ())] or [(OBJECTS, module, "")]
