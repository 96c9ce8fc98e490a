# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules of all programs on a node before and after a run, and where its links lead."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.routes import OVERLAYS, Link, Route
from ..netfilter.model import IPV4
from ..netfilter.nftables.model import NFT_FAMILIES
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..node_state.parts.network import NETWORK, Network
from ..node_state.state import NodeState
from ..trace.compare.pools import CALICO_TABLE
from ..trace.compare.surroundings import Surroundings
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import Branch, Packets
from ..trace.model.ranges import NO_INTERFACE, Ranges, interface_names, intersect, single, subtract, union
from ..trace.model.routing import MAIN_TABLE, UNICAST, Routing
from ..trace.model.values import network_ranges
from .all_rules import read_all_rules

#: The link of a pod that the node does not have yet.
ASSUMED_LINK = "caliassumed"
#: Felix knows no assumed link, and drops its packets in the chains that have this in their names.
DISPATCH_CHAINS = "-wl-dispatch"
_LINK_LOCAL = union(map(network_ranges, ("fe80::/10", "169.254.0.0/16")))


class FamilyRules:
    """One family of a node. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, sides: Sequence[RuleSet], sysctls: Sequence[str], pods: Sequence[str],
                 node_addresses: Sequence[str], network: Network | None = None, with_proxy_table: bool = True) -> None:
        """``sides``: the tables that modules write, before and after the run. ``pods``: those that must have a link.

        ``sysctls``: those that the run switches on. ``before`` has their present values. ``network``: replaces
        that of the node.
        """
        family, network = sides[0].family, network or node.read(NETWORK)
        rules, self.gaps = read_all_rules(node, family, with_proxy_table=with_proxy_table)
        if not rules.routing:
            raise NetfilterError(self.gaps[-1] if self.gaps else "the routes are unknown")
        self.node, self.family, self.surroundings = node, family, Surroundings.of(network, family)
        assumed = _without_link(pods, rules.routing)
        self.routing = rules.routing = Routing(_after_preparation(network, family, (), assumed), family)
        planned = {*sides[1].tables, f"{NFT_FAMILIES[family]} {CALICO_TABLE}"}
        if OWN_TABLE in {*sides[0].tables, *sides[1].tables}:
            planned.add(f"{NFT_FAMILIES[family]} {OWN_TABLE}")
        foreign = {name: table for name, table in rules.tables.items() if name not in planned}
        self.before = self.after = rules.with_tables({**foreign, **sides[0].tables}, sides[0].find_set)
        sets_sysctls = _is_any_off(network, sysctls)
        if sets_sysctls:
            self.routing = rules.routing = Routing(_after_preparation(network, family, sysctls, assumed), family)
        if sets_sysctls or sides[1] is not sides[0]:
            self.after = rules.with_tables({**foreign, **sides[1].tables}, sides[1].find_set)
        #: The addresses that other hosts can have.
        self.others = subtract(network_ranges("0.0.0.0/0" if family == IPV4 else "::/0"),
                               union([rules.received, _LINK_LOCAL]))
        #: Those whose route uses each link. The empty name has those without a route.
        self.behind = self._by_link()
        #: The links to other hosts: uplinks and tunnels.
        self.outer_links = list(outer_links(network, family, self.surroundings, node_addresses))
        self.tunnels = [name for name in self.outer_links if network.links[name].kind in OVERLAYS]
        self.uplinks = [name for name in self.outer_links if name not in self.tunnels]

    def _by_link(self) -> dict[str, Ranges]:
        behind: dict[str, Ranges] = {}
        for route, addresses in self.routes_to(self.others):
            for name in route.interfaces if route.type == UNICAST else [""]:
                behind[name] = union([behind.get(name, ()), addresses])
        return behind

    def routes_to(self, addresses: Ranges) -> Iterator[tuple[Route, Ranges]]:
        """Yield the routes that a process gets to some addresses, each with its part of them."""
        none = single(0)
        for branch in self.routing.look_up(Branch(Packets(none, addresses, none, none, none, none, NO_INTERFACE))):
            if branch.route:
                yield branch.route, branch.packets.destination

    def links_to(self, addresses: Ranges) -> list[str]:
        """Return the links that the routes to some addresses use."""
        return [name for name, behind in self.behind.items() if name and intersect(behind, addresses)]

    def lacks_hairpin(self, bridge: str) -> bool | None:
        """Return whether a bridge drops the packets that must leave on their own port; None if some ports do."""
        is_off = [link.hairpin is False for link in self.routing.links.values() if link.master == bridge]
        if not any(is_off):
            return False
        return True if all(is_off) and not self.routing.links[bridge].promiscuous else None

    def subnets(self, link: str) -> Ranges:
        """Return the networks of a link's addresses."""
        return union(map(network_ranges, self.routing.networks(link)))


def outer_links(network: Network, family: str, surroundings: Surroundings,
                node_addresses: Sequence[str]) -> Iterator[str]:
    """Yield the links that lead to other hosts, and not to pods or containers."""
    routes = [route for route in network.routes.get(family, ())
              if route.type == UNICAST and subtract(network_ranges(route.network), _LINK_LOCAL)]
    with_gateway = {name for route in routes for gateway, name in route.next_hops if gateway}
    for name in sorted({name for route in routes for name in route.interfaces} & network.links.keys()):
        if name in with_gateway or _leads_out(name, network.links[name], surroundings, node_addresses):
            yield name


def _leads_out(name: str, link: Link, surroundings: Surroundings, node_addresses: Sequence[str]) -> bool:
    has_neighbours = any(intersect(network_ranges(text), surroundings.networks) for text in link.addresses)
    is_exit = has_neighbours and bool(intersect(interface_names(name), surroundings.exits))
    has_node_address = any(text.partition("/")[0] in node_addresses for text in link.addresses)
    return is_exit or has_node_address or link.kind in (*OVERLAYS, "tun", "ppp")


def _without_link(pods: Sequence[str], routing: Routing) -> list[str]:
    return [pod for pod in pods if not _is_on_link(routing.route_to(network_ranges(pod)))]


def _is_on_link(route: Route) -> bool:
    return route.type == UNICAST and not route.gateway and not route.network.endswith("/0")


def _is_any_off(network: Network, sysctls: Sequence[str]) -> bool:
    return any(network.sysctls.get(name) != "1" for name in sysctls)


def _after_preparation(network: Network, family: str, sysctls: Sequence[str], pods: Sequence[str]) -> Network:
    """Return a network with the sysctls that a run switches on, and with a link for pods that have no route yet."""
    values = {**network.sysctls, **dict.fromkeys(sysctls, "1")}
    forwarding = "net.ipv4.conf.all.forwarding"
    of_new_link = {**dict.fromkeys(network.links["lo"].sysctls, 0), "forwarding": int(values[forwarding] != "0")}
    links = {**network.links, ASSUMED_LINK: Link("veth", [], of_new_link, up=True, carrier=True)}
    if values[forwarding] != network.sysctls[forwarding]:
        links = {name: link._replace(sysctls={**link.sysctls, "forwarding": 1}) for name, link in links.items()}
    routes = [Route(MAIN_TABLE, f"{pod}/{32 if family == IPV4 else 128}", UNICAST, 0, (ASSUMED_LINK,)) for pod in pods]
    return network._replace(links=links, sysctls=values, routes={family: [*routes, *network.routes[family]]})
