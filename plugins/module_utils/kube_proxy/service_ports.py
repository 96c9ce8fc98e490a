# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Selects the service ports that get rules in one family, each with its endpoints."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import chain
from typing import NamedTuple

from ..finding import Message
from ..memo import NO_MEMO, Memo
from .checks import allowed_external_ips, check_ports
from .objects.cluster import Cluster
from .objects.endpoint_slices import Endpoint
from .objects.services import ServicePort, ServicePortName
from .options import ProxyOptions
from .topology import merge_duplicates


class ServicePorts(NamedTuple):
    """The service ports of a namespace, or of the cluster, in one family."""

    ports: Sequence[ServicePort]
    #: The endpoints of each port, each once, sorted by text.
    endpoints: Sequence[Sequence[Endpoint]]
    warnings: Sequence[Message]


def ports_by_namespace(cluster: Cluster, options: ProxyOptions, family: str,
                       memo: Memo = NO_MEMO) -> tuple[dict[str, ServicePorts], list[Message]]:
    """Return the service ports of a family, and warnings about the cluster and the options.

    A cluster that was not read by namespace has only one. Raises ``ValueError`` if the cluster was read for another
    kube-proxy version than the options name.
    """
    if cluster.version != options.version:
        raise ValueError(f"layout: the cluster was read for {cluster.version.name}, not for {options.version.name}")
    found = {name: memo.nested((family, "services", name), _service_ports, one.ports[family], one.endpoints[family],
                               options)
             for name, one in (cluster.namespaces or {"": cluster}).items()}
    ports = tuple(chain.from_iterable([one.ports for one in found.values()]))
    warnings = memo.call((family, "checks"), check_ports, ports, cluster.nodes, cluster.endpoint_nodes, options)
    return found, [*warnings, *(text for one in found.values() for text in one.warnings)]


def service_ports(cluster: Cluster, options: ProxyOptions, family: str, memo: Memo = NO_MEMO) -> ServicePorts:
    """Return the service ports of all namespaces together. See :func:`ports_by_namespace`."""
    found, warnings = ports_by_namespace(cluster, options, family, memo)
    return ServicePorts([port for one in found.values() for port in one.ports],
                        [endpoints for one in found.values() for endpoints in one.endpoints], warnings)


def _service_ports(ports: Sequence[ServicePort], by_port: Mapping[ServicePortName, Sequence[Endpoint]],
                   options: ProxyOptions, memo: Memo) -> ServicePorts:
    ports, warnings = allowed_external_ips(ports, options)
    endpoints = []
    for port in ports:
        merged, new_warnings = memo.call(port.key, merge_duplicates, port, by_port.get(port.key, ()), options)
        endpoints.append(merged)
        warnings += new_warnings
    return ServicePorts(ports, endpoints, warnings)
