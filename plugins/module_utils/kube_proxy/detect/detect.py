# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the values of the kube-proxy options that the user did not set.

This file reads the sources: the running kube-proxy, earlier runs, the rules on the node, and the cluster file.
``decide.py`` weighs them.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ...cluster.input import cluster_objects, node_name_of, with_inline_services
from ...cluster.own_node import find_own_node
from ...finding import WARNING, Code
from ...netfilter.kernel.programs import PROXY_PROGRAMS
from ...option_table import AUTO
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from ...reconcile.owner import KEEP_PROXY
from ..arguments import FEATURE_GATES, ProxyParams
from ..mode import WritableMode, runs_beside_proxy
from ..modes import DEFAULT_MODE, WRITABLE_MODES, mode_named, mode_of_rules
from ..options import MODES, PRIMARY
from ..versions import PROXY_VERSIONS
from .cluster import ClusterClues, configured_mode, node_addresses, read_clues
from .decide import DETECT_LOCAL, Clues, Evidence
from .evidence import evidence_in, read_evidence
from .gates import has_applied_cluster, with_gates
from .localhost import detect_gate
from .newer import with_newer_version
from .node_ports import NODE_PORTS
from .offer import offer_of, offer_of_proxy
from .other_nodes import NewNode, OtherNodes
from .past_runs import Known, PastRun, past_runs
from .pod_networks import PodNetworks
from .running import RunningProxy, ask_proxy
from .sources import DEFAULTS, LAYOUT, Source, decide_layout, layout_of, open_options, source_with_version

PROXY_SILENT = Code("proxy-silent", WARNING, "kube-proxy does not answer on its metrics address",
                    "Check whether kube-proxy hangs")


def detect(params: ProxyParams, context: RunContext, earlier: EarlierRuns,
           objects: Sequence[Any] | None = None) -> Detection[ProxyParams]:
    """Detect the options that have no value in the parameters. Raises ``ValueError`` and ``NetfilterError``."""
    params = replace(params, layout=layout_of(params.layout))
    warnings: list[str] = []
    own = find_own_node(node_name_of(params.node_name), params, objects, warnings, context.node)
    if own.name != node_name_of(params.node_name):
        params = replace(params, node_name=own.name)
    found = _detect(params, context, earlier, own.objects)
    if params.has_desired_state and not found.not_compared:
        knows_version = params.layout != AUTO or (found.detected or {})[LAYOUT]["source"] is Origin.NODE_OBJECT
        found = with_gates(found, context, earlier, OtherNodes.from_json(params.other_nodes))
        inherited = found.params.with_kept(earlier.params)
        gate = detect_gate(inherited, context.node, found.objects or (), knows_version)
        found = replace(found, params=replace(inherited, localhost_gate=gate))
    explicit = [name for name in (LAYOUT, *DEFAULTS) if name not in open_options(params)]
    origins = dict(found.params.origins or {})
    if FEATURE_GATES not in params.unset:
        explicit.append(FEATURE_GATES)
    elif origins:
        origins[FEATURE_GATES] = found.params.feature_gates
        if context.offer and found.params.feature_gates:
            context.offer["values"][FEATURE_GATES] = found.params.feature_gates
    return replace(found, table=mode_named(found.params.mode).table, explicit=explicit, is_node=own.is_node,
                   warnings=[*warnings, *found.warnings], origins=origins)


def _detect(params: ProxyParams, context: RunContext, earlier: EarlierRuns,
            objects: Sequence[Any] | None) -> Detection[ProxyParams]:
    node = context.node
    if params.state == "absent":
        return Detection(params)
    if params.state == "gathered":
        return Detection(replace(params, mode=mode_of_rules(node).name) if params.mode == AUTO else params)
    if params.saves:
        return _detect_saved(params, context, objects)
    past = past_runs(earlier)
    if not open_options(params) and params.mode != AUTO:
        return _decide(params, Clues(past=past, mode=params.mode), [], objects, [])
    running = ask_proxy(node)
    if running and not params.takeover and running.mode not in ("", *_accepted_modes(params)):
        context.offer = offer_of_proxy(params, node, running)
        return Detection(params, {}, not_compared=_other_mode(running.mode, mode_named(params.mode).name))
    detection = _detect_on_node(params, context, earlier, past, objects)
    if runs_beside_proxy(params, node):
        # Such a run only compares.
        detection = replace(detection, unknown="")
    if (processes := node.programs(PROXY_PROGRAMS)) and open_options(params) and not (running or earlier.params):
        detection = replace(detection, warnings=[PROXY_SILENT.message(
            f"{processes[0].name} does not answer on its metrics address. Its options are detected from the rules on "
            "the node and from the cluster file"), *detection.warnings])
    return detection


