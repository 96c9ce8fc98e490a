# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``egress_nat``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ..cluster.input import cluster_objects, node_name_of
from ..cluster.inside import ClusterAddresses, unknown_pods_error
from ..cluster.kinds import MissingKindError
from ..cluster.own_node import find_own_node
from ..felix.address_names import address_names
from ..felix.floating_ips.named_pods import followed_pods
from ..messages import first_names
from ..netfilter.kernel.conntrack import FlowSelector
from ..netfilter.model import DesiredState
from ..netfilter.nftables.egress_rules import KEEP, EgressRule, render_part, rules_in
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import EGRESS_MODULE
from ..netfilter.nftables.spelling import networks_in
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.parts.addresses import ADDRESSES
from ..pods.cluster_pods import ClusterPods
from ..pods.local import LOCAL_PODS, RECORD, PodResolver, new_record, read_bindings
from ..pods.selection import SelectedPod, pod_selectors, selected_pods
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane
from ..reconcile.definition import Detection, EarlierRuns, ModuleDefinition
from ..reconcile.own_table.dataplane import OwnTableDataplane
from ..reconcile.traffic import LISTED_EGRESS
from .entries import EgressEntry, addresses_by_name, read_entries
from .options import EgressOptions


class MissingAddressError(ValueError):
    """The node has pods of an entry, and lacks its address."""

    def __init__(self, entry: EgressEntry) -> None:
        super().__init__(f"{entry.place}: address: {entry.address!r} is not an address of this node, which has pods of "
                         f"{entry.source}. Give the node that address, or each host its own")
        self.source, self.address = entry.source, entry.address


class _NodeEntries:
    """The entries on one node. Raises ``ValueError`` and ``NetfilterError``."""

    def __init__(self, options: EgressOptions, objects: Sequence[Any] | None, context: RunContext) -> None:
        self.warnings: list[str] = []
        self._context, self._node = context, context.node
        self._entries = read_entries(options.entries or (), self.warnings)
        objects = cluster_objects(options, objects, self.warnings) or ()
        self._inside = ClusterAddresses.of(objects, options.pod_networks)
        self._selected = pods_on_node(self._entries, pods_of_selectors(options, objects),
                                      node_name_of(options.node_name), options.cluster)
        self._pods = {pod.key: pod for pods in self._selected.values() for pod in pods}
        self._bindings = read_bindings() if self._node.is_live else {}
        self._sources = self._resolve()
        self._rules: dict[str, list[EgressRule]] = {}
        families = options.families or self._node.families()
        context.node.facts[LISTED_EGRESS] = addresses_by_name(self._entries, families)
        for entry in self._entries:
            if not set(entry.families) & set(families):
                self.warnings.append(f"{entry.place} is ignored, because this run does not manage {entry.families[0]}")
            for family in set(entry.families) & set(families):
                self._rules.setdefault(family, []).extend(self._rules_of(entry, family))

    def desired(self, family: str) -> NftTable | None:
        """Return the module's part of the table."""
        return render_part(family, self._rules.get(family, ()), *self._inside.in_family(family))

    def record(self) -> dict[str, Any]:
        """Return for healing on which pods and addresses the rules depend."""
        addresses = {entry.address: self._has(entry.address) for entry in self._entries if entry.address != KEEP}
        return new_record(self._sources, self._pods.values(), self._bindings, self._inside, addresses)

    def _resolve(self) -> dict[str, Sequence[str]]:
        if not (self._pods and self._node.is_live) or self._context.has_checked_pods:
            return {key: pod.addresses for key, pod in self._pods.items()}
        resolver = PodResolver(self._node.read(LOCAL_PODS), self._inside, self._bindings,
                               self._context.has_current_objects)
        sources: dict[str, Sequence[str]] = {key: resolver.addresses_of(pod) for key, pod in self._pods.items()}
        self._bindings = resolver.bindings
        if gone := [self._pods[key].name for key, addresses in sources.items() if not addresses]:
            self.warnings.append(f"entries: this node does not have the pods {first_names(gone)} as the cluster's "
                                 "objects show them, so they get no rule. If they run, export the Pods again")
        return sources

    def _rules_of(self, entry: EgressEntry, family: str) -> Iterator[EgressRule]:
        sources = [entry.network.text] if entry.network else self._addresses_in(self._selected[entry.source], family)
        if not sources:
            return
        address = entry.address
        if address != KEEP and not self._has(address):
            if not self._has_pods(entry):
                return
            self._refuse(MissingAddressError(entry))
            address = ""
        if entry.destinations is None:
            self._check_networks(entry, family, sources)
        yield EgressRule(entry.source, sources, entry.destinations_in(family), address)

    def _addresses_in(self, pods: Sequence[SelectedPod], family: str) -> list[str]:
        return [address for pod in pods for address in self._sources[pod.key] if family_of(address) == family]

    def _has(self, address: str) -> bool:
        """Return False only if the node is known to lack an address."""
        return not self._node.has(ADDRESSES) or address in self._node.addresses()

    def _has_pods(self, entry: EgressEntry) -> bool:
        if entry.network is None or not self._node.has(LOCAL_PODS):
            return True
        addresses = [*self._node.addresses(), *(text for pod in self._node.read(LOCAL_PODS) for text in pod.addresses)]
        return any(entry.network.contains(parse_address(text)) for text in addresses)

    def _refuse(self, problem: ValueError) -> None:
        """The node agent must still write the other entries."""
        if self._context.warn_instead_of_refusing() is None:
            raise problem
        self.warnings.append(str(problem))

    def _check_networks(self, entry: EgressEntry, family: str, sources: Sequence[str]) -> None:
        inside = self._inside.in_family(family)
        if not inside.pods:
            raise unknown_pods_error(entry.place, family)
        # One pod shows whether the networks are those that the CNI uses.
        if entry.network is None and not inside.has_pod(sources[0]):
            self._refuse(unknown_pods_error(entry.place, family, sources[0]))


