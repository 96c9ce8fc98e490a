# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Computes the rules of a module's last run again. To restore them takes no port from a process of the node."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any

from ..cluster.lenient import mappings_among
from ..cluster.node_addresses import added_addresses
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import EGRESS_MODULE
from ..netfilter.rules.addresses import parse_address
from ..node_state.check_mode import CheckModeState
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.definition import ModuleDefinition
from ..reconcile.detection import detect_options
from ..reconcile.result import LEFT_OUT, RunResult
from ..reconcile.run import run, run_plan
from ..reconcile.states import ModuleOptions
from ..state_dir import StateDir
from ..trace.evaluate.rule_set import RuleSet
from .earlier_runs import last_configuration, read_earlier_runs
from .last_applied import Configuration
from .last_input import other_readable_params, recorded_params

if TYPE_CHECKING:
    from ..node_state.last_run import LastRun

#: Only these modules translate or reject what goes to the node's own addresses.
_TAKING_PORTS = ("kube_nat_chains", "floating_ip")


def offer_last_rules(definition: ModuleDefinition[ModuleOptions], task: ModuleOptions, node: NodeState,
                     is_step: bool = True) -> None:
    """Let the comparisons on a node ask for these rules if a process would lose a port, and for the egress entries."""
    last_run: LastRun[RuleSet] = _StoredRun(definition, task, node)
    node.last_runs[definition.name] = last_run
    if definition.name == EGRESS_MODULE and is_step:
        node.facts[LEFT_OUT] = {}


class _StoredRun:
    """Implements :class:`LastRun` with the state directory of the present task."""

    def __init__(self, definition: ModuleDefinition[ModuleOptions], task: ModuleOptions, node: NodeState) -> None:
        self._definition, self._task, self._node = definition, task, node
        self._takes_ports = definition.name in _TAKING_PORTS and node.is_live

    def rules(self) -> list[RuleSet]:
        return self._rules

    def added_addresses(self) -> Mapping[str, bool]:
        return self._added

    def egress_entries(self) -> Mapping[str, str]:
        return self._egress

    @cached_property
    def _rules(self) -> list[RuleSet]:
        return _last_rules(self._definition, self._task) if self._takes_ports else []

    @cached_property
    def _added(self) -> Mapping[str, bool]:
        return _added_addresses(self._definition.name, self._task, self._node) if self._takes_ports else {}

    @cached_property
    def _egress(self) -> Mapping[str, str]:
        return _last_egress_entries(self._task, self._node)


def last_params(module: str, state_dir: str) -> Mapping[str, Any]:
    """Return the options of the last run; none if they are unknown. Raises ``NetfilterError``."""
    return recorded_params(module) or last_configuration(StateDir(state_dir), module).params or {}


def _last_egress_entries(task: ModuleOptions, node: NodeState) -> Mapping[str, str]:
    """Return the address of each entry of the last run, in their order; none if they are unknown."""
    from ..egress.entries import addresses_by_name, read_entries

    with suppress(NetfilterError, ValueError):
        entries = read_entries(last_params(EGRESS_MODULE, task.state_dir).get("entries") or (), [])
        return addresses_by_name(entries, task.families or node.families())
    return {}


def _added_addresses(module: str, task: ModuleOptions, node: NodeState) -> dict[str, bool]:
    """Return the addresses that were added to the node, each with whether the last run had a mapping for it."""
    added = dict.fromkeys(added_addresses(node.read(NETWORK).links), False)
    with suppress(NetfilterError, ValueError, KeyError, OSError):
        params = added and (recorded_params(module) or last_configuration(StateDir(task.state_dir), module).params)
        externals = {parse_address(str(mapping["external"]).partition("/")[0]).text
                     for mapping in mappings_among((params or {}).get("mappings"))}
        return {address: address in externals for address in added}
    return added


def _last_rules(definition: ModuleDefinition[ModuleOptions], task: ModuleOptions) -> list[RuleSet]:
    """Return all rules of each family that the last run would change now; none if its input is unknown."""
    state_dir = StateDir(task.state_dir)
    with suppress(NetfilterError, ValueError, KeyError, OSError):
        stored = last_configuration(state_dir, definition.name)
        if params := other_readable_params(replace(task, cluster=None), stored):
            result, context = check_again(definition, {**params, "lock_timeout": task.lock_timeout}, state_dir)
            return [change.after for change in run_plan(result.plans, context).rules_changes()]
    return []


def check_again(definition: ModuleDefinition[ModuleOptions], params: Mapping[str, Any],
                state_dir: StateDir) -> tuple[RunResult, RunContext]:
    """Run a module in check mode with the options that a run has recorded. Raises what the module raises."""
    last = Configuration(definition.name, dict(params)).options_for_rerun(definition.options)
    last = replace(last, check_mode=True, state_dir=state_dir.path)
    context = RunContext(last, definition.tables, CheckModeState(last.lock_timeout))
    context.with_traffic = False
    found = detect_options(definition, last, context, read_earlier_runs(state_dir, definition.name))
    context = context.with_options(found.run_options)
    return run(context, partial(definition.build, found.params, found.objects, context)), context
