# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds options of kube-proxy that cannot be right in this cluster."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...trace.model.ranges import contains, intersect, subtract
from ...trace.model.values import network_ranges
from ..cause import Cause, Status
from ..check import Check, Hop
from ..frontends import NODE_PORT
from ..view import NodeView

WRONG_CLUSTER_CIDR = Code("wrong-cluster-cidr", WARNING, "`clusterCIDR` contains no pods, or contains nodes",
                          "Set clusterCIDR of kube-proxy to the network of the pods")
NO_NODE_PORT_ADDRESS = Code("no-node-port-address", WARNING, "`nodePortAddresses` contain no address of the node",
                            "Set nodePortAddresses of kube-proxy to the network of the nodes")


def _of_family(view: NodeView) -> Iterator[Finding]:
    yield from (cause.finding() for cause in _cluster_cidr(view))
    names = [port.name for port in view.services.ports if port.node_port]
    if names:
        yield from (cause.finding(names) for cause in _node_port_addresses(view))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    request = hop.exchange.request
    if request.branch.original:
        # Without an endpoint that is a pod, the networks of pods may be unknown, because Calico ignores pod CIDRs.
        yield from _cluster_cidr(hop.view) if hop.view.pod_endpoints else ()
    elif hop.intent.frontend_kind == NODE_PORT and hop.destination_node == hop.view.node_name and (
            hop.intent.port and hop.sent.destination_port[0] == hop.intent.port.node_port):
        yield from _node_port_addresses(hop.view)


def _cluster_cidr(view: NodeView) -> Iterator[Cause]:
    options, cidr = view.options, view.options.pod_cidr(view.family)
    if not cidr or options.detect_local != "cluster_cidr" or options.masquerade_all or not view.assigned:
        return
    network = network_ranges(cidr)
    if not intersect(view.assigned, network) and not any(contains(network, pod) for pod in view.pod_endpoints):
        yield Cause(WRONG_CLUSTER_CIDR, f"kube-proxy's clusterCIDR {cidr} contains no network of pods. Connections of "
                    "pods are masqueraded, and those of hosts in this network are not", outcome=Status.WORKS)
    elif intersect(network, subtract(view.node_addresses, view.assigned)):
        yield Cause(WRONG_CLUSTER_CIDR, f"kube-proxy's clusterCIDR {cidr} contains addresses of nodes. Connections of "
                    "their neighbours to cluster IPs are not masqueraded", outcome=Status.WORKS)


def _node_port_addresses(view: NodeView) -> Iterator[Cause]:
    options = view.options
    if view.rules.routing and options.nodeport_addresses and options.nodeport_networks(view.family) and (
            not options.nodeport_ips(view.family)):
        yield Cause(NO_NODE_PORT_ADDRESS, f"kube-proxy's nodePortAddresses ({', '.join(options.nodeport_addresses)}) "
                    f"contain no {view.family} address of the node, so node ports are closed")


CHECK = Check("the options of kube-proxy", of_family=_of_family, of_hop=_of_hop)