def _detect_on_node(params: ProxyParams, context: RunContext, earlier: EarlierRuns, past: Sequence[PastRun],
                    objects: Sequence[Any] | None) -> Detection[ProxyParams]:
    """Read the sources that can matter, and decide."""
    node, running, warnings = context.node, ask_proxy(context.node), list[str]()
    versions = [source_with_version(Origin.RUNNING, running.version, warnings)] if running else []
    is_told = _is_told(params, versions)
    is_repeated = not running and _repeats_last_applied(params, earlier, past)
    if not is_told and not is_repeated:
        objects = cluster_objects(params, objects, warnings)
    reads_rules = _reads_rules(params, is_told or (is_repeated and earlier.has_applied_tables), bool(running or past))
    clues, origin = _clues_on_node(params, context, past, objects or (), reads_rules)
    if is_repeated and _is_settled(params, clues):
        clues = replace(clues, cluster=ClusterClues(primary=past[-1].primary))
    elif not is_told:
        objects = cluster_objects(params, objects, warnings)
        clues = _with_cluster(params, context, clues, objects, warnings)
    clues, origin, unknown = _with_other_nodes(params, clues, origin, objects)
    versions += _version_sources(clues)
    detection = _decide(replace(params, mode=clues.mode), clues, versions, objects, warnings)
    detection = replace(detection, unknown=unknown or detection.unknown)
    context.offer = offer_of(params, node, clues, PastRun.from_json(detection.params.origins, Origin.EARLIER_RUN))
    return _with_mode(with_newer_version(detection, versions, node, is_managed=bool(earlier.params)), origin)


def _reads_rules(params: ProxyParams, knows_options: bool, has_history: bool) -> bool:
    """Even if no option is open, the rules tell a role whether the node is new."""
    may_be_new = params.other_nodes is not None and not has_history
    return params.state == "present" and (may_be_new or not knows_options)


def _with_cluster(params: ProxyParams, context: RunContext, clues: Clues, objects: Sequence[Any] | None,
                  warnings: list[str]) -> Clues:
    clues = replace(clues, cluster=read_clues(objects or (), node_name_of(params.node_name), warnings))
    if DETECT_LOCAL not in params.unset:
        return clues
    return replace(clues, pod_networks=partial(_pod_networks, params, context, objects or ()))


def _with_other_nodes(params: ProxyParams, clues: Clues, origin: Origin | None,
                      objects: Sequence[Any] | None) -> tuple[Clues, Origin | None, str]:
    """Return the clues with the offers of the other nodes, the source of the mode, and why mode or version is open."""
    if not (params.other_nodes and (clues.is_new or clues.is_provisional)):
        return clues, origin, ""
    others, mode, unknown = OtherNodes.from_json(params.other_nodes), clues.mode, ""
    if clues.is_new and origin is Origin.PROXY_CONFIG:
        unknown = others.disagreement("mode", Known(mode, origin))
    elif clues.is_new and origin is not None:
        known, unknown, _warning = others.choose("mode")
        mode, origin = known or (mode, origin)
    unknown = unknown or _open_version(params, clues, others)
    node = NewNode.of(objects or (), node_name_of(params.node_name), params.node_addresses or clues.addresses,
                      mode_named(mode).default_nodeport_addresses)
    return replace(clues, mode=mode, others=others._replace(node=node)), origin, unknown


def _open_version(params: ProxyParams, clues: Clues, others: OtherNodes) -> str:
    """Return why the version of a new node is unknown. Its Node decides if the other nodes disagree."""
    is_open = clues.is_new and params.layout == AUTO and not (others.versions() or clues.cluster.version.versions)
    return others.disagreement(LAYOUT) if is_open else ""


def _pod_networks(params: ProxyParams, context: RunContext, objects: Sequence[Any]) -> PodNetworks:
    interfaces = context.node.interfaces() if params.state == "present" else ()
    return PodNetworks(with_inline_services(objects, None, params.endpoint_slices), node_name_of(params.node_name),
                       params.pod_pools or (), interfaces)


