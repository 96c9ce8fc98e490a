# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds a cluster DNS without endpoints. Other services may lack them on purpose, but each pod needs this one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...finding import BROKEN, Code, Finding
from ...kube_proxy.objects.endpoint_slices import Endpoint
from ...kube_proxy.objects.services import ServicePort
from ...trace.model.ranges import contains
from ...trace.model.values import address_number
from ..cause import Cause, Status
from ..check import Check, Hop
from ..clients import PODS, find_clients
from ..frontends import CLUSTER_IP
from ..intent import usable_endpoints
from ..view import NodeView

DNS_DOWN = Code("dns-down", BROKEN, "the DNS Service of the cluster has no ready endpoint that the node may use, or "
                "a network policy blocks the queries of all pods",
                "Check the pods of the DNS Service: kubectl get pods -A -l k8s-app=kube-dns")


def _of_family(view: NodeView) -> Iterator[Finding]:
    causes = [(port, _outage(view, port, endpoints))
              for port, endpoints in zip(view.services.ports, view.services.endpoints) if port.is_cluster_dns]
    # After a change to another DNS server, the Service of the old one can remain.
    working = {port.key.protocol for port, cause in causes if not cause}
    return (cause.finding([port.name]) for port, cause in causes if cause and port.key.protocol not in working)


def _of_hop(hop: Hop) -> Iterator[Cause]:
    port, endpoints = hop.intent.port, hop.intent.endpoints
    if port and port.is_cluster_dns and endpoints is not None and hop.intent.frontend_kind == CLUSTER_IP and (
            not hop.exchange.works and hop.sender is None and (cause := _outage(hop.view, port, endpoints))):
        # The judge names the rule that stops this connection.
        yield cause._replace(outcome=Status.WORKS)


def _outage(view: NodeView, port: ServicePort, endpoints: Sequence[Endpoint]) -> Cause | None:
    usable = usable_endpoints(endpoints)
    if view.is_changing(port):
        return None
    if not usable:
        return Cause(DNS_DOWN, "the DNS of the cluster has no ready endpoint, so pods cannot resolve names")
    has_cache = not view.mode.binds_cluster_ips and contains(view.rules.local, address_number(port.cluster_ip))
    if port.internal_policy_local and all(endpoint.node_name != view.node_name for endpoint in usable) and (
            not has_cache and find_clients(view)[PODS]):
        return Cause(DNS_DOWN, "the DNS of the cluster has internalTrafficPolicy Local, and no ready endpoint on this "
                     "node", fix="Run a DNS pod on this node, or set spec.internalTrafficPolicy to Cluster")
    return None


CHECK = Check("the DNS of the cluster", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False)
