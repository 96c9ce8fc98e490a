# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``floating_ip``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from typing import Any

from ...announcements.state import ANNOUNCEMENTS
from ...cluster.input import ClusterFile, cluster_objects, inline_mistakes, node_name_of, objects_by_kind, read_input
from ...cluster.kinds import WORKLOAD_KINDS, names_of_pods
from ...cluster.lenient import mappings_among
from ...finding import NOTE, Code
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.nftables.own_table import FIP_DNAT as OWN_DNAT
from ...netfilter.nftables.own_table import FLOATING_IP_MODULE, rules_of
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...node_state.local_pods import absent_pods
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...own_table.entry_checks import refuse_empty_key, refuse_group_addresses
from ...own_table.floating_ip import FloatingIP
from ...pods.cluster_pods import ClusterPods
from ...pods.lookup import PodLookup
from ...reconcile.context import RunContext
from ...reconcile.dataplane import Dataplane, DataplanePlan
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from ...reconcile.states import BESIDE_FELIX
from ...reconcile.traffic import RELEASED
from ..definition import calico_module
from ..desired import ManagerRules
from ..detect.detect import Adjustment
from ..detect.sources import Setting
from ..module import Manager
from ..names import FIP_DNAT, FIP_SNAT
from ..options import KEPT_DISTANT_PODS, FloatingIPOptions
from ..parameter import Sign
from ..unread import has_rule, refuse_loss, rules_in
from .beside_felix import has_felix_started, is_beside_felix, is_enabled_in_felix, options_of_felix
from .chains import absent_rules, conflict_warnings, desired_rules, keeping_flows, stale_flows, stale_table_flows
from .named_pods import LeavingRules, inline_floating_ips
from .objects import (
    check_keys,
    external_addresses,
    named_mappings,
    node_address_warnings,
    read_endpoints,
    read_mappings,
    split_bare_addresses,
)
from .pod_warnings import passing_name_warnings, stale_warnings

FELIX_NOT_COMPARED = Code(
    "felix-floating-ips-not-compared", NOTE,
    "the mappings were compared, but not the floating IPs that Felix has written from annotations",
    "Add the Pods and the FelixConfigurations to the input of the audit", whole_node=True)


def read_manager(options: FloatingIPOptions, objects: Sequence[Any] | None, context: RunContext) -> Manager:
    """Return the rules for the module's options. Raises ``ValueError`` for invalid input.

    ``objects``: those in the cluster file, if the caller has read them.
    """
    warnings: list[str] = []
    pods = PodLookup(FLOATING_IP_MODULE, context)
    context.finish, endpoints = pods.finish, options.objects
    if options.conntrack_cleanup:
        context.translating_module = FLOATING_IP_MODULE
    cluster = None if options.has_inline_data else ClusterFile.of(options)
    if cluster:
        objects = read_input(cluster, warnings) if objects is None else objects
        endpoints = _endpoints_among(objects)
    if endpoints:
        node_name = node_name_of(options.node_name)
        floating_ips, object_warnings = read_endpoints(endpoints, node_name)
    else:
        floating_ips, object_warnings = _of_mappings(options, objects, pods, warnings)
    if cluster or endpoints:
        _refuse_loss(options, (objects or ()) if cluster else endpoints or (), context)
    warnings += [*inline_mistakes("objects", options.objects or (), node_name_of(options.node_name)),
                 *node_address_warnings(floating_ips, context.node.addresses())]

    enabled = _enabled(floating_ips, options)
    _add_companion(enabled, options, objects, pods, context)
    if options.beside_felix:
        context.warnings += [*warnings, *object_warnings, *conflict_warnings(enabled)]
        context.finish = lambda result: pods.finish(result)._replace(is_beside_felix=True)
        return _manager_of_felix(options, objects or ())
    manager = _manager(floating_ips, options, [*warnings, *object_warnings])
    if not options.conntrack_cleanup:
        return manager
    return manager._replace(stale_flows=(lambda *sides: keeping_flows(stale_flows(*sides), enabled),
                                         lambda *sides: keeping_flows(stale_table_flows(*sides), enabled)))


