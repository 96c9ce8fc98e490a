# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The pods and Services of a month. The lab has no kubelets and no controllers, so this file does their work.

    default/app      10.96.0.100:80, node port 30100   two pods that are replaced often
    default/ingress  host port 8443                    one pod on each node
    mail/smtp-0      the floating IPs                  one pod that can move
    default/job-N    sometimes a host port             at most one pod, which ends when the next one begins

The pods serverN and podN, and the Services of ``readme_site.py``, never change.
"""

from __future__ import annotations

from lab.cni import LabCni
from lab.month.pods import RunningPods
from lab.network import node_address, server_address
from lab.objects import SERVER_PORT
from lab.readme_site import ReadmeSite
from support.samples.builders import service

NUMBERS = (1, 2)
APP_ADDRESS, APP_NODE_PORT, HOST_PORT = "10.96.0.100", 30100, 8443
SMTP = "smtp-0"
FLOATING_IP = "198.51.100.10"
_FLOATING_NETWORK = "198.51.100.0/24"
_PORTS = [{"name": "main", "port": 80, "targetPort": SERVER_PORT}]


def other(number: int) -> int:
    """Return the number of the other node."""
    return 3 - number


class Workloads(RunningPods):
    """The pods beside kube-proxy."""

    def __init__(self, site: ReadmeSite, cni: LabCni) -> None:
        super().__init__(site, cni)
        #: The endpoints of default/app, the oldest first, and the pods that have left it but still answer.
        self.app: list[str] = []
        self._terminating: list[str] = []
        self._job, self._has_preview = "", False
        #: The node that gets no new pods; 0 if there is none.
        self.avoided = 0
        site.cleanup.callback(site.network["client"].status, "ip", "route", "delete", _FLOATING_NETWORK)
        site.api.put(service("app", ports=[{**_PORTS[0], "nodePort": APP_NODE_PORT}], clusterIP=APP_ADDRESS,
                             type="NodePort"))
        site.run_pod("shop", "till", "10.244.2.20")
        for number in NUMBERS:
            site.run_pod("default", f"server{number}", server_address(number))
            self.start_ingress(number)
            self._add_to_app(number)
        self._publish()
        self.start_smtp(1)

    def start_ingress(self, number: int) -> None:
        """Create the pod with the host port of a node, or create it again."""
        self._start(f"ingress-{number}", number, {HOST_PORT: SERVER_PORT})

    def start_smtp(self, number: int) -> None:
        """Create the pod of the floating IPs with a new address, and let the router lead them to its node."""
        self._start(SMTP, self._schedule(number), namespace="mail")
        self._site.network["client"].ip("route", "replace", _FLOATING_NETWORK, "via", node_address(self.node_of(SMTP)))

    def replace_app_pod(self, number: int) -> None:
        """Replace the oldest endpoint of default/app. Its grace period lasts until the next call."""
        self.end_terminating()
        self._add_to_app(self._schedule(number))
        self._terminating.append(self.app.pop(0))
        self._publish()

    def end_terminating(self) -> None:
        """End the pods that have left default/app."""
        while self._terminating:
            self._end(self._terminating.pop())

    def replace_job(self, number: int, has_host_port: bool) -> None:
        """End the last job, and start another one."""
        self._end(self._job)
        serial = next(self._serials)
        self._job = f"job-{serial}"
        self._start(self._job, self._schedule(number), {20000 + serial: SERVER_PORT} if has_host_port else None)

    def toggle_preview(self) -> None:
        """Create or delete a Service."""
        self._has_preview = not self._has_preview
        if self._has_preview:
            self._site.api.put(service("preview", ports=_PORTS, clusterIP="10.96.0.101"))
            self._site.set_endpoints("preview", server_address(1))
        else:
            for kind in ("Service", "EndpointSlice"):
                self._site.api.delete(kind, "default", "preview")

    def drain(self, number: int) -> None:
        """Cordon a node, and move all pods that belong neither to a DaemonSet nor to the node itself."""
        self._site.kubectl("cordon", f"node{number}")
        self.avoided = number
        while number in map(self.node_of, self.app):
            self.replace_app_pod(number)
        self.end_terminating()
        if self._job and self.node_of(self._job) == number:
            self.replace_job(number, has_host_port=False)
        if self.node_of(SMTP) == number:
            self.start_smtp(number)

    def uncordon(self) -> None:
        """Let all nodes get pods again."""
        if self.avoided:
            self._site.kubectl("uncordon", f"node{self.avoided}")
        self.avoided = 0

    def _schedule(self, number: int) -> int:
        return other(number) if number == self.avoided else number

    def _add_to_app(self, number: int) -> None:
        self.app.append(f"app-{next(self._serials)}")
        self._start(self.app[-1], number)

    def _publish(self) -> None:
        self._site.set_endpoints("app", *(self.addresses[pod] for pod in self.app))
