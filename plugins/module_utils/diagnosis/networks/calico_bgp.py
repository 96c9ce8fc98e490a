# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives the BGP sessions of a node from Calico's BGPConfiguration and BGPPeers."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import TYPE_CHECKING

from ...cluster.kinds import kinds_read
from ...felix.detect.selector import selects
from ...trace.model.ranges import intersect
from .cni import IPIP, VXLAN, BgpSetup, ExpectedRoute, canonical_address, field_of

if TYPE_CHECKING:
    from ..pod_network.network import PodNetwork

_BGP_PORT = 179
#: The values of ``Route.protocol``.
_BIRD, _FELIX = 12, 80


def bgp_setup(network: PodNetwork) -> BgpSetup | None:
    """Return the sessions of a node; None if nothing shows that routes to pods depend on BGP."""
    calico = network.cni
    has_bird_routes = any(route.protocol == _BIRD for route in network.view.pod_routes)
    if not _needs_bgp(network, has_bird_routes):
        return None
    configuration = calico.of_kind("BGPConfiguration").get("default", {})
    spec = field_of(configuration, "spec")
    mesh, port = spec.get("nodeToNodeMeshEnabled"), spec.get("listenPort")
    neighbours = dict(_of_bgp_peers(network))
    if mesh is not False:
        neighbours.update(_as_neighbours(network, calico.nodes))
    # Older snapshots lack the field, and the kind BGPPeer.
    is_read = {"BGPConfiguration", "BGPPeer"} <= set(kinds_read(calico.objects))
    # BIRD gives each block of the node a blackhole route.
    lacks_own_route = bool(network.networks_of(network.node)) and not has_bird_routes
    return BgpSetup(neighbours, port if isinstance(port, int) and 0 < port < 65536 else _BGP_PORT, "BIRD",
                    lacks_own_route, is_certain=is_read or isinstance(mesh, bool))


def expected_without_tunnel(network: PodNetwork) -> ExpectedRoute | None:
    """Return the route to a block of a pool without a tunnel. A router need not announce any."""
    if network.bgp is None or not any(network.bgp.neighbours.values()):
        return None
    has_router = not all(network.bgp.neighbours.values())
    has_routes_to_nodes = bool(intersect(network.view.pod_gateways, network.view.node_addresses))
    return ExpectedRoute(by_bgp=True, is_certain=not has_router and (network.bgp.is_certain or has_routes_to_nodes))


def _needs_bgp(network: PodNetwork, has_bird_routes: bool) -> bool:
    pools = [pool for pool in network.cni.pools if pool.is_for_pods and not pool.is_disabled and pool.tunnel != VXLAN]
    if not pools:
        return False
    if has_bird_routes:
        return True
    # Another program routes the pods of other nodes, such as Felix itself.
    if network.view.pod_gateways or any(route.protocol == _FELIX for route in network.view.pod_routes):
        return False
    if any(pool.tunnel == IPIP for pool in pools):
        return True
    # Without blocks, Calico only enforces policies.
    information = field_of(network.cni.of_kind("ClusterInformation").get("default", {}), "spec")
    return bool(network.cni.blocks) and "bgp" in str(information.get("clusterType")).split(",")


def _of_bgp_peers(network: PodNetwork) -> Iterator[tuple[str, str]]:
    """Yield address and Node of the neighbours that BGPPeers give this node."""
    for item in network.cni.of_kind("BGPPeer").values():
        spec = field_of(item, "spec")
        near = [str(spec["node"])] if spec.get("node") else _selected(network, spec.get("nodeSelector") or "all()")
        address = _without_port(str(spec.get("peerIP") or ""))
        far: Collection[str] = network.nodes_with(address)
        if spec.get("peerSelector"):
            far = _selected(network, spec["peerSelector"])
        if network.node in near:
            yield from _as_neighbours(network, far)
            if not far and network.view.addresses([address]):
                yield address, ""
        # Calico configures both ends of a session between nodes.
        if network.node in far:
            yield from _as_neighbours(network, near)


def _selected(network: PodNetwork, selector: object) -> list[str]:
    try:
        return [name for name, item in network.cni.nodes.items()
                if selects(str(selector), field_of(item, "metadata", "labels"))]
    except ValueError:
        # Calico ignores such an object, too.
        return []


def _as_neighbours(network: PodNetwork, nodes: Iterable[str]) -> Iterator[tuple[str, str]]:
    for node in nodes:
        address = network.published(node).address
        if address and node != network.node:
            yield address, node


def _without_port(text: str) -> str:
    return canonical_address(text) or canonical_address(text.rpartition(":")[0].strip("[]"))
