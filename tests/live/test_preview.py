# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Previews random manifests, and then applies or deletes them with kubectl.

The real API server accepts the same manifests, it and the EndpointSlice controller leave the proposed objects, and
kube-proxy writes their rules. ``make live`` runs this file. ``NODENET_PREVIEW_ROUNDS`` is the number of changes in each
mode, and ``NODENET_PREVIEW_SEED`` selects other changes.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.apply.tools import Tool
from ansible_collections.metal.nodenet.plugins.plugin_utils.preview.proposal.proposal import (
    Proposal,
    propose,
    read_manifests,
)
from live.api_server import ClusterAdmin, etcd, kube_apiserver
from live.binaries import binary
from live.changes import NODE, NODE_ADDRESSES, POD_CIDRS, own_node
from live.kube_proxy import PROXIES, Proxy, kube_proxy
from live.manifests import APPS, ZONES, Repository, pod_manifest
from support.fakes.cluster_api import Object
from support.fakes.programs import process
from support.harness.node import Node, node
from support.harness.waiting import wait_until

_ROUNDS = int(os.environ.get("NODENET_PREVIEW_ROUNDS") or 20)
_SEED = os.environ.get("NODENET_PREVIEW_SEED") or ""
_SECONDS = 60
_PODS = 12
_UNREADY, _TERMINATING, _FINISHED, _ONLY_IPV4 = 3, 4, 5, 6
_PODS_PATH = "/api/v1/namespaces/default/pods"


