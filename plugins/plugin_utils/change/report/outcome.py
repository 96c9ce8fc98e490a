# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a plan fails, and gives each host its JUnit case."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace

from ....module_utils.finding import (
    NOT_COMPARED,
    OK,
)
from ....module_utils.harms.harm import Harm, Risk
from ....module_utils.trace.compare.effects import LOSSES
from ...common.report.changes import format_changes, format_options
from ...common.report.groups import Group
from ...common.report.host_ranges import compact_hosts
from ...common.report.junit import FAILURE, SKIPPED, Case, error_cases
from ...common.report.results import CHANGES
from ...common.report.traffic import PLAN, harmful_lines
from ...common.report.values import first_of
from .entries import OF_MISSING_EFFECTS, EntryKind
from .fleet import Fleet
from .refusal import harm_texts, refusal, refusal_texts, with_advice


def plan_fails_on(fail_on: Collection[str]) -> set[str]:
    """Return what fails a plan besides errors. A list without ``changes`` is meant for audits only."""
    return {CHANGES, NOT_COMPARED}.intersection(fail_on) if CHANGES in fail_on else set()


def plan_failure_message(fleet: Fleet, fail_on: Collection[str], is_preview: bool = False, pin: str = "") -> str:
    """Return why the plan fails; empty if it does not. ``fail_on``: the result of :func:`plan_fails_on`.

    ``is_preview``: the caller names the refused effects that are no losses. ``pin``: see ``advice``.
    """
    parts = [f"{compact_hosts(fleet.failed)}: no plan, the summary shows the reason"] if fleet.failed else []
    if fleet.wrong_cluster:
        parts = [f"{compact_hosts(fleet.wrong_cluster)}: {fleet.failed[fleet.wrong_cluster[0]]}",
                 "No node may be written from this export"]
    verdict = replace(fleet.verdict, harms=_refused(fleet, is_preview))
    if verdict.refused:
        text = refusal(verdict, first_of(refusal_texts(verdict, fleet.entries), ". "))
        parts.append(text[0].upper() + text[1:])
    if CHANGES in fail_on and fleet.changed_hosts:
        parts.append(f"Changes on: {compact_hosts(fleet.changed_hosts)}")
    if NOT_COMPARED in fail_on and fleet.not_compared:
        parts.append(f"Not compared: {compact_hosts(fleet.not_compared)}")
    return with_advice(". ".join(parts), fleet.verdict, pin)


def _refused(fleet: Fleet, is_preview: bool) -> list[Harm]:
    return [harm for harm in fleet.verdict.refused if LOSSES in harm.refused_by or not is_preview]


def plan_cases(fleet: Fleet, fail_on: Collection[str], is_preview: bool = False) -> Iterator[Case]:
    """Yield the cases of a plan. A change is what a plan is for, so it passes unless ``fail_on`` has it."""
    refused = {host for harm in _refused(fleet, is_preview) for host in harm.hosts}
    lines = [*_first_lines(fleet), *_effect_lines(fleet)]
    gaps: dict[str, list[str]] = {}
    for harm in fleet.verdict.refused:
        if harm.risk != Risk.LOSS:
            for host in harm.hosts:
                gaps.setdefault(host, []).extend(harm_texts([harm]))
    for group in fleet.groups:
        details = _details(group)
        for host in group.hosts:
            reasons = fleet.not_compared.get(host, [])
            texts = [*(text for text, hosts in lines if host in hosts), *details]
            if host in refused:
                yield Case(host, FAILURE, LOSSES, [*texts, *gaps.get(host, ()), *reasons])
            else:
                yield _accepted_case(host, group.changed, texts, reasons, fail_on)
    yield from (expectation.case() for expectation in fleet.expectations)
    yield from error_cases(fleet.failed)


def _first_lines(fleet: Fleet) -> Iterator[tuple[str, set[str]]]:
    """Yield the lines about another writer of Services and about losses, each with its hosts."""
    for entry in fleet.entries:
        if entry.kind == EntryKind.WRITER:
            yield entry.text, set(entry.hosts)
        elif entry.is_loss:
            label = entry.label.replace("Loss", "LOSS")
            for text in entry.texts:
                yield f"{label}: {'. Warning: '.join([text, *entry.warnings])}", set(entry.hosts)


def _effect_lines(fleet: Fleet) -> list[tuple[str, set[str]]]:
    """Return the lines about entries without effect, and about unknown ones, each with its hosts. They fail no case."""
    return [(". Warning: ".join([entry.text, *entry.warnings]), set(entry.hosts))
            for entry in fleet.entries if entry.kind in OF_MISSING_EFFECTS and not entry.is_loss]


def _details(group: Group) -> list[str]:
    details = [f"{module.name}: {text}" for module in group.modules if module.is_edited
               for text in (*format_options(module.option_changes), format_changes(module))]
    details += map(": ".join, group.other_changes())
    traffic = group.traffic(PLAN)
    return [*details, *(f"traffic {line}" for line in harmful_lines(traffic, PLAN))] if traffic else details


def _accepted_case(host: str, is_changed: bool, details: list[str], reasons: list[str],
                   fail_on: Collection[str]) -> Case:
    """Return the case of a host without refused losses. ``reasons``: why modules were not compared."""
    if is_changed and CHANGES in fail_on:
        return Case(host, FAILURE, CHANGES, [*details, *reasons])
    if reasons:
        return Case(host, FAILURE if NOT_COMPARED in fail_on else SKIPPED, NOT_COMPARED, [*reasons, *details])
    return Case(host, "", OK, details)
