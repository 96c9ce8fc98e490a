# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A control plane with the controllers of workloads and endpoints, and the tools that apply manifests to it.

Only the scheduler and the kubelets are imitated.
"""

from __future__ import annotations

import itertools
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml
from live.api_server import ClusterAdmin, etcd, kube_apiserver
from live.binaries import binary
from support.fakes.cluster_api import Object
from support.fakes.programs import process
from support.harness.node import Node, node
from support.samples.user_repository import write_files

TOOLS = ("kubectl", "server-side", "helm")
NODES = ("node1", "node2", "node3")
_HELM = "3.19.0"
_CONTROLLERS = ("deployment,replicaset,statefulset,daemonset,garbagecollector,"
                "endpoint,endpointslice,endpointslicemirroring")
_EXPORTED = ("/api/v1/nodes", "/api/v1/services", "/apis/discovery.k8s.io/v1/endpointslices", "/api/v1/pods")
_WORKLOADS = tuple(f"/apis/apps/v1/{kind}" for kind in ("deployments", "replicasets", "statefulsets", "daemonsets"))
#: Longer than the delay after which the EndpointSlice controller repeats a failed step.
_QUIET_SECONDS = 4
_LIMIT_SECONDS = 400


class ControlPlane:
    """The cluster. ``folder`` has its certificates, and gets the files of the tools."""

    def __init__(self, host: Node, admin: ClusterAdmin, folder: Path) -> None:
        self.admin, self._host, self._folder = admin, host, folder
        self._pod_numbers = itertools.count(1)

    def apply(self, tool: str, namespace: str, manifests: list[Object], previous: list[Object]) -> str:
        """Apply manifests, and delete the previous ones that they lack. Return the tool's error, if any."""
        chart = self._folder / "charts" / namespace
        write_files(chart, {"Chart.yaml": {"apiVersion": "v2", "name": "shop", "version": "1.0.0"},
                            "templates/all.yaml": yaml.safe_dump_all(manifests)})
        if tool == "helm":
            return self._run(binary("helm", _HELM), namespace, "upgrade", "--install", "--disable-openapi-validation",
                             "shop", str(chart))
        kubectl, cache = binary("kubectl"), f"--cache-dir={self._folder}/cache"
        # Validation takes most of the time of both programs, and changes no result.
        options = ["--validate=false", *(["--server-side", "--force-conflicts"] if tool == "server-side" else [])]
        error = self._run(kubectl, namespace, cache, "apply", *options, "--filename", str(chart / "templates"))
        old, new = ({f"{item['kind']}/{item['metadata']['name']}" for item in side} for side in (previous, manifests))
        if old - new and not error:
            return self._run(kubectl, namespace, cache, "delete", "--wait=false", *(old - new))
        return error

    def settled_export(self) -> list[Object]:
        """Start pods until all rollouts are complete and nothing changes. Return what docs/preview.md exports."""
        end, versions = time.monotonic() + _LIMIT_SECONDS, None
        while time.monotonic() < end:
            if pending := self._list("/api/v1/pods?fieldSelector=status.phase=Pending"):
                for pod in pending:
                    self._start(pod)
                continue
            export, workloads = self._list(*_EXPORTED), self._list(*_WORKLOADS)
            earlier, versions = versions, [item["metadata"]["resourceVersion"] for item in export + workloads]
            if versions == earlier and all(map(_is_rolled_out, workloads)):
                return export
            time.sleep(_QUIET_SECONDS)
        raise AssertionError(f"the cluster has not settled, see {self._folder}/controllers.log")

    def _list(self, *paths: str) -> list[Object]:
        listings = [self.admin.request("GET", path) for path in paths]
        return [{"apiVersion": listing["apiVersion"], "kind": listing["kind"].removesuffix("List"), **item}
                for listing in listings for item in listing["items"]]

    def _start(self, pod: Object) -> None:
        """Give a pod a node, and the status of a ready pod with both families."""
        number, name = next(self._pod_numbers), pod["metadata"]["name"]
        path = f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{name}"
        # A DaemonSet names the node in the affinity.
        nodes = [node_name for node_name in NODES if node_name in str(pod["spec"].get("affinity"))] or NODES
        node_name = nodes[number % len(nodes)]
        addresses = [f"10.244.{number // 250}.{number % 250 + 1}", f"fd00:244::{number:x}"]
        status = {"phase": "Running", "podIP": addresses[0], "podIPs": [{"ip": address} for address in addresses],
                  "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": "2020-01-01T00:00:00Z"}]}
        metadata = {"name": name, "uid": pod["metadata"]["uid"]}
        try:
            self.admin.request("POST", f"{path}/binding", {"metadata": metadata, "target": {"name": node_name}})
            self.admin.request("PUT", f"{path}/status", {"metadata": {**pod["metadata"], "resourceVersion": ""},
                                                         "status": status})
        except AssertionError as error:
            # Its controller can delete or replace a pod at any time.
            if f"{path}/binding: 40" not in str(error) and f"{path}/status: 40" not in str(error):
                raise

    def _run(self, program: Path, namespace: str, *arguments: str) -> str:
        done = subprocess.run(["ip", "netns", "exec", self._host.name, program, f"--namespace={namespace}",
                               f"--kubeconfig={self._folder}/pki/kubeconfig", *arguments],
                              capture_output=True, text=True, check=False, timeout=_LIMIT_SECONDS)
        return (done.stderr or "failed") if done.returncode else ""


def _is_rolled_out(workload: Object) -> bool:
    status = workload["status"]
    if status.get("observedGeneration") != workload["metadata"]["generation"]:
        return False
    if workload["kind"] == "DaemonSet":
        return bool(status.get("updatedNumberScheduled") == status["numberReady"] == len(NODES))
    counts = ["replicas", "readyReplicas", *([] if workload["kind"] == "ReplicaSet" else ["updatedReplicas"])]
    return all(status.get(count, 0) == workload["spec"]["replicas"] for count in counts)


@contextmanager
def control_plane(folder: Path) -> Iterator[ControlPlane]:
    """Run the cluster in a network namespace of its own."""
    controllers = ["setpriv", "--pdeathsig=KILL", str(binary("kube-controller-manager")), "--leader-elect=false",
                   f"--kubeconfig={folder}/pki/kubeconfig", "--secure-port=0", f"--controllers={_CONTROLLERS}",
                   "--kube-api-qps=1000", "--kube-api-burst=1000"]
    with node() as host, etcd(host, folder), kube_apiserver(
            host, folder / "pki", "--service-cluster-ip-range=10.96.0.0/12,fd00:96::/112",
            "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition") as admin:
        for number, name in enumerate(NODES, 1):
            admin.request("POST", "/api/v1/nodes", {"metadata": {"name": name}, "status": {
                "conditions": [{"type": "Ready", "status": "True"}],
                "addresses": [{"type": "InternalIP", "address": address}
                              for address in (f"192.0.2.1{number}", f"2001:db8:2::1{number}")]}})
        with open(folder / "controllers.log", "w", encoding="utf-8") as log, process(host, controllers, stderr=log):
            yield ControlPlane(host, admin, folder)
