# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``egress_nat``."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any

from ..cluster.input import cluster_objects, node_name_of
from ..cluster.inside import ClusterAddresses, check_sources
from ..cluster.own_node import find_own_node
from ..felix.address_names import address_names
from ..netfilter.model import DesiredState
from ..netfilter.nftables.egress_rules import KEEP, EgressRule, entry_name, render_part, rules_in
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import EGRESS_MODULE, with_announced
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.parts.addresses import ADDRESSES
from ..own_table.entry_checks import refuse_empty_key, refuse_group_addresses
from ..pods.cluster_pods import ClusterPods
from ..pods.local import LOCAL_PODS
from ..pods.lookup import PodLookup, describe_gone, unknown_pods
from ..pods.selection import SelectedPod, names_pods, pod_selectors, selected_pods
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.own_table.dataplane import OwnTableDataplane
from ..reconcile.result import LEFT_OUT
from ..reconcile.traffic import ENDED_EGRESS, LISTED_EGRESS
from ..trace.model.ranges import intersect
from ..trace.model.values import network_ranges
from .entries import EgressEntry, addresses_by_name, read_entries
from .options import EgressOptions


class MissingAddressError(ValueError):
    """The node has pods of an entry, and lacks its address."""

    def __init__(self, entry: EgressEntry) -> None:
        super().__init__(f"{entry.place}: address: {entry.address!r} is not an address of this node, which has pods of "
                         f"{entry.source}. Replies reach only one node, so give each node with such pods an address "
                         "that no other machine has, and name it in the variables of that host. With announce: true, "
                         "the node answers for it")
        self.source, self.address = entry.source, entry.address


class _NodeEntries:
    """The entries on one node. Raises ``ValueError`` and ``NetfilterError``."""

    def __init__(self, options: EgressOptions, objects: Sequence[Any] | None, context: RunContext,
                 pods: PodLookup) -> None:
        self.warnings: list[str] = []
        self._context, self._node = context, context.node
        self._entries = read_entries(options.entries or (), self.warnings)
        objects = cluster_objects(options, objects, self.warnings) or ()
        self._inside = ClusterAddresses.of(objects, options.pod_networks, options.inside)
        self._sources = self._look_up(options, exported_pods(options, objects), pods)
        self._announced = {entry.address for entry in self._entries if entry.announce}
        pods.note_own_addresses([entry.address for entry in self._entries if entry.address != KEEP])
        self._rules: dict[str, list[EgressRule]] = {}
        families = options.families or self._node.families()
        listed = addresses_by_name(self._entries, families)
        _note_entries(context, listed, self._ended_entries(listed, families, pods) if context.task else [])
        for entry in self._entries:
            if not set(entry.families) & set(families):
                self.warnings.append(f"{entry.place} is ignored, because this run does not manage {entry.families[0]}")
            for family in set(entry.families) & set(families):
                self._rules.setdefault(family, []).extend(self._rules_of(entry, family))

    def desired(self, family: str) -> NftTable | None:
        """Return the module's part of the table."""
        part = render_part(family, self._rules.get(family, ()), *self._inside.in_family(family))
        # Also without pods, so that the first one gets its replies, and a review sees if two nodes have one address.
        announced = [address for address in self._announced if family_of(address) == family]
        return with_announced(part, EGRESS_MODULE, family, announced)

    def _ended_entries(self, listed: Container[str], families: Sequence[str], pods: PodLookup) -> list[str]:
        """Return the entries that the list no longer has, and whose rule has outlived all their pods."""
        rules = {entry_name(family, rule.source_name, rule.destinations): rule
                 for family in families for rule in rules_in(self._node.own_table(family))}
        return [name for name, rule in rules.items()
                if name not in listed and names_pods(rule.source_name) and pods.shows_names
                and not pods.directory.addresses_of(rule.source_name)
                and all(family_of(source) and pods.directory.name_at(source) is None for source in rule.sources)]

    def _look_up(self, options: EgressOptions, exported: Mapping[str, Sequence[SelectedPod]],
                 pods: PodLookup) -> dict[str, Sequence[str]]:
        """Return the addresses of each selector. Raises ``MissingKindError``."""
        named = [entry for entry in self._entries if entry.network is None]
        for entry in named:
            if entry.source not in exported and pods.needs_objects:
                raise unknown_pods(f"{entry.place}: from: {entry.source!r}", options.cluster, "which pods these are")
        sources = {entry.source: pods.addresses_of(entry.source, exported.get(entry.source, ())) for entry in named}
        gone = [pod.name for selector, own in exported.items() for pod in own
                if {*pod.addresses}.isdisjoint(sources.get(selector, pod.addresses))]
        if gone and not pods.shows_names:
            self.warnings.append(f"entries: {describe_gone(gone)}")
        return sources

    def _rules_of(self, entry: EgressEntry, family: str) -> Iterator[EgressRule]:
        sources = [entry.network.text] if entry.network else [
            address for address in self._sources[entry.source] if family_of(address) == family]
        if not sources:
            return
        address = entry.address
        if address != KEEP and not self._has(address):
            if not self._has_pods(entry):
                return
            self._refuse(entry, family)
            address = ""
        if entry.network is None and entry.address != KEEP:
            check_sources(entry.place, sources, self._inside, self._context)
        yield EgressRule(entry.source, sources, entry.destinations_in(family), address)

    def _has(self, address: str) -> bool:
        """Return False only if the node is known to lack an address."""
        return address in self._announced or not self._node.has(ADDRESSES) or address in self._node.addresses()

    def _has_pods(self, entry: EgressEntry) -> bool:
        if entry.network is None or not self._node.has(LOCAL_PODS):
            return True
        addresses = [*self._node.addresses(), *(text for pod in self._node.read(LOCAL_PODS) for text in pod.addresses)]
        return any(entry.network.contains(parse_address(text)) for text in addresses)

    def _refuse(self, entry: EgressEntry, family: str) -> None:
        """The node agent must still write the other entries. So must a role, unless this one is edited."""
        problem, facts = MissingAddressError(entry), self._node.facts
        if LEFT_OUT in facts and (addresses_by_name([entry], [family]).items()
                                  <= self._node.last_runs[EGRESS_MODULE].egress_entries().items()):
            facts[LEFT_OUT][str(problem)] = None
        elif self._context.warn_instead_of_refusing() is None:
            raise problem
        self.warnings.append(str(problem))


