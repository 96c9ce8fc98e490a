# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds options of kube-proxy and services that contradict the cluster."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.codes import finding
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import NodeView
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import contains, intersect, subtract
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges


def option_findings(view: NodeView) -> Iterator[Finding]:
    """Yield a finding for each option of kube-proxy that cannot be right in this cluster."""
    options, cidr = view.options, view.options.pod_cidr(view.family)
    if cidr and options.detect_local == "cluster_cidr" and not options.masquerade_all:
        network = network_ranges(cidr)
        if view.assigned and not intersect(view.assigned, network) and not any(
                contains(network, one) for one in view.pod_endpoints):
            yield finding("wrong-cluster-cidr", "", f"kube-proxy's clusterCIDR {cidr} contains no network of pods. "
                          "Connections of pods are masqueraded, and those of hosts in this network are not")
        elif view.assigned and intersect(network, subtract(view.node_addresses, view.assigned)):
            yield finding("wrong-cluster-cidr", "", f"kube-proxy's clusterCIDR {cidr} contains addresses of nodes. "
                          "Connections of their neighbours to cluster IPs are not masqueraded")
    names = [port.name for port in view.services.ports if port.node_port]
    if names and view.rules.routing and options.nodeport_networks(view.family) and not options.nodeport_ips(
            view.family) and options.nodeport_addresses:
        yield finding("no-node-port-address", "", f"kube-proxy's nodePortAddresses "
                      f"({', '.join(options.nodeport_addresses)}) contain no {view.family} address of the node, so "
                      "node ports are closed", names)


def endpoint_findings(view: NodeView, changing: Collection[str]) -> Iterator[Finding]:
    """Yield a note about services that no pod serves."""
    names = [port.name for port, endpoints in zip(view.services.ports, view.services.endpoints)
             if not any(one.ready or one.serving for one in endpoints) and "/".join(port.key[:2]) not in changing]
    if names:
        yield finding("no-endpoints", "", "no endpoints", names)
