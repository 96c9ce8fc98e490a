# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns the mappings that name a pod into floating IPs, and compares the others with the pods of the cluster."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ...cluster.input import node_name_of
from ...cluster.kinds import EXPORT_COMMAND, MissingKindError, follows_pod
from ...cluster.lenient import mappings_among, value_at
from ...netfilter.model import FAMILIES
from ...netfilter.nftables.own_table import FLOATING_IP_MODULE
from ...netfilter.rules.addresses import family_of, parse_address
from ...node_state.local_pods import may_have_pod
from ...own_table.floating_ip import FloatingIP
from ...pods.cluster_pods import ClusterPods
from ...pods.local import LOCAL_PODS
from ...pods.lookup import PodLookup, describe_gone, unknown_pods
from ...pods.selection import SelectedPod
from ...reconcile.context import RunContext
from ...reconcile.definition import EarlierRuns
from ..names import FIP_DNAT
from ..options import FloatingIPOptions
from ..parameter import Sign
from ..unread import rules_in
from .chains import mappings_in
from .objects import NamedMapping, named_mappings, read_mappings


class LocatedMapping(NamedTuple):
    """A mapping with the present place of its pod."""

    mapping: NamedMapping
    #: Empty if this node has no such pod with an address in the family of the floating IP.
    internal: str
    #: Whether the objects have the pod on any node.
    is_exported: bool


def cluster_pods_of(options: FloatingIPOptions, objects: Sequence[Any]) -> ClusterPods:
    """Return the exported pods. The option ``named_pods`` has the fields of a location, and then the UID."""
    if options.named_pods is None:
        return ClusterPods.of(objects)
    return ClusterPods({name: fields[:3] for name, fields in options.named_pods.items()},
                       uids={name: "".join(fields[3:]) for name, fields in options.named_pods.items()})


def exported_here(mapping: NamedMapping, exported: ClusterPods, options: FloatingIPOptions) -> SelectedPod | None:
    """Return the pod of a mapping if the objects have it on this node, with only the address of its family."""
    pod = exported.find(mapping.pod)
    address = pod.addresses.get(mapping.external.family)
    if address and pod.node == node_name_of(options.node_name):
        return SelectedPod(mapping.pod, "", [address], exported.uids.get(mapping.pod, ""))
    return mapping.exported[0] if mapping.exported else None


def managed_mappings(options: FloatingIPOptions, warnings: list[str]) -> list[NamedMapping]:
    """Return the mappings that name a pod, in the families of the run. Raises ``ObjectError``."""
    return [mapping for mapping in named_mappings(options.mappings or (), warnings)
            if mapping.external.family in (options.families or FAMILIES)]


def check_known(mappings: Iterable[NamedMapping], exported: ClusterPods, options: FloatingIPOptions,
                pods: PodLookup) -> None:
    """Raise ``MissingKindError`` if neither the node nor the objects show the pod of a mapping."""
    if not options.enabled or options.removes_entries:
        return
    for external, pod, place, _keys, of_earlier_task in mappings:
        if of_earlier_task is None and not exported.find(pod).is_known_in(external.family) and pods.needs_objects:
            raise unknown_pods(f"{place}: endpoint: {pod!r}", options.cluster,
                               f"whether this pod exists, with its node and {external.family} address")


def locate(options: FloatingIPOptions, objects: Sequence[Any], pods: PodLookup,
           warnings: list[str]) -> list[LocatedMapping]:
    """Look up each mapping that names a pod. Raises ``ObjectError``, and ``MissingKindError`` for an unknown pod."""
    mappings = managed_mappings(options, warnings)
    if not mappings:
        return []
    exported, located = cluster_pods_of(options, objects), []
    check_known(mappings, exported, options, pods)
    for mapping in mappings:
        family, here = mapping.external.family, exported_here(mapping, exported, options)
        addresses = pods.addresses_of(mapping.pod, [here] if here else [])
        internal = next((address for address in addresses if family_of(address) == family), "")
        pod = exported.find(mapping.pod)
        located.append(LocatedMapping(mapping, internal, bool(pod.node)))
        if addresses and not internal:
            warnings.append(f"{mapping.place}: the pod {mapping.pod} has no {family} address, so the floating IP "
                            f"{mapping.external.text} gets no rule")
        elif internal or pods.shows_names:
            continue
        elif here:
            warnings.append(f"{mapping.place}: {describe_gone([mapping.pod])}")
        elif pod.lacks(family):
            warnings.append(f"{mapping.place}: the cluster's objects have no running pod {mapping.pod} with an "
                            f"{family} address of its own, so the floating IP {mapping.external.text} gets no rule")
    return located


