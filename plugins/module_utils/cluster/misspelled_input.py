# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a task in which a misspelling would remove or redirect a rule of the node.

The run is planned twice: as the task says, and with the misspellings corrected. What only the first plan takes away is
lost to a misspelling. So the task may remove anything else, and a misspelling in a new object stays a warning.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import product
from typing import Any, NamedTuple

from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.definition import LastParams, PlanCheck, Task
from ..reconcile.owner import owner_of
from ..reconcile.states import ModuleOptions
from .corrections import Correction, corrected_objects, corrections_in, find_corrections
from .fields import flatten_lists
from .input import node_name_of
from .misspellings import differ_by_one

#: The options that can have objects, and the kind that these may omit.
_OBJECT_OPTIONS = {"services": "Service", "endpoint_slices": "EndpointSlice", "pools": "", "hosts": "", "objects": "",
                   "bgp_configuration": ""}
#: How many objects are corrected alone, to name the one that has the effect. Each try plans the whole run.
_MOST_TRIES = 5
#: Finds addresses with their ports, as in ``10.0.0.1:80``, ``[fd00::1]:80`` and ``fd00::1 . 80``.
_addresses = re.compile(r"(\d+(?:\.\d+){3}|[0-9a-f]{0,4}(?::[0-9a-f]{0,4}){2,7})(?:(?:\]?:| \. )(\d+)\b)?").findall


class _Edits(NamedTuple):
    """What the plans of a run take away and add."""

    #: Lines, and the addresses that leave a chain or set. These also show the loss of a rule that both plans rewrite.
    removed: Counter[str]
    added: Counter[str]
    #: The addresses, with their ports, that no new line has in any place.
    vanished: set[tuple[str, str]]


def misspelling_check(params: ModuleOptions, objects: Sequence[Any] | None, context: RunContext,
                      _last_params: LastParams) -> PlanCheck | None:
    """Return the check for the plans of a task; None if it needs none. See ``ModuleDefinition.input_check``."""
    task = context.task
    if task is None or task.options.state != "present" or task.options.allow_empty:
        return None
    # Another node may have that pod. If none has, the verdict of a role has the loss.
    if context.misspelled_name and not context.is_step:
        raise _refusal([context.misspelled_name], "would remove its rule")
    inline = list(_inline_objects(task.options))
    of_task = find_corrections([item for _option, item in inline], node_name_of(params.node_name))
    corrections = [*of_task, *corrections_in(objects or ())]
    return _SpellingJudge(task, inline, objects, corrections, context) if corrections else None


def _inline_objects(options: ModuleOptions) -> Iterator[tuple[str, Any]]:
    """Yield each item of the options that can have objects, with its option."""
    for option, kind in _OBJECT_OPTIONS.items():
        value = getattr(options, option, None) or []
        for raw in value if isinstance(value, list) else [value]:
            if not isinstance(raw, dict):
                yield option, raw
            elif kind:
                yield option, {"kind": kind, **raw}
            else:
                yield from ((option, item) for _place, item in flatten_lists(option, [raw]))


