# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real API server of a life. The test does the work of the controllers."""

from __future__ import annotations

import json

from live.api_server import etcd, kube_apiserver
from live.life.traffic_model import DNS, NUMBERED_PODS, ROLLING
from support.fakes.cluster_api import TOKEN
from support.harness.node import node
from support.networks.window_network import ALL_NODES, VERSIONS
from support.samples.builders import endpoint, endpoint_slice, service

_RBAC = "rbac.authorization.k8s.io"


class LifeCluster:
    """Each node has a user of its own, whose token is the name of the node."""

    def __init__(self, stack, folder):
        self.host, self._applied = stack.enter_context(node()), {}
        (folder / "tokens.csv").write_text(
            f"{TOKEN},admin,admin,system:masters\n" + "".join(f"token-{host},{host},{host}\n" for host in ALL_NODES))
        stack.enter_context(etcd(self.host, folder))
        self._admin = stack.enter_context(kube_apiserver(
            self.host, folder / "pki", "--service-cluster-ip-range=10.96.0.0/12,fd00:96::/108",
            f"--token-auth-file={folder}/tokens.csv"))
        for name, namespace, addresses in (("rolling", "default", ROLLING), ("dns", "kube-system", DNS)):
            self._put_service(service(name, namespace, clusterIP=addresses[4], clusterIPs=list(addresses.values())))
            self.replace_pod(1, name, namespace)
        self._admin.put(endpoint_slice(str(NUMBERED_PODS[4][1]), name="kubernetes", service_name="kubernetes",
                                       port_name="https", port=80))

    def replace_pod(self, number, name="rolling", namespace="default"):
        self._admin.put(*(endpoint_slice(endpoint(str(NUMBERED_PODS[version][number]), ready=True), port=80,
                                         name=f"{name}-{version}", service_name=name, namespace=namespace,
                                         address_type=f"IPv{version}") for version in VERSIONS))

    def set_services(self, settings):
        for name in settings.services:
            old, new = self._applied.get(name, []), settings.objects(name)
            if old[:1] != new[:1]:
                # Several fields of a Service cannot be changed.
                for item in old:
                    self._admin.delete(item["kind"], "default", item["metadata"]["name"])
                self._put_service(new[0])
            if old != new:
                self._admin.put(*new[1:])
            self._applied[name] = new

    def _put_service(self, item):
        policy = "RequireDualStack" if len(item["spec"]["clusterIPs"]) == 2 else "SingleStack"
        path = f"/api/v1/namespaces/{item['metadata']['namespace']}/services"
        created = self._admin.request("POST", path, {**item, "spec": {**item["spec"], "ipFamilyPolicy": policy}})
        self._admin.request("PUT", f"{path}/{item['metadata']['name']}/status", {**created, "status": item["status"]})

    def add_node(self, host):
        self._admin.request("POST", "/api/v1/nodes", {"metadata": {"name": host}, "status": {
            "conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"kubeletVersion": "v1.34.3"},
            "addresses": [{"type": "InternalIP", "address": address} for address in ALL_NODES[host].values()]}})
        self.authorize(host, True)

    def delete_node(self, host):
        self._admin.delete("Node", "", host)

    def authorize(self, host, may_read):
        self._admin.put({"apiVersion": f"{_RBAC}/v1", "kind": "ClusterRoleBinding", "metadata": {"name": host},
                         "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "system:node-proxier"},
                         "subjects": [{"apiGroup": _RBAC, "kind": "User", "name": host if may_read else "nobody"}]})

    def export(self, path, namespace=None):
        """Write what ``kubectl get`` prints for one namespace, or for all."""
        ranges = self._admin.request("GET", "/apis/networking.k8s.io/v1/servicecidrs/kubernetes")
        items = [item for (_kind, its_namespace, _name), item in self._admin.objects.items()
                 if namespace is None or its_namespace in ("", namespace)]
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*items, ranges]}))
