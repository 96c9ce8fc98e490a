# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides from the objects of the API which Node a host is, and whether a pod runs there."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from ....module_utils.messages import one_line
from .manifests import CONTAINER
from .model import PodError, Target

_PULL_FAILURES = ("ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "RegistryUnavailable",
                  "ImageInspectError", "SignatureValidationFailed")
_START_FAILURES = ("CreateContainerConfigError", "CreateContainerError", "RunContainerError")


class Node(NamedTuple):
    """What decides whether a Node can have a pod."""

    name: str
    addresses: tuple[str, ...]
    system: str
    #: The status of the condition Ready, and its message.
    ready: str
    message: str

    @classmethod
    def of(cls, item: Mapping[str, Any]) -> Node:
        """Convert an object of the API."""
        status, labels = item.get("status") or {}, item["metadata"].get("labels") or {}
        ready: Mapping[str, str] = next(
            (condition for condition in status.get("conditions") or () if condition["type"] == "Ready"), {})
        return cls(item["metadata"]["name"], tuple(entry["address"] for entry in status.get("addresses") or ()),
                   labels.get("kubernetes.io/os") or "linux", ready.get("status", "Unknown"), ready.get("message", ""))

    @property
    def obstacle(self) -> str:
        """Why no pod can start; empty if one may.

        A node that is not ready for lack of a CNI still starts pods in its own network.
        """
        if self.system != "linux":
            return f"the node runs {one_line(self.system)}, not Linux. Leave it out with nodenet_hosts"
        if self.ready == "Unknown":
            return "the node is NotReady, and its kubelet does not report, so no pod can start. Check the kubelet"
        return ""


class Nodes:
    """Finds the Node of a host."""

    def __init__(self, nodes: Iterable[Node]) -> None:
        self._by_name = {node.name: node for node in nodes}
        self._by_address: dict[str, set[Node]] = {}
        for node in self._by_name.values():
            for address in node.addresses:
                self._by_address.setdefault(address, set()).add(node)

    def of(self, target: Target) -> Node:
        """Return the Node with a name of the host, or the only one with its address. Raises :class:`PodError`."""
        for name in target.names:
            if name in self._by_name:
                return self._by_name[name]
        with_address = self._by_address.get(target.address, set())
        if len(with_address) != 1:
            raise PodError(f"the cluster has no Node {one_line(target.names[0])}, so the host gets no pod. Set "
                           "node_name, or leave the host out with nodenet_hosts")
        return next(iter(with_address))


class PodState(NamedTuple):
    """A pod that neither runs nor has a problem is still starting."""

    name: str
    is_running: bool = False
    problem: str = ""

    @classmethod
    def of(cls, item: Mapping[str, Any]) -> PodState:
        """Convert an object of the API."""
        name, status = item["metadata"]["name"], item.get("status") or {}
        state: Mapping[str, Any] = next((container["state"] for container in status.get("containerStatuses") or ()
                                         if container["name"] == CONTAINER), {})
        waiting = state.get("waiting") or {}
        if waiting.get("reason") in _PULL_FAILURES:
            image = next(container["image"] for container in item["spec"]["containers"]
                         if container["name"] == CONTAINER)
            return cls(name, problem=f"the node cannot pull the image {one_line(image)}. Set nodenet_pod_image to a "
                                     f"copy in a registry that it reaches ({_cause(waiting)})")
        if status.get("phase") == "Failed" and status.get("reason"):
            return cls(name, problem=f"the kubelet has refused or ended the pod ({_cause(status)})")
        if "terminated" in state or waiting.get("reason") in _START_FAILURES:
            return cls(name, problem="the container of the pod does not run. Check that nodenet_pod_image has python3 "
                                     f"({_cause(state.get('terminated') or waiting)})")
        return cls(name, "running" in state)


def _cause(status: Mapping[str, Any]) -> str:
    return one_line(": ".join(filter(None, (status.get("reason"), status.get("message")))))
