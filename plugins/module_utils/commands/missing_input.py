# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides about a step of a role whose Calico module has neither a list nor a cluster file.

The role leaves it out if the node has none of its entries. Otherwise, and for a null, a variable may have been lost.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..blanks import read_blanks
from ..cluster.input import with_one_file
from ..felix import names
from ..felix.detect.rules_on_node import iptables_chains, nftables_tables
from ..netfilter.nftables.own_table import PREFIXES, part_of
from ..option_table import is_set
from ..reconcile.context import RunContext
from ..reconcile.dataplane import PlanSummary
from ..reconcile.definition import ModuleDefinition
from ..reconcile.result import RunResult
from ..reconcile.states import ModuleOptions
from ..state_dir import StateDir
from .module_exit import outcome_of
from .run_module import check_input

#: The chain of each module that is empty unless the node has entries.
_ENTRY_CHAINS = {"calico_masq": names.NAT_OUTGOING, "floating_ip": names.FIP_DNAT,
                 "service_loop_block": names.CIDR_BLOCK}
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


def _leave_out(definition: _Definition, params: dict[str, Any]) -> dict[str, Any]:
    task = definition.options.from_params(with_one_file(params), True)
    has_null = any(blank.option in task.INPUTS for blank in read_blanks(task.blanks))
    if has_null or _has_stored_entries(definition.name, task) or _has_rules(definition, task):
        check_input(task)
    return {**RunResult(PlanSummary(), timings={}).to_json([]), "skip_reason": "the module has neither input nor rules"}


def _has_stored_entries(module: str, task: ModuleOptions) -> bool:
    """Return whether the node may get entries back after a flush. Without a list, they come from the stored export."""
    stored = last_configuration(StateDir(task.state_dir), module, task.guard is not None).params
    if stored is None:
        return False
    lists = [stored[name] for name in task.inline_inputs() if stored.get(name) is not None]
    return not lists or any(lists)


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
