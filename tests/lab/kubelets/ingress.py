# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Ports of each kind that ``node_ingress`` can close, on the cluster of ``own_addresses.py``.

The pods shop/server-N have a host port on nodeN. ``Cluster`` Services have only the pod on node2, so node1 forwards
their connections. The ``Local`` Service has both.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import yaml
from lab.kubelets.own_addresses import FLOATING_IPS, OwnAddresses
from lab.readme import USER
from support.harness.node import Node
from support.harness.waiting import wait_until

#: Node ports. The first three belong to ``Cluster`` Services.
IPV4_ONLY, CLUSTER, INTERNAL, LOCAL = 30080, 30081, 30082, 30083
HOST_PORT, KUBELET = 8443, 10250
#: An address and a port.
Frontend = tuple[str, int]
#: Seconds to wait for a connection that should work, and for one that should not.
_LONG, _SHORT = 10.0, 1.0
#: Prints those of its arguments ``ADDRESS,PORT`` that accept a connection.
_CONNECT = 'for to; do (nc -w 10 "${to%,*}" "${to#*,}" -e true && echo "$to") & done; wait'


class IngressCluster(OwnAddresses):
    """The inventory has the floating IPs of the mail pod, and no further settings."""

    def __init__(self, folder: Path, cleanup: ExitStack, mode: str) -> None:
        """``mode``: that of kube-proxy."""
        super().__init__(folder, cleanup)
        self.mode = mode
        settings = json.loads(self.kubectl("-n", "kube-system", "get", "configmap", "kube-proxy", "--output=json"))
        settings["data"]["config.conf"] = yaml.safe_dump({**yaml.safe_load(settings["data"]["config.conf"]),
                                                          "mode": mode})
        self.kubectl("replace", "--filename=-", text=json.dumps(settings))
        self.kubectl("delete", "service", "web")
        self._create("Service", "local", _service({"app": "server"}, "Local", [LOCAL]))
        self._create("Service", "cluster", _service({"number": "2"}, "Cluster", [IPV4_ONLY, CLUSTER, INTERNAL]))
        for number in self.addresses:
            self._create("Pod", f"server-{number}", _server(number), app="server", number=str(number))
        self.restart_proxy()
        self.kubectl("wait", "pods", "-n", "shop", "--all", "--for=condition=Ready", "--timeout=5m")
        self.ctl.write("hosts.yml", yaml.safe_dump({"nodes": {
            "hosts": {f"node{number}": {"ansible_host": own[0]} for number, own in self.addresses.items()},
            "vars": {"ansible_user": USER, "ansible_pipelining": True, "ansible_python_interpreter": "/usr/bin/python3",
                     # The nodes cannot install packages.
                     "node_prerequisites": False,
                     "calico_nat_floating_ip_mappings": [
                         {"external": address, "endpoint": "mail/smtp-0", "announce": True, "ports": [25, 587]}
                         for address in FLOATING_IPS]}}}))

    def _create(self, kind: str, name: str, spec: dict[str, Any], **labels: str) -> None:
        self.kubectl("create", "--filename=-", text=json.dumps({
            "apiVersion": "v1", "kind": kind, "metadata": {"namespace": "shop", "name": name, "labels": labels},
            "spec": spec}))

    def restart_proxy(self) -> None:
        """Replace the pods of kube-proxy, and wait until only its mode has the node ports, in both families."""
        self.kubectl("-n", "kube-system", "delete", "pods", "--selector=k8s-app=kube-proxy", "--timeout=2m")
        self.kubectl("-n", "kube-system", "rollout", "status", "daemonset/kube-proxy", "--timeout=5m")
        for name in self.nodes:
            wait_until(lambda name=name: self._proxy_modes(name) == [self.mode] * 2, f"{name} is in {self.mode} mode")

    def _proxy_modes(self, name: str) -> list[str]:
        node = self.nodes[name]
        listings = [("iptables", node.run(f"{tool}-save", "-t", "nat")) for tool in ("iptables", "ip6tables")]
        listings += [("nftables", node.run("nft", "list", "table", family, "kube-proxy")) for family in ("ip", "ip6")]
        return [mode for mode, listing in listings if f"port {CLUSTER} " in listing.stdout
                or f"tcp . {CLUSTER} " in listing.stdout]

    def set_variables(self, **variables: Any) -> None:
        """Replace the variables that the nodes have besides those of the inventory."""
        self.ctl.write("group_vars/nodes.yml", yaml.safe_dump(variables))

    def frontends(self, *ports: int, numbers: Collection[int] = (1, 2)) -> set[Frontend]:
        """Return ports of some nodes, in both families."""
        return {(address, port) for number in numbers for address in self.addresses[number] for port in ports}

    def reached_from_pod(self, name: str, frontends: Collection[Frontend]) -> set[Frontend]:
        """Return the frontends to which a pod can connect."""
        output = self.kubectl("exec", "-n", *name.split("/"), "--", "sh", "-c", _CONNECT, "sh",
                              *(f"{address},{port}" for address, port in frontends))
        return {(address, port) for address, port in frontends if f"{address},{port}" in output.split()}


def reached(host: Node, sources: tuple[str, str], frontends: Collection[Frontend],
            dropped: Collection[Frontend] = ()) -> set[Frontend]:
    """Return the frontends to which a host can connect. It waits less for those that should be ``dropped``."""
    def is_reached(frontend: Frontend) -> bool:
        return connects(host, sources, frontend, _SHORT if frontend in dropped else _LONG)

    with ThreadPoolExecutor(len(frontends)) as pool:
        return {frontend for frontend, works in zip(frontends, pool.map(is_reached, frontends), strict=True) if works}


def connects(host: Node, sources: tuple[str, str], frontend: Frontend, seconds: float) -> bool:
    """Return whether a connection works or gets no answer. A refusal raises an error, because the filter only drops."""
    is_ipv6 = ":" in frontend[0]
    with host.new_socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET, socket.SOCK_STREAM) as client:
        client.bind((sources[is_ipv6], 0))
        client.settimeout(seconds)
        try:
            client.connect(frontend)
        except TimeoutError:
            return False
    return True


def _service(selector: dict[str, str], policy: str, node_ports: list[int]) -> dict[str, Any]:
    return {"type": "NodePort", "ipFamilyPolicy": "RequireDualStack", "externalTrafficPolicy": policy,
            "selector": selector,
            "ports": [{"name": f"port-{port}", "port": port - 30000, "targetPort": 8080, "nodePort": port}
                      for port in node_ports]}


def _server(number: int) -> dict[str, Any]:
    return {"nodeName": f"node{number}", "terminationGracePeriodSeconds": 1, "containers": [{
        "name": "main", "image": "localhost/busybox:1", "command": ["httpd", "-f", "-p", "8080", "-h", "/tmp"],
        "ports": [{"containerPort": 8080, "hostPort": HOST_PORT}],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5}}]}
