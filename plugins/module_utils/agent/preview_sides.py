# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Detects the options with which a module renders the objects without and with the manifests of a preview."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from ..cluster.unread import with_checked_kinds
from ..felix.crashes import CrashInput, nested_pools, wildcard_filters
from ..felix.detect.nftables_mode import configured_mode
from ..felix.detect.sources import configuration_of
from ..felix.options import CalicoOptions
from ..finding import Message
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.detect.ipvs import detect_ipvs
from ..kube_proxy.detect.restart import after_restart
from ..kube_proxy.modes import WRITABLE_MODES
from ..kube_proxy.options import IPTABLES, IPVS
from ..kube_proxy.other_proxies import replacing_proxies
from ..netfilter.kernel.programs import FELIX_PROGRAMS, PROXY_PROGRAMS, describe
from ..node_state.state import NodeState
from ..node_state.without_rules import state_without_rules
from ..reconcile.backends import PROXY_CHAINS, audit_context
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition, earlier_runs_on
from ..reconcile.detection import detect_options
from ..reconcile.states import ModuleOptions

Module = ModuleDefinition[ModuleOptions]
RULES_NOT_SHOWN = ("kube-proxy uses IPVS mode, so its rules are not shown. The effects on Services are those that "
                   "iptables mode would have")


class PreviewObjects(NamedTuple):
    """The objects of the cluster without and with the manifests."""

    before: Sequence[Any]
    after: Sequence[Any]


class Sides(NamedTuple):
    """The parameters of one module for both sets of objects."""

    before: Detection[Any]
    after: Any
    option_changes: Sequence[Mapping[str, Any]] = ()
    warnings: Sequence[Message] = ()
    #: For IPVS mode: the node on which iptables mode stands in for it. Rules on that node are not shown.
    substitute: NodeState | None = None


def context_of(module: Module, params: ModuleOptions, node: NodeState) -> RunContext:
    """Return the context of a plan. Like an audit, a preview accepts a node that has chains in both backends."""
    context = audit_context(params, module.tables, node, PROXY_CHAINS if module.has_services else ("cali-",))
    context.has_proposed_pods = True
    return context


def proxy_sides(module: Module, params: ProxyParams, node: NodeState, objects: PreviewObjects) -> Sides:
    """Return the options of kube-proxy on the node, and those after a restart. Raises what ``detect`` raises."""
    params, substitute = replace(params, node_name=params.node_name or node.hostname()), None
    context, earlier = context_of(module, params, node), earlier_runs_on(module.name, node)
    if ipvs := detect_ipvs(params, context, earlier, objects.before):
        # No mode of IPVS has node ports on loopback addresses.
        params = replace(ipvs.params.with_detected({"localhost_nodeports": False}), mode=IPTABLES, saves=None)
        substitute = _substitute(params, node)
        context, earlier = context_of(module, params, substitute), EarlierRuns()
    before: Detection[Any] = with_checked_kinds(
        module, detect_options(module, params, context, earlier, objects.before), context)
    if before.not_compared:
        return Sides(before, params)
    current = replace(before.params, mode=IPVS) if ipvs else before.params
    after, names = after_restart(current, objects.before, objects.after)
    changes = _option_changes(current, after, names)
    # A kube-proxy that starts in another mode removes the rules of the old one.
    after = replace(after, allow_empty=True, takeover=after.mode != current.mode)
    if after.mode not in WRITABLE_MODES:
        after = replace(after, mode=IPTABLES, localhost_nodeports=False)
        substitute = substitute or _substitute(before.params, node)
    if substitute:
        before, after = replace(before, params=replace(before.params, saves=None)), replace(after, saves=None)
    return Sides(before, after, changes, [RULES_NOT_SHOWN] if substitute else [*before.warnings, *_replaced(node)],
                 substitute)


def calico_sides(module: Module, params: CalicoOptions, node: NodeState, objects: PreviewObjects,
                 proxy_modes: Sequence[str | None]) -> Sides:
    """Return the options of Felix for both sets of objects. ``proxy_modes``: the mode of kube-proxy for each."""
    old, new = (replace(params, kube_proxy_mode=mode) for mode in proxy_modes)
    context, earlier = context_of(module, old, node), earlier_runs_on(module.name, node)
    before: Detection[Any] = with_checked_kinds(
        module, detect_options(module, old, context, earlier, objects.before), context)
    if before.not_compared:
        return Sides(before, params)
    # An option that an object has set must not be inherited from the rules when that setting is removed.
    earlier = EarlierRuns({name: value for name, value in earlier.params.items() if name not in before.explicit},
                          earlier.explicit.union(before.explicit))
    after: Detection[Any] = with_checked_kinds(
        module, detect_options(module, new, context, earlier, objects.after), context)
    if after.not_compared:
        return Sides(replace(before, not_compared=after.not_compared), params)
    names = [*(before.detected or {}), *(after.detected or {})]
    return Sides(before, replace(after.params, allow_empty=True), _option_changes(before.params, after.params, names),
                 after.warnings)


def new_crashes(module: Module, sides: Sides, node: NodeState,
                objects: PreviewObjects) -> list[tuple[CrashInput, bool]]:
    """Return the new inputs on which Felix crashes in nftables, and whether it will use that dataplane on the node.

    Nothing is returned if the configuration excludes nftables, or if the module writes the rules in place of Felix.
    """
    if earlier_runs_on(module.name, node).params and not node.programs(FELIX_PROGRAMS):
        return []
    name = sides.after.node_name or node.hostname()
    configurations = [configuration_of(node, side, name) for side in objects]
    old, new = ([*nested_pools(side, configuration), *wildcard_filters(side, configuration)]
                for side, configuration in zip(objects, configurations))
    if not sides.after.nftables and configured_mode(configurations[1]) == "disabled":
        return []
    is_switch = sides.after.nftables and not sides.before.params.nftables
    return [(crash, sides.after.nftables) for crash in new if is_switch or crash not in old]


def _substitute(params: ProxyParams, node: NodeState) -> NodeState:
    return state_without_rules(node.hostname(), params.node_addresses or node.addresses())


def _replaced(node: NodeState) -> list[str]:
    others = [] if node.programs(PROXY_PROGRAMS) else replacing_proxies(node)
    return [f"{describe(others)}. The preview shows what kube-proxy would do"] if others else []


def _option_changes(before: ModuleOptions, after: ModuleOptions, names: Sequence[str]) -> list[dict[str, Any]]:
    return [{"name": name, "before": getattr(before, name), "after": getattr(after, name)}
            for name in dict.fromkeys(names) if getattr(before, name) != getattr(after, name)]
