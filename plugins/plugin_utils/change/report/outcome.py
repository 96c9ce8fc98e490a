# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a plan fails, and gives each host its JUnit case."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ....module_utils.finding import (
    NOT_COMPARED,
    OK,
)
from ...common.report.changes import format_changes, format_options
from ...common.report.host_ranges import compact_hosts
from ...common.report.junit import FAILURE, SKIPPED, Case, error_cases
from ...common.report.results import CHANGES
from ...common.report.traffic import PLAN, harmful_lines
from .fleet import Fleet


def plan_fails_on(fail_on: Collection[str]) -> set[str]:
    """Return what fails a plan besides errors. A list without ``changes`` is meant for audits only."""
    return {CHANGES, NOT_COMPARED}.intersection(fail_on) if CHANGES in fail_on else set()


def plan_failure_message(fleet: Fleet, fail_on: Collection[str]) -> str:
    """Return why the plan fails; empty if it does not. ``fail_on``: the result of :func:`plan_fails_on`."""
    parts = [f"{compact_hosts(fleet.failed)}: no plan, the table shows the reason"] if fleet.failed else []
    if CHANGES in fail_on and fleet.changed_hosts:
        parts.append(f"Changes on: {compact_hosts(fleet.changed_hosts)}")
    if NOT_COMPARED in fail_on and fleet.not_compared:
        parts.append(f"Not compared: {compact_hosts(fleet.not_compared)}")
    return ". ".join(parts)


def plan_cases(fleet: Fleet, fail_on: Collection[str]) -> Iterator[Case]:
    """Yield the cases of a plan. A change is what a plan is for, so it passes unless ``fail_on`` has it."""
    for group in fleet.groups:
        details = [f"{module.name}: {text}" for module in group.modules if module.changed
                   for text in (*format_options(module.option_changes), format_changes(module))]
        traffic = group.traffic(PLAN)
        details += [f"traffic {line}" for line in harmful_lines(traffic, PLAN)] if traffic else []
        for host in group.hosts:
            reasons = fleet.not_compared.get(host, [])
            if group.changed and CHANGES in fail_on:
                yield Case(host, FAILURE, CHANGES, [*details, *reasons])
            elif reasons:
                yield Case(host, FAILURE if NOT_COMPARED in fail_on else SKIPPED, NOT_COMPARED, [*reasons, *details])
            else:
                yield Case(host, "", OK, details)
    yield from error_cases(fleet.failed)
