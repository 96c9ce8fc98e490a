# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a run in which a null or an empty text would remove an entry or lift a restriction.

The desired state is computed twice: as the task says, and with the values that the last run had in place of the blanks.
So only the effect of the blanks is judged, whatever else changes in the inventory or in the cluster. A limit
is judged by its value, because it also applies to the objects of later runs. It is lost even if the same value is
detected in its place, because the source of that value can change.

Each run that may write records its options in ``/run``. Without that record, as after a reboot or an upgrade, the
last-applied configuration and the other records tell the values.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..blanks import Blank, is_blank, leaves, lost_items, put_back, read_blanks
from ..messages import first_names, one_line, short_repr
from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.dataplane import RunPlan
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.differences import MISSING
from ..reconcile.origin import Origin
from ..reconcile.run import desired_texts
from ..reconcile.states import ModuleOptions
from .entry_records import read_record
from .last_applied import Configuration
from .last_input import LastInput, inline_list, items_in, read_last_input, readable_cluster

#: How many blanks are tried alone, to name the one that has the effect. Each try computes all rules.
_MOST_TRIES = 5
_SHARED_CHAINS = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")
#: The limit that is a field of an object.
_SOURCE_RANGES = "loadBalancerSourceRanges"


class _RestoredInput(NamedTuple):
    """The input of a task with the earlier values in place of some blanks."""

    options: ModuleOptions
    #: They replace the cluster file.
    objects: Sequence[Any] | None
    #: The blanks that had an earlier value.
    lost: list[Blank]


class BlankJudge:
    """Judges the blanks of one run."""

    def __init__(self, module: ModuleDefinition[ModuleOptions], task: ModuleOptions, earlier: EarlierRuns,
                 detection: Detection[ModuleOptions], context: RunContext, followed: Sequence[Any] | None) -> None:
        """``task``: the options before the detection. ``followed``: the objects that replace its cluster file."""
        self._module, self._task, self._earlier = module, task, earlier
        self._detection, self._context, self._followed = detection, context, followed

    def judge(self, stored: Configuration) -> None:
        """Raise ``ValueError`` if a blank takes something away. ``stored``: the last-applied configuration."""
        last = self._last_input(stored)
        blanks = [blank for blank in read_blanks(self._task.blanks) if blank.name not in (last.blanks or ())
                  and not (blank.is_in_cluster and self._followed is not None)]
        if lost := [blank for group in _groups(blanks) for blank in self._put_back(group, last).lost]:
            self._judge_by_effect(lost, last)
        if self._task.state == "present":
            self._judge_by_plan([blank for blank in blanks if not last.knows(blank, self._task.INPUTS)])

    def _judge_by_effect(self, lost: Sequence[Blank], last: LastInput) -> None:
        lines = self._lines(self._detection)
        if effect := self._effect(lost, last, lines):
            for blank in lost[:_MOST_TRIES] if len(lost) > 1 else ():
                if own_effect := self._effect([blank], last, lines):
                    raise self._refusal([blank], own_effect)
            raise self._refusal(lost, effect)

    def _last_input(self, stored: Configuration) -> LastInput:
        recorded = read_last_input(self._module.name)._replace(cluster=readable_cluster(self._task, stored))
        if recorded.params:
            return recorded
        params = {**(stored.params or read_record(self._module.name).get("params") or {}),
                  **self._earlier.origins.get("given", {})}
        # These sources also have detected values. The cluster may change those, but only a blank leads to the default.
        for name, setting in (self._detection.detected or {}).items():
            if name not in self._earlier.explicit and setting["source"] is not Origin.DEFAULT:
                params[name] = None
        if self._task.cluster:
            # They do not tell whether another file is a newer export, or comes from another variable.
            params["cluster"] = None
        return recorded._replace(params=params)

    def _put_back(self, blanks: Sequence[Blank], last: LastInput) -> _RestoredInput:
        options, objects, lost = self._task, self._followed, []
        for group in _groups(blanks):
            before, blank = options, group[0]
            if blank.option == "exclusive":
                if any(getattr(options, name) is not None for name in options.INPUTS):
                    options = options.from_params({**options.to_params(), "exclusive": False}, options.check_mode)
            elif options.state != "present" or blank.option not in options.table():
                continue
            elif not blank.is_in_cluster:
                values, group = _earlier_values(options, group, last.params)
                options = options.with_detected(values)
            elif last.cluster and options.cluster:
                current, earlier = (list(items_in({"cluster": path})) for path in (options.cluster, last.cluster))
                objects, lost_in_objects = put_back(current, earlier, group)
                lost += lost_in_objects
            if options != before:
                lost += group
        return _RestoredInput(options, objects if options.cluster else None, lost)

    def _effect(self, blanks: Sequence[Blank], last: LastInput, lines: Counter[str]) -> str:
        """Return what the blanks take away; empty if nothing. ``lines``: the desired state of the task."""
        options, objects, _lost = self._put_back(blanks, last)
        try:
            context = RunContext(options, self._module.tables, self._context.node)
            earlier = self._module.detect(options, context, self._earlier, objects)
            removed = self._lines(earlier) - lines
        except (NetfilterError, ValueError) as error:
            return f"may remove rules. The run cannot compare them with those for the earlier value: {error}"
        if removed:
            return f"would remove or change rules of this node, such as: {_example(removed)}"
        for name in sorted({blank.option for blank in blanks}.intersection(options.LIMITS)):
            if effect := self._effect_on_limit(name, getattr(earlier.params, name)):
                return effect
        if any(_SOURCE_RANGES in blank.path for blank in blanks) and (
                ranges := _source_ranges(options, objects) - _source_ranges(self._task, self._followed)):
            return f"would lift a restriction of a Service, which had {_example(ranges)}"
        return ""

    def _effect_on_limit(self, name: str, limit: Any) -> str:
        """Return what a blank does to one of the ``LIMITS``; empty if nothing. ``limit``: its earlier value."""
        values = dict(leaves(limit))
        if values != dict(leaves(getattr(self._detection.params, name))):
            return f"would lift a restriction of this node, which was {short_repr(limit)}"
        was_set = name in self._task.unset and name in self._earlier.explicit
        # Before the detection, the task has the default. An empty limit restricts no more than that.
        if was_set and values and limit != getattr(self._task, name):
            return ("would leave a restriction of this node to the detection, which can lift it later. It was set to "
                    f"{short_repr(limit)}")
        return ""

    def _lines(self, detection: Detection[ModuleOptions]) -> Counter[str]:
        """Return the lines of a desired state."""
        if detection.params.state != "present":
            return Counter()
        rendered = desired_texts(self._module, detection.params, detection.objects, self._context.node,
                                 self._context.families())
        return Counter(line.strip() for _path, text in leaves(rendered) for line in str(text).splitlines())

    def _judge_by_plan(self, blanks: Sequence[Blank]) -> None:
        """Judge blanks on a node that does not know the input from which its rules were made."""
        task, detection = self._task, self._detection
        in_entries = [blank for blank in blanks if blank.is_nested or blank.is_part]
        limits = [blank for blank in blanks if blank.option in task.LIMITS and blank.option not in task.unset]
        if not (in_entries or limits):
            return
        context = RunContext(self._context.options, self._module.tables, self._context.node)
        plan = self._module.build(detection.params, detection.objects, context).plan(context)
        plans = [plan, context.companion.plan(context)] if context.companion else [plan]
        if not any(plans):
            return
        if in_entries and any(map(self._takes_entries_away, plans)):
            raise self._refusal(in_entries, "may be why this run removes or changes rules. The node has no record of "
                                "the earlier value")
        if self._earlier.origins:
            self._context.warnings += [f"{blank.describe()}, so it restricts nothing. The node has no record of the "
                                       "earlier value. If that is intended, remove it" for blank in limits]

    def _takes_entries_away(self, plan: RunPlan) -> bool:
        """Return whether rules of entries change. The first run on a node also changes chains that others share."""
        if self._module.has_services:
            kinds = plan.differences().kinds
            return any("/" in name for kind in kinds.keys() - {MISSING} for name in kinds[kind].names)
        return any(set(section.before) - set(section.after) for entry in plan.diff() for section in entry.sections
                   if not section.name.endswith(_SHARED_CHAINS))

    def _refusal(self, blanks: Sequence[Blank], effect: str) -> ValueError:
        blank, advice = blanks[0], "Give it a value. If the change is intended, remove it instead"
        is_list = self._task.table()[blank.option].spec["type"] == "list" and not blank.is_nested
        if blank.option == "exclusive":
            advice = "Write true or false"
        elif is_list and blank.option != "cluster" and (blank.is_part or blank.option in self._task.INPUTS):
            advice = "Give it its entries, or write [] for none"
        others = f" (also {first_names([other.name for other in blanks[1:]])})" if blanks[1:] else ""
        return ValueError(f"{blank.describe()}{others}. That {effect}. Nothing was written. {advice}")


