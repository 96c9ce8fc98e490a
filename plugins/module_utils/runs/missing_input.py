# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides about the modules of a role that have no input.

With ``node_calico_nat: true``, a Calico module without a list and a cluster file is left out if the node has none of
its entries. Otherwise, and for a null, a variable may have been lost, which is an error. Without a switch, such a
module has no step. The run then stops if the node has stored entries of it, because their variable was deleted.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..agent.last_applied import has_configuration
from ..blanks import read_blanks
from ..cluster.input import with_one_file
from ..felix import names
from ..felix.detect.rules_on_node import iptables_chains, nftables_tables
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import OWN_LISTS, PREFIXES, part_of
from ..option_table import is_set
from ..reconcile.context import RunContext
from ..reconcile.dataplane import PlanSummary
from ..reconcile.definition import ModuleDefinition
from ..reconcile.owner import SERVICE_MODULE, is_followed_node
from ..reconcile.result import RunResult
from ..reconcile.states import ModuleOptions
from ..state_dir import StateDir
from .module_exit import outcome_of
from .module_run import check_input
from .rule_modules import definition_of

#: The chain of each module that is empty unless the node has entries.
_ENTRY_CHAINS = {"calico_masq": names.NAT_OUTGOING, "floating_ip": names.FIP_DNAT,
                 "service_loop_block": names.CIDR_BLOCK}
#: The variable with the entries of each module.
_LISTS = {"calico_masq": "calico_nat_masq_pools", "floating_ip": "calico_nat_floating_ip_mappings",
          "service_loop_block": "calico_nat_service_loop_block_cidrs", **OWN_LISTS}
_Definition = ModuleDefinition[ModuleOptions]


def has_no_input(definition: _Definition, options: Mapping[str, Any]) -> bool:
    """Return whether the options of a step are to give entries, and have none of the module's inputs."""
    if definition.name not in _ENTRY_CHAINS or (options.get("state") or "present") != "present":
        return False
    return not any(is_set(name, options.get(name)) for name in definition.options.INPUTS)


def result_without_input(definition: _Definition, params: dict[str, Any]) -> dict[str, Any]:
    """Return the result of a module that is left out, or its error. ``params``: the validated parameters."""
    result, has_failed = outcome_of(partial(_leave_out, definition, params), params)
    return {**result, "failed": True} if has_failed else result


def check_unmanaged(modules: Sequence[str], path: str, is_removal: bool) -> list[str]:
    """Return the warnings about these modules without a step. ``path``: ``state_dir``.

    Raises ``NetfilterError`` if the node keeps entries of one, unless the run only removes other rules.
    """
    state_dir = StateDir(path)
    stored = [module for module in modules if has_configuration(state_dir, module)]
    lists = [f"{_LISTS[module]}: []" for module in stored if module in _LISTS and _keeps_entries(module, state_dir)]
    warnings = []
    if lists:
        text = ("this node keeps entries of an earlier run for which this run has no variable. To remove them, set "
                f"{' and '.join(lists)}")
        if not is_removal:
            raise NetfilterError(f"{text}. To keep them, set their list again. Nothing was written")
        warnings.append(text)
    if SERVICE_MODULE in stored and not is_followed_node(state_dir):
        warnings.append("this node keeps the Services of an earlier run, but this run has no cluster, so it does not "
                        "update their endpoints. Set node_cluster")
    return warnings


def _keeps_entries(module: str, state_dir: StateDir) -> bool:
    """Only the rules show whether a stored export has any."""
    stored, definition = last_configuration(state_dir, module), definition_of(module)
    if lists := _stored_lists(module, stored.params or {}):
        return any(lists)
    return module in _ENTRY_CHAINS and _has_rules(definition, stored.options_for_rerun(definition.options))


def _leave_out(definition: _Definition, params: dict[str, Any]) -> dict[str, Any]:
    task = definition.options.from_params(with_one_file(params), True)
    has_null = any(blank.option in task.INPUTS for blank in read_blanks(task.blanks))
    is_stored = _has_stored_entries(definition.name, StateDir(task.state_dir), task.guard is not None)
    if has_null or is_stored or _has_rules(definition, task):
        check_input(task)
    return {**RunResult(PlanSummary(), timings={}).to_json([]), "skip_reason": "the module has neither input nor rules"}


def _has_stored_entries(module: str, state_dir: StateDir, is_guarded: bool) -> bool:
    """Return whether the node may get entries back after a flush. Without a list, they come from the stored export."""
    stored = last_configuration(state_dir, module, is_guarded).params
    if stored is None:
        return False
    lists = _stored_lists(module, stored)
    return not lists or any(lists)


def _stored_lists(module: str, stored: Mapping[str, Any]) -> list[Any]:
    return [stored[name] for name in definition_of(module).options.inline_inputs() if stored.get(name) is not None]


def _has_rules(definition: _Definition, task: ModuleOptions) -> bool:
    """Return whether one of the dataplanes has a rule for an entry."""
    context, chain = RunContext(task, definition.tables), _ENTRY_CHAINS[definition.name]
    [table] = definition.tables
    if definition.name in PREFIXES and any(part_of(context.node.own_table(family), definition.name)
                                           for family in context.families()):
        return True
    if any(chains.get(chain) for chains in iptables_chains(context, table)):
        return True
    name = names.nft_chain(table, chain)
    return any(name in content.chains and content.chains[name].rules
               for content in nftables_tables(context.node, context.families()))
