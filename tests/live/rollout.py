# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""An endless rolling update of one Service, and what a client and a load balancer see of it through a node.

    client 192.0.2.50 --- 192.0.2.11 node 10.245.0.1 --- pods 10.244.0.0/16

Pods have ascending numbers, and no address is used twice. So the packets alone show if a node goes back in time.
"""

from __future__ import annotations

import itertools
import math
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from http.client import HTTPException, HTTPResponse
from ipaddress import IPv4Address
from typing import NamedTuple

from support.fakes.cluster_api import ClusterApi
from support.harness.node import Node, enter_namespace, node
from support.samples.builders import Object, endpoint, endpoint_slice, kubernetes_node, service

REPLICAS = 2
#: Seconds for which a pod still serves after it has left the EndpointSlice, as with a preStop hook.
OVERLAP = 5.0
#: The healthCheckNodePort of a Service, and the port of the proxy's own health.
HEALTH_PORTS = (32090, 10256)
_NODE, _CLIENT, _CLUSTER_IP, _POD_PORT = "192.0.2.11", "192.0.2.50", "10.96.0.10", 8080
_FIRST_POD = IPv4Address("10.244.1.1")


@contextmanager
def _repeating(action: Callable[[], None], pause: float, network: Node | None = None) -> Iterator[None]:
    """Repeat an action in a thread during the block. Its exception is raised at the end."""
    stopped = threading.Event()

    def repeat() -> None:
        if network:
            enter_namespace(network.name)
        while not stopped.wait(pause):
            action()

    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(repeat)
        try:
            yield
        finally:
            stopped.set()
            future.result()


class Rollout:
    """A cluster in which the Service web gets a new pod each second, and loses its oldest."""

    def __init__(self, cleanup: ExitStack, nodes: list[str]) -> None:
        self.api = ClusterApi()
        self.newest = REPLICAS - 1
        #: When each pod stops serving.
        self.ends: dict[int, float] = {}
        ports = [{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30090}]
        self.api.put(
            *(kubernetes_node(name, addresses=[{"type": "InternalIP", "address": _NODE}]) for name in nodes),
            service(clusterIP=_CLUSTER_IP), self._slice(),
            service("ingress", ports=ports, lb=["198.51.100.1"], clusterIP="10.96.0.20",
                    externalTrafficPolicy="Local", healthCheckNodePort=HEALTH_PORTS[0]),
            endpoint_slice(*(endpoint(f"10.244.0.{at}", node=name, ready=True) for at, name in enumerate(nodes, 1)),
                           name="ingress-a", service_name="ingress"))
        #: The objects before the first change.
        self.export = {"apiVersion": "v1", "kind": "List", "items": list(self.api.objects.values())}
        cleanup.enter_context(_repeating(self._replace_pod, 1))

    def _replace_pod(self) -> None:
        self.newest += 1
        self.ends[self.newest - REPLICAS] = time.monotonic() + OVERLAP
        self.api.put(self._slice())

    def _slice(self) -> Object:
        return endpoint_slice(*(endpoint(str(_FIRST_POD + self.newest - age), ready=True) for age in range(REPLICAS)),
                              port=_POD_PORT)


class Connection(NamedTuple):
    """An attempt to connect to the Service."""

    time: float
    #: None if it has reached no pod's address.
    pod: int | None = None
    #: It has reached no pod, or one that had ended.
    is_lost: bool = True
    #: An earlier connection had reached a pod that was never in the EndpointSlice together with this one.
    is_to_left_pod: bool = False
    is_masqueraded: bool = False


class Observer:
    """Connects a node to a client and to the pods. After :meth:`start`, it sends requests until ``cleanup`` ends."""

    def __init__(self, cleanup: ExitStack, one: Node, rollout: Rollout) -> None:
        self._rollout = rollout
        self._client, pods = cleanup.enter_context(node()), cleanup.enter_context(node())
        for link, far, gateway, address in (("eth0", self._client, _NODE, _CLIENT),
                                            ("cni0", pods, "10.245.0.1", "10.245.0.2")):
            one.ip("link", "add", link, "up", "type", "veth", "peer", "name", "eth0", "netns", far.name)
            one.ip("address", "add", f"{gateway}/24", "dev", link)
            far.ip("address", "add", f"{address}/24", "dev", "eth0")
            far.ip("link", "set", "eth0", "up")
            far.ip("route", "add", "default", "via", gateway)
        one.ip("route", "add", "10.244.0.0/16", "via", "10.245.0.2")
        one.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        pods.ip("route", "add", "local", "10.244.0.0/16", "dev", "lo")
        self._listener = cleanup.enter_context(pods.listen("0.0.0.0", _POD_PORT))
        self._listener.settimeout(5)
        # With the port of an earlier connection, connection tracking could choose the pod instead of the rules.
        self._ports = itertools.count(1024)
        self.connections: list[Connection] = []
        #: The highest number of a pod that a connection has reached.
        self.newest = -1
        #: Time and status of each health check by port. The status is 0 without a response.
        self.health: dict[int, list[tuple[float, int]]] = {port: [] for port in HEALTH_PORTS}

    def start(self, cleanup: ExitStack) -> None:
        """Start the connections and the health checks."""
        cleanup.enter_context(_repeating(self._connect, 0.02, self._client))
        cleanup.enter_context(_repeating(self._check_health, 0.05, self._client))

    def between(self, start: float, end: float) -> list[Connection]:
        """Return the connections of a period."""
        return [one for one in self.connections if start <= one.time < end]

    def statuses(self, start: float, end: float) -> set[int]:
        """Return the statuses of the health checks in a period."""
        return {status for checks in self.health.values() for at, status in checks if start <= at < end}

    def longest_closed(self, start: float, end: float) -> float:
        """Return the longest time in a period from a health check without a response to the next response."""
        longest = 0.0
        for checks in self.health.values():
            since = math.inf
            for at, status in [*(check for check in checks if start <= check[0] < end), (end, 200)]:
                longest = max(longest, at - since)
                since = math.inf if status else min(since, at)
        return longest

    def _connect(self) -> None:
        start = time.monotonic()
        with socket.socket() as client:
            client.bind((_CLIENT, next(self._ports)))
            # It ends before TCP would repeat the first packet.
            client.settimeout(0.9)
            try:
                client.connect((_CLUSTER_IP, 80))
                server, (source, _port) = self._listener.accept()
            except OSError:
                self.connections.append(Connection(start))
                return
            with server:
                pod = int(IPv4Address(server.getsockname()[0])) - int(_FIRST_POD)
        self.connections.append(Connection(start, pod, start > self._rollout.ends.get(pod, math.inf),
                                           pod <= self.newest - REPLICAS, source != _CLIENT))
        self.newest = max(self.newest, pod)

    def _check_health(self) -> None:
        for port, checks in self.health.items():
            start = time.monotonic()
            try:
                with socket.create_connection((_NODE, port), timeout=5) as client, HTTPResponse(client) as response:
                    client.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
                    response.begin()
                    checks.append((start, response.status))
            except (OSError, HTTPException):
                checks.append((start, 0))
