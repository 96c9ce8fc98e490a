# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells a kind of objects that was read and is empty from one that was not read, and says how to export it.

A kind was read if the input has an object of it, or a marker: an item of the kind ``EmptyKind`` with its name. Markers
stand for empty lists of the API, and for kinds of which ``select`` or the reduction has left nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..netfilter.errors import NetfilterError
from .kept_fields import MARKER_KIND
from .lenient import mappings_among

#: The kinds that kube-proxy reads. Every cluster has objects of all of them.
PROXY_KINDS = ("Node", "Service", "EndpointSlice")
#: The kinds that tell Calico's networks and options.
CALICO_KINDS = ("IPPool", "BGPConfiguration", "FelixConfiguration", "ClusterInformation")
#: Each of these kinds is enough to tell the floating IPs.
WORKLOAD_KINDS = ("Pod", "WorkloadEndpoint")
#: The key of a marker that stands for an empty list of Pods in an export. A snapshot does not keep it.
FROM_EMPTY_LIST = "fromEmptyList"
#: The marker for objects whose Pods the API has listed just now.
ALL_PODS = {"kind": MARKER_KIND, "metadata": {"name": "Pod"}, "hasAll": True}
_MARKED_KINDS = (*PROXY_KINDS, *CALICO_KINDS, *WORKLOAD_KINDS, "BGPPeer")
EXPORT_COMMAND = "ansible-playbook -i localhost, metal.nodenet.export"
ALLOW_EMPTY = "Set allow_empty: true if you want that"


class MissingKindError(NetfilterError, ValueError):
    """The input lacks a kind that a run needs. An audit reports ``lack``, and does not compare the module's rules."""

    def __init__(self, lack: str, consequence: str, advice: str = ALLOW_EMPTY, disproves_cluster: bool = False) -> None:
        """``disproves_cluster``: the node shows that the cluster file is partial or old, so no node may get it."""
        super().__init__(f"{lack}. {consequence}. {advice}")
        self.lack, self.disproves_cluster = lack, disproves_cluster


def missing_kinds(items: Iterable[Any], needed: Sequence[str]) -> list[str]:
    """Return the kinds of which there is no object."""
    found = {item.get("kind") for item in items if isinstance(item, dict) and isinstance(item.get("kind"), str)}
    return [kind for kind in needed if kind not in found]


def kinds_read(items: Iterable[Any]) -> set[str]:
    """Return the kinds of which there is an object, a marker, or a typed list such as PodList."""
    kinds = set()
    for item in items:
        kind = item.get("kind") if isinstance(item, dict) else None
        if kind == MARKER_KIND and isinstance(item.get("metadata"), dict):
            kind = item["metadata"].get("name")
        if kind == "List" and isinstance(item.get("items"), list):
            kinds |= kinds_read(item["items"])
        elif isinstance(kind, str):
            kinds.add(kind.removesuffix("List"))
    return kinds


def markers(kinds: Iterable[str]) -> list[dict[str, Any]]:
    """Return the markers for those of the kinds whose absence can stop a module or a check."""
    return [{"kind": MARKER_KIND, "metadata": {"name": kind}} for kind in sorted(kinds) if kind in _MARKED_KINDS]


def markers_of_empty_list(kind: str) -> list[dict[str, Any]]:
    """Return the items that stand for an empty list of a kind such as PodList."""
    kept = markers([kind.removesuffix("List")])
    return [{**kept[0], FROM_EMPTY_LIST: True}] if kind == "PodList" else kept


def with_markers(items: Sequence[Any], read: Iterable[str]) -> list[Any]:
    """Return the objects with a marker for each kind that was read and has no object, and without other markers."""
    objects = without_markers(items)
    return [*objects, *markers(missing_kinds(objects, list(read)))]


def without_markers(items: Iterable[Any]) -> list[Any]:
    """Return the objects of the cluster among the items."""
    return [item for item in items if not isinstance(item, dict) or item.get("kind") != MARKER_KIND]


def describe_missing(source: str, missing: Sequence[str]) -> str:
    """Return sentences that name the missing kinds, and the command that exports the objects for all modules."""
    text = f"{source} contains no {' and no '.join(missing)}. To export all objects: {EXPORT_COMMAND}"
    if workloads := [kind for kind in missing if kind in WORKLOAD_KINDS]:
        text += (f". If the API is the source, its option kinds must contain {workloads[0]}, and its user needs the "
                 f"verb list for the resource {workloads[0].lower()}s")
    return text


def follows_pod(mapping: Mapping[str, Any]) -> bool:
    """Return whether an entry of the option ``mappings`` names a pod instead of an address.

    With ``is_named``, its address is only the one that the objects of an earlier task had.
    """
    return bool(mapping.get("endpoint")) and (mapping.get("internal") is None or bool(mapping.get("is_named")))


def names_of_pods(mappings: object) -> list[str]:
    """Return the names for which the option ``mappings`` needs Pods. It need not be valid."""
    return [str(entry["endpoint"]) for entry in mappings_among(mappings) if follows_pod(entry)]
