# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses what the pods of each node connect to. The same cluster and hosts always give the same choice."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import NamedTuple

from ....module_utils.diagnosis.intent import usable_endpoints
from ....module_utils.kube_proxy.objects.cluster import Cluster
from ....module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from ....module_utils.netfilter.model import FAMILIES
from ....module_utils.probes.trials import MOST_ATTEMPTS
from ....module_utils.sender.attempts import DNS, TCP, UDP, Connection
from ....module_utils.sender.limits import SENSITIVE_PORTS, is_forbidden
from ..across.unverified_paths import UnverifiedPathsByNode
from .addresses import OwnAddresses

#: For each node and family: other nodes, endpoints on each of them, and pods of the DNS whose nodes are asked.
_MOST_PEERS, _MOST_ENDPOINTS, _MOST_DNS_PODS = 3, 6, 6
#: The unverified paths that are tried in a family: from one node, and from all nodes together.
_MOST_UNVERIFIED, _MOST_UNVERIFIED_IN_RUN = 64, 10_000


class Route(NamedTuple):
    """What the pods of one node try to reach in one family: the pods of one other node, or the cluster's DNS."""

    node: str
    family: str
    #: Empty for the DNS and another cluster IP.
    peer: str
    #: Without a source.
    connections: Sequence[Connection]
    #: For a cluster IP: its pods, each with its node.
    servers: Sequence[tuple[str, Connection]] = ()
    #: Whether it is a cluster IP other than that of the DNS. Rules close such an address when its Service is deleted.
    may_be_deleted: bool = False


def choose_routes(cluster: Cluster, own: OwnAddresses, nodes: Collection[str],
                  unverified_paths: UnverifiedPathsByNode | None = None) -> Iterator[Route]:
    """Yield the routes of the nodes of this run."""
    for family in FAMILIES:
        endpoints = _endpoints_by_node(cluster, own, family)
        inside, outside = (sorted(node for node in endpoints if (node in nodes) == is_in_run)
                           for is_in_run in (True, False))
        queries, servers = _dns(cluster, own, family)
        unverified_peers = _unverified_peers(unverified_paths or {}, family, sorted(endpoints))
        for position, node in enumerate(sorted(nodes)):
            # Only a node of this run can confirm a failure, so the others come last.
            sample = [*peers_in(inside, node, position), *peers_in(outside, node, position)][:_MOST_PEERS]
            for peer in dict.fromkeys([*sample, *unverified_peers.get(node, ())]):
                yield Route(node, family, peer, endpoints[peer])
            if queries:
                yield Route(node, family, "", queries, servers)


