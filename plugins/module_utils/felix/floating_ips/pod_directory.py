# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up pods by name and by address in unreduced objects, and says whether a missing one is gone or unknown.

A cluster file on a node has few Pods, because it would otherwise change with each of them. So the controller looks up
the pods that mappings name, and passes them in the option ``named_pods``.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.fields import KubernetesObject, ObjectError
from ...cluster.kept_fields import FLOATING_IPS_ANNOTATION, MARKER_KIND
from ...cluster.kinds import FROM_EMPTY_LIST
from ...cluster.lenient import list_or_empty, mapping_in, mappings_among, namespace_of, namespaced_name, value_at
from ...netfilter.model import IPV4, IPV6
from ...netfilter.rules.addresses import parse_address
from .objects import internal_addresses


class PodLocation(NamedTuple):
    """Where the floating IPs of a pod lead. A pod that is gone or has not started has no addresses."""

    node: str = ""
    #: By family.
    addresses: Mapping[str, str] = {}
    #: False if it may have an address in another family, because only endpoints show it.
    is_complete: bool = True

    def is_known_in(self, family: str) -> bool:
        """Return whether the objects show its address in a family, or that it has none."""
        return self.is_complete or family in self.addresses

    def lacks(self, family: str) -> bool:
        """Return whether they show that it has none."""
        return self.is_complete and family not in self.addresses


_UNKNOWN = PodLocation(is_complete=False)


class PodDirectory(NamedTuple):
    """What Pods and endpoints show. It can be stored as JSON."""

    #: The fields of a :class:`PodLocation` by NAMESPACE/NAME.
    pods: Mapping[str, Sequence[Any]] = {}
    #: The namespaces whose Pods were read, and whether those of all others were.
    namespaces: Sequence[str] = ()
    has_all: bool = False
    #: The addresses of Nodes and of WorkloadEndpoints.
    other_addresses: Sequence[str] = ()

    @classmethod
    def of(cls, items: Iterable[Any], has_all: bool = False) -> PodDirectory:
        """Read objects. ``has_all``: all Pods were listed. Otherwise only the objects can show that."""
        kinds = defaultdict(list)
        for item in mappings_among(list(items)):
            kinds[str(item.get("kind"))].append(item)
        pods = {namespaced_name(pod): location_of(pod) for pod in kinds["Pod"]}
        of_nodes = _addresses(entry.get("address") for node in kinds["Node"]
                              for entry in mappings_among(value_at(node, "status", "addresses")))
        others = sorted(of_nodes | _addresses(text for item in kinds["WorkloadEndpoint"]
                                              for text in list_or_empty(value_at(item, "spec", "ipNetworks"))))
        if has_all:
            return cls(pods, (), True, others)
        namespaces = {namespace_of(pod) for pod in kinds["Pod"] if not _may_be_reduced(pod)}
        taken = of_nodes.union(*(pod.addresses.values() for pod in pods.values()))
        of_endpoints = _endpoint_pods(kinds["EndpointSlice"], taken, namespaces)
        return cls({**of_endpoints, **pods}, sorted(namespaces), _has_all(kinds, namespaces, of_endpoints), others)

    def find(self, name: str) -> PodLocation:
        """Return the pod with this NAMESPACE/NAME."""
        if name in self.pods:
            return PodLocation(*self.pods[name])
        return PodLocation() if self.has_all or name.partition("/")[0] in self.namespaces else _UNKNOWN

    def names_by_address(self) -> dict[str, str]:
        """Return NAMESPACE/NAME for the address of each pod."""
        return {address: name for name in self.pods for address in self.find(name).addresses.values()}

    def unused(self, addresses: Iterable[str]) -> set[str]:
        """Return those addresses of which the objects show that no pod has them."""
        return set(addresses).difference(self.names_by_address(), self.other_addresses) if self.has_all else set()


def location_of(pod: Mapping[str, Any]) -> PodLocation:
    """Return the location of a Pod. That of an invalid one is unknown."""
    try:
        addresses = internal_addresses(KubernetesObject("Pod", pod, [])) or {}
    except ObjectError:
        return _UNKNOWN
    node = value_at(pod, "spec", "nodeName")
    if addresses and not node:
        return _UNKNOWN
    return PodLocation(str(node or ""), {family: address.text for family, address in addresses.items()})


def _has_all(kinds: Mapping[str, Sequence[Any]], namespaces: set[str], of_endpoints: Iterable[str]) -> bool:
    """Return whether the Pods of all namespaces were exported, and not those of one."""
    needed = {name.partition("/")[0] for name in of_endpoints}
    if len(namespaces) == 1:
        # The Service of the API server needs no Pod.
        needed.update(namespace_of(item) for item in kinds["Service"]
                      if namespaced_name(item) != "default/kubernetes")
    has_empty_list = any(value_at(marker, "metadata", "name") == "Pod" and marker.get(FROM_EMPTY_LIST)
                         for marker in kinds[MARKER_KIND])
    return bool(namespaces or has_empty_list) and needed <= namespaces


def _may_be_reduced(pod: Mapping[str, Any]) -> bool:
    """Return whether a Pod looks like those of a snapshot, which has left out all others."""
    has_more = value_at(pod, "metadata", "labels") or "containers" in mapping_in(pod, "spec")
    return bool(value_at(pod, "metadata", "annotations", FLOATING_IPS_ANNOTATION)) and not has_more


def _endpoint_pods(slices: Iterable[Any], taken: set[str], namespaces: set[str]) -> dict[str, PodLocation]:
    """Return the pods that endpoints refer to. ``taken``: the addresses of Pods and Nodes."""
    by_pod = defaultdict(list)
    for item in slices:
        for endpoint in mappings_among(item.get("endpoints")):
            target = mapping_in(endpoint, "targetRef")
            if target.get("kind") == "Pod":
                by_pod[f"{target.get('namespace') or namespace_of(item)}/{target.get('name')}"].append(endpoint)
    return {name: _of_endpoints(endpoints, taken, name.partition("/")[0] in namespaces)
            for name, endpoints in by_pod.items()}


def _of_endpoints(endpoints: Sequence[Any], taken: set[str], has_pods: bool) -> PodLocation:
    """Endpoints lag behind. Some can be those of an earlier pod with this name, whose address is in use again."""
    current = [endpoint for endpoint in endpoints if not value_at(endpoint, "conditions", "terminating")]
    if not (current or has_pods):
        current = list(endpoints)
    addresses = _addresses(text for endpoint in current
                           for text in list_or_empty(endpoint.get("addresses"))[:1]) - taken
    if not addresses:
        return PodLocation()
    node, *other_nodes = {str(endpoint.get("nodeName") or "") for endpoint in current}
    by_family = {IPV6 if ":" in address else IPV4: address for address in addresses}
    if other_nodes or not node or len(by_family) < len(addresses):
        return _UNKNOWN
    return PodLocation(node, by_family, is_complete=False)


def _addresses(texts: Iterable[object]) -> set[str]:
    addresses = set()
    for text in texts:
        with suppress(ValueError):
            addresses.add(parse_address(str(text).partition("/")[0]).text)
    return addresses
