# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns the mappings that name a pod into floating IPs, and compares the others with the pods of the cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ...cluster.fields import is_name
from ...cluster.input import node_name_of, objects_by_kind
from ...cluster.kinds import LOCAL_POD, MissingKindError, kinds_read
from ...cluster.lenient import mappings_among, value_at
from ...netfilter.model import FAMILIES
from ...netfilter.rules.addresses import parse_address
from ...node_state.local_pods import may_have_pod
from ...pods.cluster_pods import ClusterPods
from ...reconcile.context import RunContext
from ...reconcile.definition import EarlierRuns
from ..names import FIP_DNAT
from ..options import FloatingIPOptions
from ..parameter import Sign
from ..unread import rules_in
from .chains import mappings_in
from .objects import FloatingIP, NamedMapping, named_mappings, read_mappings


class LocatedMapping(NamedTuple):
    """A mapping with the present place of its pod."""

    mapping: NamedMapping
    #: Empty if the pod has no address in the family of the floating IP.
    internal: str
    is_here: bool


def locate(options: FloatingIPOptions, objects: Sequence[Any], warnings: list[str]) -> list[LocatedMapping]:
    """Look up each mapping that names a pod. Raises ``ObjectError``, and ``MissingKindError`` for an unknown pod."""
    mappings = [mapping for mapping in named_mappings(options.mappings or (), warnings)
                if mapping.external.family in (options.families or FAMILIES)]
    if not mappings:
        return []
    exported = ClusterPods.of(objects) if options.named_pods is None else ClusterPods(options.named_pods)
    followed, node = followed_pods(objects), node_name_of(options.node_name)
    located = []
    for mapping in mappings:
        family, in_export = mapping.external.family, exported.find(mapping.pod)
        pod = (followed or exported).find(mapping.pod)
        internal = pod.addresses.get(family, "")
        if not pod.is_known_in(family) and options.enabled and not options.removes_entries:
            raise _unknown_pod(mapping, options)
        # The follower does not see the pods of other nodes.
        if not internal and in_export.lacks(family):
            warnings.append(f"{mapping.place}: the cluster's objects have no running pod {mapping.pod} with an "
                            f"{family} address of its own, so the floating IP {mapping.external.text} gets no rule")
        located.append(LocatedMapping(mapping, internal, bool(internal) and pod.node == node))
    return located


def followed_pods(objects: Sequence[Any]) -> ClusterPods | None:
    """Return the pods of this node if the objects are those of the follower."""
    if LOCAL_POD not in kinds_read(objects):
        return None
    pods = objects_by_kind(objects, [LOCAL_POD])[LOCAL_POD]
    return ClusterPods.of(({**pod, "kind": "Pod"} for pod in mappings_among(pods)), has_all=True)


def _unknown_pod(mapping: NamedMapping, options: FloatingIPOptions) -> MissingKindError:
    source = f"cluster: {options.cluster} does not show" if options.cluster else "without cluster, nothing shows"
    return MissingKindError(
        f"{mapping.place}: endpoint: {mapping.pod!r}: {source} whether this pod exists, with its node and "
        f"{mapping.external.family} address", "Export the Pods, too: kubectl get pods -A -o yaml",
        "If the API is the source, its option kinds must contain Pod, and its user needs the verb list for pods")


def inline_floating_ips(options: FloatingIPOptions, objects: Sequence[Any]) -> tuple[list[FloatingIP], list[str]]:
    """Return the floating IPs that ``mappings`` gives this node, and warnings. Raises what ``locate`` raises."""
    floating_ips, warnings = read_mappings(options.mappings or ())
    named = [FloatingIP(mapping.external, parse_address(internal), mapping.pod, is_named=True, keys=mapping.keys)
             for mapping, internal, is_here in locate(options, objects, warnings) if is_here]
    return [*floating_ips, *named], warnings


def stale_warnings(floating_ips: Sequence[FloatingIP], index: ClusterPods) -> Iterator[str]:
    """Yield a warning for each given internal address that the cluster contradicts."""
    owners, unused = index.names_by_address(), index.unused(floating.internal.text for floating in floating_ips)
    for floating in floating_ips:
        internal, name = floating.internal.text, floating.endpoint
        pod, owner = index.find(name), owners.get(internal)
        present = pod.addresses.get(floating.internal.family, internal)
        # Free text is no name of a pod that is gone.
        namespace, _slash, rest = name.partition("/")
        is_gone = pod.is_complete and not pod.addresses and is_name(namespace) and is_name(rest)
        facts = []
        if present != internal:
            facts.append(f"the pod {name} has {present}")
        elif owner and is_gone:
            facts.append(f"the cluster has no running pod {name}")
        if facts and owner:
            facts.append(f"{owner} has {internal}")
        if internal in unused:
            facts.append(f"no pod has the address {internal}")
        if facts:
            yield (f"the floating IP {floating.external.text} leads to {internal}, but {', and '.join(facts)}. To let "
                   "it follow its pod, leave out internal, and name the pod in endpoint")


