# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Accepts rules that differ only because an address has come to the node or has left it, as with keepalived."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from ..felix.module import other_agents
from ..felix.names import THIS_HOST
from ..felix.options import HostIPOptions
from ..felix.unread import set_members
from ..finding import NOTE, Code
from ..kube_proxy.arguments import ProxyParams
from ..netfilter.rules.addresses import family_of
from ..reconcile.context import RunContext
from ..reconcile.dataplane import PlanSummary
from ..reconcile.reconcile import own_traffic
from ..reconcile.result import RunResult
from ..reconcile.run import run_plan
from ..reconcile.states import ModuleOptions
from ..trace.compare.frontends import node_port_addresses

ADDRESSES_MOVED = Code(
    "addresses-moved", NOTE,
    "the node has got or lost an address, such as a virtual IP, since its rules were written. No connection depends "
    "on that", "Nothing is needed. The next write updates the rules")
#: The rules list single addresses. A longer range comes from an option or from another program.
_MOST_ADDRESSES = 1024


def without_moved_addresses(result: RunResult, params: ModuleOptions, context: RunContext,
                            compare: Callable[[ModuleOptions], RunResult]) -> RunResult:
    """Return a result without differences if the node's addresses explain all, and no connection changes.

    ``compare`` compares the node with other parameters. Raises ``NetfilterError`` and ``ValueError``.
    """
    if not (result.summary and result.summary.changed and result.plans) or result.flow_count:
        return result
    earlier = _with_written_addresses(params, result, context)
    if earlier is None:
        return result
    traffic = result.traffic or own_traffic(run_plan(result.plans, context), context)
    if traffic["count"] or not traffic["complete"]:
        return result
    warnings = list(context.warnings)
    is_explained = not compare(earlier).changed
    context.warnings[:] = warnings
    if not is_explained:
        return result
    context.warnings.append(ADDRESSES_MOVED.message(
        "the node's addresses have changed since its rules were written, which affects no connection"))
    return RunResult(PlanSummary(notes=result.summary.notes), timings=result.timings, detected=result.detected)


def _with_written_addresses(params: ModuleOptions, result: RunResult, context: RunContext) -> ModuleOptions | None:
    """Return the parameters with the addresses that the rules list; None unless these can be earlier ones."""
    if isinstance(params, HostIPOptions) and params.addresses is None:
        return _with_set_members(params, context)
    if isinstance(params, ProxyParams) and params.node_addresses is None:
        return _with_node_port_addresses(params, result, context)
    return None


def _with_set_members(params: HostIPOptions, context: RunContext) -> HostIPOptions | None:
    # Felix follows the addresses at once.
    if other_agents(context.node, manages_table=params.nftables):
        return None
    members = set_members(params, context, THIS_HOST)
    local = {route.address.partition("/")[0] for route in context.node.local_routes()
             if params.is_host_interface(route.interface)}
    # A set without any address of the node was flushed.
    if {*map(family_of, local - members)}.intersection(context.families()) - {*map(family_of, local & members)}:
        return None
    if not all(map(family_of, members)):
        return None
    return replace(params, addresses=[{"address": address, "interface": ""} for address in sorted(members)])


def _with_node_port_addresses(params: ProxyParams, result: RunResult, context: RunContext) -> ProxyParams | None:
    changes = list(result.plans[0].rules_changes())
    if all(node_port_addresses(change.before) == node_port_addresses(change.after) for change in changes):
        return None
    families = {change.before.family for change in changes}
    addresses = [address for address in context.node.addresses() if family_of(address) not in families]
    for change in changes:
        listed = node_port_addresses(change.before)
        for start, end in zip(listed[::2], listed[1::2]):
            if end - start > _MOST_ADDRESSES:
                return None
            addresses += map(change.before.address_text, range(start, end))
    return replace(params, node_addresses=addresses)
