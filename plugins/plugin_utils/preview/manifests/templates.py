# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises a workload by its pod template, whatever its kind, and reads what decides about its pods."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from ....module_utils.cluster.label_selector import matches_labels
from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ....module_utils.cluster.reduce import keep_fields
from .field_types import check_fields
from .objects import ApiObject, RejectedField, labels_of, spec_of
from .schemas import POD_TEMPLATE, WORKLOAD_SPEC

CONTAINER_LISTS = ("containers", "initContainers")
#: The other fields of a container can have secrets.
_CONTAINERS = [{"name": True, "restartPolicy": True, "ports": True}]
#: The controllers of this version refuse a new selector. Each of them can be told by the owners of its pods.
BUILT_IN = "apps/v1"


class UnselectedTemplate(RejectedField):
    """A workload would not select its own pods. The API server is certain to reject it."""


class Workload(NamedTuple):
    """The manifest of something that runs pods. A Pod is a workload with one replica."""

    body: ApiObject
    #: Like a Pod: ``metadata`` and ``spec``.
    template: ApiObject

    @classmethod
    def of(cls, body: ApiObject | None) -> Workload | None:
        """Return the workload in a manifest; None if it has no template of its own."""
        if body is None:
            return None
        if (body.get("apiVersion"), body.get("kind")) == ("v1", "Pod"):
            return cls({"kind": "Pod"}, body)
        spec = spec_of(mapping_in(spec_of(body), "jobTemplate") or body)
        template = mapping_in(spec, "template")
        return cls(body, template) if "containers" in spec_of(template) else None

    def check(self) -> None:
        """Raise ``RejectedField`` unless the fields that are read here are valid."""
        check_fields(self.spec, WORKLOAD_SPEC, "spec")
        check_fields(self.template, POD_TEMPLATE, "" if self.is_pod else "spec.template")
        # The API server reads null as an empty value.
        labels = {name: value or "" for name, value in labels_of(self.template).items()}
        if self.is_built_in and matches_labels(mapping_in(self.spec, "selector"), labels) is False:
            raise UnselectedTemplate("spec.template.metadata.labels", "do not match spec.selector")

    @property
    def spec(self) -> ApiObject:
        """The spec of the workload itself."""
        return spec_of(self.body)

    @property
    def labels(self) -> dict[str, Any]:
        """The labels of the template."""
        return {name: value for name, value in labels_of(self.template).items() if value is not None}

    @property
    def selector(self) -> dict[str, Any]:
        """Labels that all of its pods have. A ReplicationController has them directly in its selector."""
        selector = mapping_in(self.spec, "selector")
        labels = mapping_in(selector, "matchLabels") or {
            name: value for name, value in selector.items() if isinstance(value, str)}
        return labels or self.labels

    @property
    def network(self) -> ApiObject:
        """The fields of a pod's spec on which its endpoints depend."""
        spec = spec_of(self.template)
        return {"hostNetwork": bool(spec.get("hostNetwork")),
                **{field: keep_fields(mappings_among(spec.get(field)), _CONTAINERS) for field in CONTAINER_LISTS}}

    @property
    def node_selector(self) -> dict[str, Any]:
        """The labels of the nodes on which its pods can run."""
        return mapping_in(spec_of(self.template), "nodeSelector")

    @property
    def replicas(self) -> int | None:
        """The number of pods; None if the manifest leaves it to the cluster."""
        replicas = self.spec.get("replicas")
        return None if replicas is None else int(replicas)

    @property
    def first_ordinal(self) -> int | None:
        """The number in the name of the first pod; None unless pods are numbered, as those of a StatefulSet."""
        if not self.body["kind"].endswith("StatefulSet") and "serviceName" not in self.spec:
            return None
        return int(value_at(self.spec, "ordinals", "start") or 0)

    @property
    def is_pod(self) -> bool:
        """Whether the manifest is the pod itself."""
        return bool(self.body["kind"] == "Pod")

    @property
    def is_built_in(self) -> bool:
        """Whether it is a Deployment, StatefulSet, DaemonSet or ReplicaSet of Kubernetes."""
        return self.body.get("apiVersion") == BUILT_IN

    @property
    def is_on_each_node(self) -> bool:
        """Whether each node gets one pod."""
        return bool(self.body["kind"].endswith("DaemonSet"))

    @property
    def is_job(self) -> bool:
        """Whether its pods run only for a while."""
        return self.body["kind"].endswith("Job") or is_transient(self.template)

    @property
    def outline(self) -> tuple[Any, ...]:
        """All that decides which endpoints its pods are, apart from their revision."""
        return self.labels, self.network, self.replicas, self.first_ordinal, self.is_on_each_node and self.node_selector


def can_have_pods(old: ApiObject | None, new: ApiObject | None) -> bool:
    """Return whether the change of a manifest depends on Pods. That of a deletion can consist of the name alone."""
    if new is None and value_at(old, "apiVersion") == BUILT_IN:
        return True
    return any(Workload.of(body) or spec_of(body).keys() & {"workloadRef", "replicas"} for body in (old, new))


def is_transient(pod: ApiObject) -> bool:
    """Return whether a Pod ends by itself, as that of a Job. An archive has only the label."""
    return spec_of(pod).get("restartPolicy") in ("Never", "OnFailure") or "job-name" in labels_of(pod)


def declared_ports(pod: ApiObject) -> Iterator[ApiObject]:
    """Yield the ports of the containers and sidecars of a Pod or a template, each with its protocol."""
    sidecars = [container for container in mappings_among(spec_of(pod).get("initContainers"))
                if container.get("restartPolicy") == "Always"]
    for container in (*mappings_among(spec_of(pod).get("containers")), *sidecars):
        for port in mappings_among(container.get("ports")):
            yield {**port, "protocol": port.get("protocol") or "TCP"}
