# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the Pods and policies of the cluster add to a question."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .....module_utils.cluster.workloads import POD, Pod, Workloads
from .....module_utils.diagnosis.cause import Cause
from .....module_utils.diagnosis.intent import usable_endpoints
from ...workloads.objects import ClusterWorkloads
from ...workloads.selection import PodIndex, usable_ports, why_no_endpoints
from .destination import Destination
from .source import Source


class AskedWorkloads(NamedTuple):
    """The part of the workloads that one question needs."""

    #: By node. From the API, they have only the pods that the question names.
    by_node: Mapping[str, Workloads] = {}
    #: Why the Service has no endpoint; None if it has one, or if the reason is unknown.
    no_endpoints: Cause | None = None
    #: The running Pods that have the address of the source or of an endpoint, by that address.
    holders: Mapping[str, Sequence[Pod]] = {}


def asked_workloads(items: Sequence[Any], source: Source, destination: Destination, notes: list[str]) -> AskedWorkloads:
    """Return the workloads of the nodes at which the connection can begin or end. Add a note for an invalid object."""
    workloads = ClusterWorkloads(items)
    nodes = {source.node, *(frontend.node for frontend in destination.frontends),
             *(endpoint.node_name for endpoint in destination.endpoints or ())}
    # A policy on one node can select the namespace of a pod on another one.
    namespaces = workloads.all.namespaces
    asked = AskedWorkloads(
        {node: workloads.of_node(node)._replace(namespaces=namespaces) for node in nodes if workloads.all.kinds},
        _no_endpoints(workloads, destination, items), _holders(workloads.all.pods, source, destination))
    notes += workloads.notes
    return asked


def _holders(pods: Sequence[Pod], source: Source, destination: Destination) -> dict[str, list[Pod]]:
    addresses = {*source.addresses, *(endpoint.ip for endpoint in destination.endpoints or ())}
    holders: dict[str, list[Pod]] = {}
    for pod in pods:
        if pod.phase == "Running" and not pod.is_host_network and not pod.is_terminating:
            for address in addresses.intersection(pod.addresses):
                holders.setdefault(address, []).append(pod)
    return holders


def _no_endpoints(workloads: ClusterWorkloads, destination: Destination, items: Sequence[Any]) -> Cause | None:
    if POD not in workloads.all.kinds or destination.endpoints is None or usable_endpoints(destination.endpoints):
        return None
    title, _colon, port_name = destination.name.partition(":")
    namespace, _slash, name = title.partition("/")
    service = workloads.selections.get((namespace, name))
    port = next((port for port in service.ports if port.name == port_name), None) if service else None
    if not service or not port:
        return None
    reason = why_no_endpoints(service, port, PodIndex(workloads.all.pods), usable_ports(items).get((namespace, name)))
    return reason.cause if reason else None
