# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Services of the namespace shop in a month without kube-proxy, and what a cluster does to them.

shop/db always has a ready pod and its node port. The Services shop/app-N come, change and go.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from dataclasses import dataclass, field

from lab.cni import LabCni
from lab.month.connections import Connection
from lab.month.pods import RunningPods
from lab.network import node_address
from lab.objects import SERVER_PORT
from lab.readme_site import ReadmeSite
from support.samples.builders import endpoint, endpoint_slice, service

NAMESPACE = "shop"


@dataclass
class ShopService:
    """A Service with its pods."""

    name: str
    #: The last byte of its cluster IP, and the end of its node port.
    number: int
    has_node_port: bool = True
    is_ready: bool = True
    pods: list[str] = field(default_factory=list)

    @property
    def address(self) -> str:
        return f"10.96.1.{self.number}"

    @property
    def node_port(self) -> int:
        return 31000 + self.number


class Shop(RunningPods):
    """Each public method without arguments is an event. It changes pods and objects as the controllers do."""

    def __init__(self, site: ReadmeSite, cni: LabCni, pick: random.Random) -> None:
        super().__init__(site, cni)
        self._pick = pick
        self._numbers = iter(range(1, 255))
        #: The nodes that get new pods.
        self.schedulable = [1, 2]
        #: The cluster IPs that no Service has any more.
        self.released: list[str] = []
        self._apps: list[ShopService] = []
        site.cleanup.callback(site.kubectl, "-n", NAMESPACE, "delete", "services,endpointslices", "--all")
        self.db = ShopService("db", next(self._numbers))
        self._scale(self.db, 1)
        for _app in range(2):
            self.create_service()

    def connections(self, number: int) -> Iterator[Connection]:
        """Yield those that must work through a node."""
        for app in (self.db, *self._apps):
            if app.pods and app.is_ready:
                yield Connection(f"pod{number}", app.address, 80, app.pods)
                if app.has_node_port:
                    yield Connection("client", node_address(number), app.node_port, app.pods)

    def create_service(self) -> None:
        number = next(self._numbers)
        self._apps.append(ShopService(f"app-{number}", number))
        self._scale(self._apps[-1], self._pick.choice((1, 2)))

    def delete_service(self) -> None:
        """Delete a Service with its Deployment, and create another one."""
        app = self._working_app()
        self._scale(app, 0)
        self._apps.remove(app)
        self.released.append(app.address)
        for kind in ("Service", "EndpointSlice"):
            self._site.api.delete(kind, NAMESPACE, app.name)
        self.create_service()

    def scale_to_zero(self) -> None:
        self._scale(self._working_app(), 0)

    def scale_up(self) -> None:
        app = min(self._apps, key=lambda app: len(app.pods))
        self._scale(app, len(app.pods) + 1)

    def fail_readiness(self) -> None:
        app = self._working_app()
        app.is_ready = False
        self._publish(app)

    def move_pods(self) -> None:
        self.replace_pods(self._working_app())

    def close_node_port(self) -> None:
        app = self._working_app()
        app.has_node_port = False
        self._publish(app)

    def change_address(self) -> None:
        """Delete a Service and create it again, while its pods run."""
        app = self._working_app()
        self._site.api.delete("Service", NAMESPACE, app.name)
        self.released.append(app.address)
        app.number = next(self._numbers)
        self._publish(app)

    def replace_pods(self, app: ShopService, number: int = 0) -> None:
        """Replace the pods of a Service on the node with this number, by default on all nodes."""
        for pod in app.pods:
            if number in (0, self.node_of(pod)):
                self._start(pod, self._pick.choice(self.schedulable), namespace=NAMESPACE)
        self._publish(app)

    def evict(self, number: int) -> None:
        """Replace all pods of a node."""
        for app in (self.db, *self._apps):
            self.replace_pods(app, number)

    def _working_app(self) -> ShopService:
        """Return a Service with ready pods. If there is none, one gets them."""
        working = [app for app in self._apps if app.pods and app.is_ready]
        if not working:
            self.scale_up()
            return self._working_app()
        return self._pick.choice(working)

    def _scale(self, app: ShopService, replicas: int) -> None:
        app.is_ready = True
        while len(app.pods) > replicas:
            self._end(app.pods.pop())
        while len(app.pods) < replicas:
            app.pods.append(f"{app.name}-{next(self._serials)}")
            self._start(app.pods[-1], self._pick.choice(self.schedulable), namespace=NAMESPACE)
        self._publish(app)

    def _publish(self, app: ShopService) -> None:
        port = {"name": "http", "port": 80, "targetPort": SERVER_PORT}
        if app.has_node_port:
            port["nodePort"] = app.node_port
        endpoints = [endpoint(self.addresses[pod], node=f"node{self.node_of(pod)}", ready=app.is_ready,
                              serving=app.is_ready) for pod in app.pods]
        self._site.api.put(service(app.name, NAMESPACE, [port], clusterIP=app.address, selector={"app": app.name},
                                   type="NodePort" if app.has_node_port else "ClusterIP"),
                           endpoint_slice(*endpoints, name=app.name, service_name=app.name, namespace=NAMESPACE))
