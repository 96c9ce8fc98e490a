# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Calico as a CNI. Its BGP sessions, its masquerading and its policies are in the files ``calico_*.py``."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any

from ...cluster.conversions import as_flag
from ...cluster.node_annotations import CALICO_PREFIX
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.model import IPV4, IPV6
from ...trace.model.packets import Branch
from ...trace.model.ranges import intersect
from ...trace.model.routing import RECEIVED, UNICAST
from ...trace.model.values import address_number, network_ranges
from ..cause import Cause, Status
from ..family_view import FamilyView
from ..masquerading import POD_OUTSIDE_POOLS
from ..pod_network.facts import POD_GATEWAY
from ..pod_network.node_routes import NodeRoutes
from . import calico_nat
from .calico_bgp import bgp_setup, expected_without_tunnel, unexported
from .cni import (
    IPIP,
    VXLAN,
    BgpSetup,
    Cni,
    CniSign,
    ExpectedRoute,
    PodPool,
    Published,
    canonical_address,
    field_of,
    pool_with,
)

#: In IPv4 and IPv6.
_DEVICES = {VXLAN: ("vxlan.calico", "vxlan-v6.calico"), IPIP: ("tunl0", "")}
_BLOCK_SIZES = {IPV4: 26, IPV6: 122}
#: Calico's plugin gives each pod this gateway, and the node's end of its link this MAC address.
_GATEWAY, _GATEWAY_MAC = "169.254.1.1", "ee:ee:ee:ee:ee:ee"


