# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The one model of an export's pods: each is present, gone or unknown.

Mappings, expectations, trials, the verdict, the preview and Molecule ask it. "Gone" is only what the export suggests,
because nothing in it shows that a selector or its age has left out a pod. So before a floating IP loses its rule, the
node has the last word: see ``named_pods.py``.

A cluster file on a node has few Pods, because it would otherwise change with each of them. So the controller looks up
the pods that mappings name, and passes them in the option ``named_pods``.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ..cluster.conversions import as_flag
from ..cluster.fields import KubernetesObject, ObjectError
from ..cluster.kept_fields import FLOATING_IPS_ANNOTATION, MARKER_KIND
from ..cluster.kinds import ALL_PODS, FROM_EMPTY_LIST, kinds_read
from ..cluster.lenient import list_or_empty, mapping_in, mappings_among, namespace_of, namespaced_name, value_at
from ..netfilter.model import IPV4, IPV6
from ..netfilter.rules.addresses import parse_address
from .addresses import internal_addresses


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
_MANAGED_BY, _SLICE_CONTROLLER = "endpointslice.kubernetes.io/managed-by", "endpointslice-controller.k8s.io"
#: The kinds of owners whose pods get new names, and what users call them.
_RENAMING_OWNERS = {"ReplicaSet": "Deployment", "DaemonSet": "DaemonSet", "Job": "Job"}


class ClusterPods(NamedTuple):
    """What Pods and endpoints show. It can be stored as JSON."""

    #: The fields of a :class:`PodLocation` by NAMESPACE/NAME.
    pods: Mapping[str, Sequence[Any]] = {}
    #: The namespaces whose Pods were read, and whether those of all others were.
    namespaces: Sequence[str] = ()
    has_all: bool = False
    #: The node of each address that a pod uses, also by the word of an endpoint. It is empty if it is unknown.
    nodes: Mapping[str, str] = {}
    #: The name of the Node with each address.
    node_names: Mapping[str, str] = {}
    #: The addresses of the pods whose location has none, such as those in the network of their node.
    other_pods: Mapping[str, Sequence[str]] = {}
    #: The kind of the workload of each Pod whose successor will have another name.
    owners: Mapping[str, str] = {}
    #: For a snapshot, which has read the Pods and kept few: the namespaces with endpoints or floating IPs. Else None.
    left_out: Sequence[str] | None = None
    #: The UID of each Pod that has one.
    uids: Mapping[str, str] = {}

    @classmethod
    def of(cls, items: Iterable[Any], has_all: bool = False) -> ClusterPods:
        """Read objects. ``has_all``: all Pods were listed. Otherwise only the objects can show that."""
        kinds = defaultdict(list)
        for item in mappings_among(list(items)):
            kinds[str(item.get("kind"))].append(item)
        by_name = {namespaced_name(pod): pod for pod in kinds["Pod"]}
        pods = {name: location_of(pod) for name, pod in by_name.items()}
        node_names = {address: str(value_at(node, "metadata", "name")) for node in kinds["Node"]
                      for address in _addresses(entry.get("address")
                                                for entry in mappings_among(value_at(node, "status", "addresses")))}
        directory = cls(pods, (), True, dict(_nodes_of_addresses(kinds)), node_names,
                        {name: addresses for name, pod in by_name.items()
                         if not pods[name].addresses and (addresses := sorted(_running_addresses(pod)))},
                        {name: owner for name, pod in by_name.items() if (owner := _renaming_owner(pod))},
                        uids=_uids(by_name))
        if not (has_all or ALL_PODS in kinds[MARKER_KIND]):
            directory = directory._with_endpoints(kinds)
        return directory._with_namespaces(kinds["Namespace"])

    def _with_namespaces(self, objects: Iterable[Any]) -> ClusterPods:
        """If all Pods were read, that includes those of each Namespace without any."""
        names = {str(value_at(item, "metadata", "name")) for item in objects}
        return self._replace(namespaces=sorted(names.union(self.namespaces))) if names and self.has_all else self

    def _with_endpoints(self, kinds: Mapping[str, Sequence[Any]]) -> ClusterPods:
        """Return the directory of objects that may lack some Pods."""
        namespaces = {namespace_of(pod) for pod in kinds["Pod"] if not _may_be_reduced(pod)}
        endpoints = _current_endpoints(kinds["EndpointSlice"], namespaces)
        taken = {*self.node_names, *self.names_by_address()}
        of_endpoints = {name: _of_endpoints(its_endpoints, taken) for name, its_endpoints in endpoints.items()}
        in_host_network = {name: addresses for name, its_endpoints in endpoints.items()
                           if name not in self.pods and of_endpoints[name] == PodLocation()
                           and (addresses := sorted(_first_addresses(its_endpoints) & self.node_names.keys()))}
        left_out = {*map(namespace_of, kinds["Pod"]), *_namespaces_with_endpoints(kinds)}
        is_snapshot = not namespaces and "Pod" in kinds_read([*kinds["Pod"], *kinds[MARKER_KIND]])
        return self._replace(pods={**of_endpoints, **self.pods}, namespaces=sorted(namespaces),
                             other_pods={**in_host_network, **self.other_pods},
                             has_all=_has_all(kinds, namespaces, of_endpoints),
                             left_out=sorted(left_out) if is_snapshot else None)

    def has_all_in(self, namespace: str) -> bool:
        """Return whether the objects seem to have the Pods of a namespace, even if there are none."""
        return self.has_all or namespace in self.namespaces

    def misses_none_in(self, namespace: str) -> bool:
        """Return whether the objects have each Pod of a namespace that a rule leads to.

        So a snapshot is enough to preview a new application, which has no endpoint and no floating IP to lose. It is
        too little to call a pod gone.
        """
        return self.has_all_in(namespace) or (self.left_out is not None and namespace not in self.left_out)

    def find(self, name: str) -> PodLocation:
        """Return the pod with this NAMESPACE/NAME."""
        if name in self.pods:
            return PodLocation(*self.pods[name])
        return PodLocation() if self.has_all_in(name.partition("/")[0]) else _UNKNOWN

    def addresses_by_name(self) -> dict[str, Sequence[str]]:
        """Return the addresses of each pod. One that has ended has none. Pods with unknown addresses are left out."""
        located = {name: list(pod.addresses.values()) for name in self.pods if (pod := self.find(name)) != _UNKNOWN}
        return {**located, **self.other_pods}

    def names_by_address(self) -> dict[str, str]:
        """Return NAMESPACE/NAME for the address of each pod that has its own."""
        return {address: name for name in self.pods for address in self.find(name).addresses.values()}

    def client_names(self) -> dict[str, str]:
        """Return the name of the pod or Node with each address."""
        return {**{address: name for name, addresses in self.addresses_by_name().items() for address in addresses},
                **{address: name for address, name in self.node_names.items() if name}}

    def unused(self, addresses: Iterable[str]) -> set[str]:
        """Return those addresses of which the objects show that no pod has them."""
        if not self.has_all:
            return set()
        return set(addresses).difference(self.nodes, self.names_by_address(), self.node_names)


