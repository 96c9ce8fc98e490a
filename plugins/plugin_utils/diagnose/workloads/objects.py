# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Pods, Namespaces and policies of the whole cluster, and what Services select."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timezone
from functools import cached_property
from typing import Any, NamedTuple

from ....module_utils.cluster.fields import KubernetesObject, ObjectError
from ....module_utils.cluster.kept_fields import MARKER_KIND
from ....module_utils.cluster.workloads import (
    CALICO_POLICY,
    GLOBAL_POLICY,
    HOST_ENDPOINT,
    NAMESPACE,
    NETWORK_POLICY,
    POD,
    Pod,
    Policy,
    Workloads,
)
from ...common.cluster.workload_fields import WORKLOAD_RESOURCES, kind_of
from .pods import labels_of, parse_pod, time_of


class TargetPort(NamedTuple):
    """A port of a Service, and where it leads in a pod."""

    name: str
    port: int
    #: In lower case.
    protocol: str
    #: A number, or the name of a container's port.
    target: int | str


class Selection(NamedTuple):
    """A Service with a selector."""

    namespace: str
    name: str
    selector: Mapping[str, str]
    ports: Sequence[TargetPort]
    publishes_unready: bool
    created: float


def read_marker(kind: str, read_at: float) -> dict[str, Any]:
    """Return the item that says that all objects of a kind were read from the API, and when."""
    time = datetime.fromtimestamp(read_at, timezone.utc).isoformat()
    return {"kind": MARKER_KIND, "metadata": {"name": kind, "creationTimestamp": time}}


class ClusterWorkloads:
    """Typed values for objects in full or reduced form. A kind with an invalid object counts as not read."""

    def __init__(self, items: Iterable[Any], notes: Iterable[str] = ()) -> None:
        #: Why kinds are unknown.
        self.notes = list(notes)
        self._items: dict[str, list[Any]] = {}
        self._read_at: dict[str, float] = {}
        for item in items:
            if kind := kind_of(item):
                self._items.setdefault(kind, []).append(item)
            elif isinstance(item, dict) and item.get("kind") == MARKER_KIND:
                self._add_marker(item)
        # Snapshots, and the archives of earlier releases, have Pods without containers and labels.
        if not all(isinstance(pod.get("spec"), dict) and "containers" in pod["spec"]
                   for pod in self._items.get(POD, ())):
            del self._items[POD]

    def _add_marker(self, item: dict[str, Any]) -> None:
        meta = item.get("metadata")
        if isinstance(meta, dict) and meta.get("creationTimestamp"):
            try:
                self._read_at[str(meta.get("name"))] = time_of(KubernetesObject(MARKER_KIND, {
                    "metadata": {"name": "marker"}}, []), meta, "creationTimestamp")
            except ObjectError as error:
                self.notes.append(str(error))

    @cached_property
    def all(self) -> Workloads:
        """The objects of the whole cluster."""
        read_at = self._read_at.get(POD, 0)
        pods: list[Pod] = []
        others: dict[str, list[Policy]] = {}
        kinds = []
        for kind in (kind for kind in WORKLOAD_RESOURCES if kind in self._items or kind in self._read_at):
            items = self._items.get(kind, ())
            try:
                if kind == POD:
                    pods = list(filter(None, (parse_pod(item, read_at) for item in items)))
                else:
                    others[kind] = [_parse_other(kind, item) for item in items]
                kinds.append(kind)
            except ObjectError as error:
                self.notes.append(f"objects of the kind {kind} are not checked: {error}")
        return Workloads(
            kinds, pods, {namespace.name: namespace.labels for namespace in others.get(NAMESPACE, ())},
            [policy for kind in (NETWORK_POLICY, CALICO_POLICY, GLOBAL_POLICY) for policy in others.get(kind, ())],
            others.get(HOST_ENDPOINT, ()), read_at)

    @cached_property
    def selections(self) -> dict[tuple[str, str], Selection]:
        """The Services whose endpoints Kubernetes selects, by namespace and name."""
        selections = {}
        for item in self._items.get("Service", ()):
            try:
                if selection := _parse_selection(item):
                    selections[selection.namespace, selection.name] = selection
            except ObjectError as error:
                self.notes.append(f"the pods of a Service are not checked: {error}")
        return selections

    @cached_property
    def pods_by_node(self) -> dict[str, list[Pod]]:
        """The pods of each node that has any."""
        by_node: dict[str, list[Pod]] = {}
        for pod in self.all.pods:
            by_node.setdefault(pod.node, []).append(pod)
        by_node.pop("", None)
        return by_node

    @cached_property
    def _policies_by_namespace(self) -> dict[str, list[Policy]]:
        by_namespace: dict[str, list[Policy]] = {}
        for policy in self.all.policies:
            by_namespace.setdefault(policy.namespace, []).append(policy)
        return by_namespace

    @cached_property
    def _selectors_by_namespace(self) -> dict[str, dict[str, Mapping[str, str]]]:
        by_namespace: dict[str, dict[str, Mapping[str, str]]] = {}
        for (namespace, name), selection in self.selections.items():
            by_namespace.setdefault(namespace, {})[f"{namespace}/{name}"] = selection.selector
        return by_namespace

    def of_node(self, node: str) -> Workloads:
        """Return the pods and host endpoints of a node, the namespaces of the pods, and the policies for these."""
        cluster, pods = self.all, self.pods_by_node.get(node, [])
        names = sorted({pod.namespace for pod in pods})
        with_policies = [name for name in names if self._policies_by_namespace.keys() & {name, ""}]
        return cluster._replace(
            node=node, pods=pods,
            selectors={title: selector for name in ([*with_policies, "kube-system"] if with_policies else ())
                       for title, selector in self._selectors_by_namespace.get(name, {}).items()},
            namespaces={name: cluster.namespaces[name] for name in names if name in cluster.namespaces},
            policies=[policy for name in ("", *names) for policy in self._policies_by_namespace.get(name, ())],
            host_endpoints=[endpoint for endpoint in cluster.host_endpoints if endpoint.spec.get("node") == node])