def _endpoints_among(objects: Sequence[Any]) -> list[Any]:
    return list(chain.from_iterable(objects_by_kind(objects, ("WorkloadEndpoint", "Pod")).values()))


def _manager(floating_ips: Sequence[FloatingIP], options: FloatingIPOptions, warnings: Sequence[str]) -> Manager:
    def desired(family: str, random_fully: bool) -> tuple[ManagerRules, list[str]]:
        return desired_rules(floating_ips, replace(options, random_fully=random_fully), family)

    return Manager(desired, absent_rules, warnings)


def _manager_of_felix(options: FloatingIPOptions, objects: Sequence[Any]) -> Manager:
    """Return the rules that Felix writes for the cluster's objects. Only an audit uses them."""
    endpoints = [] if options.enabled_in_felix is None else _endpoints_among(objects)
    floating_ips, warnings = read_endpoints(endpoints, node_name_of(options.node_name)) if endpoints else ([], [])
    return _manager(floating_ips, replace(options, enabled=bool(options.enabled_in_felix)), warnings)


def _build(options: FloatingIPOptions, objects: Sequence[Any] | None, context: RunContext) -> Dataplane:
    """Return the dataplane with Felix's chains. Beside Felix it has none, and the companion has all rules."""
    is_agent = context.applied_backends is not None
    if is_agent and not options.beside_felix and has_felix_started(options, context.node):
        options = replace(options, beside_felix=True)
    with_chains = _AS_FELIX.build(options, objects, context)
    if not options.beside_felix or options.enabled_in_felix is not None:
        return with_chains
    from ...reconcile.own_table.dataplane import OwnTableDataplane

    return OwnTableDataplane(FLOATING_IP_MODULE, lambda _family: None, families=())


def _enabled(floating_ips: Sequence[FloatingIP], options: FloatingIPOptions) -> list[FloatingIP]:
    """Return the floating IPs that the node has after the run."""
    if not options.has_desired_state:
        return []
    return [floating for floating in floating_ips if options.enabled or floating.openstack]


def _needs_companion(floating_ips: Sequence[FloatingIP], options: FloatingIPOptions, context: RunContext) -> bool:
    node = context.node
    if context.only_compares and options.mappings is None and node.programs(FELIX_PROGRAMS):
        # This audit is about Felix's floating IPs. It names the rules of mappings as not compared.
        return False
    needs_table = any(floating.keys.are_set or options.beside_felix for floating in floating_ips)
    return bool(needs_table or OWN_TABLE in node.table_names() or node.read(ANNOUNCEMENTS))


def _add_companion(floating_ips: Sequence[FloatingIP], options: FloatingIPOptions, objects: Sequence[Any] | None,
                   pods: PodLookup, context: RunContext) -> None:
    """Give a run the collection's own table, if the node has it or needs it. Other runs load none of its code."""
    if not _needs_companion(floating_ips, options, context):
        return
    from .companion import companion_of

    if any(floating.keys.outgoing for floating in floating_ips):
        objects = cluster_objects(options, objects, [])
    given = {floating.external.text: floating.internal.text for floating in floating_ips
             if floating.keys.announce and not floating.is_named}
    if given and pods.shows_names:
        # The node agent follows these pods, too.
        pods.note_pod_addresses(list(given.values()))
        options = replace(options, with_distant_pods=[external for external, internal in given.items()
                                                      if pods.directory.name_at(internal) is None])
    context.companion = companion_of(floating_ips, options, objects or (), context)