@dataclass(frozen=True)
class _SpellingJudge:
    """The check of one task. ``objects``: those of its cluster file."""

    task: Task
    inline: Sequence[tuple[str, Any]]
    objects: Sequence[Any] | None
    corrections: Sequence[Correction]
    context: RunContext

    def __call__(self, plans: Sequence[DataplanePlan]) -> None:
        """Raise ``NetfilterError`` if the plans lose something to a misspelling."""
        if not any(plans):
            return
        # The diffs of the run's own plans can be shortened.
        written = self._edits(())
        if written is None or not written.removed:
            return
        for correction in self.corrections:
            for (invalid, text), (address, _port) in product(correction.addresses.items(), sorted(written.vanished)):
                if differ_by_one(invalid.lower(), address):
                    raise _refusal([text], f"would remove the rules for {address}")
        if corrections := [correction for correction in self.corrections if correction.texts]:
            self._judge(corrections, written, any(plans[1:]))

    def _judge(self, corrections: Sequence[Correction], written: _Edits, changes_dataplane: bool) -> None:
        effect = self._effect(corrections, written, changes_dataplane)
        if not effect:
            return
        for correction in corrections[:_MOST_TRIES] if corrections[1:] else ():
            if own_effect := self._effect([correction], written, changes_dataplane):
                raise _refusal(correction.texts, own_effect)
        raise _refusal([text for correction in corrections for text in correction.texts], effect)

    def _effect(self, corrections: Sequence[Correction], written: _Edits, changes_dataplane: bool) -> str:
        """Return what is lost without these corrections; empty if nothing."""
        try:
            meant = self._edits(corrections) or written
        except (NetfilterError, ValueError) as error:
            return f"may be why this run removes rules. With the correction, the input is invalid: {error}"
        lost = written.removed - meant.removed
        # Beside an intended removal, the correction may only give the endpoints of that Service to another one.
        lost.update(() if meant.vanished else map(_rules_for, sorted(written.vanished)))
        if lost:
            example = next((line for line in lost if _addresses(line)), next(iter(lost)))
            return f"would remove or redirect rules of this node, such as: {one_line(example)}"
        if changes_dataplane and meant.added - written.added:
            return "changes rules that this run moves to the other dataplane, so some may be lost"
        return ""

    def _edits(self, corrections: Sequence[Correction]) -> _Edits | None:
        """Plan the run with some corrections. Return None if another program has the rules."""
        module, node = self.task.module, self.context.node
        options = replace(self.task.options, diff_limit=0, **self._inline_options(corrections))
        in_file = [correction for correction in corrections if isinstance(correction.place, str)]
        objects = None if self.objects is None else corrected_objects(self.objects, in_file)
        # A context of its own keeps the warnings out of the run's result.
        context = RunContext(options, module.tables, node)
        detection = module.detect(options, context, self.task.earlier, objects)
        context = context.with_options(detection.run_options)
        dataplane = module.build(detection.params, detection.objects or objects, context)
        if owner_of(dataplane.other_programs, options.takeover).is_program:
            return None
        removals = [] if dataplane.replaces is None else [dataplane.replaces.removal(context)]
        return _edits_of([dataplane.plan(context), *removals])

    def _inline_options(self, corrections: Sequence[Correction]) -> Mapping[str, Any]:
        meant = {correction.place: correction.meant for correction in corrections}
        options: dict[str, list[Any]] = {}
        for index, (option, item) in enumerate(self.inline):
            options.setdefault(option, []).extend(meant.get(index, [item]))
        return {option: options[option] for index, (option, _item) in enumerate(self.inline) if index in meant}


def _edits_of(plans: Sequence[DataplanePlan]) -> _Edits:
    removed: Counter[str] = Counter()
    added: Counter[str] = Counter()
    leaving: set[tuple[str, str, tuple[str, str]]] = set()
    coming: set[tuple[str, str, tuple[str, str]]] = set()
    for entry in (entry for plan in plans for entry in plan.diff()):
        for section in entry.sections:
            before, after = Counter(section.before), Counter(section.after)
            for lines, total, placed in ((before - after, removed, leaving), (after - before, added, coming)):
                total.update(lines)
                placed.update((entry.header, _place(line), pair) for line in lines for pair in _addresses(line))
    removed.update(f"{_rules_for(pair)} in {header}, {place}" for header, place, pair in sorted(leaving - coming))
    return _Edits(removed, added, {pair for *_where, pair in leaving} - {pair for *_where, pair in coming})


def _place(line: str) -> str:
    """Return the chain or set of a line, which begins like ``-A KUBE-SERVICES`` or ``map service-ips:``."""
    return "".join(line.split()[1:2]).removesuffix(":")


def _rules_for(pair: tuple[str, str]) -> str:
    address, port = pair
    return f"those for {address}{port and ' port '}{port}"


def _refusal(texts: Sequence[str], effect: str) -> NetfilterError:
    more = f" ({len(texts) - _MOST_TRIES} more are not shown.)" if len(texts) > _MOST_TRIES else ""
    return NetfilterError(f"{' '.join(texts[:_MOST_TRIES])}{more} That {effect}. Nothing was written. Correct the "
                          "input. To write it as it is, set allow_empty: true")
