# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the link on which the packets of another node arrive. The sender chooses it, not the route to their source."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ...netfilter.kernel.routes import Link
from ...netfilter.model import IPV6
from ...trace.model.ranges import Ranges, contains, only_interface
from ...trace.model.values import address_number
from ..networks.cni import TUNNEL_TITLES
from .evidence import UPLINKS
from .network import PodNetwork


class Entrances(NamedTuple):
    """The links of a node on which the packets of one peer can arrive."""

    family: str
    tunnels: Mapping[str, Link]
    #: The networks of each link that can lead to other nodes directly.
    segments: Mapping[str, Ranges]
    #: The link that leads to each address of the peer's Node.
    uplinks: Mapping[str, str]

    @property
    def names(self) -> set[str]:
        """Those of all links."""
        return {*self.tunnels, *self.segments, *self.uplinks.values()}

    def link_for(self, leaving: Link, assumed: str) -> str:
        """Return the link for packets that the peer sends through ``leaving``; ``assumed`` if no other is certain."""
        if leaving.kind in UPLINKS:
            names = self._plain_links(leaving, assumed)
        else:
            names = {name for name, link in self.tunnels.items()
                     if (link.kind, link.vni, link.port) == (leaving.kind, leaving.vni, leaving.port)}
        return names.pop() if len(names) == 1 else assumed

    def _plain_links(self, leaving: Link, assumed: str) -> set[str]:
        senders = [text.partition("/")[0] for text in leaving.addresses if (":" in text) == (self.family == IPV6)]
        names = {name for name, networks in self.segments.items()
                 if any(contains(networks, address_number(address)) for address in senders)}
        # A router can deliver on any uplink, but not into a tunnel between nodes.
        if names or assumed not in self.tunnels:
            return names
        return {self.uplinks[address] for address in senders if address in self.uplinks}


def entrances_of(network: PodNetwork, peer: str) -> Entrances:
    """Return the links of a node for the packets of a peer."""
    view, node = network.view, network.view.cluster.nodes.get(peer)
    tunnels, segments, uplinks = {}, {}, {}
    for name, link in network.links.items():
        if link.is_down or name == "lo":
            continue
        if network.kind_of(name) in TUNNEL_TITLES:
            tunnels[name] = link
        elif link.kind in UPLINKS and network.subnets(name) and not network.is_closed_bridge(name):
            segments[name] = network.subnets(name)
    for text in node.addresses if node else ():
        address = view.addresses([text])
        if address and (uplink := only_interface(network.link_from_node(address))):
            uplinks[text] = uplink
    return Entrances(view.family, tunnels, segments, uplinks)