def passing_name_warnings(mappings: Iterable[NamedMapping], index: ClusterPods) -> Iterator[str]:
    """Yield a warning for each mapping whose pod will be replaced by one with another name."""
    for mapping in mappings:
        if owner := index.owners.get(mapping.pod):
            yield (f"the floating IP {mapping.external.text} follows {mapping.pod}, a pod of a {owner}. Its successor "
                   "gets another name, and the address then has no rule. Name a pod of a StatefulSet, or use Calico's "
                   "annotation")


def released_addresses(options: FloatingIPOptions, objects: Sequence[Any], context: RunContext,
                       earlier: EarlierRuns) -> list[str]:
    """Return the floating IPs that lose their rule only because their pod has left its address on this node.

    That is no loss, also if another pod has the address now. The last run must have named the same pod, because a
    misspelled name looks like a pod that is gone. Raises ``MissingKindError`` if that pod may still run.
    """
    last_names, released = _last_names(earlier), []
    for (mapping, internal, is_here), old in _leaving(options, objects, context):
        last_name = last_names.get(mapping.external.text)
        # If the user has named another pod, the one at the old address is not the named one.
        if old and (not internal or last_name in (None, mapping.pod)):
            _check_has_left(mapping, old, options, objects, context)
        if old and not is_here and old != internal and last_name == mapping.pod:
            released.append(mapping.external.text)
    return released


def misspelled_pod(options: FloatingIPOptions, objects: Sequence[Any], context: RunContext,
                   earlier: EarlierRuns) -> str:
    """Describe a mapping whose pod the export lacks, while its rule leads to a pod that runs; empty if there is none.

    A name that the last run had is not misspelled: that pod is gone, and another one has its address.
    """
    unplaced = [(located.mapping, old) for located, old in _leaving(options, objects, context) if not located.internal]
    if not (unplaced and options.enabled) or options.removes_entries:
        return ""
    exported = ClusterPods.of(objects) if options.named_pods is None else ClusterPods(options.named_pods)
    running, last_names = {*(options.pod_addresses or ()), *exported.names_by_address()}, _last_names(earlier)
    for (external, pod, place, _keys), old in unplaced:
        if old in running and not exported.find(pod).node and last_names.get(external.text) != pod:
            return (f"{place}: endpoint: {pod!r} is no running pod in the cluster's objects, and the floating IP "
                    f"{external.text} leads to a pod that runs, at {old}.")
    return ""


def _last_names(earlier: EarlierRuns) -> dict[str, str]:
    """Return the pod that each floating IP has followed in the last run; an empty name if it had an address."""
    recorded = value_at(earlier.record, "params", "mappings")
    return {parse_address(entry["external"]).text:
            entry.get("endpoint") or "" if entry.get("internal") is None or entry.get("is_named") else ""
            for entry in (*mappings_among(earlier.params.get("mappings")), *mappings_among(recorded))}


def _leaving(options: FloatingIPOptions, objects: Sequence[Any],
             context: RunContext) -> list[tuple[LocatedMapping, str]]:
    """Return the mappings whose rule changes, each with the address that it leads to now; empty if it has no rule."""
    named = locate(options, objects, [])
    if not named:
        return []
    current = mappings_in(rules_in(options, context, Sign(FIP_DNAT)))
    pairs = [(located, current.get(located.mapping.external.text, "")) for located in named]
    return [(located, old) for located, old in pairs if old != (located.internal if located.is_here else "")]


def _check_has_left(mapping: NamedMapping, old: str, options: FloatingIPOptions, objects: Sequence[Any],
                    context: RunContext) -> None:
    """Raise ``MissingKindError`` if the node has a pod at the old address, and no exported Pod accounts for it."""
    if not options.enabled or LOCAL_POD in kinds_read(objects):
        return
    exported = ClusterPods.of(objects) if options.named_pods is None else ClusterPods(options.named_pods)
    if old in (*(options.pod_addresses or ()), *exported.names_by_address()) or not may_have_pod(context.node, old):
        return
    raise MissingKindError(
        f"{mapping.place}: endpoint: {mapping.pod!r}: the floating IP {mapping.external.text} leads to a pod at {old}, "
        "which this node still has, but no Pod of the cluster's objects has that address",
        "So the export is partial or old, and the rule stays",
        "Export all Pods again, without a selector: kubectl get pods -A -o yaml", disproves_cluster=True)


def describe_moves(options: FloatingIPOptions, objects: Sequence[Any], context: RunContext) -> Iterator[str]:
    """Yield a sentence for each floating IP that the next write takes from its pod, or leads to it."""
    for (mapping, internal, is_here), old in _leaving(options, objects, context):
        subject = f"the floating IP {mapping.external.text}"
        if not is_here:
            yield f"{subject} has lost its pod {mapping.pod} at {old}, so it has no rule"
        elif old:
            yield f"{subject} follows its pod {mapping.pod} from {old} to {internal}"
        else:
            yield f"{subject} has regained its pod {mapping.pod} at {internal}"