def _of_mappings(options: FloatingIPOptions, objects: Sequence[Any] | None, pods: PodLookup,
                 warnings: list[str]) -> tuple[list[FloatingIP], list[str]]:
    if not options.has_desired_state:
        return read_mappings(split_bare_addresses(options.mappings or ())[1])
    check_keys(options.mappings or ())
    if names_of_pods(options.mappings) and options.named_pods is None:
        objects = cluster_objects(options, objects, warnings)
    # The controller compares the mappings with a file that it has sent.
    if objects and options.mappings and not options.cluster_sha256:
        exported = ClusterPods.of(objects)
        warnings += stale_warnings(read_mappings(options.mappings)[0], exported)
        warnings += passing_name_warnings(named_mappings(options.mappings, []), exported)
    return inline_floating_ips(options, objects or (), pods)


def _refuse_loss(options: FloatingIPOptions, objects: Sequence[Any], context: RunContext) -> None:
    # If floating IPs are disabled, only the virtual machines of OpenStack have any.
    if options.enabled or options.metadata_address:
        refuse_loss(options, context, "objects", objects, WORKLOAD_KINDS if options.enabled else ("WorkloadEndpoint",),
                    Sign(FIP_SNAT), "This run would remove all floating IPs of this node")


def _keep_floating_ips(options: FloatingIPOptions, settings: Mapping[str, Setting], context: RunContext,
                       earlier: EarlierRuns) -> Adjustment:
    """Keep floating IPs enabled on a node that already has them, until a task sets ``enabled``."""
    is_enabled, origin = settings.get("enabled", Setting(options.enabled, "task"))
    if is_enabled:
        return Adjustment(explicit=["enabled"])
    replaces_rules = options.state == "present" and not options.saves and options.exclusive
    has_felix = not options.takeover and context.node.programs(FELIX_PROGRAMS)
    if "enabled" not in settings or not replaces_rules or has_felix:
        return Adjustment()
    is_first_run = not earlier.params and "enabled" not in earlier.explicit
    if earlier.params.get("enabled"):
        source = Origin.LAST_APPLIED
    elif is_first_run and origin is Origin.DEFAULT and has_rule(options, context, Sign(FIP_DNAT)):
        source = Origin.RULES
    else:
        return Adjustment()
    return Adjustment({"enabled": Setting(True, source)}, warnings=[
        f"enabled: Felix's setting floatingIPs is Disabled ({origin}), but this node keeps its floating IPs "
        f"({source}). Set enabled: true to confirm that, or false to remove them"])


def needed_kinds(found: Detection[FloatingIPOptions], read: set[str], _context: RunContext) -> Iterator[str]:
    """Yield the kinds without which an audit has no verdict."""
    if found.params.enabled and not found.params.has_inline_data and read.isdisjoint(WORKLOAD_KINDS):
        yield "Pod"


def _detect(task: FloatingIPOptions, context: RunContext, earlier: EarlierRuns,
            objects: Sequence[Any] | None = None) -> Detection[FloatingIPOptions]:
    """Detect the options, and tell the comparisons of this run which floating IPs have lost their pods."""
    if task.has_desired_state and task.mappings and not task.removes_entries:
        _check_mappings(task, context.node)
    found = _with_felix(_AS_FELIX.detect(task, context, earlier, objects), task, context, earlier)
    if task.state == "present" and names_of_pods(task.mappings) and not found.not_compared:
        leaving = LeavingRules(found.params, found.objects or (), context, earlier)
        released, context.misspelled_name = leaving.released(), leaving.misspelled_pod()
        # An audit copies the facts to JSON.
        context.node.facts[RELEASED] = sorted({*context.node.facts.get(RELEASED, ()), *released})
    if not task.has_desired_state or found.not_compared:
        return found
    found = _with_inside(found, context, earlier)
    return replace(found, params=replace(found.params, with_distant_pods=with_distant_pods(found.params, context)))


def _check_mappings(task: FloatingIPOptions, node: NodeState) -> None:
    refuse_empty_key(task, "ports", "all ports")
    refuse_group_addresses(external_addresses(task.mappings or ()), node)


