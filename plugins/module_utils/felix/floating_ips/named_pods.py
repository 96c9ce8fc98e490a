# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns the mappings that name a pod into floating IPs, and compares the others with the pods of the cluster."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from ...cluster.fields import is_name
from ...cluster.input import node_name_of, objects_by_kind
from ...cluster.kinds import LOCAL_POD, MissingKindError, kinds_read
from ...cluster.lenient import mappings_among, value_at
from ...netfilter.model import FAMILIES
from ...netfilter.rules.addresses import parse_address
from ...reconcile.context import RunContext
from ...reconcile.definition import EarlierRuns
from ..names import FIP_DNAT
from ..options import FloatingIPOptions
from ..parameter import Sign
from ..unread import rules_in
from .chains import mappings_in
from .objects import FloatingIP, NamedMapping, named_mappings, read_mappings
from .pod_directory import PodDirectory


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
    exported = PodDirectory.of(objects) if options.named_pods is None else PodDirectory(options.named_pods)
    followed, node = _followed_pods(objects), node_name_of(options.node_name)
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


def _followed_pods(objects: Sequence[Any]) -> PodDirectory | None:
    if LOCAL_POD not in kinds_read(objects):
        return None
    pods = objects_by_kind(objects, [LOCAL_POD])[LOCAL_POD]
    return PodDirectory.of(({**pod, "kind": "Pod"} for pod in mappings_among(pods)), has_all=True)


def _unknown_pod(mapping: NamedMapping, options: FloatingIPOptions) -> MissingKindError:
    source = f"cluster: {options.cluster} does not show" if options.cluster else "without cluster, nothing shows"
    return MissingKindError(
        f"{mapping.place}: endpoint: {mapping.pod!r}: {source} whether this pod exists, with its node and "
        f"{mapping.external.family} address", "Export the Pods, too: kubectl get pods -A -o yaml",
        "If the API is the source, its option kinds must contain Pod, and its user needs the verb list for pods")


def inline_floating_ips(options: FloatingIPOptions, objects: Sequence[Any]) -> tuple[list[FloatingIP], list[str]]:
    """Return the floating IPs that ``mappings`` gives this node, and warnings. Raises what ``locate`` raises."""
    floating_ips, warnings = read_mappings(options.mappings or ())
    named = [FloatingIP(mapping.external, parse_address(internal), mapping.pod, is_named=True)
             for mapping, internal, is_here in locate(options, objects, warnings) if is_here]
    return [*floating_ips, *named], warnings


def stale_warnings(floating_ips: Sequence[FloatingIP], index: PodDirectory) -> Iterator[str]:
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


def released_addresses(options: FloatingIPOptions, objects: Sequence[Any], context: RunContext,
                       earlier: EarlierRuns) -> list[str]:
    """Return the floating IPs that lose their rule only because their pod has left its address on this node.

    That is no loss, also if another pod has the address now. The last run must have named the same pod, because a
    misspelled name looks like a pod that is gone.
    """
    recorded = value_at(earlier.record, "params", "mappings")
    last_names = {}
    for entry in (*mappings_among(earlier.params.get("mappings")), *mappings_among(recorded)):
        is_named = entry.get("internal") is None or entry.get("is_named")
        last_names[parse_address(entry["external"]).text] = entry.get("endpoint") if is_named else None
    away = {mapping.external.text: internal for mapping, internal, is_here in locate(options, objects, [])
            if not is_here and last_names.get(mapping.external.text) == mapping.pod}
    current = mappings_in(rules_in(options, context, Sign(FIP_DNAT))) if away else {}
    return [external for external, internal in away.items() if current.get(external, internal) != internal]
