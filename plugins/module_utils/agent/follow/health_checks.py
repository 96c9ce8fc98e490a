# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The servers behind the health check node ports of load balancers with the external traffic policy Local."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple, cast

from ...cluster.input import node_name_of
from ...kube_proxy.arguments import ProxyParams
from ...kube_proxy.module import KUBE_NAT_CHAINS, cluster_for, health_check_addresses
from ...kube_proxy.objects.cluster import Cluster, health_checks
from ...netfilter.rules.addresses import family_of
from ...reconcile.context import RunContext
from ...runtime_files import read_runtime_file, write_runtime_file
from ..last_applied import Configuration
from .http_messages import Response
from .http_servers import HttpServers

#: Namespace, name and address family.
Service = tuple[str, str, str]
_RECORD = "follow-health-answers"


class Answers(NamedTuple):
    """What the health checks say."""

    #: Port and number of local endpoints of each Service with a health check.
    services: Mapping[Service, tuple[int, int]] = {}
    #: The addresses that answer.
    addresses: Sequence[str] = ()


def answers_for(params: ProxyParams, cluster: Cluster, context: RunContext) -> Answers:
    """Return the answers that belong to the rules for a cluster. Raises ``NetfilterError`` and ``ValueError``."""
    return Answers(health_checks(cluster, node_name_of(params.node_name)),
                   health_check_addresses(params, cluster, context))


def answers_without_update(configuration: Configuration, objects: Sequence[Any] | None) -> Answers:
    """Return the answers for rules that an earlier process or a run has written. Raises as :func:`answers_for`.

    ``objects``: those that were followed last; None for those in the configuration's cluster file.
    """
    record = read_runtime_file(_RECORD)
    if record.get("configuration") == identity_of(configuration):
        return Answers({tuple(service): (port, count) for *service, port, count in record["services"]},
                       record["addresses"])
    params = cast(ProxyParams, configuration.options_for_rerun(ProxyParams))
    return answers_for(params, cluster_for(params, objects, []), RunContext(params, KUBE_NAT_CHAINS.tables))


def identity_of(configuration: Configuration) -> str:
    """Return a hash of the options and the cluster file."""
    return hashlib.sha256(json.dumps([configuration.params, configuration.source], sort_keys=True).encode()).hexdigest()


class HealthChecks:
    """Tells load balancers whether this node has endpoints, as kube-proxy does."""

    def __init__(self, servers: HttpServers, is_healthy: Callable[[], bool]) -> None:
        self._servers = servers
        self._is_healthy = is_healthy
        self._open: set[tuple[Service, int, str]] = set()
        self._endpoints: dict[Service, int] = {}
        self._answers = Answers()
        #: The ``identity_of`` the configuration that the answers belong to; empty if there is none.
        self.identity = ""

    def update(self, answers: Answers, identity: str) -> None:
        """Open and close servers, and record the answers for the next process. ``identity``: see the attribute."""
        if (answers, identity) == (self._answers, self.identity):
            return
        self._answers, self.identity = answers, identity
        services, addresses = answers
        write_runtime_file(_RECORD, {
            "configuration": identity, "addresses": addresses,
            "services": [[*service, *answer] for service, answer in services.items()]} if identity else {})
        self._endpoints = {service: count for service, (_port, count) in services.items()}
        wanted = {(service, port, address) for service, (port, _count) in services.items() for address in addresses
                  if family_of(address) == service[2]}
        for _service, port, address in self._open - wanted:
            self._servers.close(address, port)
        for service, port, address in sorted(wanted - self._open):
            self._servers.open(address, port, partial(self._respond, service),
                               f"Service {'/'.join(service[:2])}: the health check on port {port}")
        self._open = wanted

    def _respond(self, service: Service, _path: str) -> Response:
        count, healthy = self._endpoints.get(service, 0), self._is_healthy()
        body = json.dumps({"service": {"namespace": service[0], "name": service[1]}, "localEndpoints": count,
                           "serviceProxyHealthy": healthy}, indent="\t")
        return Response(200 if count and healthy else 503, "application/json", body, {
            "X-Content-Type-Options": "nosniff", "X-Load-Balancing-Endpoint-Weight": str(count)})
