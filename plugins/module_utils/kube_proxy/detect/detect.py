# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the values of the kube-proxy options that the user did not set.

The sources are, in this order: the running kube-proxy; if none answers, the last-applied configuration; the rules on
the node; the cluster file. A source is read only if the sources before it leave an option open.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...cluster.input import cluster_objects, node_name_of
from ...cluster.own_node import find_own_node
from ...finding import WARNING, Code, Message
from ...netfilter.kernel.programs import PROXY_PROGRAMS
from ...node_state.state import NodeState
from ...option_table import AUTO
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ..arguments import FEATURE_GATES, ProxyParams
from ..mode import WritableMode
from ..modes import DEFAULT_MODE, WRITABLE_MODES, mode_named, mode_of_rules
from ..options import IPTABLES, MODES, PRIMARY, former_addresses
from ..versions import PROXY_VERSIONS
from .cluster import NODE_OBJECT, PROXY_CONFIG, add_cluster, configured_mode, node_addresses
from .gates import with_gates
from .localhost import detect_gate
from .newer import with_newer_version
from .running import ask_proxy
from .sources import (
    DEFAULTS,
    LAST_APPLIED,
    LAYOUT,
    RULES,
    RUNNING,
    Source,
    combine,
    layout_of,
    open_options,
    source_with_version,
)

PROXY_SILENT = Code("proxy-silent", WARNING, "kube-proxy does not answer on its metrics address",
                    "Check whether kube-proxy hangs")


def detect(params: ProxyParams, context: RunContext, earlier: EarlierRuns,
           objects: Sequence[Any] | None = None) -> Detection[ProxyParams]:
    """Detect the options that have no value in the parameters. Raises ``ValueError`` and ``NetfilterError``."""
    params = replace(params, layout=layout_of(params.layout))
    warnings: list[str] = []
    own = find_own_node(node_name_of(params.node_name), params, objects, warnings)
    if own.name != node_name_of(params.node_name):
        params = replace(params, node_name=own.name)
    found = _detect(params, context, earlier, own.objects)
    if params.has_desired_state and not found.not_compared:
        knows_version = params.layout != AUTO or (found.detected or {})[LAYOUT]["source"] == NODE_OBJECT
        found = with_gates(found, context, earlier)
        inherited = found.params.with_kept(earlier.params)
        gate = detect_gate(inherited, context.node, found.objects or (), knows_version)
        found = replace(found, params=replace(inherited, localhost_gate=gate))
    explicit = [name for name in (LAYOUT, *DEFAULTS) if name not in open_options(params)]
    if FEATURE_GATES not in params.unset:
        explicit.append(FEATURE_GATES)
    return replace(
        found, table=mode_named(found.params.mode).table, explicit=explicit, is_node=own.is_node,
        warnings=[*warnings, *found.warnings],
        adopted=[name for name, one in (found.detected or {}).items() if one["source"] == RUNNING])


def _detect(params: ProxyParams, context: RunContext, earlier: EarlierRuns,
            objects: Sequence[Any] | None) -> Detection[ProxyParams]:
    node = context.node
    if params.state == "absent":
        return Detection(params)
    if params.state == "gathered":
        return Detection(replace(params, mode=mode_of_rules(node).name) if params.mode == AUTO else params)
    names = open_options(params)
    if params.saves:
        return _detect_saved(params, names, context, objects)
    if not names and params.mode != AUTO:
        return Detection(params, {}, objects=objects)
    warnings: list[str] = []
    processes, running = node.programs(PROXY_PROGRAMS), ask_proxy(node)
    if running and not params.takeover and running.mode not in ("", *_accepted_modes(params)):
        return Detection(params, {}, not_compared=_other_mode(running.mode, mode_named(params.mode).name))
    sources = _last_applied(earlier.params) if running is None else [
        source_with_version(RUNNING, {**running.options, "mode": running.mode}, running.version, warnings)]
    silent = []
    if processes and names and not sources:
        silent.append(PROXY_SILENT.message(
            f"{processes[0].name} is running on this node, but does not answer on its metrics address. Its options are "
            "detected from the rules on the node and from the cluster file"))
    is_complete = _is_complete(names, sources)
    if not is_complete:
        objects = cluster_objects(params, objects, warnings)
    if processes and not sources and mode_of_rules(node).table:
        # This node may have another mode than the ConfigMap. In iptables mode, kube-proxy deletes the table.
        sources.append(Source(RULES, {"mode": mode_of_rules(node).name}))
    mode, origin = _find_mode(params, sources, objects or (), node)
    if not is_complete:
        found = Source(RULES, *mode.read_options(context)) if params.state == "present" else Source(RULES, {})
        if not processes:
            # These rules may be our own.
            found = found.without(earlier.explicit)
        former = _former_addresses(params, sources, found, node)
        sources += _rules_and_cluster(replace(params, mode=mode.name), found, objects, warnings, former)
    detection = _combine(replace(params, mode=mode.name), names, sources, objects, [*silent, *warnings])
    detection = with_newer_version(detection, sources, node, is_managed=bool(earlier.params))
    if params.mode == AUTO and mode is not DEFAULT_MODE:
        detected = {"mode": {"value": mode.name, "source": origin}, **(detection.detected or {})}
        return replace(detection, detected=detected)
    return detection