class Calico(Cni):
    """Gives each pod a link and a route, and each node blocks of its IPPools."""

    title = "Calico"
    pod_links = ("cali",)
    agents = FELIX_PROGRAMS
    agent_label = "k8s-app=calico-node"
    routing_daemons = ("bird", "bird6")
    address_setting = "IP_AUTODETECTION_METHOD"
    allows_nat = False

    def sign(self, node: str, of_links: CniSign) -> CniSign:
        if not self.pools:
            return CniSign.NONE
        # Canal has a pool without either: flannel connects the nodes, and Calico only enforces policies.
        return CniSign.NETWORK if self.blocks or any(pool.tunnel for pool in self.pools) else CniSign.POOL

    @cached_property
    def pools(self) -> Sequence[PodPool]:
        return [self._pool(name, spec) for name, spec in self._with_networks("IPPool")]

    @cached_property
    def blocks(self) -> Mapping[str, Sequence[str]]:
        blocks: dict[str, list[str]] = {}
        for _name, spec in self._with_networks("BlockAffinity"):
            if spec.get("state") == "confirmed":
                blocks.setdefault(str(spec.get("node")), []).append(spec["cidr"])
        return blocks

    def published(self, node: str) -> Published:
        return Published(canonical_address(self._subnet(node).partition("/")[0]))

    def usual_mac(self, node: str) -> str:
        name = f"{node}-v6" if self.family == IPV6 else node
        return "66:" + hashlib.sha1(name.encode(), usedforsecurity=False).digest()[:5].hex(":")

    @property
    def uses_node_addresses(self) -> bool:
        return any(pool.tunnel for pool in self.pools)

    def expected_route(self, routes: NodeRoutes, bgp: BgpSetup | None, peer: str, address: int) -> ExpectedRoute | None:
        pool = pool_with(self.pools, address)
        if pool is None:
            return None
        if not pool.tunnel:
            return expected_without_tunnel(routes.view, bgp) if pool.is_announced else unexported(pool, self.pools, bgp)
        # Felix itself writes the routes of VXLAN.
        by_bgp = pool.tunnel == IPIP and bgp is not None
        own_subnet = routes.view.addresses([self._subnet(routes.node)])
        if pool.is_cross_subnet and intersect(own_subnet, routes.view.addresses([self.published(peer).address])):
            return ExpectedRoute(by_bgp=by_bgp)
        of_ipv4, of_ipv6 = _DEVICES[pool.tunnel]
        return ExpectedRoute(pool.tunnel, of_ipv6 if self.family == IPV6 else of_ipv4, by_bgp)

    def bgp(self, view: FamilyView, nodes_with: Callable[[str], Collection[str]]) -> BgpSetup | None:
        return bgp_setup(self, view, nodes_with)

    def gateway_cause(self, routes: NodeRoutes, link: str) -> Cause | None:
        if self.family != IPV4 or routes.links[link].mac != _GATEWAY_MAC:
            return None
        route = routes.route_to(address_number(_GATEWAY))
        if route.type in RECEIVED:
            return None
        # The node answers for the gateway by proxy ARP, and the kernel does that only if it has a route there.
        if route.type != UNICAST and not routes.routing.has_selectors:
            return Cause(POD_GATEWAY, f"pods get no ARP reply for their gateway {_GATEWAY}, because the node has no "
                         "default route, and no other route to that address",
                         fix=f"Add a default route, or a route to {_GATEWAY} through any interface")
        if routes.links[link].proxy_arp is False and routes.routing.sysctls.get("net.ipv4.conf.all.proxy_arp") == "0":
            return Cause(POD_GATEWAY, f"the pod behind {link} gets no ARP reply for its gateway {_GATEWAY}, because "
                         "proxy_arp is off", fix=f"Set net.ipv4.conf.{link}.proxy_arp to 1, and check what resets it")
        return None

    def source_cause(self, view: FamilyView, branch: Branch, outcome: Status) -> Cause | None:
        return calico_nat.calico_source_cause(view, self.pools, branch, outcome)

    def foreign_pod_cause(self, view: FamilyView, title: str, address: int) -> Cause | None:
        if not self.pools or pool_with(self.pools, address) or not calico_nat.has_calico_chains(view):
            return None
        # Without routes to the pools, the gateway knows the pods, and may know this one.
        if not any(route.gateway and pool_with(self.pools, network_ranges(route.network)[0])
                   for route in view.pod_routes):
            return None
        return Cause(POD_OUTSIDE_POOLS, f"the pod {title} with the address "
                     f"{view.rules.address_text(address)} is in no IPPool, so this node has no route to it")

    def _subnet(self, node: str) -> str:
        return self.annotation(node, CALICO_PREFIX + ("IPv6Address" if self.family == IPV6 else "IPv4Address"))

    def _with_networks(self, kind: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
        """Yield name and spec of the objects that have a valid ``cidr`` in this family."""
        for name, item in self.of_kind(kind).items():
            spec = field_of(item, "spec")
            cidr = str(spec.get("cidr"))
            with suppress(ValueError):
                if network_ranges(cidr) and (":" in cidr) == (self.family == IPV6):
                    yield name, spec

    def _pool(self, name: str, spec: Mapping[str, Any]) -> PodPool:
        modes = {VXLAN: spec.get("vxlanMode"), IPIP: spec.get("ipipMode")}
        tunnel = next((kind for kind, mode in modes.items() if mode in ("Always", "CrossSubnet")), "")
        size, uses = spec.get("blockSize"), spec.get("allowedUses")
        if not isinstance(size, int) or not 0 < size <= (128 if self.family == IPV6 else 32):
            size = _BLOCK_SIZES[self.family]
        return PodPool(name, spec["cidr"], network_ranges(spec["cidr"]),
                       nat_outgoing=as_flag(spec.get("natOutgoing")) is True,
                       tunnel=tunnel, is_cross_subnet=modes.get(tunnel) == "CrossSubnet", block_size=size,
                       is_disabled=spec.get("disabled") is True,
                       is_for_pods=not uses or not isinstance(uses, list) or "Workload" in uses,
                       is_announced=spec.get("disableBGPExport") is not True)


class CalicoEbpf(Cni):
    """Replaces Calico's rules. Routes and tunnels stay those of :class:`Calico`."""

    title = "Calico's eBPF dataplane"
    links = ("bpfin.cali",)
    agents = FELIX_PROGRAMS
    hidden_in = "eBPF programs"

    def sign(self, node: str, of_links: CniSign) -> CniSign:
        return CniSign.NONE
