# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The codes of the pod network, and what a node tells about its part of it. No value grows with the cluster."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ...finding import BROKEN, WARNING, Code

NO_PEER_ROUTE = Code(
    "no-peer-route", BROKEN, "the node has no route to the pods of another node, and with this CNI the default route "
    "is not enough", "Restart the CNI's pod on this node, and read its log")
TUNNEL_MISSING = Code("tunnel-missing", BROKEN, "the device that carries the packets of pods to other nodes is missing",
                      "Restart the CNI's pod on this node. If the device stays missing, check its kernel module")
TUNNEL_ENTRY = Code(
    "tunnel-entry", BROKEN, "the neighbour or the FDB entry for another node's end of the tunnel is missing or wrong",
    "Restart the CNI's pod on this node, so that it writes its entries again")
TUNNEL_MISMATCH = Code(
    "tunnel-mismatch", BROKEN, "the VNI, port, MAC address or key of the tunnel is not the one that other nodes use",
    "Give the CNI the same settings on all nodes. Then delete the device, and restart the CNI's pod on this node")
WRONG_NODE_ADDRESS = Code(
    "wrong-node-address", BROKEN, "the CNI uses an address for a node at which other nodes cannot reach it",
    "Tell the CNI which interface to use, and restart its pod")
ALLOWED_IPS = Code(
    "allowed-ips", BROKEN, "WireGuard drops packets whose destination or source is not in the allowed IPs of the peer",
    "Add the network to the allowed IPs of that node's peer (wg set). If the CNI manages the link, restart its pod")
BGP_DOWN = Code(
    "bgp-down", BROKEN, "the node's BGP daemon does not run, or cannot reach its neighbours, so routes to pods are "
    "missing", "Read the log of the CNI's pod on this node, and check both ends of its BGP sessions")
BGP_AT_RISK = Code("bgp-at-risk", WARNING, "a BGP session is down, but no route is known to be missing", BGP_DOWN.fix)
POD_GATEWAY = Code("pod-gateway", BROKEN, "the node does not answer when a pod asks for its gateway",
                   "Restart the CNI's pod on this node")
POD_NETWORK_RISK = Code(
    "pod-network-risk", WARNING,
    "a link, tunnel or address of the pod network looks wrong, but an outage is not certain",
    "Check the CNI on this node. nodenet_connect tries real connections")

#: The topics of a summary. Each has the type with the same name; ``FAULTS`` have a list of ``Fault``.
TUNNEL_ENDS, SIZES = "tunnel ends", "sizes"
PEER_FAULTS, LINK_FAULTS, FIREWALL_FAULTS = FAULTS = ("peer faults", "link faults", "firewall faults")
#: Also a list of ``Fault``: why peers cannot learn the routes to this node's pods.
BGP_FAULTS = "bgp faults"
#: ``UnverifiedPaths``. A node that has none leaves it out. Stored audits have this key.
UNVERIFIED_PATHS = "open ways"
#: The most entries that a list in a summary has.
MOST = 16


class Fault(NamedTuple):
    """Why the pods of this node cannot talk to those of another."""

    #: Empty for all other nodes.
    peer: str
    code: str
    text: str
    #: Empty if the node has reported the fault. Otherwise, it counts only if the peer has pods in this network.
    network: str = ""


class UnverifiedPaths(NamedTuple):
    """The peers of which the model shows neither that packets reach their pods, nor that they do not."""

    #: The first ones after this node in the order of names, and the number of all.
    peers: Sequence[str]
    total: int


class Tunnel(NamedTuple):
    """A device that receives the packets of a tunnel."""

    name: str
    kind: str
    vni: int = 0
    port: int = 0
    mac: str = ""
    #: Whether the MAC address is the one in the Node. None if that has none.
    is_published: bool | None = None
    #: It may take packets with any VNI and MAC address.
    takes_any: bool = False
    #: The public key of WireGuard.
    key: str = ""


class Entry(NamedTuple):
    """How a node addresses the packets that it sends to a peer through a tunnel."""

    peer: str
    #: With the name of this node's device, and with the values that the peer must have. An empty one is unknown.
    tunnel: Tunnel
    outer: str
    #: Whether MAC address and outer address are those in the peer's Node. None if that has neither.
    is_published: bool | None = None


class TunnelEnds(NamedTuple):
    """A node as the end of tunnels, and a sample of what it takes other nodes to be."""

    #: Those that are up.
    tunnels: Sequence[Tunnel]
    #: Those that differ from the objects of the cluster, and those for the next few nodes in the order of names.
    entries: Sequence[Entry]
    #: Its own and those in its Node. Empty if there are too many.
    addresses: Sequence[str]
    #: The address that its CNI has published.
    chosen_address: str
    has_pods: bool
    #: Its networks in which it has pods.
    networks: Sequence[str]
    #: The first service ports with endpoints among its pods, and their number.
    services: Sequence[str]
    service_count: int
    #: Whether it has routes to the pods of single nodes. None if it knows of no such pods.
    has_peer_routes: bool | None = None


class Exit(NamedTuple):
    """The links on which packets of pods leave for some other nodes."""

    link: str
    #: That of the link, or of the route if it is smaller.
    mtu: int
    #: The bytes that a tunnel adds, and the link that carries it. Without a tunnel, that is ``link`` again.
    overhead: int
    uplink: str
    uplink_mtu: int
    #: The network that the node shares with these nodes. Empty if a router is between them.
    segment: str
    #: The largest packet that the uplink takes, if that is more than it sends. A VLAN takes what its parent does.
    accepted_mtu: int = 0


class Sizes(NamedTuple):
    """The MTUs of a node."""

    #: The largest one of a pod's link.
    pod_mtu: int
    exits: Sequence[Exit]
    #: The bridge of the pods, if its MTU is smaller.
    bridge: str = ""
    bridge_mtu: int = 0
    #: What stops the ICMP errors that tell pods to send smaller packets, and whether large ones are then surely lost.
    icmp_stop: str = ""
    is_certain: bool = False
