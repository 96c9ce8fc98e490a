# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``ingress_filter``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from ipaddress import ip_address
from typing import Any

from ..cluster.input import cluster_objects, node_name_of
from ..cluster.inside import ClusterAddresses
from ..cluster.own_node import find_own_node
from ..cluster.pod_sources import PodSources
from ..netfilter.model import FAMILIES, DesiredState
from ..netfilter.nftables.ingress_rules import POD_LINKS, render_part
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..netfilter.rules.addresses import family_of
from ..node_state.state import NodeState
from ..own_table.entry_checks import refuse_empty_key
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.own_table.dataplane import OwnTableDataplane, OwnTablePlan
from ..reconcile.result import RunResult
from ..trace.compare.admission import Admission, regions
from .entries import IngressEntry, read_entries, refuse_zeros, rules_in_family
from .intruders import end_intruders
from .options import FilterInput, IngressOptions


def _build(options: IngressOptions, objects: Sequence[Any] | None, context: RunContext) -> Dataplane:
    context.finish = partial(_end_intruders, context)
    if not options.has_desired_state:
        return OwnTableDataplane(INGRESS_MODULE, lambda _family: None, corrects_sources=False)
    warnings: list[str] = []
    entries = read_entries(options.entries or (), warnings)
    objects = cluster_objects(options, objects, warnings) or ()
    inside = options.let_in(objects)
    families = options.families_on(context.node)
    warnings += _ignored(entries, families)
    warnings += _left_open(entries, families, context.node)
    return OwnTableDataplane(
        INGRESS_MODULE, lambda family: render_part(family, rules_in_family(entries, family), *inside.in_family(family)),
        warnings, corrects_sources=False, unseen_nodes=options.early_sources,
        made_of=FilterInput(options, entries, objects, inside))


def _end_intruders(context: RunContext, result: RunResult) -> RunResult:
    if context.node.is_live and context.may_write and not context.options.check_mode:
        is_agent = context.warn_instead_of_refusing() is not None
        for plan in result.plans:
            if isinstance(plan, OwnTablePlan):
                context.warnings += end_intruders(context.node, plan.tables, is_agent)
    return result


def _ignored(entries: Sequence[IngressEntry], families: Sequence[str]) -> Iterator[str]:
    """Yield a warning for each entry that decides about no connection."""
    deciding: set[str] = set()
    for family in families:
        gates = Admission(rules_in_family(entries, family), ())
        deciding.update(region.gates[0].name for region in regions([gates]))
    first: dict[str, IngressEntry] = {}
    for entry in entries:
        if entry.rules.keys().isdisjoint(families):
            yield f"{entry.place} is ignored, because this run does not manage {next(iter(entry.rules))}"
        elif entry.name not in deciding or first.setdefault(entry.destination, entry).rules != entry.rules:
            yield f"{entry.place} is ignored, because earlier entries have all its ports, and the first one decides"


def _left_open(entries: Sequence[IngressEntry], families: Sequence[str], node: NodeState) -> Iterator[str]:
    """Yield a warning if clients can reach the node in a family that the run leaves out."""
    for family in sorted(set(FAMILIES).difference(families)):
        addresses = [text for text in node.addresses() if family_of(text) == family
                     and not ((address := ip_address(text)).is_loopback or address.is_link_local)]
        if addresses and any(len(entry.rules) == len(FAMILIES) for entry in entries):
            yield f"families: the ports stay open at {addresses[0]}, because this run does not manage {family}"


def _detect(options: IngressOptions, context: RunContext, earlier: EarlierRuns,
            objects: Sequence[Any] | None = None) -> Detection[IngressOptions]:
    """Find the name of the node, and what is inside the cluster."""
    if not options.has_desired_state:
        return Detection(options)
    refuse_empty_key(options, "address", "all addresses of the node")
    if not (context.repeats_last_run or context.only_compares):
        refuse_zeros(options.entries or ())
    warnings: list[str] = []
    name, is_node, objects = find_own_node(node_name_of(options.node_name or context.node.hostname()), options,
                                           cluster_objects(options, objects, warnings), warnings, context.node)
    options = _with_sources(options, context, earlier)
    detection = Detection(options.with_detected({"node_name": name}), {}, warnings, objects=objects, is_node=is_node)
    # The node agent reads no rules of other programs, and loads none of that code.
    from ..inside.detect import SourceEntry, with_inside

    families = sorted({family for entry in read_entries(options.entries or (), []) for family in entry.rules})
    detection = with_inside(INGRESS_MODULE, detection, context, earlier,
                            [SourceEntry("entries", families, needs_network=False, is_filter=True)])
    found = detection.params.inside
    if found and not context.only_compares and not ClusterAddresses.of(objects or (), options.pod_networks, found).pods:
        return replace(detection, warnings=[*detection.warnings, (
            f"entries: no network of pods is known, so pods get in only on the links {', '.join(POD_LINKS)}, or with "
            "the address of a node. Set pod_networks to the network of all pods")])
    return detection


def _with_sources(options: IngressOptions, context: RunContext, earlier: EarlierRuns) -> IngressOptions:
    """Return the options with the source addresses of pods.

    A check does not see those that a run has let in before its write. So the write has the plan that was judged.
    """
    kept, is_check = PodSources.from_kept(earlier.params), context.options.check_mode
    request = None if context.repeats_last_run else (options.run_addresses or {}).get("sources")
    sources = kept.after_run(request or {}, is_check)
    early = set(kept.held).intersection(sources.listed) if is_check else ()
    return replace(options, sources=sources, early_sources=sorted(early))


def _kept(options: IngressOptions, _plan: DataplanePlan) -> dict[str, Any]:
    return {**options.inside.to_kept(), **options.sources.to_kept()} if options.inside else {}


INGRESS_FILTER = ModuleDefinition(INGRESS_MODULE, IngressOptions, (), _build, lambda family: DesiredState(family, {}),
                                  _detect, kept=_kept)
