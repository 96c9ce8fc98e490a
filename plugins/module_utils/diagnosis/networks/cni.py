# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the diagnosis knows about a CNI. ``all_cnis.py`` lists the subclasses."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from enum import IntEnum
from functools import cached_property
from typing import Any, NamedTuple

from ...netfilter.kernel.routes import PAIRS, Link
from ...netfilter.rules.addresses import parse_address
from ...trace.model.packets import Branch
from ...trace.model.ranges import Ranges, contains
from ..cause import Cause, Status
from ..family_view import FamilyView
from ..pod_network.node_routes import NodeRoutes

#: Kinds of links that carry the packets of pods in others.
VXLAN, IPIP, WIREGUARD = "vxlan", "ipip", "wireguard"
TUNNEL_TITLES = {VXLAN: "VXLAN", IPIP: "IP in IP", WIREGUARD: "WireGuard"}


class CniSign(IntEnum):
    """What suggests that a CNI connects a node. Clusters have leftovers of earlier CNIs, so the strongest decides."""

    NONE = 0
    POOL = 1
    #: It has a link that may be in use, or may be left over.
    IDLE_LINK = 2
    ANNOTATION = 3
    #: It has given networks to nodes, or is configured to use tunnels.
    NETWORK = 4
    #: It has a link that is in use.
    LINK = 5


class PodPool(NamedTuple):
    """A network from which a CNI assigns addresses."""

    name: str
    network: str
    addresses: Ranges
    nat_outgoing: bool
    #: ``VXLAN`` or ``IPIP``; empty if the pool has no tunnel, or if the snapshot is too old to tell.
    tunnel: str
    #: The tunnel is used only for nodes in other subnets.
    is_cross_subnet: bool
    #: The prefix length of its blocks.
    block_size: int
    is_disabled: bool
    is_for_pods: bool
    is_announced: bool


class Published(NamedTuple):
    """What a CNI has written into a Node. A missing or invalid field is empty."""

    #: The address at which other nodes reach it.
    address: str = ""
    #: Those of its VXLAN device.
    vni: int = 0
    mac: str = ""


class ExpectedRoute(NamedTuple):
    """A route to pods that the CNI must give a node."""

    #: Kind and name of the device. Empty if the route need not use one.
    kind: str = ""
    device: str = ""
    by_bgp: bool = False
    #: False if the gateway could know these pods, too.
    is_certain: bool = True
    #: The setting that keeps the CNI from giving the route, and how to change it. Usually empty.
    obstacle: str = ""
    fix: str = ""


class BgpSetup(NamedTuple):
    """How a node exchanges the routes to pods."""

    #: The Node of each neighbour by its address; empty for a router.
    neighbours: Mapping[str, str]
    port: int
    #: The title of the program.
    daemon: str
    #: The node lacks a route that the program always adds.
    lacks_own_route: bool
    #: Whether the objects name all neighbours. Otherwise, some follow from the CNI's defaults.
    is_certain: bool


