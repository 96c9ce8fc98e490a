# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pods, Namespaces and policies as typed values. Only audits and ``explain`` read them, so no snapshot has them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..node_state.part import Part

#: Kinds. The name of Calico's kind is also NetworkPolicy, but in another API.
POD, NAMESPACE, NETWORK_POLICY, HOST_ENDPOINT = "Pod", "Namespace", "NetworkPolicy", "HostEndpoint"
CALICO_POLICY, GLOBAL_POLICY = "Calico NetworkPolicy", "GlobalNetworkPolicy"
#: Seconds that a pod, and the programs that set up its network, get after a start or a change of readiness.
SETTLING_SECONDS = 30


class ContainerPort(NamedTuple):
    """A port that a container declares."""

    name: str
    port: int
    #: In lower case.
    protocol: str
    #: 0 and empty if the port is not published on the node.
    host_port: int = 0
    host_ip: str = ""
    #: The kubelet publishes no host port of a sidecar.
    is_of_sidecar: bool = False


class Pod(NamedTuple):
    """A Pod that has not finished. Times are seconds since 1970; 0 if they are unknown."""

    namespace: str
    name: str
    #: Empty if it is not scheduled.
    node: str = ""
    addresses: Sequence[str] = ()
    labels: Mapping[str, str] = {}
    ports: Sequence[ContainerPort] = ()
    is_host_network: bool = False
    phase: str = "Running"
    is_ready: bool = True
    #: Such as ``container web is waiting: CrashLoopBackOff``. Empty if the pod is ready.
    unready_reason: str = ""
    is_terminating: bool = False
    created: float = 0
    #: The last time at which the pod or one of its containers started, or its readiness changed.
    changed: float = 0
    #: Whether it runs, is not terminating, and had not changed for ``SETTLING_SECONDS`` when it was read.
    is_settled: bool = True
    service_account: str = "default"
    runtime_class: str = ""
    uid: str = ""

    @property
    def title(self) -> str:
        """``namespace/name``."""
        return f"{self.namespace}/{self.name}"


class Policy(NamedTuple):
    """A network policy of Kubernetes or Calico, or a HostEndpoint."""

    kind: str
    #: Empty for kinds without one.
    namespace: str
    name: str
    labels: Mapping[str, str]
    #: As in the API. It is not validated.
    spec: Mapping[str, Any]
    created: float = 0


class Workloads(NamedTuple):
    """The objects of the whole cluster, or those that concern one node."""

    #: The kinds that were read completely. That an object of another kind is missing here means nothing.
    kinds: Sequence[str] = ()
    pods: Sequence[Pod] = ()
    #: The labels of each namespace.
    namespaces: Mapping[str, Mapping[str, str]] = {}
    policies: Sequence[Policy] = ()
    host_endpoints: Sequence[Policy] = ()
    #: When the pods were read from the API, by the clock of the controller; 0 for a file that does not tell.
    read_at: float = 0
    #: Seconds from then until the request to the node was made. Unlike a time, this does not depend on a node's clock.
    age: float = 0
    #: Empty for the whole cluster.
    node: str = ""
    #: For a node, the selectors of the Services in its namespaces with policies and in kube-system, by
    #: ``namespace/name``. They tell some labels of the pods on other nodes.
    selectors: Mapping[str, Mapping[str, str]] = {}

    def is_due(self, pod: Pod) -> bool:
        """Return whether the node has had time to set up a pod. Without a network, it may never start or settle."""
        return not pod.is_terminating and (not self.read_at or self.read_at - pod.created >= SETTLING_SECONDS)

    @classmethod
    def from_json(cls, value: Sequence[Any]) -> Workloads:
        """Convert the lists that JSON makes of the tuples."""
        workloads = cls(*value)
        pods = (Pod(*fields) for fields in workloads.pods)
        return workloads._replace(
            pods=[pod._replace(ports=[ContainerPort(*port) for port in pod.ports]) for pod in pods],
            policies=[Policy(*fields) for fields in workloads.policies],
            host_endpoints=[Policy(*fields) for fields in workloads.host_endpoints])


#: The pods of a node, with their namespaces and the policies that can select them. The controller adds this part to
#: the node state, so that an archive of ``collect`` has what the audit has used.
WORKLOADS = Part("workloads", "pods", read=None, from_json=Workloads.from_json, unknown=[])
