# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Completes the nodes for a filter, and decides whether the run knows enough of them to keep everybody else out.

A node is *read* if this run or an earlier one has got all its addresses. Of any other node, the run has at most those
in its Node, in the inventory, or in a route. That is enough unless this node has more links than that.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from ipaddress import ip_interface
from typing import Any

from ..cluster.inside import LISTED, ROUTED, ClusterAddresses
from ..messages import first_names
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from .host_addresses import shown_addresses, uplinks_of
from .links import outer_links
from .networks import covers, local_pods
from .peers import PeerRoutes, Peers, PodNetworks

_Hosts = Mapping[str, ClusterAddresses]
_REMEDY = ("Use the role node in a play with all nodes, where --limit can select some, or gather the facts of all "
           "nodes for a task of your own")


class OtherNodes:
    """The other nodes, as one node knows them. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, of_run: Mapping[str, Any], hosts: _Hosts, pods: PodNetworks,
                 exported: Sequence[Sequence[str]], families: Sequence[str]) -> None:
        """``exported``: the addresses of each Node."""
        self._node, self._of_run, self._hosts, self._pods, self._exported = node, of_run, hosts, pods, exported
        self._own = set(shown_addresses(node).senders)
        self._known = self._own.union(*(host.nodes for name, host in hosts.items() if name))
        self._peers = {family: Peers() if exported else PeerRoutes(node, family).peers(pods) for family in families}
        self._routed = sorted({address for peers in self._peers.values() for address in peers.addresses} - self._known)
        #: The addresses of earlier runs, if only the rules have kept them.
        self._remembered = set(hosts.get("", ClusterAddresses()).nodes) - self._known
        #: The hosts of the play of which nothing is known.
        self._nameless = sorted(name for name in (*of_run["unread"], *of_run.get("exported", ()))
                                if name != of_run.get("own") and name not in hosts and LISTED + name not in hosts)

    def routed_hosts(self, kept: _Hosts) -> dict[str, ClusterAddresses]:
        """Return the nodes that only routes show.

        A node that is down can lose its route, and must get in when it returns. So it stays while the inventory has
        enough hosts that it can be, and while this node has neither routes nor pods, as after a boot.
        """
        earlier = {address for name, host in kept.items() if name.startswith(ROUTED) for address in host.nodes}
        addresses = earlier.union(self._routed) - self._known
        possible = len(self._nameless) + len(set(self._of_run["inventory"]).difference(self._hosts))
        is_starting = not (any(peers.addresses for peers in self._peers.values()) or local_pods(self._node))
        if self._exported or not (is_starting or _count(addresses) <= possible):
            addresses = set(self._routed)
        return {ROUTED + address: ClusterAddresses((), [address]) for address in addresses}

    def problem(self, routed: _Hosts, allow_lists: Sequence[Sequence[str]], has_whole_network: bool) -> str:
        """Return why the entries may keep out a node; an empty text if they do not.

        ``routed``: the result of :meth:`routed_hosts`. ``has_whole_network``: the network of all pods is known.
        """
        of_routes = [host.nodes for host in routed.values()]
        of_export = [addresses for addresses in self._exported if self._known.isdisjoint(addresses)]
        if len(self._nameless) > max(len(of_export), _count(self._remembered.union(*of_routes))):
            return (f"the run cannot know the addresses of {first_names(self._nameless)}, and would keep them out. "
                    f"Make these hosts reachable, or set their ansible_host to an address. {_REMEDY}")
        listed = [host.nodes for name, host in self._hosts.items()
                  if name.startswith(LISTED) and name != LISTED + self._of_run.get("own", "")]
        unread = set().union(*of_routes, *listed, *(of_export if self._nameless else ())) - self._own
        return next(self._of_routes(has_whole_network), "") or next(self._of_links(unread, allow_lists), "")

    def _of_routes(self, has_whole_network: bool) -> Iterator[str]:
        others = [host for name, host in self._hosts.items() if name and self._own.isdisjoint(host.nodes)]
        for peers in self._peers.values():
            if len(peers.hidden) > sum(set(peers.addresses).isdisjoint(host.nodes) for host in others):
                yield (f"the routes to {first_names(peers.hidden)} lead to more nodes than the run has. It cannot know "
                       f"their addresses, and would keep them out. Give a cluster with the Nodes. Or: {_REMEDY}")
            for route in peers.unlisted:
                if not has_whole_network and route.gateway not in self._known:
                    yield (f"the run cannot know whether the route to {route.network} via {route.gateway} leads to "
                           "another node, and would keep it out. Set pod_networks to the network of all pods")

    def _of_links(self, unread: Collection[str], allow_lists: Sequence[Sequence[str]]) -> Iterator[str]:
        """``unread``: the known addresses of the nodes that were never read. Each link should have one of each."""
        for family in self._peers:
            addresses, by_link = sorted(text for text in unread if family_of(text) == family), self._subnets(family)
            on_links = [[text for text in addresses if covers(subnets, text)] for subnets in by_link]
            nodes = max([*on_links, sorted(set(addresses).difference(*on_links))], key=len)
            closed = [subnet for subnets, on_link in zip(by_link, on_links)
                      if len({*on_link, *filter(partial(covers, subnets), self._remembered)}) < len(nodes)
                      for subnet in subnets if not all(covers(allow, subnet) for allow in allow_lists)]
            if closed and len(addresses) < len(nodes) * len(by_link):
                yield (f"this node has a link to {first_names(closed)}. The run cannot know the addresses that the "
                       f"nodes {first_names(nodes)} have there, and would keep them out. {_REMEDY}. Or add that "
                       "network to allow in each entry")

    def _subnets(self, family: str) -> list[list[str]]:
        """Return the networks of each link that leads to other machines."""
        by_link = []
        for link in outer_links(self._node.read(NETWORK).links, uplinks_of(self._node)).values():
            networks = {address.network for address in map(ip_interface, link.addresses)
                        if family_of(str(address.ip)) == family and not (address.is_loopback or address.is_link_local)}
            by_link.append(sorted(str(network) for network in networks
                                  if network.num_addresses > 1 and not self._pods.has(str(network))))
        return list(filter(None, by_link))


def _count(addresses: Collection[str]) -> int:
    """Return the number of nodes that some addresses stand for. Each can have one of each family."""
    of_ipv6 = sum(":" in address for address in addresses)
    return max(of_ipv6, len(addresses) - of_ipv6)
