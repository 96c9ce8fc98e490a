# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells what the model lacks to show that packets pass a node. Each function returns None if it lacks nothing.

The checks look for faults that somebody has thought of. These functions accept only what the model understands.
"""

from __future__ import annotations

from ...netfilter.kernel.routes import PAIRS, Route
from ...node_state.parts.neighbours import FDB, NEIGHBOURS
from ...node_state.parts.wireguard import WIREGUARD_DEVICES
from ...trace.model.ranges import Ranges, interface_names, intersect
from ...trace.model.routing import UNICAST
from ..cause import NOT_DIAGNOSED, Cause, Status
from ..networks.cni import VXLAN, WIREGUARD
from ..proxy_rules import OTHER_PROXY
from .network import PodNetwork
from .peer_route import PeerRoute

#: Kinds of links that hand a packet to the network as it is. Hardware has no kind.
UPLINKS = ("", "veth", "bridge", "bond", "team", "vlan", "macvlan", "ipvlan", "dsa", "ipoib")
#: The values of ``Route.protocol`` for Zebra, BIRD, Babel, BGP, IS-IS, OSPF and RIP.
_LEARNED = (11, 12, 42, 186, 187, 188, 189)
TRY_IT = "Test a real connection with nodenet_connect"


def open_cause(text: str, fix: str = TRY_IT) -> Cause:
    """Return the cause of a hop that is neither shown nor refuted."""
    return Cause(NOT_DIAGNOSED, text, outcome=Status.UNKNOWN, fix=fix)


def is_learned(route: Route) -> bool:
    """Return whether a neighbour has announced this very network, and not just any."""
    return route.protocol in _LEARNED and not route.network.endswith("/0")


def hidden_dataplane(network: PodNetwork) -> Cause | None:
    """Check that the rules and routes decide about the packets of pods."""
    cni = network.hiding_cni
    if cni is None:
        return None
    return Cause(OTHER_PROXY, f"{cni.title} decides with {cni.hidden_in}, which are not evaluated",
                 outcome=Status.UNKNOWN, fix="Check the connection with its tools, or with nodenet_connect")


def unattached_pod(network: PodNetwork, address: Ranges) -> Cause | None:
    """Check that a link of the node leads to one of its pods, and that the pod has a gateway there."""
    route, text = network.route_to(address[0]), network.view.rules.address_text(address[0])
    if network.leads_into_pair(route):
        return None
    if route.type != UNICAST or route.gateway or len(route.interfaces) != 1:
        return open_cause(f"no link of the node is known to lead to its pod {text}")
    link = route.interfaces[0]
    if not any(network.kind_of(name) in PAIRS for name in (link, *network.routing.stack.below(link))):
        return open_cause(f"the route to the pod {text} uses {link}, to which no pod is known to be attached")
    if not intersect(network.subnets(link), address):
        return open_cause(f"{link} has no address that the pod {text} could use as its gateway")
    # The bridge does not tell which pod is behind a port. Ports that are down have a check of their own.
    for port in network.bridges.get(link, ()):
        state = network.links[port].port_state
        if state not in ("", "forwarding") and not network.links[port].is_down:
            return open_cause(f"the port {port} is in the state {state}, and may be that of the pod {text}",
                              f"Check the spanning tree of the bridge {link} with `bridge link`")
    return None


def lacking_input(network: PodNetwork, to_peer: PeerRoute) -> Cause | None:
    """Check that the entries of a tunnel were read."""
    state, kind = network.view.state, network.kind_of(to_peer.link)
    if kind == VXLAN and (titles := [part.title for part in (NEIGHBOURS, FDB) if not state.has(part)]):
        return open_cause(f"the entries of the tunnel are not checked without the node's {' and '.join(titles)}",
                          "Save the output of `ip -j neigh` and `bridge -j fdb`, too")
    if kind == WIREGUARD and to_peer.link not in state.read(WIREGUARD_DEVICES):
        return open_cause(f"the peers of the WireGuard link {to_peer.link} are not checked without `wg show`",
                          "Install wireguard-tools on the node. For saved files, save the output as NODE.wg-show")
    return None


def unknown_link(network: PodNetwork, to_peer: PeerRoute) -> Cause | None:
    """Check that each link is understood on which packets leave for another node, down to the uplink."""
    for layer in to_peer.layers:
        if cause := lacking_input(network, layer):
            return cause
    last, stack = to_peer.layers[-1], network.routing.stack
    if last.tunnel:
        return open_cause(f"it is not known where the outer packets of the tunnel {last.link} go")
    for uplink in last.route.interfaces:
        for doubt in stack.doubts(interface_names(uplink)):
            return open_cause(f"{doubt} is not evaluated")
        if uplink in network.links and uplink in stack.below(master := network.links[uplink].master):
            return open_cause(f"the route to {to_peer.peer} uses {uplink}, which is a port of {master} and hands its "
                              "packets to that link", f"Move the addresses and routes of {uplink} to {master}")
        if network.is_closed_bridge(uplink):
            return open_cause(f"the route to {network.view.rules.address_text(last.address)} ends on the bridge "
                              f"{uplink}, which is not known to lead to {to_peer.peer}")
        for name in (uplink, *stack.below(uplink)):
            # Other ports of a bridge, such as those of virtual machines, lead to no node.
            is_side_port = name != uplink and network.kind_of(name) in ("tun", "dummy")
            if network.kind_of(name) not in UPLINKS and not is_side_port:
                return open_cause(f"the {network.kind_of(name)} link {name} is not evaluated")
    return None