def _uids(pods: Mapping[str, Any]) -> dict[str, str]:
    return {name: str(uid) for name, pod in pods.items() if (uid := value_at(pod, "metadata", "uid"))}


def _running_addresses(pod: Mapping[str, Any]) -> set[str]:
    status = mapping_in(pod, "status")
    if status.get("phase") in ("Succeeded", "Failed"):
        return set()
    return _addresses([status.get("podIP"), *(entry.get("ip") for entry in mappings_among(status.get("podIPs")))])


def _nodes_of_addresses(kinds: Mapping[str, Sequence[Any]]) -> Iterator[tuple[str, str]]:
    """Yield the addresses that are in use with their nodes, the most reliable ones last."""
    of_endpoints = {str(text) for item in kinds["EndpointSlice"] for endpoint in mappings_among(item.get("endpoints"))
                    for text in list_or_empty(endpoint.get("addresses"))}
    yield from ((address, "") for address in _addresses(of_endpoints))
    for spec in (mapping_in(item, "spec") for item in kinds["WorkloadEndpoint"]):
        node = str(spec.get("node") or "")
        yield from ((address, node) for address in _addresses(list_or_empty(spec.get("ipNetworks"))))
    for pod in kinds["Pod"]:
        if not as_flag(value_at(pod, "spec", "hostNetwork")):
            node = str(value_at(pod, "spec", "nodeName") or "")
            yield from ((address, node) for address in _running_addresses(pod))


def _renaming_owner(pod: Mapping[str, Any]) -> str:
    kinds = (str(owner.get("kind")) for owner in mappings_among(value_at(pod, "metadata", "ownerReferences")))
    return next((_RENAMING_OWNERS[kind] for kind in kinds if kind in _RENAMING_OWNERS), "")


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
    needed = {name.partition("/")[0] for name in of_endpoints} | _namespaces_with_endpoints(kinds)
    if len(namespaces) == 1:
        # The Service of the API server needs no Pod.
        needed.update(namespace_of(item) for item in kinds["Service"]
                      if namespaced_name(item) != "default/kubernetes")
    has_empty_list = any(marker.get(FROM_EMPTY_LIST) for marker in kinds[MARKER_KIND])
    return bool(namespaces or has_empty_list) and needed <= namespaces


def _namespaces_with_endpoints(kinds: Mapping[str, Sequence[Any]]) -> set[str]:
    return {namespace_of(item) for item in kinds["EndpointSlice"]
            if item.get("endpoints") and value_at(item, "metadata", "labels", _MANAGED_BY) == _SLICE_CONTROLLER}


def _may_be_reduced(pod: Mapping[str, Any]) -> bool:
    """Return whether a Pod looks like those of a snapshot, which has left out all others."""
    has_more = value_at(pod, "metadata", "labels") or "containers" in mapping_in(pod, "spec")
    return bool(value_at(pod, "metadata", "annotations", FLOATING_IPS_ANNOTATION)) and not has_more


def _current_endpoints(slices: Iterable[Any], namespaces: set[str]) -> dict[str, Sequence[Any]]:
    """Return the endpoints by the pod that they refer to. ``namespaces``: those whose Pods were read."""
    by_pod = defaultdict(list)
    for item in slices:
        for endpoint in mappings_among(item.get("endpoints")):
            target = mapping_in(endpoint, "targetRef")
            if target.get("kind") == "Pod":
                by_pod[f"{target.get('namespace') or namespace_of(item)}/{target.get('name')}"].append(endpoint)
    return {name: _current(endpoints, name.partition("/")[0] in namespaces) for name, endpoints in by_pod.items()}


def _current(endpoints: Sequence[Any], has_pods: bool) -> Sequence[Any]:
    """Endpoints lag behind. Some can be those of an earlier pod with this name, whose address is in use again."""
    current = [endpoint for endpoint in endpoints if not as_flag(value_at(endpoint, "conditions", "terminating"))]
    return current if current or has_pods else endpoints


def _first_addresses(endpoints: Iterable[Any]) -> set[str]:
    return _addresses(text for endpoint in endpoints for text in list_or_empty(endpoint.get("addresses"))[:1])


def _of_endpoints(current: Sequence[Any], taken: set[str]) -> PodLocation:
    """Return the location of a pod by its endpoints. ``taken``: the addresses of Pods and Nodes."""
    addresses = _first_addresses(current) - taken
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