def _is_told(params: ProxyParams, of_proxy: Sequence[Source]) -> bool:
    """Return whether the task and a running kube-proxy leave no option open. It may not know its version."""
    return not open_options(params) or any(source.versions or params.layout != AUTO for source in of_proxy)


def _clues_on_node(params: ProxyParams, context: RunContext, past: Sequence[PastRun], objects: Sequence[Any],
                   reads_rules: bool) -> tuple[Clues, Origin | None]:
    """Return the clues without those of the cluster, and the source of their mode."""
    running = ask_proxy(context.node)
    mode, origin = _find_mode(params, context, running, past, objects)
    evidence = read_evidence(mode, context) if reads_rules else Evidence()
    if reads_rules and origin is Origin.RULES and evidence == Evidence() and past:
        # The rules were flushed.
        mode, origin = mode_named(past[0].mode), past[0].place
    return Clues(evidence, ClusterClues(), past, context.families(), _own_addresses(params, context), mode.name,
                 running.options if running else {}, _has_proxy(params, context)), origin


def _has_proxy(params: ProxyParams, context: RunContext) -> bool:
    return params.has_stopped_proxy or bool(context.node.programs(PROXY_PROGRAMS))


def _with_mode(detection: Detection[ProxyParams], origin: Origin | None) -> Detection[ProxyParams]:
    mode = detection.params.mode
    if origin is None or mode == DEFAULT_MODE.name:
        return detection
    return replace(detection, detected={"mode": {"value": mode, "source": origin}, **(detection.detected or {})})


def _own_addresses(params: ProxyParams, context: RunContext) -> Sequence[str]:
    """Return the addresses of the node; none if the task lists others, which may include any."""
    return context.node.addresses() if params.node_addresses is None else ()


def _repeats_last_applied(params: ProxyParams, earlier: EarlierRuns, past: Sequence[PastRun]) -> bool:
    """Return whether the cluster file has nothing new. A repeated run must not need to read it."""
    if not earlier.params or earlier.params.get("node_name") != params.node_name:
        return False
    if (params.cluster or earlier.params.get("cluster")) and not has_applied_cluster(params, earlier):
        return False
    applied = past[-1]
    if not applied.has_read_cluster or applied.derived(NODE_PORTS) or params.mode not in (AUTO, applied.mode):
        return False
    given = {name: getattr(params, name) for name in (LAYOUT, *DEFAULTS) if name not in open_options(params)}
    return given == applied.given and all(run._replace(place=applied.place) == applied for run in past)


def _is_settled(params: ProxyParams, clues: Clues) -> bool:
    """Return whether the earlier runs explain the rules, and leave no doubt."""
    decisions = {name: clues.decide(name) for name in open_options(params) if name != LAYOUT}
    return all(clues.author(name) and not decision.warning and not decision.unknown
               for name, decision in decisions.items())


def _accepted_modes(params: ProxyParams) -> Collection[str]:
    return WRITABLE_MODES if params.mode == AUTO else (params.mode,)


def _find_mode(params: ProxyParams, context: RunContext, running: RunningProxy | None, past: Sequence[PastRun],
               objects: Sequence[Any]) -> tuple[WritableMode[Any], Origin | None]:
    """Return the mode, and the source that tells it; None if the task does."""
    if params.mode != AUTO:
        return WRITABLE_MODES[params.mode], None
    of_rules = mode_of_rules(context.node)
    told: dict[Origin, str] = {Origin.RUNNING: running.mode} if running else {
        run.place: run.mode for run in past if run.place is Origin.LAST_APPLIED}
    if not told and of_rules.table and _has_proxy(params, context):
        # This node may have another mode than the ConfigMap. In iptables mode, kube-proxy deletes the table.
        told[Origin.RULES] = of_rules.name
    told[Origin.PROXY_CONFIG] = configured_mode(objects)
    return next(((WRITABLE_MODES[name], origin) for origin, name in told.items() if name in MODES),
                (of_rules, Origin.RULES))


