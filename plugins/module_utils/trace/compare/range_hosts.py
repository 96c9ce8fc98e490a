# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the networks with hosts in a blocked range, whose other addresses are unused or those of Services.

An example: the range is 10.96.0.0/12, and its cluster IPs are 10.96.0.1, 10.96.0.10 and 10.100.7.7.

======================================= ======================================================================
route                                   has hosts
======================================= ======================================================================
default, 10.0.0.0/8                     no: it says nothing about the range
10.96.0.0/12, or any blackhole          no
10.96.0.0/13                            no: it has all cluster IPs, so it is the range of the Services
10.96.0.10/32                           no: it leads to a Service
10.110.0.0/24 with only load balancers  no, unless the node has an address there
10.100.0.0/16                           yes. The API server knows no routes, and may have put a Service there
======================================= ======================================================================
"""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.kernel.routes import Route
from ..model.ranges import Ranges, RangesIndex, intersect, subtract, union
from ..model.routing import UNICAST
from ..model.values import network_ranges
from .surroundings import Surroundings

#: kube-proxy's IPVS mode puts the addresses of all Services on this link.
_IPVS_LINK = "kube-ipvs0"
#: The protocol of the route that comes with an address.
_KERNEL = 2


def ipvs_addresses(routes: Sequence[Route]) -> Ranges:
    """Return the addresses of Services in IPVS mode, which no rule names."""
    return union(network_ranges(route.network) for route in routes
                 if route.type == "local" and _IPVS_LINK in route.interfaces and "fe80:" not in route.network)


def shared_networks(around: Surroundings, cluster_ips: Ranges) -> Ranges:
    """Return the networks that the node shares with other hosts. ``10.96.0.0/12 dev eth0`` for Services is none."""
    routes = [(network_ranges(route.network), route.protocol == _KERNEL) for route in around.all_routes
              if route.type == UNICAST and not route.gateway and not route.network.endswith("/0")]
    for_services = union(network for network, is_own in routes if not is_own and intersect(network, cluster_ips))
    return subtract(around.networks, subtract(for_services, union(network for network, is_own in routes if is_own)))


def routed_networks(ranges: Sequence[Ranges], routes: Sequence[Route], services: Ranges, cluster_ips: Ranges) -> Ranges:
    """Return the networks in some ranges to which routes of any table lead.

    ``services``: all addresses of Services.
    """
    cluster_ips = union([cluster_ips, ipvs_addresses(routes)])
    local = union(network_ranges(route.network) for route in routes if route.type == "local")
    index, networks = RangesIndex(ranges), []
    for route in routes:
        if route.type != UNICAST or route.linkdown or {*route.interfaces} & {"lo", _IPVS_LINK}:
            continue
        network = network_ranges(route.network)
        around = [ranges[number] for number in index.overlapping(network)]
        if any(_has_hosts(route, blocked, services, cluster_ips) for blocked in around) and subtract(network, local):
            networks.append(network)
    return union(networks)


def _has_hosts(route: Route, blocked: Ranges, services: Ranges, cluster_ips: Ranges) -> bool:
    network = network_ranges(route.network)
    if subtract(network, blocked) or not subtract(network, services):
        return False
    if own_cluster_ips := intersect(network, cluster_ips):
        return own_cluster_ips != intersect(blocked, cluster_ips) and own_cluster_ips != network
    return route.protocol == _KERNEL or not (network == blocked or intersect(network, services))
