# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Creates the pods of one play, waits for them, runs commands in them, and deletes them.

A DaemonSet would not do: it allows no deadline for its pods, needs the scheduler, and hides refusals in events.
"""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ....module_utils.cluster.api_error import ApiError
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.listing import RESOURCES, Pager, Resource
from ...common.cluster.api import Forbidden, list_resource
from ...common.cluster.transport import AlreadyExists, KubeTransport
from .commands import run_command
from .manifests import Manifests
from .model import Output, PodError, Refusal, Settings, Target
from .refusals import check_rights, explain_refusal
from .states import Node, Nodes, PodState

#: The API creates one pod in each request. So many are sent at the same time.
_THREADS = 8
#: Seconds to wait after the last pod has started: for a node that is ready, which may pull slowly, and for another one.
_PATIENCE, _PATIENCE_IF_NOT_READY = 180, 30
#: Seconds between two lists of the pods, and what each pod adds to that.
_PAUSE, _PAUSE_PER_POD = 0.5, 0.005
_PAGE_SIZE = 500


@dataclass
class _Pod:
    name: str
    node: Node
    image: str
    problem: str = ""
    #: Set when the pod runs or has a problem.
    settled: threading.Event = field(default_factory=threading.Event)


class Pods:
    """The pods of one play. Several threads can use it."""

    def __init__(self, new_transport: Callable[[], KubeTransport], settings: Settings) -> None:
        self.manifests = Manifests(secrets.token_hex(5), settings)
        self._new_transport = new_transport
        self._local = threading.local()
        self._ends_at = time.monotonic() + settings.deadline
        self._creators = ThreadPoolExecutor(_THREADS)
        #: Guards the attributes below.
        self._lock = threading.Lock()
        self._nodes: Nodes | None = None
        self._by_node: dict[str, _Pod] = {}
        self._job_uid = ""
        self._is_deleted = False
        #: The explanation by the status of the server's answer.
        self._refusals: dict[int, str] = {}
        self._warnings: list[str] = []

    def start(self, targets: Sequence[Target]) -> None:
        """Create the pods that are missing, and wait until each runs or has a problem.

        Raises :class:`Refusal` if the server accepts none. :meth:`run` reports the problem of a single node.
        """
        new = []
        with self._lock:
            if self._is_deleted:
                raise PodError("the play has ended")
            nodes = self._nodes = self._nodes or self._prepare(targets[0].image)
            for target in targets:
                with suppress(PodError):
                    node = nodes.of(target)
                    if node.name not in self._by_node:
                        new.append(_Pod(self.manifests.pod_name(len(self._by_node)), node, target.image))
                        self._by_node[node.name] = new[-1]
            for pod in new:
                pod.problem = pod.node.obstacle
            possible = [pod for pod in new if not pod.problem]
            creations = [self._creators.submit(self._create, pod) for pod in possible]
        try:
            created = [pod for pod, creation in zip(possible, creations) if creation.result()]
            if possible and not created and len(new) == len(self._by_node):
                raise Refusal(possible[0].problem)
            self._wait(created)
        finally:
            for pod in new:
                pod.settled.set()

    def run(self, target: Target, command: str, stdin: bytes) -> Output:
        """Run a shell command in the pod of a host, which is created if necessary. Raises :class:`PodError`."""
        self.start([target])
        pod = self._by_node[(self._nodes or Nodes(())).of(target).name]
        pod.settled.wait()
        if pod.problem:
            raise PodError(pod.problem)
        try:
            self._check_deadline()
            output = run_command(self._transport, f"{self.manifests.pods_path}/{pod.name}", command, stdin,
                                 max(self._ends_at - time.monotonic(), 1))
        except ApiError as error:
            self._check_deadline()
            raise PodError("the pod was deleted during the run. Run the playbook again" if error.status == 404 else
                           "no command can be run in the pod. Check that the API server reaches the kubelet, as with "
                           f"kubectl exec ({error})") from None
        if output.exit_code:
            self._check_deadline()
        return output

    def delete(self) -> list[str]:
        """Delete the pods and their Job. Return the warnings of the whole run."""
        with self._lock:
            was_deleted, self._is_deleted = self._is_deleted, True
            self._creators.shutdown(cancel_futures=True)
            if was_deleted:
                return []
            manifests = self.manifests
            if self._by_node or self._job_uid:
                # A server that was given up may be back, and the pods are privileged.
                self._transport.limit.reason = ""
            if self._by_node:
                try:
                    self._transport.send("delete", manifests.pods_path, None, {"labelSelector": manifests.selector})
                except ApiError as error:
                    self._warnings.append(
                        f"the pods could not be deleted ({error}). They end at their deadline, or with: kubectl delete "
                        f"pods --namespace={manifests.settings.namespace} --selector={manifests.selector}")
            if self._job_uid:
                # Otherwise the cluster deletes it at the deadline.
                with suppress(ApiError):
                    self._transport.send("delete", f"{manifests.jobs_path}/{manifests.name}", None,
                                         {"propagationPolicy": "Background"})
            return self._warnings

    @property
    def _transport(self) -> KubeTransport:
        if not hasattr(self._local, "transport"):
            self._local.transport = self._new_transport()
        transport: KubeTransport = self._local.transport
        return transport

    def _list(self, resource: Resource, convert: Callable[[dict[str, Any]], Any]) -> list[Any]:
        transport = self._transport
        pager = Pager(transport, _PAGE_SIZE, transport.limit.timeout)
        return list_resource(transport.server, pager, resource, convert).items

    def _prepare(self, image: str) -> Nodes:
        """Check the rights, read the Nodes, and create the Job. Raises :class:`Refusal`."""
        try:
            nodes = Nodes(self._list(RESOURCES["Node"], Node.of))
            check_rights(self._transport, self.manifests.settings.namespace)
        except (ApiError, ClusterFileError, Forbidden) as error:
            raise Refusal(str(error)) from None
        try:
            job = self._transport.send("post", self.manifests.jobs_path, self.manifests.job(image))
            self._job_uid = job["metadata"]["uid"]
        except ApiError as error:
            if error.status != 404:
                self._warnings.append("if the controller had been lost, the pods would have ended at their deadline, "
                                      f"but not been deleted, because their Job could not be created: {error}")
        return nodes

    def _create(self, pod: _Pod) -> bool:
        try:
            self._transport.send("post", self.manifests.pods_path,
                                 self.manifests.pod(pod.name, pod.node.name, pod.image, self._job_uid))
        except AlreadyExists:
            # The name is unique, so the server has received this request twice.
            return True
        except ApiError as error:
            if error.status not in self._refusals:
                self._refusals[error.status] = explain_refusal(self._transport, self.manifests, pod.image, error)
            pod.problem = self._refusals[error.status]
        return not pod.problem

    def _wait(self, pods: Sequence[_Pod]) -> None:
        """Wait until no pod is starting. Until then, a pod can recover from a problem, such as a failed pull."""
        resource = Resource("Pod", (self.manifests.pods_path,), self.manifests.selector)
        most_running, progress_at, is_starting = 0, time.monotonic(), bool(pods)
        while is_starting and not self._is_deleted:
            time.sleep(_PAUSE + _PAUSE_PER_POD * len(pods))
            self._check_deadline()
            try:
                states = {state.name: state for state in self._list(resource, PodState.of)}
            except (ClusterFileError, Forbidden) as error:
                raise Refusal(f"the pods cannot be read: {error}") from None
            running = sum(states[pod.name].is_running for pod in pods if pod.name in states)
            if running > most_running:
                most_running, progress_at = running, time.monotonic()
            is_starting = False
            for pod in pods:
                state = states.get(pod.name) or PodState(pod.name, problem="the pod was deleted before it started")
                pod.problem = state.problem
                if not state.is_running and not state.problem:
                    pod.problem, patience = _late(pod.node)
                    is_starting |= time.monotonic() < progress_at + patience

    def _check_deadline(self) -> None:
        if time.monotonic() >= self._ends_at:
            raise PodError(f"the pods have reached their deadline of {self.manifests.settings.deadline} seconds. "
                           "Increase nodenet_pod_deadline, or use more forks")


def _late(node: Node) -> tuple[str, int]:
    """Return the problem of a pod that is still starting, and the seconds after which it counts."""
    if node.ready == "True":
        return (f"the pod has not started within {_PATIENCE} seconds. Check the kubelet, and whether the node can pull "
                "nodenet_pod_image"), _PATIENCE
    return f"the node is NotReady, and the pod has not started ({node.message})", _PATIENCE_IF_NOT_READY
