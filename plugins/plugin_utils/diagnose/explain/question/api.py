# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the API only the objects that one question needs."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import Any

from .....module_utils.cluster.calico_groups import CalicoGroups
from .....module_utils.cluster.file import ClusterFileError
from .....module_utils.cluster.kinds import markers
from .....module_utils.cluster.listing import RESOURCES, Pager
from .....module_utils.cluster.reduce import has_calico
from .....module_utils.cluster.workloads import NAMESPACE, NETWORK_POLICY, POD
from .....module_utils.diagnosis.networks.all_cnis import pool_networks, read_cnis
from .....module_utils.diagnosis.networks.cni import CniSign, field_of
from .....module_utils.netfilter.model import FAMILIES
from ....common.cluster.api import CalicoUnavailable, Forbidden, list_resource
from ....common.cluster.time_limit import TimeLimit
from ....common.cluster.transport import connected
from ....common.cluster.workload_fields import ROUTING_RESOURCES, WORKLOAD_RESOURCES
from ...workloads.api import read_workloads
from ...workloads.objects import read_marker
from .addresses import node_at, read_addresses, service_port_at
from .floating_ips import MappingsOf
from .names import SERVICE_LABEL, Names, Target
from .pods import is_within, node_with_pod_cidr, running_pods

_MOST_AGENTS = 4
_MOST_SEARCHES = 4
_NO_PODS = "Pods could not be read. Allow the verb list for the resource pods"


class _Reader:
    """Collects objects, each once. The methods raise ``Forbidden`` and ``ClusterFileError``."""

    def __init__(self, server: str, pager: Pager) -> None:
        self._server, self._pager, self._groups = server, pager, CalicoGroups(pager)
        self._objects: dict[tuple[str, str, str], Any] = {}
        self.notes: list[str] = []
        #: Has one for the Pods if those of the Service were read.
        self.markers = markers(["EndpointSlice"])

    @property
    def items(self) -> list[Any]:
        """All that were read."""
        return list(self._objects.values())

    def select(self, kind: str, namespace: str = "", label_selector: str = "", field_selector: str = "") -> list[Any]:
        """Read and return some objects."""
        resource = RESOURCES[kind]._replace(label_selector=label_selector, field_selector=field_selector)
        items = list_resource(self._server, self._pager, resource.in_namespace(namespace), groups=self._groups).items
        self.notes += filter(None, [self._groups.doubt])
        self._objects.update({(kind, item["metadata"].get("namespace", ""), item["metadata"]["name"]): item
                              for item in items})
        return items

    def if_allowed(self, kind: str) -> list[Any]:
        """Read and return all objects of a kind that only makes the answer more exact."""
        try:
            with suppress(Forbidden):
                items = self.select(kind, field_selector=RESOURCES[kind].field_selector)
                self.markers += markers([kind])
                return items
        except CalicoUnavailable as error:
            self.notes.append(str(error))
        return []

    def pods(self, namespace: str = "", field_selector: str = "") -> list[Any]:
        """Read and return some Pods. Without the permission, read the EndpointSlices, which name many pods."""
        try:
            return self.select("Pod", namespace, field_selector=field_selector)
        except Forbidden:
            self.notes.append(_NO_PODS)
            self.select("EndpointSlice", namespace)
            return []

    def endpoints(self, namespace: str, service: str) -> None:
        """Read the EndpointSlices and the Pods of a Service. If it selects none, read all of its namespace."""
        slices = self.select("EndpointSlice", namespace, label_selector=f"{SERVICE_LABEL}={service}")
        selector = (self._objects.get(("Service", namespace, service), {}).get("spec") or {}).get("selector")
        if not selector:
            # Policies select these pods by their labels.
            addresses = [address for item in slices for endpoint in item.get("endpoints") or ()
                         if endpoint.get("nodeName") for address in endpoint.get("addresses") or ()]
            with suppress(Forbidden, ClusterFileError):
                for address in addresses[:_MOST_SEARCHES]:
                    self.select("Pod", namespace, field_selector=f"status.podIP={address}")
            return
        try:
            if not self.select("Pod", namespace, ",".join(f"{key}={value}" for key, value in selector.items())):
                self.select("Pod", namespace)
            self.markers.append(read_marker(POD, time.time()))
        except Forbidden:
            self.notes.append(_NO_PODS)
        except ClusterFileError as error:
            self.notes.append(f"The pods of the Service are not checked: {error}")