class LiveCluster(NamedTuple):
    """A control plane and a kube-proxy on one node."""

    host: Node
    admin: ClusterAdmin
    folder: Path

    def kubectl(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run kubectl as the administrator."""
        return subprocess.run(
            ["ip", "netns", "exec", self.host.name, binary("kubectl"), f"--kubeconfig={self.folder}/pki/kubeconfig",
             f"--cache-dir={self.folder}/cache", *arguments], capture_output=True, text=True, check=False,
            timeout=_SECONDS)

    def objects(self) -> list[Object]:
        """Return all objects that a preview reads."""
        items = list(self.admin.objects.values())
        for kind, path in (("Pod", _PODS_PATH), ("ServiceCIDR", "/apis/networking.k8s.io/v1/servicecidrs")):
            listing = self.admin.request("GET", path)
            items += [{"apiVersion": listing["apiVersion"], "kind": kind, **item} for item in listing["items"]]
        return items

    def rule_differences(self, items: list[Object]) -> Any:
        """Return how the rules of the objects differ from those that kube-proxy has written."""
        path = self.folder / "cluster.json"
        path.write_text(json.dumps({"kind": "List", "items": items}))
        result = self.host.module(check=True, cluster=str(path), remote_src=True, node_name=NODE, allow_empty=True)
        assert not result.get("failed") and "not_compared" not in result, result
        return result["diff"]


@contextmanager
def _cluster(proxy: Proxy, folder: Path) -> Iterator[LiveCluster]:
    controllers = ["setpriv", "--pdeathsig=KILL", str(binary("kube-controller-manager")), "--leader-elect=false",
                   f"--kubeconfig={folder}/pki/kubeconfig", "--secure-port=0",
                   "--controllers=endpointslice,garbagecollector"]
    with node() as host, etcd(host, folder), kube_apiserver(
            host, folder / "pki", "--service-cluster-ip-range=10.96.0.0/12,fd00:96::/112",
            "--disable-admission-plugins=ServiceAccount") as admin:
        host.add_interface("eth0", [f"{NODE_ADDRESSES[0]}/24", f"{NODE_ADDRESSES[1]}/64"])
        cluster = LiveCluster(host, admin, folder)
        for name, zone in ZONES.items():
            admin.request("POST", "/api/v1/nodes", {
                **(own_node() if name == NODE else {}),
                "metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": zone}}})
        _start_pods(cluster)
        with open(folder / "controllers.log", "w", encoding="utf-8") as log, process(host, controllers, stderr=log), \
                kube_proxy(host, proxy, folder, NODE, clusterCIDR=",".join(POD_CIDRS)):
            yield cluster


def _start_pods(cluster: LiveCluster) -> None:
    """Create Pods, and give them the status that a kubelet would."""
    path = cluster.folder / "pods.yml"
    path.write_text(yaml.safe_dump_all(pod_manifest(number, APPS[number % len(APPS)]) for number in range(_PODS)))
    done = cluster.kubectl("apply", "-f", str(path))
    assert done.returncode == 0, done.stderr
    for number in range(_PODS):
        pod = cluster.admin.request("GET", f"{_PODS_PATH}/pod-{number}")
        addresses = [f"10.244.1.{number + 1}", f"fd00:244:1::{number + 1}"][:1 if number == _ONLY_IPV4 else 2]
        pod["status"].update(phase="Succeeded" if number == _FINISHED else "Running", podIP=addresses[0],
                             podIPs=[{"ip": address} for address in addresses],
                             conditions=[{"type": "Ready", "status": str(number != _UNREADY)}])
        cluster.admin.request("PUT", f"{_PODS_PATH}/pod-{number}/status", pod)
    # Without a kubelet, the Pod never ends.
    cluster.admin.request("DELETE", f"{_PODS_PATH}/pod-{_TERMINATING}")


def _specs(items: list[Object]) -> dict[str, Object]:
    return {item["metadata"]["name"]: item["spec"] for item in items if item["kind"] == "Service"}


def _endpoints(items: list[Object]) -> list[str]:
    """Return the endpoints of all ports, regardless of how they are distributed over slices."""
    return sorted(
        json.dumps([item["metadata"]["labels"], port["name"], port["protocol"], port["port"],
                    *(endpoint.get(field) for field in ("addresses", "conditions", "nodeName", "zone")),
                    endpoint.get("hints") if endpoint["conditions"].get("ready") else None], sort_keys=True)
        for item in items if item["kind"] == "EndpointSlice"
        for port in item.get("ports") or () for endpoint in item.get("endpoints") or ())


def _allocated(spec: Object) -> list[Any]:
    return [*spec.get("clusterIPs", ()), spec.get("healthCheckNodePort"),
            *(port.get("nodePort") for port in spec.get("ports", ()))]


def _with_real_values(proposal: Proposal, items: list[Object]) -> list[Object]:
    """Return the proposed objects with the values that the API server has allocated in place of the placeholders."""
    real_specs, after = _specs(items), []
    for item in proposal.after:
        if item["kind"] == "Service":
            pairs = zip(_allocated(item["spec"]), _allocated(real_specs.get(item["metadata"]["name"], {})))
            real = {json.dumps(ours): json.dumps(theirs) for ours, theirs in pairs
                    if str(ours) in proposal.placeholders and theirs}
            text = re.sub(r'"[^"]*"|\d+', lambda word, real=real: real.get(word[0], word[0]), json.dumps(item["spec"]))
            item = {**item, "spec": json.loads(text)}
        after.append(item)
    return after


def _wait_for(expected: Any, read: Callable[[], Any], context: str) -> None:
    end = time.monotonic() + _SECONDS
    while (actual := read()) != expected and time.monotonic() < end:
        time.sleep(0.2)
    assert actual == expected, context


def _preview_and_apply(cluster: LiveCluster, manifest: Object, is_deleted: bool) -> str:
    """Compare the preview of a change with its result. Return the action, or ``rejected``."""
    path = cluster.folder / "proposed.yml"
    path.write_text(yaml.safe_dump(manifest))
    before, paths = cluster.objects(), [str(path)]
    context = f"{manifest} on {_specs(before).get(manifest['metadata']['name'])}"
    command = ("delete" if is_deleted else "apply", "-f", str(path))
    try:
        proposal = propose(before, read_manifests([] if is_deleted else paths, paths if is_deleted else []),
                           [Tool.KUBECTL])
    except ClusterFileError as error:
        assert cluster.kubectl(*command).returncode, f"only the preview rejects {context}: {error}"
        return "rejected"
    done = cluster.kubectl(*command)
    assert done.returncode == 0, f"only the preview accepts {context}: {done.stderr}"
    assert _endpoints(proposal.before) == _endpoints(before), context
    items = cluster.objects()
    after = _with_real_values(proposal, items)
    assert _specs(after) == _specs(items), context
    _wait_for(_endpoints(after), lambda: _endpoints(list(cluster.admin.objects.values())), context)
    _wait_for([], lambda: cluster.rule_differences(after), context)
    return str(proposal.changes[0].action.value)


@pytest.mark.parametrize("proxy", PROXIES, ids="-".join)
def test_a_preview_has_the_objects_and_rules_of_the_real_change(proxy: Proxy, tmp_path: Path) -> None:
    repository = Repository(proxy.mode + _SEED, _PODS)
    outcomes: Counter[str] = Counter()
    with _cluster(proxy, tmp_path) as cluster:
        wait_until(lambda: "kubernetes" in _specs(cluster.objects()), "the API server has created its Service")
        while outcomes["created"] + outcomes["changed"] + outcomes["deleted"] < _ROUNDS:
            manifest, is_deleted = repository.next_change()
            outcome = _preview_and_apply(cluster, manifest, is_deleted)
            outcomes[outcome] += 1
            assert outcomes.total() < 10 + 3 * _ROUNDS, f"too few manifests change something: {outcomes}"
            if outcome != "rejected":
                repository.record(manifest, is_deleted)
        without_services = [item for item in cluster.objects() if item["kind"] != "Service"]
        assert cluster.rule_differences(without_services), "the comparison of rules sees no difference at all"
    print(dict(outcomes))
