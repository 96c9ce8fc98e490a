# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the mappings of floating IPs with the pods of the cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from ...cluster.fields import is_name
from ...own_table.floating_ip import FloatingIP
from ...pods.cluster_pods import ClusterPods
from .objects import NamedMapping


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
