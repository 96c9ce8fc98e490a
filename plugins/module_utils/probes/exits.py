# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells where the links of a node lead, from its links and routes alone. It knows no CNI."""

from __future__ import annotations

from ..netfilter.kernel.routes import PAIRS, Link
from ..node_state.parts.network import Network
from ..sender.attempts import family_in
from ..trace.model.links import Links
from ..trace.model.routing import Routing
from ..trace.model.values import network_ranges
from .model import INTO_VPN, TO_NETWORK, TO_POD, Sighting

#: Kinds of links whose packets are seen again on a link below, and kinds that are the last one on a node.
_INNER = ("bridge", "bond", "team", "vlan", "macvlan", "ipvlan", "vxlan", "geneve", "ipip", "sit", "openvswitch", "vrf",
          "dummy", "ifb")
#: Their link below can be in another namespace, as if the node is a container.
_WITH_PARENT = ("vlan", "macvlan", "ipvlan")
_LAST = ("", "dsa", "ipoib")


class Exits:
    """The links of a node or pod."""

    def __init__(self, network: Network) -> None:
        self._links = network.links
        self._routing = {family: Routing(network, family) for family in network.routes}
        self.tunnel_ports = {link.port for link in self._links.values() if link.kind == "vxlan"}
        self.addresses = sorted({text.partition("/")[0] for link in self._links.values() if link.kind != "dummy"
                                 for text in link.addresses})
        # A node that is a container has a veth as its uplink.
        stack = Links(self._links)
        uplinks = {name for routes in network.routes.values() for route in routes if route.gateway
                   for name in route.interfaces}
        self._uplinks = {*uplinks, *(lower for name in uplinks for lower in stack.below(name))}

    def next_hop(self, address: str) -> str:
        """Return the gateway of the route to an address, or else the address."""
        routing = self._routing.get(family_in(address))
        return (routing and routing.route_to(network_ranges(address)).gateway) or address

    def described(self, sighting: Sighting) -> Sighting:
        """Return a sighting with what is known about its link."""
        link = self._links.get(sighting.link)
        if link is None:
            return sighting
        sighting = sighting._replace(program=next(iter(link.others), ""))
        if link.master in self._links and self._links[link.master].kind not in ("bond", "team", "vrf"):
            # The port of a switch takes frames for all hosts.
            sighting = sighting._replace(is_misaddressed=False)
        if not sighting.is_outgoing:
            return sighting
        return sighting._replace(exit=self._exit(sighting, link),
                                 next_hop=self.next_hop(sighting.outer_destination or sighting.destination))

    def _exit(self, sighting: Sighting, link: Link) -> str:
        if link.kind in _WITH_PARENT and not link.lower:
            return TO_NETWORK
        if link.kind in _INNER or sighting.link == "lo" or (sighting.pod and link.kind in PAIRS):
            return ""
        if link.kind not in PAIRS:
            return TO_NETWORK if link.kind in _LAST else INTO_VPN
        has_subnet = any(not text.endswith(("/32", "/128")) and not text.startswith("fe80:") for text in link.addresses)
        return TO_NETWORK if sighting.link in self._uplinks or sighting.outer_source or has_subnet else TO_POD
