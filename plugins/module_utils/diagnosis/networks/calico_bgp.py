# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives the BGP sessions of a node from Calico's BGPConfiguration and BGPPeers."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

from ...cluster.calico_selector import selects
from ...cluster.kinds import kinds_read
from ...netfilter.kernel.routes import BIRD_PROTOCOL, FELIX_PROTOCOL
from ...trace.model.ranges import intersect
from ..family_view import FamilyView
from .cni import IPIP, VXLAN, BgpSetup, Cni, ExpectedRoute, PodPool, canonical_address, field_of

_BGP_PORT = 179


def bgp_setup(calico: Cni, view: FamilyView, nodes_with: Callable[[str], Collection[str]]) -> BgpSetup | None:
    """Return the sessions of a node; None if nothing shows that routes to pods depend on BGP."""
    has_bird_routes = any(route.protocol == BIRD_PROTOCOL for route in view.pod_routes)
    if not _needs_bgp(calico, view, has_bird_routes):
        return None
    configuration = calico.of_kind("BGPConfiguration").get("default", {})
    spec = field_of(configuration, "spec")
    mesh, port = spec.get("nodeToNodeMeshEnabled"), spec.get("listenPort")
    neighbours = dict(_of_bgp_peers(calico, view, nodes_with))
    if mesh is not False:
        neighbours.update(_as_neighbours(calico, view.node_name, calico.nodes))
    # Older snapshots lack the field, and the kind BGPPeer.
    is_read = {"BGPConfiguration", "BGPPeer"} <= set(kinds_read(calico.objects))
    # BIRD gives each block of the node a blackhole route.
    lacks_own_route = bool(calico.blocks and calico.blocks.get(view.node_name)) and not has_bird_routes
    return BgpSetup(neighbours, port if isinstance(port, int) and 0 < port < 65536 else _BGP_PORT, "BIRD",
                    lacks_own_route, is_certain=is_read or isinstance(mesh, bool))


def expected_without_tunnel(view: FamilyView, bgp: BgpSetup | None) -> ExpectedRoute | None:
    """Return the route to a block of a pool without a tunnel. A router need not announce any."""
    if bgp is None or not any(bgp.neighbours.values()):
        return None
    has_router = not all(bgp.neighbours.values())
    has_routes_to_nodes = bool(intersect(view.pod_gateways, view.node_addresses))
    return ExpectedRoute(by_bgp=True, is_certain=not has_router and (bgp.is_certain or has_routes_to_nodes))


def unexported(pool: PodPool, pools: Sequence[PodPool], bgp: BgpSetup | None) -> ExpectedRoute | None:
    """Return the route to a block that has no tunnel, and that BGP does not announce to anybody."""
    if bgp is None or not bgp.neighbours:
        return None
    # Sessions with a router, or for another pool, have a purpose even if static routes lead to these pods.
    has_other_purpose = not all(bgp.neighbours.values()) or any(
        other.is_announced and other.is_for_pods and not other.is_disabled for other in pools)
    return ExpectedRoute(is_certain=not has_other_purpose,
                         obstacle=f"IPPool {pool.name} has disableBGPExport, so no node announces its blocks",
                         fix="Remove disableBGPExport from the pool, unless the gateway has static routes to the pods")


def _needs_bgp(calico: Cni, view: FamilyView, has_bird_routes: bool) -> bool:
    pools = [pool for pool in calico.pools if pool.is_for_pods and not pool.is_disabled and pool.tunnel != VXLAN]
    if not pools:
        return False
    if has_bird_routes:
        return True
    # Another program routes the pods of other nodes, such as Felix itself.
    if view.pod_gateways or any(route.protocol == FELIX_PROTOCOL for route in view.pod_routes):
        return False
    if any(pool.tunnel == IPIP for pool in pools):
        return True
    # Without blocks, Calico only enforces policies.
    information = field_of(calico.of_kind("ClusterInformation").get("default", {}), "spec")
    return bool(calico.blocks) and "bgp" in str(information.get("clusterType")).split(",")


def _of_bgp_peers(calico: Cni, view: FamilyView,
                  nodes_with: Callable[[str], Collection[str]]) -> Iterator[tuple[str, str]]:
    """Yield address and Node of the neighbours that BGPPeers give this node."""
    for item in calico.of_kind("BGPPeer").values():
        spec = field_of(item, "spec")
        near = [str(spec["node"])] if spec.get("node") else _selected(calico, spec.get("nodeSelector") or "all()")
        address = _without_port(str(spec.get("peerIP") or ""))
        far = nodes_with(address)
        if spec.get("peerSelector"):
            far = _selected(calico, spec["peerSelector"])
        if view.node_name in near:
            yield from _as_neighbours(calico, view.node_name, far)
            if not far and view.addresses([address]):
                yield address, ""
        # Calico configures both ends of a session between nodes.
        if view.node_name in far:
            yield from _as_neighbours(calico, view.node_name, near)


def _selected(calico: Cni, selector: object) -> list[str]:
    try:
        return [name for name, item in calico.nodes.items()
                if selects(str(selector), field_of(item, "metadata", "labels"))]
    except ValueError:
        # Calico ignores such an object, too.
        return []


def _as_neighbours(calico: Cni, own_node: str, nodes: Iterable[str]) -> Iterator[tuple[str, str]]:
    for node in nodes:
        address = calico.published(node).address
        if address and node != own_node:
            yield address, node


def _without_port(text: str) -> str:
    return canonical_address(text) or canonical_address(text.rpartition(":")[0].strip("[]"))