def inline_floating_ips(options: FloatingIPOptions, objects: Sequence[Any],
                        pods: PodLookup) -> tuple[list[FloatingIP], list[str]]:
    """Return the floating IPs that ``mappings`` gives this node, and warnings. Raises what ``locate`` raises."""
    floating_ips, warnings = read_mappings(options.mappings or ())
    named = [FloatingIP(mapping.external, parse_address(internal), mapping.pod, is_named=True, keys=mapping.keys)
             for mapping, internal, _is_exported in locate(options, objects, pods, warnings) if internal]
    return [*floating_ips, *named], warnings


class LeavingRules:
    """The mappings that name a pod, and whose rule a run changes. Methods raise ``NetfilterError``."""

    def __init__(self, options: FloatingIPOptions, objects: Sequence[Any], context: RunContext,
                 earlier: EarlierRuns) -> None:
        self._options, self._node, self._last_names = options, context.node, _last_names(earlier)
        self._pods, self._has_verdict = PodLookup(FLOATING_IP_MODULE, context), context.has_verdict
        named = locate(options, objects, self._pods, [])
        current = mappings_in(rules_in(options, context, Sign(FIP_DNAT))) if named else {}
        #: Each with the address that it leads to now.
        self._leaving = [(located, old) for located in named
                         if (old := current.get(located.mapping.external.text)) and old != located.internal]
        #: The addresses of the exported pods.
        self._exported: set[str] = set()
        if self._leaving:
            self._exported = {*(options.pod_addresses or ()), *cluster_pods_of(options, objects).names_by_address()}

    def released(self) -> list[str]:
        """Return the floating IPs that lose their rule only because their pod has left its address on this node.

        That is no loss, also if another pod has the address now. The last run must have named the same pod, because a
        misspelled name looks like a pod that is gone. Raises ``MissingKindError`` if that pod may still run.
        """
        released = []
        for (mapping, internal, is_exported), old in self._leaving:
            last_name = self._last_names.get(mapping.external.text)
            # If the user has named another pod, the one at the old address is not the named one.
            if not (internal or is_exported) or last_name in (None, mapping.pod):
                self._check_has_left(mapping, old)
            if not internal and last_name == mapping.pod:
                released.append(mapping.external.text)
        return released

    def misspelled_pod(self) -> str:
        """Describe a mapping whose pod is unknown, while its rule leads to a pod that runs; empty if there is none.

        A name that the last run had is not misspelled: that pod is gone, and another one has its address.
        Without an export, the pod can be on another node. A role sees that, and otherwise refuses the loss.
        """
        if not self._options.enabled or self._options.removes_entries:
            return ""
        for ((external, pod, place, *_rest), internal, is_exported), old in self._leaving:
            if internal or is_exported or self._last_names.get(external.text) == pod:
                continue
            if self._has_verdict and old not in self._exported:
                continue
            if self._pods.shows_names and (name := self._pods.directory.name_at(old)):
                return (f"{place}: endpoint: {pod!r} is no pod of this node, and the floating IP {external.text} leads "
                        f"to {name}, which runs.")
            # On a node without any pod, the objects have given the rule.
            if old in self._exported and not (self._pods.shows_names and self._node.read(LOCAL_PODS)):
                return (f"{place}: endpoint: {pod!r} is no running pod in the cluster's objects, and the floating IP "
                        f"{external.text} leads to a pod that runs, at {old}.")
        return ""

    def _check_has_left(self, mapping: NamedMapping, old: str) -> None:
        """Raise ``MissingKindError`` if the node has a pod at the old address, and nothing shows which one it is."""
        if not self._options.enabled or self._pods.shows_names:
            return
        if old not in self._exported and may_have_pod(self._node, old):
            raise MissingKindError(
                f"{mapping.place}: endpoint: {mapping.pod!r}: the floating IP {mapping.external.text} leads to a pod "
                f"at {old}, which this node still has, but no Pod of the cluster's objects has that address",
                "So the export is partial or old, and the rule stays",
                f"Export all Pods again: {EXPORT_COMMAND}", disproves_cluster=True)


def _last_names(earlier: EarlierRuns) -> dict[str, str]:
    """Return the pod that each floating IP has followed in the last run; an empty name if it had an address."""
    recorded = value_at(earlier.record, "params", "mappings")
    return {parse_address(entry["external"]).text: entry["endpoint"] if follows_pod(entry) else ""
            for entry in (*mappings_among(earlier.params.get("mappings")), *mappings_among(recorded))}
