# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans several modules one after the other, without writing."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Any

from ..agent.entry_session import run_entry_session
from ..agent.followed_input import input_for_check, may_be_followed
from ..agent.last_rules import offer_last_rules
from ..agent.pod_entries import POD_MODULES, read_rules_with_pods
from ..agent.session import run_session
from ..cluster.input import with_one_file
from ..felix.address_names import shown_entries, shown_keys
from ..felix.names import TABLE as CALICO_TABLE
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..reconcile.assumed_state import PlannedState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan, RunPlan
from ..reconcile.definition import ModuleDefinition
from ..reconcile.outlook_fields import MAPPING_KEYS
from ..reconcile.run import run_plan
from ..reconcile.states import ModuleOptions
from ..reconcile.whole_run import WholeRun
from ..runs.missing_input import has_no_input
from ..state_dir import StateDir
from ..trace.compare.traffic import RulesChange
from ..trace.evaluate.rule_set import RuleSet

#: A module with its validated parameters.
ModuleRun = tuple[ModuleDefinition[ModuleOptions], dict[str, Any]]
#: A further key of these parameters: see ``RunContext.repeats_last_run``.
REPEATS_LAST_RUN = "repeats_last_run"


def begin_whole_run(runs: Sequence[ModuleRun]) -> WholeRun:
    """Read the node. If the follower writes its Services, read them together with the objects that they belong to."""
    node = PlannedState()
    for definition, params in runs:
        if definition.name in POD_MODULES:
            read_rules_with_pods(StateDir(params["state_dir"]), node)
    for definition, params in runs:
        task = definition.options.from_params(with_one_file(params), True)
        if definition.has_services and may_be_followed(task):
            input_for_check(StateDir(task.state_dir), definition.name, node, task.cluster_read_at)
    return WholeRun((PROXY_TABLE, CALICO_TABLE), node)


def plan_in_order(whole: WholeRun, runs: Sequence[ModuleRun], changing: Collection[str]) -> list[RunPlan]:
    """Give ``whole`` the rules that a write leaves, and return the plans of the modules that change some.

    ``runs``: all modules in their order. ``changing``: those that differ from the present rules. A later one can
    differ from the rules that these leave: its jump may need another place.
    """
    planned: list[RunPlan] = []
    may_differ = False
    for definition, params in runs:
        is_changing = definition.name in changing
        if not is_changing and (not may_differ or has_no_input(definition, params)):
            continue
        plans, context = plans_on(whole, definition, params)
        if plans and (is_changing or any(plans)):
            planned.append(run_plan(plans, context))
            whole.note_plans(definition.name, params, plans)
            for plan in plans:
                whole.add(plan)
            # Most runs only change endpoints, and each further module would read the cluster again.
            may_differ = not definition.has_services or any(map(_changes_base_chains, whole.changes))
    return planned


def _changes_base_chains(change: RulesChange) -> bool:
    before, after = ({(name, chain): table.chains.get(chain) for name, table in rules.iptables.items()
                      for chain in table.policies} for rules in (change.before, change.after))
    return before != after or change.before.hooks != change.after.hooks


def plans_on(whole: WholeRun, definition: ModuleDefinition[ModuleOptions],
             params: dict[str, Any]) -> tuple[Sequence[DataplanePlan], RunContext]:
    """Return the plans of a module for the result of the earlier ones, and the context of that run."""
    options = definition.options.from_params(with_one_file(params), True)
    context = RunContext(options, definition.tables, whole.node)
    context.with_traffic, context.repeats_last_run = False, REPEATS_LAST_RUN in params
    offer_last_rules(definition, options, whole.node)
    session = run_entry_session if "exclusive" in options.table() else run_session
    # A result for a state that the node does not have must not be cached. The module's own run checks the input.
    return session(replace(definition, facts=None, input_check=None), options, context).plans, context


def entries_in(families: Iterable[RuleSet]) -> dict[str, dict[str, str]]:
    """Return the value of each floating IP, pool and blocked range by kind, and the keys of mappings if any are set."""
    entries: dict[str, dict[str, str]] = {}
    for rules in families:
        for kind, values in shown_entries(rules).items():
            entries.setdefault(kind, {}).update(values)
        if keys := shown_keys(rules):
            entries.setdefault(MAPPING_KEYS, {}).update(keys)
    return entries