def _groups(blanks: Sequence[Blank]) -> list[list[Blank]]:
    """Return the blanks that are put back together: all those inside one option. Each other blank is alone."""
    groups = defaultdict(list)
    for blank in blanks:
        groups[(blank.option, blank.is_in_cluster) if blank.is_nested else blank.name].append(blank)
    return list(groups.values())


def _earlier_values(options: ModuleOptions, group: list[Blank],
                    params: Mapping[str, Any]) -> tuple[dict[str, Any], list[Blank]]:
    """Return the options that change if a group of blanks gets its earlier values, and the blanks that have one."""
    blank, inputs = group[0], options.INPUTS
    option = blank.option
    value = options.to_params()[option]
    earlier: Any = params.get(option)
    if option in inputs and option != "cluster" and earlier is None and (blank.is_nested or option not in params):
        # The node may know the entries of objects only as the items of the first inline list.
        option, value = inline_list(inputs), None
        earlier = params.get(option)
    if is_blank(earlier):
        return {}, []
    if value is None and option in inputs:
        return _with_earlier_input(options, option, params), group
    if option == "cluster" and value != earlier:
        return {"cluster": earlier, "cluster_sha256": None}, group
    if blank.is_part and value is not None:
        return {option: [*value, *lost_items(value, earlier)]}, group
    value, lost = put_back(value, earlier, group)
    return {option: value} if lost else {}, lost


def _with_earlier_input(options: ModuleOptions, option: str, params: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that change if one of the ``INPUTS`` is set again, as it is in ``params``."""
    lists = options.inline_inputs()
    if option == "cluster" and any(params.get(name) is not None for name in lists):
        # The file did not give the entries.
        return {option: params[option]}
    return {**dict.fromkeys(lists), option: params[option]}


def _source_ranges(options: ModuleOptions, objects: Sequence[Any] | None) -> Counter[str]:
    """Return the networks that the load balancers admit. ``objects`` replace the cluster file."""
    services = options.to_params() if options.has_inline_data else objects or items_in({"cluster": options.cluster})
    return Counter(text for path, text in leaves(services) if _SOURCE_RANGES in path and not is_blank(text))


def _example(lines: Counter[str]) -> str:
    """Return a line for a message, if possible one with an address."""
    return one_line(next((line for line in lines if "/" in line or line.count(".") > 2), next(iter(lines))))