def pods_on_node(entries: Sequence[EgressEntry], selected: Mapping[str, Sequence[Any]], node: str,
                 cluster: str | None) -> dict[str, list[SelectedPod]]:
    """Return the pods of one node from the result of :func:`selected_pods`. Raises ``MissingKindError``."""
    for entry in entries:
        if entry.network is None and entry.source not in selected:
            source = f"cluster: {cluster} does not show" if cluster else "without cluster, nothing shows"
            raise MissingKindError(
                f"{entry.place}: from: {entry.source!r}: {source} which pods these are",
                "Export the Pods, too: kubectl get pods -A -o yaml",
                "If the API is the source, its option kinds must contain Pod, and its user needs the verb list for "
                "pods")
    return {selector: [pod for pod in map(SelectedPod._make, pods) if pod.node == node]
            for selector, pods in selected.items()}


def pods_of_selectors(options: EgressOptions, objects: Sequence[Any]) -> Mapping[str, Sequence[Any]]:
    """Return the result of ``selected_pods``, from the follower, the controller or the objects."""
    selectors, followed = pod_selectors(options.entries), followed_pods(objects)
    if not selectors:
        return {}
    if followed is None and options.named_pods is not None:
        return options.named_pods
    return selected_pods(followed or ClusterPods.of(objects), selectors)


def stale_flows(family: str, before: NftTable | None, after: NftTable | None) -> list[FlowSelector]:
    """Select the UDP flows of the sources that lose an address. The next pod at such a source could continue them."""
    old, new = _sources_by_address(before), _sources_by_address(after)
    lost = {address: tuple(sorted(sources - new.get(address, set()))) for address, sources in sorted(old.items())}
    return [FlowSelector(family, frozenset({address}), 0, frozenset(), f"egress address {address}",
                         "their pods no longer have it", untranslated=True, masquerading=(sources, ()),
                         released_addresses=frozenset({address})) for address, sources in lost.items() if sources]


def _sources_by_address(table: NftTable | None) -> dict[str, set[str]]:
    sources: dict[str, set[str]] = {}
    for rule in rules_in(table):
        if rule.address not in ("", KEEP):
            sources.setdefault(rule.address, set()).update(networks_in(rule.sources))
    return sources


def _build(options: EgressOptions, objects: Sequence[Any] | None, context: RunContext) -> Dataplane:
    if not options.has_desired_state:
        context.node.facts[LISTED_EGRESS] = {}
        return OwnTableDataplane(EGRESS_MODULE, lambda _family: None, (), stale_flows, (RECORD, {}),
                                 address_names=address_names)
    entries = _NodeEntries(options, objects, context)
    return OwnTableDataplane(EGRESS_MODULE, entries.desired, entries.warnings, stale_flows, (RECORD, entries.record()),
                             address_names=address_names)


def _detect(options: EgressOptions, context: RunContext, _earlier: EarlierRuns,
            objects: Sequence[Any] | None = None) -> Detection[EgressOptions]:
    """Find the name of the node."""
    if not options.has_desired_state:
        return Detection(options)
    warnings: list[str] = []
    name, is_node, objects = find_own_node(node_name_of(options.node_name or context.node.hostname()), options,
                                           cluster_objects(options, objects, warnings), warnings, context.node)
    return Detection(options.with_detected({"node_name": name}), {}, warnings, objects=objects, is_node=is_node)


EGRESS_NAT = ModuleDefinition(EGRESS_MODULE, EgressOptions, (), _build, lambda family: DesiredState(family, {}),
                              _detect)