def _accepted_modes(params: ProxyParams) -> Collection[str]:
    return WRITABLE_MODES if params.mode == AUTO else (params.mode,)


def _find_mode(params: ProxyParams, sources: Sequence[Source], objects: Sequence[Any],
               node: NodeState) -> tuple[WritableMode[Any], str]:
    """Return the mode, and the source that tells it."""
    if params.mode != AUTO:
        return WRITABLE_MODES[params.mode], ""
    configuration = Source(PROXY_CONFIG, {"mode": configured_mode(objects)})
    for source in (*sources, configuration):
        if source.options.get("mode") in MODES:
            return WRITABLE_MODES[source.options["mode"]], source.name
    return mode_of_rules(node), RULES


def _detect_saved(params: ProxyParams, names: Sequence[str], context: RunContext,
                  objects: Sequence[Any] | None) -> Detection[ProxyParams]:
    """Detect options from saved rules. Also set those that describe the node, because this machine is another one."""
    warnings: list[str] = []
    objects = cluster_objects(params, objects, warnings)
    name = params.mode
    if name == AUTO:
        mode = mode_of_rules(context.node)
        name = mode.name if mode.table else configured_mode(objects or ()) or mode.name
    mode = mode_named(name)
    advice = mode.advice_if_unsaved(context.node, node_name_of(params.node_name)) if params.mode == AUTO else ""
    if advice or name not in WRITABLE_MODES:
        reason = f"kube-proxy runs in {name} mode on this node, so there are no iptables rules to compare"
        return Detection(params, {}, not_compared=f"{reason}. {advice}" if advice else reason)
    found = Source(RULES, *mode.read_options(context))
    params = replace(params, mode=name)
    if params.node_addresses is None:
        # A Node object may lack addresses. kube-proxy accepts node ports only on addresses that the node has.
        accepting = [one for one in found.options.get("nodeport_addresses", ())
                     if one != PRIMARY and not one.endswith("/0")]
        params = replace(params, node_addresses=[*node_addresses(objects or (), node_name_of(params.node_name)),
                                                 *(address.partition("/")[0] for address in accepting)])
    if params.tcp_be_liberal is None:
        params = replace(params, tcp_be_liberal=mode.shows_tcp_be_liberal(context))
    sources = _rules_and_cluster(params, found, objects, warnings)
    return with_newer_version(_combine(params, names, sources, objects, warnings), sources, context.node)


def _former_addresses(params: ProxyParams, sources: Sequence[Source], rules: Source, node: NodeState) -> list[str]:
    """Return the former addresses of the node from which ``nodeport_addresses`` would be detected."""
    name = "nodeport_addresses"
    if name not in params.unset or _is_complete([name], sources) or params.node_addresses is not None:
        return []
    return former_addresses(rules.options.get(name, ()), node.addresses())


def _rules_and_cluster(params: ProxyParams, found: Source, objects: Sequence[Any] | None,
                       warnings: list[str], former: Sequence[str] = ()) -> list[Source]:
    name = node_name_of(params.node_name)
    implied = node_addresses(objects or (), name) if mode_named(params.mode).table else []
    rules, *of_cluster = add_cluster([found], objects or (), name, warnings, implied, former)
    if kept := [cidr.partition("/")[0] for cidr in former if cidr in rules.options["nodeport_addresses"]]:
        warnings.append(f"nodeport_addresses: the rules accept node ports on {', '.join(kept)}, which this node no "
                        "longer has. To open node ports on a new address, set nodeport_addresses")
    return [rules, *of_cluster]


def _combine(params: ProxyParams, names: Sequence[str], sources: Sequence[Source], objects: Sequence[Any] | None,
             warnings: Sequence[Message]) -> Detection[ProxyParams]:
    detected, conflicts = combine(names, sources, mode_named(params.mode).differs_by_patch)
    values = {name: one["value"] for name, one in detected.items()}
    return Detection(params.with_detected(values), detected, [*warnings, *conflicts], objects=objects)


def _is_complete(names: Sequence[str], sources: Sequence[Source]) -> bool:
    """Return whether the sources tell all options, so that no other source is needed."""
    return all(any(len(source.versions) == 1 if name == LAYOUT else name in source.options for source in sources)
               for name in names)


def _last_applied(params: Mapping[str, Any]) -> list[Source]:
    if not params:
        return []
    options = {"mode": params.get("mode", IPTABLES), **{name: params[name] for name in DEFAULTS if name in params}}
    return [Source(LAST_APPLIED, options, [one for one in PROXY_VERSIONS if one == params.get(LAYOUT)])]


def _other_mode(mode: str, wanted: str) -> str:
    """Return why nothing is compared. ``wanted``: the mode that the run would write."""
    return (f"kube-proxy runs in {mode} mode on this node, so there are no {wanted} rules to compare. To replace it by "
            f"{wanted} rules, stop it first, or set takeover: true")