def _parse_other(kind: str, item: Mapping[str, Any]) -> Policy:
    reader = KubernetesObject(kind, item, [], namespaced=kind in (NETWORK_POLICY, CALICO_POLICY))
    return Policy(kind, reader.namespace, reader.name, labels_of(reader, reader.labels, "metadata.labels"),
                  reader.mapping(item, "spec", "spec"), time_of(reader, item["metadata"], "creationTimestamp"))


def _parse_selection(item: Mapping[str, Any]) -> Selection | None:
    service = KubernetesObject("Service", item, [])
    spec = service.mapping(item, "spec", "spec")
    selector = labels_of(service, service.mapping(spec, "selector", "spec.selector"), "spec.selector")
    if not selector or spec.get("type") == "ExternalName":
        return None
    is_headless = spec.get("clusterIP") == "None" or spec.get("clusterIPs") == ["None"]
    ports = []
    for port in service.mappings(spec, "ports", "spec.ports"):
        number, target = service.number(port, "port", "spec.ports[].port", 1, 65535), port.get("targetPort")
        if is_headless:
            # Clients connect to the pods themselves, so nothing translates the port.
            target = number
        elif not isinstance(target, str):
            target = service.number(port, "targetPort", "spec.ports[].targetPort", 1, 65535)
        ports.append(TargetPort(
            service.text(port, "name", "spec.ports[].name"), number,
            service.choice(port, "protocol", "spec.ports[].protocol", ("TCP", "UDP", "SCTP")).lower(),
            target or number))
    return Selection(service.namespace, service.name, selector, ports,
                     service.flag(spec, "publishNotReadyAddresses", "spec.publishNotReadyAddresses", False),
                     time_of(service, item["metadata"], "creationTimestamp"))