class Cni:
    """A CNI in one address family. This base class is the one about which nothing is known."""

    title = "the CNI"
    #: Links that only this CNI creates.
    links: tuple[str, ...] = ()
    #: Further links of which its pods are ports.
    switches: tuple[str, ...] = ()
    #: What the names of the links to its pods begin with, if no other program uses that.
    pod_links: tuple[str, ...] = ()
    #: The processes of which each node needs one, and those of its routing daemon.
    agents: tuple[str, ...] = ()
    routing_daemons: tuple[str, ...] = ()
    #: The label of the pods of its agent, as a selector.
    agent_label = ""
    #: The beginnings of the chains that masquerade pods, if it writes them alike on all nodes.
    masquerading_chains: tuple[str, ...] = ()
    #: What handles the packets of its pods where no trace sees them, such as ``eBPF programs``.
    hidden_in = ""
    #: Set if only its network policies are hidden.
    hides_policies = False
    #: The setting that selects the address of a node.
    address_setting = ""
    #: Whether the published address can be that of a NAT gateway.
    allows_nat = True

    def __init__(self, objects: Sequence[Any], family: str) -> None:
        self.objects, self.family = objects, family

    @classmethod
    def has_links(cls, interfaces: Collection[str]) -> bool:
        """Return whether a node has one of its links. ``link_use.py`` tells whether it is in use."""
        return any(name in cls.links or name.startswith(cls.pod_links) for name in interfaces)

    @classmethod
    def leads_to_pod(cls, name: str, link: Link) -> bool:
        """Return whether a link attaches a pod to this CNI."""
        return name.startswith(cls.pod_links) or (link.kind in PAIRS and link.master in (*cls.links, *cls.switches))

    def sign(self, node: str, of_links: CniSign) -> CniSign:
        """Return what suggests that this CNI connects a node to the others. ``of_links``: what its links show."""
        return of_links if self.links else CniSign.NONE

    @property
    def pools(self) -> Sequence[PodPool]:
        """Its pools, if it has objects for them."""
        return ()

    @property
    def blocks(self) -> Mapping[str, Sequence[str]] | None:
        """The networks of each Node's pods; None if these are the pod CIDRs."""
        return None

    def published(self, node: str) -> Published:
        """Return what it has written into a Node."""
        return Published()

    def has_started(self, node: str) -> bool:
        """Return whether a Node shows that the CNI has created its devices there."""
        return False

    def usual_mac(self, node: str) -> str:
        """Return the MAC address that a node's tunnel has by default; empty if it is random."""
        return ""

    @property
    def uses_node_addresses(self) -> bool:
        """Whether the pod network depends on the published addresses, even without BGP."""
        return False

    def expected_route(self, routes: NodeRoutes, bgp: BgpSetup | None, peer: str, address: int) -> ExpectedRoute | None:
        """Return the route that a node must have to a pod of a peer; None if it may leave that to its gateway."""
        return None

    def bgp(self, view: FamilyView, nodes_with: Callable[[str], Collection[str]]) -> BgpSetup | None:
        """Return the node's BGP sessions; None if nothing shows that routes to pods depend on BGP.

        ``nodes_with`` returns the Nodes that name an address.
        """
        return None

    def gateway_cause(self, routes: NodeRoutes, link: str) -> Cause | None:
        """Return why the pod behind a link of its own cannot reach its gateway."""
        return None

    def source_cause(self, view: FamilyView, branch: Branch, outcome: Status) -> Cause | None:
        """Return what this CNI says about the source with which a pod's request leaves the cluster.

        ``outcome``: what it means for the connection if the pod keeps its address.
        """
        return None

    def foreign_pod_cause(self, view: FamilyView, title: str, address: int) -> Cause | None:
        """Return a cause if a pod of another node has an address for which this CNI gives no routes."""
        return None

    def of_kind(self, kind: str) -> dict[str, Mapping[str, Any]]:
        """Return the objects of a kind by name."""
        return {str(field_of(item, "metadata").get("name")): item for item in self.objects if item.get("kind") == kind}

    @cached_property
    def nodes(self) -> dict[str, Mapping[str, Any]]:
        """The Nodes by name."""
        return self.of_kind("Node")

    def annotation(self, node: str, key: str) -> str:
        """Return an annotation of a Node; empty if it has none."""
        return str(field_of(self.nodes.get(node, {}), "metadata", "annotations").get(key, ""))


def pool_with(pools: Sequence[PodPool], address: int) -> PodPool | None:
    """Return the pool that has an address. If pools overlap, one that masquerades decides."""
    return max((pool for pool in pools if contains(pool.addresses, address)),
               key=lambda pool: pool.nat_outgoing, default=None)


def field_of(item: Mapping[str, Any], *keys: str) -> Mapping[str, Any]:
    """Return a nested mapping of an object; an empty one if it is missing or invalid."""
    for key in keys:
        value = item.get(key)
        item = value if isinstance(value, dict) else {}
    return item


def canonical_address(text: str) -> str:
    """Return an address as the kernel writes it; empty if it is invalid."""
    try:
        return parse_address(text).text if text else ""
    except ValueError:
        return ""
