# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a Pod of the API to a typed value."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from ipaddress import ip_address
from typing import Any

from ....module_utils.cluster.fields import KubernetesObject
from ....module_utils.cluster.workloads import POD, SETTLING_SECONDS, ContainerPort, Pod
from ....module_utils.messages import one_line
from ..pod_access.manifests import is_access_pod


def parse_pod(item: Mapping[str, Any], read_at: float) -> Pod | None:
    """Return a Pod; None if it has finished, or is a pod of ``nodenet_access``. Raises ``ObjectError``."""
    pod = KubernetesObject(POD, item, [])
    meta, spec, status = (pod.mapping(item, key, key) for key in ("metadata", "spec", "status"))
    phase = pod.text(status, "phase", "status.phase")
    if phase in ("Succeeded", "Failed"):
        return None
    containers, is_host_network = list(_containers(pod, spec)), pod.flag(spec, "hostNetwork", "spec.hostNetwork", False)
    if is_access_pod(pod.name, pod.labels, is_host_network, [container.get("name") for container in containers]):
        return None
    conditions = {pod.text(condition, "type", "status.conditions[].type"): condition
                  for condition in pod.mappings(status, "conditions", "status.conditions")}
    ready = conditions.get("Ready", {})
    states = [state for key in ("initContainerStatuses", "containerStatuses")
              for state in pod.mappings(status, key, f"status.{key}")]
    created = time_of(pod, meta, "creationTimestamp")
    changed = max(created, time_of(pod, status, "startTime"), time_of(pod, ready, "lastTransitionTime"),
                  *(time_of(pod, _state(pod, state, "running"), "startedAt") for state in states))
    is_ready, is_terminating = ready.get("status") == "True", bool(meta.get("deletionTimestamp"))
    node = pod.text(spec, "nodeName", "spec.nodeName")
    ordinary = len(pod.mappings(spec, "containers", "spec.containers"))
    return Pod(
        pod.namespace, pod.name, node, _addresses(pod, status), labels_of(pod, pod.labels, "metadata.labels"),
        [port for index, container in enumerate(containers) for port in _ports(pod, container, index >= ordinary)],
        is_host_network, phase, is_ready,
        "" if is_ready else one_line(_unready_reason(pod, node, conditions, containers, states)), is_terminating,
        created, changed,
        phase == "Running" and not is_terminating and (not read_at or read_at - changed >= SETTLING_SECONDS),
        pod.text(spec, "serviceAccountName", "spec.serviceAccountName") or "default",
        pod.text(spec, "runtimeClassName", "spec.runtimeClassName"), pod.text(meta, "uid", "metadata.uid"))


def time_of(reader: KubernetesObject, parent: Mapping[str, Any], key: str) -> float:
    """Return a time as seconds since 1970; 0 if it is missing. Raises ``ObjectError``."""
    text = reader.text(parent, key, key)
    try:
        return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp() if text else 0
    except (ValueError, OverflowError):
        raise reader.error(key, text, "is not a time") from None


def labels_of(reader: KubernetesObject, labels: Mapping[str, Any], field: str) -> dict[str, str]:
    """Return labels or a selector. Raises ``ObjectError``."""
    return {key: reader.text(labels, key, f"{field}.{one_line(key)}") for key in labels}


def _containers(pod: KubernetesObject, spec: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the containers that keep running, sidecars last. A sidecar is an init container that is restarted."""
    yield from pod.mappings(spec, "containers", "spec.containers")
    yield from (container for container in pod.mappings(spec, "initContainers", "spec.initContainers")
                if container.get("restartPolicy") == "Always")


def _ports(pod: KubernetesObject, container: Mapping[str, Any], is_sidecar: bool) -> Iterator[ContainerPort]:
    field = "spec.containers[].ports"
    for port in pod.mappings(container, "ports", field):
        yield ContainerPort(
            pod.text(port, "name", f"{field}[].name"),
            pod.number(port, "containerPort", f"{field}[].containerPort", 1, 65535),
            pod.choice(port, "protocol", f"{field}[].protocol", ("TCP", "UDP", "SCTP")).lower(),
            pod.number(port, "hostPort", f"{field}[].hostPort", 1, 65535),
            pod.text(port, "hostIP", f"{field}[].hostIP"), is_sidecar)


def _addresses(pod: KubernetesObject, status: Mapping[str, Any]) -> list[str]:
    texts = [pod.text(entry, "ip", "status.podIPs[].ip") for entry in pod.mappings(status, "podIPs", "status.podIPs")]
    texts = texts or [pod.text(status, "podIP", "status.podIP")]
    try:
        return [str(ip_address(text)) for text in texts if text]
    except ValueError:
        raise pod.error("status.podIPs", texts, "are not IP addresses") from None


def _state(pod: KubernetesObject, status: Mapping[str, Any], name: str) -> dict[str, Any]:
    field = "status.containerStatuses[].state"
    return pod.mapping(pod.mapping(status, "state", field), name, f"{field}.{name}")


def _unready_reason(pod: KubernetesObject, node: str, conditions: Mapping[str, Mapping[str, Any]],
                    containers: list[dict[str, Any]], states: list[dict[str, Any]]) -> str:
    if not node:
        return f"it has no node: {conditions.get('PodScheduled', {}).get('reason') or 'not scheduled yet'}"
    for status in (status for status in states if not status.get("ready")):
        name = status.get("name")
        if waiting := _state(pod, status, "waiting"):
            return f"container {name} is waiting: {waiting.get('reason')}"
        if ended := _state(pod, status, "terminated"):
            return f"container {name} has ended: {ended.get('reason')}, exit code {ended.get('exitCode')}"
        if status.get("started") is False:
            return f"the startup probe of container {name} has not succeeded"
        if any(container.get("name") == name and "readinessProbe" in container for container in containers):
            return f"the readiness probe of container {name} fails"
        return f"container {name} is not ready"
    reason = conditions.get("Ready", {}).get("reason")
    if reason:
        return f"its condition Ready has the reason {reason}"
    # Kubernetes marks the pods of a silent node, and leaves the states of their containers as they were.
    return f"its node {node} does not report it as ready"