def _with_felix(detection: Detection[FloatingIPOptions], task: FloatingIPOptions, context: RunContext,
                earlier: EarlierRuns) -> Detection[FloatingIPOptions]:
    """Find out whether the mappings are beside Felix, and whether an audit can compare Felix's own floating IPs."""
    if detection.not_compared or not is_beside_felix(detection.params, context.node, earlier):
        return detection
    options, warnings = replace(detection.params, beside_felix=True), list(detection.warnings)
    if context.only_compares and task.state == "present":
        objects = detection.objects or ()
        of_felix = _AS_FELIX.detect(options_of_felix(task), context, EarlierRuns(), objects)
        if (enabled := is_enabled_in_felix(of_felix, objects)) is not None:
            return replace(detection, params=replace(options, enabled_in_felix=enabled))
        if _felix_has_floating_ips(options, context):
            warnings.append(FELIX_NOT_COMPARED.message(
                "Felix's own floating IPs are not compared, because the input lacks Pods or FelixConfigurations"))
    return replace(detection, params=options, warnings=warnings, newer=None)


def _felix_has_floating_ips(options: FloatingIPOptions, context: RunContext) -> bool:
    ours = {rule for family in context.families() for rule in rules_of(context.node.own_table(family), OWN_DNAT)}
    return not ours.issuperset(rules_in(options, context, Sign(FIP_DNAT)))


def _with_inside(detection: Detection[FloatingIPOptions], context: RunContext,
                 earlier: EarlierRuns) -> Detection[FloatingIPOptions]:
    """Find what is inside the cluster, if a mapping has ``outgoing``. Its pod need not be on this node yet."""
    options = detection.params
    if not (options.enabled and any(raw.get("outgoing") for raw in mappings_among(options.mappings))):
        return detection
    from ...inside.detect import SourceEntry, with_inside

    mappings = options.mappings or ()
    externals = [*(floating.external for floating in read_mappings(mappings)[0] if floating.keys.outgoing),
                 *(mapping.external for mapping in named_mappings(mappings, []) if mapping.keys.outgoing)]
    return with_inside(FLOATING_IP_MODULE, detection, context, earlier, [
        SourceEntry(f"mappings: {external.text}: outgoing", [external.family]) for external in externals])


def with_distant_pods(options: FloatingIPOptions, context: RunContext) -> list[str]:
    """Return the floating IPs with ``announce`` whose fixed internal address no pod of this node has."""
    given = [raw for raw in mappings_among(options.mappings) if raw.get("announce")]
    floating_ips = read_mappings(given)[0] if given and context.node.has(NETWORK) else []
    absent = absent_pods(context.node, [floating.internal.text for floating in floating_ips]) if floating_ips else []
    return sorted(floating.external.text for floating in floating_ips if floating.internal.text in absent)


def _kept(options: FloatingIPOptions, plan: DataplanePlan) -> dict[str, Any]:
    """Keep where the pods were, and whether Felix ran. Neither has started when a node restores its rules at boot."""
    distant = {KEPT_DISTANT_PODS: list(options.with_distant_pods)} if options.with_distant_pods else {}
    felix = {BESIDE_FELIX: True} if options.beside_felix else {}
    return {**_AS_FELIX.kept(options, plan), **distant, **felix, **(options.inside.to_kept() if options.inside else {})}


def _observed_changes(options: FloatingIPOptions, node: NodeState,
                      plans: Sequence[DataplanePlan]) -> dict[str, tuple[Any, Any]]:
    return {} if options.beside_felix else _AS_FELIX.observed_changes(options, node, plans)


_AS_FELIX = calico_module(
    "floating_ip", FloatingIPOptions, read_manager, absent_rules, _keep_floating_ips, needed_kinds=needed_kinds)
FLOATING_IP = replace(_AS_FELIX, build=_build, detect=_detect, kept=_kept, observed_changes=_observed_changes)
