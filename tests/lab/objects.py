# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Nodes, Services and EndpointSlices of the lab, which has no kubelet.

    webN              10.96.0.8N:80, node port 3008N                               serverN
    dns               10.96.0.10:53 (UDP)                                          server2
    ingress           10.96.0.90:80, node port 30090, externalTrafficPolicy Local  all servers
    app100 to app159  10.96.0.100:80 to 10.96.0.159:80                             all servers
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from lab.network import NUMBERS, node_address, server_address
from live.binaries import KUBERNETES
from support.samples.builders import Object, endpoint, endpoint_slice, kubernetes_node, service

SERVER_PORT = 8080
SERVERS = tuple(map(server_address, NUMBERS))
#: Cluster IPs by the name of the Service.
APPS = {f"app{number}": f"10.96.0.{number}" for number in range(100, 160)}


def nodes() -> Iterator[Object]:
    """Yield the Nodes."""
    for number in NUMBERS:
        addresses = [{"type": "InternalIP", "address": node_address(number)}]
        yield {**kubernetes_node(f"node{number}", addresses=addresses, version=f"v{KUBERNETES}", ready="True"),
               "spec": {"podCIDR": f"10.244.{number}.0/24"}}


def services() -> Iterator[Object]:
    """Yield the Services and their EndpointSlices."""
    for number in NUMBERS:
        yield from _service(f"web{number}", f"10.96.0.8{number}", [server_address(number)],
                            {"nodePort": 30080 + number}, type="NodePort")
    yield from _service("dns", "10.96.0.10", [server_address(2)], {"port": 53})
    yield from _service("ingress", "10.96.0.90", SERVERS, {"nodePort": 30090}, type="NodePort",
                        externalTrafficPolicy="Local")
    for name, address in APPS.items():
        yield from _service(name, address, SERVERS, {})


def endpoints(name: str, addresses: Sequence[str]) -> Object:
    """Return the EndpointSlice of a Service. An address 10.244.N.x is on nodeN."""
    entries = [endpoint(address, node=f"node{address.split('.')[2]}", ready=True) for address in addresses]
    return endpoint_slice(*entries, name=name, service_name=name, port=SERVER_PORT, port_name="main",
                          protocol=_protocol(name))


def _service(name: str, cluster_ip: str, addresses: Sequence[str], port: Object, **spec: str) -> list[Object]:
    ports = [{"name": "main", "port": 80, "targetPort": SERVER_PORT, "protocol": _protocol(name), **port}]
    return [service(name, ports=ports, clusterIP=cluster_ip, **spec), endpoints(name, addresses)]


def _protocol(name: str) -> str:
    return "UDP" if name == "dns" else "TCP"