def read_objects(names: Names, api: Mapping[str, Any],
                 mappings_of: MappingsOf | None = None) -> tuple[list[Any], list[str]]:
    """Return objects and notes. ``api``: the option of ``cluster_snapshot``. Raises ``ClusterFileError``."""
    limit = TimeLimit(api)
    with connected(api, limit) as new_transport, closing(new_transport()) as transport:
        reader = _Reader(transport.server, Pager(transport, api["page_size"], api["timeout"]))
        try:
            reader.select("Node")
            is_calico = has_calico(reader.if_allowed("IPPool"))
            if is_calico:
                for kind in ("FelixConfiguration", "BGPConfiguration", "ClusterInformation"):
                    reader.if_allowed(kind)
            _read_destination(reader, names.target)
            if mappings_of and names.target.address:
                _read_mapped_pods(reader, names.target, mappings_of)
            if any((item.get("spec") or {}).get("externalIPs") for item in reader.items):
                # It tells whether kube-proxy serves them.
                reader.if_allowed("ConfigMap")
            if names.pod:
                reader.pods(names.pod_namespace, f"metadata.name={names.pod}")
            elif names.address:
                _read_pod_at(reader, names.address)
            _read_agents(reader, names.node)
            _read_rivals(reader)
        except Forbidden as error:
            raise ClusterFileError(f"{error}. Allow the verb list for this resource") from None
    if is_calico:
        resources = {kind: resource for kind, resource in WORKLOAD_RESOURCES.items() if kind != POD}
        policies = read_workloads(api, {**resources, **ROUTING_RESOURCES}, reader.notes, limit)
    else:
        # Most answers do not need them. A denial says so if it rests on the rules alone.
        policies = read_workloads(api, {kind: WORKLOAD_RESOURCES[kind] for kind in (NAMESPACE, NETWORK_POLICY)}, [],
                                  limit)
    return [*reader.items, *policies, *reader.markers], list(dict.fromkeys(reader.notes))


def _read_agents(reader: _Reader, source_node: str) -> None:
    """Read the pods of the CNI on the nodes of the source and of some endpoints. They tell why a route is missing."""
    items = reader.items
    cnis = [cni for family in FAMILIES for cni in read_cnis(items, family) if cni.agent_label]
    # The pod of the source was read last.
    nodes = [source_node, *(field_of(item, "spec").get("nodeName") for item in reversed(items))]
    with suppress(Forbidden, ClusterFileError):
        for node in list(dict.fromkeys(filter(None, nodes)))[:_MOST_AGENTS]:
            for label in sorted({cni.agent_label for cni in cnis if cni.sign(node, CniSign.NONE)}):
                reader.select("Pod", label_selector=label, field_selector=f"spec.nodeName={node}")


def _read_destination(reader: _Reader, target: Target) -> None:
    if target.host_name:
        # One of them is the cluster's DNS.
        reader.select("Service", "kube-system")
    elif target.address:
        _read_address(reader, target)
    else:
        _read_name(reader, target)


def _read_mapped_pods(reader: _Reader, target: Target, mappings_of: MappingsOf) -> None:
    """Read the pods to which the inventory or the rules of a node lead a floating IP."""
    if service_port_at(target, read_addresses(reader.items)):
        return
    pods = dict.fromkeys((mapping.internal, mapping.pod_name) for mapping in mappings_of(target.address))
    for internal, pod_name in list(pods)[:_MOST_SEARCHES]:
        if internal:
            _read_pod_at(reader, internal)
        else:
            namespace, _slash, name = pod_name.partition("/")
            reader.pods(namespace, f"metadata.name={name}")


def _read_rivals(reader: _Reader) -> None:
    """Read other Pods with the addresses of the last ones. For each address, the API server searches all Pods."""
    pods = [pod for pod in running_pods(reader.items) if pod.addresses and not pod.is_host_network]
    with suppress(Forbidden, ClusterFileError):
        for pod in pods[-_MOST_SEARCHES:]:
            reader.select("Pod", field_selector=f"status.podIP={pod.addresses[0]}")


def _read_name(reader: _Reader, target: Target) -> None:
    by_name = f"metadata.name={target.name}"
    if target.kind != "Pod" and reader.select("Service", target.namespace, field_selector=by_name):
        reader.endpoints(target.namespace, target.name)
    elif target.kind != "Service":
        reader.pods(target.namespace, by_name)


def _read_address(reader: _Reader, target: Target) -> None:
    # The API cannot select Services by their external addresses or node ports.
    reader.select("Service")
    cluster = read_addresses(reader.items)
    if port := service_port_at(target, cluster):
        reader.endpoints(*port.key[:2])
    elif node := node_at(target.address, cluster):
        reader.pods(field_selector=f"spec.nodeName={node}")
    elif not _read_pod_at(reader, target.address):
        reader.if_allowed("ServiceCIDR")
        if any((item.get("spec") or {}).get("floatingIPs") == "Enabled"
               for item in reader.if_allowed("FelixConfiguration")):
            reader.pods()


def _read_pod_at(reader: _Reader, address: str) -> bool:
    """Read the pod that has an address, and return whether the address is one for pods."""
    if reader.pods(field_selector=f"status.podIP={address}"):
        return True
    # That selector knows only the first address of a pod with two families.
    if is_within(address, pool_networks(reader.items)):
        reader.pods()
        return True
    node, _cidr = node_with_pod_cidr(address, read_addresses(reader.items).nodes)
    if node:
        reader.pods(field_selector=f"spec.nodeName={node}")
    return bool(node)