def exported_pods(options: EgressOptions, objects: Sequence[Any]) -> dict[str, list[SelectedPod]]:
    """Return the pods that the objects have on this node, by selector. One whose pods they lack is left out."""
    selectors, node = pod_selectors(options.entries), node_name_of(options.node_name)
    selected: Mapping[str, Sequence[Any]] = options.named_pods or {}
    if options.named_pods is None and selectors:
        selected = selected_pods(ClusterPods.of(objects), selectors)
    return {selector: [pod for pod in map(SelectedPod._make, pods) if pod.node == node]
            for selector, pods in selected.items()}


def _note_entries(context: RunContext, listed: Mapping[str, str], ended: Sequence[str]) -> None:
    """Tell the comparisons the entries of the task. A run also plans other lists on its node, such as the last one."""
    if context.task:
        context.node.facts.update({LISTED_EGRESS: listed, ENDED_EGRESS: ended})


def _build(options: EgressOptions, objects: Sequence[Any] | None, context: RunContext) -> Dataplane:
    pods = PodLookup(EGRESS_MODULE, context)
    context.finish, context.translating_module = pods.finish, EGRESS_MODULE
    if not options.has_desired_state:
        _note_entries(context, {}, [])
        return OwnTableDataplane(EGRESS_MODULE, lambda _family: None, address_names=address_names)
    entries = _NodeEntries(options, objects, context, pods)
    return OwnTableDataplane(EGRESS_MODULE, entries.desired, entries.warnings, address_names=address_names)


def _detect(options: EgressOptions, context: RunContext, earlier: EarlierRuns,
            objects: Sequence[Any] | None = None) -> Detection[EgressOptions]:
    """Find the name of the node, and what is inside the cluster."""
    if not options.has_desired_state:
        return Detection(options)
    refuse_empty_key(options, "to", "all that is outside the cluster")
    with_address = [entry for entry in read_entries(options.entries or (), []) if entry.address != KEEP]
    refuse_group_addresses([(f"{entry.place}: address", entry.address) for entry in with_address], context.node)
    warnings: list[str] = []
    name, is_node, objects = find_own_node(node_name_of(options.node_name or context.node.hostname()), options,
                                           cluster_objects(options, objects, warnings), warnings, context.node)
    detection = Detection(options.with_detected({"node_name": name}), {}, warnings, objects=objects, is_node=is_node)
    # The node agent reads no rules of other programs, and loads none of that code.
    from ..inside.detect import SourceEntry, with_inside

    return with_inside(EGRESS_MODULE, detection, context, earlier, [
        SourceEntry(entry.place, entry.families, [to.text for to in entry.destinations or ()], _may_reach_pods(entry),
                    network=entry.network.text if entry.network else "")
        for entry in read_entries(options.entries or (), [])])


def _may_reach_pods(entry: EgressEntry) -> bool:
    """Return False if an entry only has connections from one given network to others."""
    if entry.network is None or entry.destinations is None:
        return True
    sources = network_ranges(entry.network.text)
    return any(intersect(sources, network_ranges(destination.text)) for destination in entry.destinations)


def _kept(options: EgressOptions, _plan: DataplanePlan) -> dict[str, Any]:
    return options.inside.to_kept() if options.inside else {}


EGRESS_NAT = ModuleDefinition(EGRESS_MODULE, EgressOptions, (), _build, lambda family: DesiredState(family, {}),
                              _detect, kept=_kept)
