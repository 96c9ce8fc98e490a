# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The objects that ``nodenet_access: pod`` creates."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from .model import Settings

#: Its value is the id of the run.
LABEL = "nodenet.metal/run"
CONTAINER = "nodenet"
_PREFIX = "nodenet-"


def is_access_pod(name: str, labels: Mapping[str, Any], is_host_network: bool, containers: Collection[Any]) -> bool:
    """Return whether :meth:`Manifests.pod` has built a pod. The label is no proof, because any pod can have it.

    ``containers``: their names. A webhook can have added some.
    """
    match = re.fullmatch(rf"{_PREFIX}(\w+)-\d+", name)
    return match is not None and match[1] == labels.get(LABEL) and is_host_network and CONTAINER in containers


class Manifests(NamedTuple):
    """Builds the objects of one run."""

    run_id: str
    settings: Settings

    @property
    def name(self) -> str:
        """The name of the Job, with which the names of the pods begin."""
        return _PREFIX + self.run_id

    @property
    def selector(self) -> str:
        """Selects the pods of this run."""
        return f"{LABEL}={self.run_id}"

    @property
    def pods_path(self) -> str:
        """The API path of the pods."""
        return f"/api/v1/namespaces/{self.settings.namespace}/pods"

    @property
    def jobs_path(self) -> str:
        """The API path of the Jobs."""
        return f"/apis/batch/v1/namespaces/{self.settings.namespace}/jobs"

    def pod_name(self, number: int) -> str:
        """Return the name of one pod of this run."""
        return f"{self.name}-{number}"

    def pod(self, name: str, node: str, image: str, job_uid: str) -> dict[str, Any]:
        """Return a privileged pod that waits for commands. ``job_uid``: its owner; empty if it has none.

        It evicts nothing: it bypasses the scheduler, asks for no priority, and requests no resources.
        """
        owners = [{"apiVersion": "batch/v1", "kind": "Job", "name": self.name, "uid": job_uid}] if job_uid else []
        spec = {**self._spec(image, {"privileged": True, "runAsUser": 0}),
                "nodeName": node, "hostNetwork": True, "hostPID": True, "tolerations": [{"operator": "Exists"}]}
        return {"apiVersion": "v1", "kind": "Pod", "metadata": {**self._metadata(name), "ownerReferences": owners},
                "spec": spec}

    def unprivileged_pod(self, image: str) -> dict[str, Any]:
        """Return a pod that every level of Pod Security admits."""
        return {"apiVersion": "v1", "kind": "Pod", "metadata": self._metadata(self.name),
                "spec": self._unprivileged_spec(image)}

    def job(self, image: str) -> dict[str, Any]:
        """Return a Job that starts no pod, and that the cluster deletes at the deadline, with the pods that it owns.

        The deadline of a pod only stops its process, and leaves the object.
        """
        return {"apiVersion": "batch/v1", "kind": "Job", "metadata": self._metadata(self.name), "spec": {
            "parallelism": 0, "activeDeadlineSeconds": self.settings.deadline, "ttlSecondsAfterFinished": 0,
            "template": {"spec": self._unprivileged_spec(image)}}}

    def _metadata(self, name: str) -> dict[str, Any]:
        return {"name": name, "labels": {LABEL: self.run_id}}

    def _unprivileged_spec(self, image: str) -> dict[str, Any]:
        return self._spec(image, {
            "runAsNonRoot": True, "runAsUser": 65534, "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}})

    def _spec(self, image: str, security: dict[str, Any]) -> dict[str, Any]:
        command = ["python3", "-c", f"import time; time.sleep({self.settings.deadline})"]
        return {
            "containers": [{"name": CONTAINER, "image": image, "command": command, "securityContext": security}],
            "restartPolicy": "Never", "activeDeadlineSeconds": self.settings.deadline,
            # The object is deleted at once, also if its kubelet no longer answers.
            "terminationGracePeriodSeconds": 0,
            # The variables for thousands of Services would be too long for any command.
            "enableServiceLinks": False, "automountServiceAccountToken": False}
