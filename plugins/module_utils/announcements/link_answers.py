# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Asks a node's links who answers ARP or neighbour discovery for its floating IPs, for reviews, tasks and audits.

Only a floating IP that is announced, or that lies in a subnet of the node, causes a packet. The router's table is
unknown, so an address for which nobody answers can still work through a route to the node.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address

from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import list_flows
from ..netfilter.kernel.routes import PAIRS
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.network import NETWORK, Network
from ..node_state.parts.sysctls import sysctl_part
from ..node_state.state import NodeState
from .link_answer import LinkAnswer
from .neighbour_discovery import LinkAddress, who_answers
from .state import ANNOUNCEMENTS, place_in_subnet, place_towards

_ARP_IGNORE = sysctl_part("net/ipv4/conf/all/arp_ignore")


def ask_links(node: NodeState, floating_ips: Iterable[str], desired: Collection[str],
              asks_again: bool = False) -> list[LinkAnswer]:
    """Return the answers for some floating IPs of a live node, and for all that it announces or will announce.

    ``desired``: those that it will announce. ``asks_again``: also ask for those that it announces already.
    """
    current = announced_now(node)
    announced = current.union(desired)
    addresses = sorted(announced.union(floating_ips))
    if not addresses:
        return []
    network = node.read(NETWORK)
    places = [place for address in addresses
              if (place := place_towards(network, address) if address in announced else _open_place(node, address))]
    wanted = {*desired} if asks_again else {*desired} - current
    asked = [place for place in places if place.address in wanted or (
        place.address not in desired and _open_place(node, place.address))]
    others, error = _other_machines(network, asked, bool(wanted))
    return [LinkAnswer(place.address, place.link, _own_macs(network, place.link), place.address in current,
                       place.address in desired, others.get(place.address), error if place in asked else "",
                       others.get(place.address) == [] and place.address not in desired and _is_routed(node, place))
            for place in places]


def announced_now(node: NodeState) -> set[str]:
    """Return the addresses for which a node answers."""
    return {announcement.address for announcement in node.read(ANNOUNCEMENTS) if announcement.is_complete}


def _open_place(node: NodeState, address: str) -> LinkAddress | None:
    """Return where to ask for an address that the node does not announce; None if it need not be answered by others."""
    network = node.read(NETWORK)
    place = place_in_subnet(network, address)
    if not place or network.links[place.link].is_down or ip_address(address).is_link_local:
        return None
    return None if answers_for_own(node, address, place.link) else place


def answers_for_own(node: NodeState, address: str, link: str) -> bool:
    """Return whether the node has an address, and answers for it on a link.

    A link answers neighbour solicitations only for its own addresses. It answers ARP for all, unless ``arp_ignore`` is
    set, as by kube-proxy's ``strictARP``.
    """
    if address not in node.addresses():
        return False
    if any(text.startswith(f"{address}/") for text in node.read(NETWORK).links[link].addresses):
        return True
    return ":" not in address and node.read(_ARP_IGNORE) not in ("1", "2")


def _other_machines(network: Network, places: Sequence[LinkAddress],
                    needs_all: bool) -> tuple[dict[str, list[str]], str]:
    """Return the MACs by address, and why they are unknown. The node can have a second link on the same segment."""
    own = {link.mac for link in network.links.values()}
    try:
        answers = who_answers(places, needs_all)
    except NetfilterError as error:
        return {}, one_line(error)
    return {address: [mac for mac in macs if mac not in own] for address, macs in answers.items()}, ""


def _own_macs(network: Network, name: str) -> list[str]:
    ports = (link.mac for link in network.links.values() if link.master == name and link.kind not in PAIRS)
    return sorted({network.links[name].mac, *ports})


def _is_routed(node: NodeState, place: LinkAddress) -> bool:
    network, family, address = node.read(NETWORK), str(family_of(place.address)), ip_address(place.address)
    # The kernel has such a route for each address of the node.
    if place.address not in node.addresses() and any(route.network == f"{place.address}/{address.max_prefixlen}"
                                                     for route in network.routes.get(family, ())):
        return True
    with suppress(NetfilterError):
        clients = {flow.source[0] for flow in list_flows(family, address.packed)
                   if flow.answered and flow.destination[0] == place.address}
        ways = (place_towards(network, client) for client in clients.difference(node.addresses()))
        # Calico's pods have only routes of their own, which place_towards leaves out.
        near = {route.network.partition("/")[0] for route in network.routes.get(family, ()) if not route.gateway}
        return any(way and way.link == place.link and way.address not in near for way in ways)
    return False


def names_behind(node: NodeState, answer: LinkAnswer, names: Mapping[str, str]) -> dict[str, str]:
    """Return the machine behind each MAC of an answer. The same link is asked for the addresses in ``names``."""
    network = node.read(NETWORK)
    on_link = network._replace(links={answer.link: network.links[answer.link]})
    addresses = sorted(names.keys() - {answer.address, *node.addresses()})
    places = (place_in_subnet(on_link, address) for address in addresses)
    macs = _other_machines(network, list(filter(None, places)), needs_all=False)[0]
    return {mac: names[address] for address in macs for mac in macs[address] if mac in (answer.others or ())}