def _version_sources(clues: Clues) -> list[Source]:
    """Return what tells the version besides a running kube-proxy, the most important source first."""
    rules, of_node = Source(Origin.RULES, clues.evidence.versions), clues.cluster.version
    if clues.running:
        return [rules, of_node]
    if clues.is_new:
        return [Source(Origin.OTHER_NODES, clues.others.versions()), of_node]
    for run in reversed(clues.past):
        if LAYOUT not in run.given and LAYOUT not in run.options:
            continue
        layout = run.written(LAYOUT)
        is_replaced = LAYOUT in run.given or (run.is_guess(LAYOUT) and bool(of_node.versions))
        if not is_replaced and run.place is Origin.LAST_APPLIED and layout in PROXY_VERSIONS:
            return [Source(run.place, [layout])]
        if is_replaced and not clues.has_proxy and (layout in rules.versions or not rules.versions):
            # These rules are our own.
            return [of_node]
    return [rules, of_node]


def _detect_saved(params: ProxyParams, context: RunContext, objects: Sequence[Any] | None) -> Detection[ProxyParams]:
    """Detect options from saved rules. Also set those that describe the node, because this machine is another one."""
    warnings: list[str] = []
    objects, node_name = cluster_objects(params, objects, warnings), node_name_of(params.node_name)
    name = params.mode if params.mode != AUTO else _saved_mode(context, objects or ())
    mode = mode_named(name)
    advice = mode.advice_if_unsaved(context.node, node_name) if params.mode == AUTO else ""
    if advice or name not in WRITABLE_MODES:
        reason = f"kube-proxy runs in {name} mode on this node, so there are no iptables rules to compare"
        return Detection(params, {}, not_compared=f"{reason}. {advice}" if advice else reason)
    evidence = evidence_in(mode, context)
    params = replace(params, mode=name)
    if params.node_addresses is None:
        # A Node object may lack addresses. kube-proxy accepts node ports only on addresses that the node has.
        accepting = evidence.node_ports.addresses if evidence.node_ports else ()
        params = replace(params, node_addresses=[*node_addresses(objects or (), node_name),
                                                 *(address.partition("/")[0] for address in accepting)])
    if params.tcp_be_liberal is None:
        params = replace(params, tcp_be_liberal=mode.shows_tcp_be_liberal(context))
    clues = Clues(evidence, read_clues(objects or (), node_name, warnings), mode=name)
    versions = _version_sources(clues)
    return with_newer_version(_decide(params, clues, versions, objects, warnings), versions, context.node)


def _saved_mode(context: RunContext, objects: Sequence[Any]) -> str:
    mode = mode_of_rules(context.node)
    return mode.name if mode.table else configured_mode(objects) or mode.name


def _decide(params: ProxyParams, clues: Clues, versions: Sequence[Source], objects: Sequence[Any] | None,
            warnings: list[str]) -> Detection[ProxyParams]:
    """Return the detection with a value for each option, and with what the node keeps about their origins."""
    names, options, unknown = open_options(params), dict[str, Known](), ""
    sources: dict[str, Origin] = {}
    if LAYOUT in names:
        layout, sources[LAYOUT] = decide_layout(versions, warnings, mode_named(params.mode).differs_by_patch)
        options[LAYOUT] = clues.known_layout(layout, sources[LAYOUT])
    for name in DEFAULTS:
        if name not in names:
            # The node keeps what it has without the task's value. From now on, the rules do not show that.
            options[name] = replace(clues, evidence=Evidence(), others=OtherNodes()).decide(name).known
            continue
        decision = clues.decide(name)
        options[name], sources[name] = decision.known, decision.source
        warnings += filter(None, [decision.warning, decision.unknown])
        unknown = unknown or decision.unknown
    given = {name: getattr(params, name) for name in (LAYOUT, *DEFAULTS) if name not in names}
    run = PastRun(params.mode, options, given, has_read_cluster=True)
    # A run beside kube-proxy does not read the Node object, and the next run must store the same.
    if options[NODE_PORTS].origin is not Origin.RUNNING and PRIMARY in (
            run.written(NODE_PORTS) or mode_named(params.mode).default_nodeport_addresses):
        run = run._replace(primary=clues.cluster.primary)
    origins = run.to_json()
    return Detection(replace(params.with_detected({name: options[name].value for name in names}), origins=origins),
                     {name: {"value": options[name].value, "source": sources[name]} for name in names}, warnings,
                     objects=objects, unknown=unknown)


def _other_mode(mode: str, wanted: str) -> str:
    """Return why nothing is compared. ``wanted``: the mode that the run would write."""
    return (f"kube-proxy runs in {mode} mode on this node, so there are no {wanted} rules to compare. {KEEP_PROXY}. "
            f"To replace it by {wanted} rules, stop it first, or set takeover: true")
