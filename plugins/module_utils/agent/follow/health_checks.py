# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The servers behind the health check node ports of load balancers with the external traffic policy Local."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from .http_messages import Response
from .http_servers import HttpServers

#: Namespace and name.
Service = tuple[str, str]


class HealthChecks:
    """Tells load balancers whether this node has endpoints, as kube-proxy does."""

    def __init__(self, servers: HttpServers, is_healthy: Callable[[], bool]) -> None:
        self._servers = servers
        self._is_healthy = is_healthy
        self._open: set[tuple[Service, int, str]] = set()
        self._endpoints: dict[Service, int] = {}

    def update(self, services: Mapping[Service, tuple[int, int]], addresses: Sequence[str]) -> None:
        """Open and close servers. ``services``: port and number of local endpoints of each Service."""
        self._endpoints = {service: count for service, (_port, count) in services.items()}
        wanted = {(service, port, address) for service, (port, _count) in services.items() for address in addresses}
        for _service, port, address in self._open - wanted:
            self._servers.close(address, port)
        for service, port, address in sorted(wanted - self._open):
            self._servers.open(address, port, partial(self._respond, service),
                               f"Service {'/'.join(service)}: the health check on port {port}")
        self._open = wanted

    def _respond(self, service: Service, _path: str) -> Response:
        count, healthy = self._endpoints.get(service, 0), self._is_healthy()
        body = json.dumps({"service": {"namespace": service[0], "name": service[1]}, "localEndpoints": count,
                           "serviceProxyHealthy": healthy}, indent="\t")
        return Response(200 if count and healthy else 503, "application/json", body, {
            "X-Content-Type-Options": "nosniff", "X-Load-Balancing-Endpoint-Weight": str(count)})
