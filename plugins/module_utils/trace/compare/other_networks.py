# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the networks towards which connections get a fixed source address from another network of the node.

Masquerading chooses an address of the interface that a packet leaves by. A fixed address is the same on all interfaces.
Hosts in another network reply only if they have a route to it, which the node cannot see.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from ...netfilter.kernel.routes import MAIN_TABLE
from ..evaluate.path import End
from ..evaluate.rule_set import RuleSet
from ..model.actions import NODE_ADDRESS
from ..model.packets import Branch, Packets
from ..model.ranges import Ranges, interface_names, intersect, only, subtract, union
from ..model.routing import UNICAST
from ..model.rules import ACCEPT
from ..model.values import address_and_port, network_ranges
from .difference import TrafficChange
from .effects import new_sources
from .outcomes import own_addresses
from .pools import Pools
from .traffic import RulesChange

#: How kube-proxy names a Service in iptables mode, and in nftables mode.
_name_in_comment = re.compile(r'--comment "?([\w.-]+/[\w.-]+)').search
_name_in_chain = re.compile(r"(?:service|external|local)-[A-Z0-9]{8}-([^/]+/[^/]+)/").match


class _Exit(NamedTuple):
    """A route to other hosts, with one of its next hops."""

    network: str
    addresses: Ranges
    #: Empty if the hosts are on the link.
    gateway: Ranges
    link: str

    @property
    def is_default(self) -> bool:
        """Whether it is a default route."""
        return self.network.endswith("/0")


class OtherNetworks:
    """The networks of a node in one address family. ``trace`` returns the ends of forwarded packets."""

    def __init__(self, rules: RulesChange, trace: Callable[[RuleSet, Packets], Sequence[End]]) -> None:
        self._rules, self._trace = rules, trace
        self._by_address: dict[Ranges, list[_Exit]] = {}

    def reached_by(self, changes: Iterable[TrafficChange]) -> list[dict[str, Any]]:
        """Return the field ``other_networks``: where a fixed source is new, and the Services with endpoints there."""
        services: dict[tuple[str, str], set[str]] = defaultdict(set)
        for change in changes:
            if change.from_node:
                continue
            for source in new_sources(change.after) - {NODE_ADDRESS}:
                address = address_and_port(source)[0]
                for route in self._routes_away_from(address):
                    for branch in self._new_uses(change, source, route):
                        services[self._rules.before.address_text(address[0]), route.network].add(service_on(branch))
        return [{"source": source, "network": network, "services": sorted(names - {""})}
                for (source, network), names in sorted(services.items())]

    def _new_uses(self, change: TrafficChange, source: str, route: _Exit) -> list[Branch]:
        """Return the connections that get the source on a route; none if some got it there before."""
        packets = change.who.packets._replace(out_interface=interface_names(route.link))
        if not any(intersect(outcome.address or packets.destination, route.addresses) for outcome in change.after):
            return []
        # Classes of packets do not distinguish interfaces, but an interface filter does.
        before, after = ([branch for verdict, branch in self._trace(side, packets)
                          if verdict == ACCEPT and branch.new_source == source
                          and intersect(branch.packets.destination, route.addresses)]
                         for side in (self._rules.before, self._rules.after))
        return [] if before else after

    def _routes_away_from(self, address: Ranges) -> list[_Exit]:
        """Return the routes to other networks than that of an address; none if the node lacks the address."""
        if address not in self._by_address:
            routes = list(self._exits()) if intersect(address, own_addresses(self._rules.before)) else []
            home = self._home(address, routes)
            self._by_address[address] = [route for route in routes
                                         if not route.is_default and not self._is_through(route, home)]
        return self._by_address[address]

    def _exits(self) -> Iterator[_Exit]:
        """Yield the routes that lead neither to pods, nor into tunnels, nor to link-local addresses."""
        rules, around = self._rules, self._rules.surroundings
        pods = union([rules.addresses.pods, (rules.pools or Pools.of(rules.after)).all])
        for route in around.all_routes:
            if route.table != MAIN_TABLE or route.type != UNICAST:
                continue
            addresses = network_ranges(route.network)
            for gateway, link in route.next_hops:
                # A route to one address on a link is that of a pod.
                has_hosts = gateway or (only(addresses) is None and intersect(addresses, around.networks))
                if has_hosts and subtract(addresses, pods) and intersect(interface_names(link), around.exits):
                    yield _Exit(route.network, subtract(addresses, pods), network_ranges(gateway) if gateway else (),
                                link)

    def _home(self, address: Ranges, routes: Sequence[_Exit]) -> list[_Exit]:
        """Return the routes whose hosts are expected to reach an address of the node.

        These are the networks that contain it, or else those of its link. An address on ``lo`` belongs to the links
        of the default route.
        """
        direct = [route for route in routes if not route.gateway and not route.is_default]
        if containing := [route for route in direct if intersect(route.addresses, address)]:
            return containing
        links = self._home_links(address, routes)
        return [route for route in routes if route.link in links]

    def _home_links(self, address: Ranges, routes: Sequence[_Exit]) -> set[str]:
        links = {route.link for route in routes}
        if len(links) == 1:
            return links
        having = {link for link in links if intersect(self._rules.before.interface_addresses(link) or (), address)}
        return having or {route.link for route in routes if route.is_default}

    def _is_through(self, route: _Exit, home: Sequence[_Exit]) -> bool:
        """Return whether a route leads to one of the home networks, or to a router there."""
        if route.gateway and not intersect(route.gateway, self._rules.surroundings.networks):
            # The gateway is link-local, so only the link tells its network.
            return any(route.link == own.link for own in home)
        return route in home or any(not own.is_default and not subtract(route.gateway or route.addresses, own.addresses)
                                    for own in home)


def service_on(branch: Branch) -> str:
    """Return the Service whose chains some connections enter, as ``namespace/name``; empty if there is none.

    A plan of Calico's rules alone has no other source of that name.
    """
    for step in branch.all_steps():
        match = _name_in_comment(step.rule) if step.target.startswith("KUBE-") else _name_in_chain(step.target)
        if match and not step.mismatch:
            return match[1]
    return ""