def _unverified_peers(unverified: UnverifiedPathsByNode, family: str, ring: Sequence[str]) -> dict[str, list[str]]:
    """Return the peers to which each node has an unverified path. ``ring``: the nodes that have a target, sorted."""
    by_node = {node: paths[family] for node, paths in unverified.items() if family in paths}
    targets, chosen = set(ring), {}
    for node, paths in by_node.items():
        peers = list(paths.peers)
        if paths.total > len(peers):
            # A summary names only the first ones, so any later node can be another.
            start = bisect_left(ring, peers[-1])
            peers += [ring[(start + step) % len(ring)] for step in range(min(len(ring), _MOST_UNVERIFIED))]
        limit = min(_MOST_UNVERIFIED, max(1, _MOST_UNVERIFIED_IN_RUN // len(by_node)))
        chosen[node] = [peer for peer in dict.fromkeys(peers) if peer in targets and peer != node][:limit]
    return chosen


def peers_in(ring: Sequence[str], node: str, position: int) -> list[str]:
    """Return both neighbours of a node in a sorted ring, and the node opposite. Each of them chooses it, too.

    Nodes that are not in the ring spread over it by their ``position`` among all nodes.
    """
    size, index = len(ring), bisect_left(ring, node)
    if not ring:
        return []
    if index == size or ring[index] != node:
        return list(dict.fromkeys(ring[(position + step) % size] for step in (0, 1, size // 2 + 1)))
    half = size // 2
    opposite = index + half if index < half else index - half if index < 2 * half else index
    return [peer for peer in dict.fromkeys(ring[other % size] for other in (index + 1, index - 1, opposite))
            if peer != node]


def _connection(endpoint: Endpoint, protocol: str) -> Connection:
    return Connection("", endpoint.ip, int(endpoint.target.rpartition(":")[2]), protocol)


def _endpoints_by_node(cluster: Cluster, own: OwnAddresses, family: str) -> Mapping[str, Sequence[Connection]]:
    """Return one TCP port of a few pods of each node. Those of the DNS come first, because policies leave them open."""
    by_node: dict[str, dict[str, Connection]] = {}
    for port in sorted(cluster.ports[family], key=lambda port: not port.is_cluster_dns):
        for endpoint in sorted(cluster.endpoints[family].get(port.key, ()) if port.key.protocol == TCP else (),
                               key=lambda endpoint: endpoint.target):
            if endpoint.ready and not endpoint.terminating and endpoint.node_name in cluster.nodes and (
                    len(by_node.get(endpoint.node_name, ())) < _MOST_ENDPOINTS and own.is_pod(endpoint.ip)):
                connection = _connection(endpoint, TCP)
                if SENSITIVE_PORTS.isdisjoint((port.port, connection.port)):
                    by_node.setdefault(endpoint.node_name, {}).setdefault(endpoint.ip, connection)
    return {node: list(connections.values()) for node, connections in by_node.items()}


def _dns(cluster: Cluster, own: OwnAddresses, family: str) -> tuple[list[Connection], list[tuple[str, Connection]]]:
    """Return the queries of a trial, and the pods behind them. A Service that leads out of the cluster gets none."""
    queries, servers = [], []
    for port in cluster.ports[family]:
        if port.is_cluster_dns and port.key.protocol == UDP and not is_forbidden(port.cluster_ip):
            endpoints = usable_endpoints(cluster.endpoints[family].get(port.key, ()))
            if endpoints and all(own.is_own(endpoint.ip) for endpoint in endpoints):
                queries.append(Connection("", port.cluster_ip, port.port, DNS))
                servers += [(endpoint.node_name, _connection(endpoint, DNS)) for endpoint in endpoints]
    # Each query can reach another pod.
    return (queries * MOST_ATTEMPTS)[:MOST_ATTEMPTS], sorted(set(servers))[:_MOST_DNS_PODS]


def service_routes(cluster: Cluster, own: OwnAddresses, nodes: Collection[str]) -> Iterator[Route]:
    """Yield for each node a TCP port of a cluster IP that leads only to pods; that of the DNS if there is one."""
    for family in FAMILIES:
        candidates = list(islice(_plain_services(cluster, own, family), 2))
        for node in sorted(nodes):
            # The way to another node shows more.
            ordered = sorted(candidates, key=partial(_stays_on, node))
            yield from (route._replace(node=node) for route in ordered[:1])


def _stays_on(node: str, route: Route) -> bool:
    return all(server_node == node for server_node, _server in route.servers)


def _plain_services(cluster: Cluster, own: OwnAddresses, family: str) -> Iterator[Route]:
    for port in sorted(cluster.ports[family], key=lambda port: not port.is_cluster_dns):
        if port.key.protocol != TCP or port.internal_policy_local or is_forbidden(port.cluster_ip):
            continue
        servers = [(endpoint.node_name, _connection(endpoint, TCP))
                   for endpoint in usable_endpoints(cluster.endpoints[family].get(port.key, ()))]
        if servers and all(own.is_pod(server.address) and SENSITIVE_PORTS.isdisjoint((port.port, server.port))
                           for _node, server in servers):
            yield Route("", family, "", [Connection("", port.cluster_ip, port.port)], servers[:_MOST_DNS_PODS],
                        may_be_deleted=not port.is_cluster_dns)
            if port.is_cluster_dns:
                return
