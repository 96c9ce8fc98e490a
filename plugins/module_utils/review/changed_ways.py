# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds the rows about the ways in to the results of a look, if its plans can change one."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, cast

from ..harms.harm import HARMS
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import FLOATING_IP_MODULE, INGRESS_MODULE
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.owner import SERVICE_MODULE
from ..runs.module_run import OpenResult, validated_run
from ..runs.steps import StepsRun

if TYPE_CHECKING:
    from ..reconcile.own_table.dataplane import OwnTablePlan


def add_changed_ways(run: StepsRun) -> None:
    """Give the rows and their harms to the result of ``ingress_filter``, or else to that of the first other module."""
    checked = {name: result for name, result in run.open_results.items() if not run.has_failed(name)}
    ports = _changed_ports(run, checked) if checked else {}
    names = [name for name in (INGRESS_MODULE, *ports) if name in checked]
    if not names:
        return
    from ..detectors.way_review import WayReview, unknown_ways

    options = {step["module"]: run.options_of(step) for step in run.steps}
    of_filter = cast("OwnTablePlan", checked[INGRESS_MODULE].result.plans[0]) if INGRESS_MODULE in checked else None
    try:
        fields = WayReview(checked[names[0]].context, of_filter, _plans(run, list(ports), options),
                           _joined(ports.values()), options.get(FLOATING_IP_MODULE, {}).get("mappings")).fields()
    except (NetfilterError, ValueError) as error:
        fields = unknown_ways(error, of_filter is not None)
    result = run.results[names[0]]
    if harms := [*result.get(HARMS, ()), *fields.get(HARMS, ())]:
        fields[HARMS] = harms
    result.update(fields)


def _changed_ports(run: StepsRun, checked: Mapping[str, OpenResult]) -> dict[str, dict[str, set[int]]]:
    """Return the result of ``changed_ports`` for each module that can change a way in."""
    # A run without changes loads no code that compares traffic.
    from ..detectors.frontends import changed_ports

    return {name: changed for name in (SERVICE_MODULE, FLOATING_IP_MODULE)
            if name in checked and not checked[name].context.options.saves
            and (traffic := run.results[name].get("traffic"))
            and (changed := changed_ports(name, traffic, checked[name].result.plans))}


def _joined(by_module: Iterable[Mapping[str, set[int]]]) -> dict[str, set[int]]:
    joined: dict[str, set[int]] = {}
    for family, ports in (pair for own in by_module for pair in own.items()):
        joined.setdefault(family, set()).update(ports)
    return joined


def _plans(run: StepsRun, modules: Sequence[str], options: Mapping[str, Mapping[str, Any]]) -> list[DataplanePlan]:
    """Return the plans of these modules. Both can write one table, so the second plans on the result of the first."""
    plans = list(run.open_results[modules[0]].result.plans) if modules else []
    if modules[1:]:
        from .joint_plans import begin_whole_run, plans_on

        second = validated_run(modules[1], options[modules[1]])
        whole = begin_whole_run([second])
        for plan in plans:
            whole.add(plan)
        plans += plans_on(whole, *second)[0]
    return plans
