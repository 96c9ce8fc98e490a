# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up routes as the kernel does: routing rules by priority, then the longest prefix in a table."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any

from ...netfilter.kernel.routes import LOCAL_TABLE, Route, table_name
from ...netfilter.model import IPV6
from ...node_state.parts.network import Network
from . import packets as field
from .assumptions import Assumption
from .links import Links
from .packets import Branch, Packets
from .ranges import ANY, NO_INTERFACE, Ranges, interface_names, intersect, only_interface, single, union
from .splits import Split, assume, decided, in_field, never, split_all
from .values import network_ranges

#: Types of routes to this node.
RECEIVED = ("local", "broadcast", "anycast", "multicast")
UNICAST = "unicast"
#: The result if no table has a route.
NO_ROUTE = Route(0, "", "none")
MAIN_TABLE = 254
#: For a kernel without routing rules.
_DEFAULT_RULES: list[dict[str, Any]] = [{"priority": 0, "action": "lookup", "table": table, "not": False, "others": ()}
                                        for table in (LOCAL_TABLE, MAIN_TABLE)]


class _Table:
    """Divides all addresses by their route."""

    def __init__(self, routes: Iterable[Route], suppressed: int) -> None:
        """``suppressed``: routes with a prefix of at most this length count as none."""
        starts: dict[int, Route | None] = {0: None}
        listed = list(routes)
        plain = {route.network for route in listed if not route.selector}
        #: The routes that only some packets use, and whether their network also has one for all.
        self._selective = [(route, route.network in plain) for route in listed if route.selector]
        enclosing: list[tuple[int, Route | None]] = [(ANY[1] + 1, None)]
        ordered = sorted(((network_ranges(one.network), one) for one in reversed(listed) if not one.selector),
                         key=lambda pair: (pair[0][0], -pair[0][1], -pair[1].metric))
        for (first, end), route in [*ordered, ((ANY[1], ANY[1]), NO_ROUTE)]:
            while enclosing[-1][0] <= first:
                closed = enclosing.pop()[0]
                starts[closed] = enclosing[-1][1]
            skipped = route.type == "throw" or (route.type == UNICAST and _length(route) <= suppressed)
            starts[first] = None if skipped else route
            enclosing.append((end, starts[first]))
        self._starts = sorted(starts)
        self._routes = [starts[first] for first in self._starts]
        parts: dict[object, list[Ranges]] = {}
        for found, first, end in zip(self._routes, self._starts, self._starts[1:]):
            parts.setdefault(_effect(found), []).append((first, end))
        self._addresses = {effect: union(ranges) for effect, ranges in parts.items()}

    def look_up(self, branch: Branch) -> Iterator[Branch]:
        """Yield the packets with their routes; without one if the table has none. The usual route is the last."""
        usual = list(self._usual(branch))
        for route, has_plain in self._selective:
            entering, usual = usual, []
            for part in entering:
                if part.route and _length(part.route) > _length(route):
                    usual.append(part)
                    continue
                selected, others = split_all(part, _route_selectors(route, has_plain))
                usual += others
                if selected is not None:
                    yield selected._replace(route=route)
        yield from usual

    def _usual(self, branch: Branch) -> Iterator[Branch]:
        rest: Branch | None = branch
        while rest is not None:
            route = self._routes[bisect_right(self._starts, rest.packets.destination[0]) - 1]
            matching, rest = rest.split(field.DESTINATION, self._addresses[_effect(route)])
            if matching is not None:
                yield matching._replace(route=route)


def describe_route(route: Route) -> str:
    """Return a route as ``ip route`` shows it."""
    words = ["default" if route.network.endswith("/0") else route.network]
    if route.gateway:
        words += ["via", route.gateway]
    words += ["dev", *route.interfaces[:1]]
    if route.table != MAIN_TABLE:
        words += ["table", table_name(route.table)]
    return f"the route `{' '.join(words)}`"


def _length(route: Route) -> int:
    return int(route.network.partition("/")[2])


def _route_selectors(route: Route, has_plain: bool) -> Iterator[Split]:
    yield in_field(field.DESTINATION, network_ranges(route.network))
    word, _blank, value = route.selector.partition(" ")
    # Beside a route with a source, the kernel can skip the plain one for all other sources.
    if word == "from" and not has_plain:
        yield in_field(field.SOURCE, network_ranges(value))
    yield assume(Assumption(f"the route `{route.network} {route.selector}` decides", "the choice of the route"))


def _effect(route: Route | None) -> object:
    """Return what routes have in common that treat packets equally on this node."""
    if route and route.others:
        return route
    if route and route.type == "local":
        # In IPVS mode, each service has such a route.
        return route.type, route.interfaces
    return (route.interfaces, route.source, bool(route.gateway)) if route and route.type == UNICAST else route


class Routing:
    """The links, routes and sysctls of a node in one address family."""

    def __init__(self, network: Network, family: str) -> None:
        self.family = family
        self.links, self.sysctls = network.links, network.sysctls
        own = {route.network for route in network.routes[family] if route.type == "local"}
        # With an own address as the gateway, as Cilium writes it, the kernel sends directly to the destination.
        routes = [route._replace(gateway="") if f"{route.gateway}/32" in own and not route.multipath else route
                  for route in network.routes[family]]
        self.routes = [route for route in routes if not route.selector]
        self.stack = Links(network.links)
        self._rules = [(rule, list(_selectors(rule, self.stack.in_vrfs)))
                       for rule in network.rules[family] or _DEFAULT_RULES]
        #: Whether routes can depend on more than the destination.
        self.has_selectors = any(selectors for _rule, selectors in self._rules)
        self._table = lru_cache(maxsize=None)(
            lambda table, suppressed: _Table((one for one in routes if one.table == table), suppressed))

    def look_up(self, branch: Branch, priority: int = 0) -> list[Branch]:
        """Return the packets with their routes. ``priority``: that of the first routing rule."""
        routed: list[Branch] = []
        active = [branch]
        for rule, selectors in self._rules:
            if rule["priority"] < priority or rule["action"] == "nop":
                continue
            entering, active = active, []
            for one in entering:
                inside, others = split_all(one, selectors)
                matching = [] if inside is None else [inside]
                if rule["not"]:
                    matching, others = others, matching
                found = [each for part in matching for each in self._apply(rule, part)]
                routed += [each for each in found if each.route]
                active += others + [each for each in found if not each.route]
        return routed + [one._replace(route=NO_ROUTE) for one in active]

    def _apply(self, rule: Mapping[str, Any], branch: Branch) -> Iterable[Branch]:
        if rule["action"] == "lookup":
            return self._table(rule["table"], rule.get("suppress_prefixlength", -1)).look_up(branch)
        if rule["action"] != "goto":
            return [branch._replace(route=Route(0, "", rule["action"], rule["priority"]))]
        exists = any(one["priority"] == rule["goto"] for one, _selectors in self._rules)
        return self.look_up(branch, rule["goto"]) if exists else [branch._replace(route=None)]

    def way_back(self, branch: Branch, interface: Ranges, use_mark: bool) -> Iterator[tuple[Route, Branch]]:
        """Yield the packets with the route to their source, for a reply that arrives on ``interface``."""
        packets = branch.packets
        for one in self.look_up(branch._replace(packets=packets.reversed()._replace(in_interface=interface),
                                                mark=branch.mark if use_mark else 0)):
            yield one.route or NO_ROUTE, one._replace(
                packets=one.packets.reversed()._replace(out_interface=packets.out_interface), mark=branch.mark,
                route=branch.route)

    def route_to(self, address: Ranges) -> Route:
        """Return the route that a process on this node gets to one address."""
        none = single(0)
        return self.look_up(Branch(Packets(none, address, none, none, none, none, NO_INTERFACE)))[-1].route or NO_ROUTE

    def _main_route(self, address: Ranges) -> Route | None:
        """Return the route of the main table to an address, unless that is the default route."""
        none = single(0)
        *_selected, usual = self._table(MAIN_TABLE, 0).look_up(Branch(Packets(none, address, none, none, none, none)))
        return usual.route if usual.route and usual.route.type == UNICAST else None

    def hides_main_route(self, route: Route, address: Ranges) -> bool:
        """Return whether the main table has a more specific route. Some CNIs have their own in another table."""
        usual = self._main_route(address)
        return usual is not None and _length(usual) > _length(route)

    def overriding_rule(self, address: Ranges) -> str:
        """Return a text if a routing rule keeps the main table's own route to an address from being used."""
        route = self.route_to(address)
        if route.table == MAIN_TABLE or not self._main_route(address):
            return ""
        return (f"a routing rule (ip rule) selects {describe_route(route)} for pods, instead of their route in the "
                "main table")

    def local_networks(self) -> list[Route]:
        """Return the routes that make a whole network local, such as ``ip route add local 192.0.2.0/24 dev lo``."""
        host = "/128" if self.family == IPV6 else "/32"
        return [route for route in self.routes if (route.table, route.type) == (LOCAL_TABLE, "local")
                and route.interfaces and not route.network.endswith(host)]

    def networks(self, interface: str) -> list[str]:
        """Return the addresses of an interface with their prefix lengths, except link-local ones."""
        link = self.links.get(interface)
        return [text for text in (link.addresses if link else ())
                if (":" in text) == (self.family == IPV6) and not text.startswith(("fe80:", "127.", "::1/"))]

    def own_address(self, route: Route, destination: Ranges) -> Ranges:
        """Return the address that the node has on a route; nothing if it has none at all."""
        own = [text for name in (route.interfaces if route.type == UNICAST else ["lo"]) for text in self.networks(name)]
        found = own or [text for name in self.links for text in self.networks(name)]
        if self.family == IPV6:
            if route.type == "local":
                return destination
            found.sort(key=lambda text: _ipv6_distance(text, destination[0]))
        elif own:
            neighbour = network_ranges(route.gateway) if route.gateway else destination
            found.sort(key=lambda text: not intersect(network_ranges(text), neighbour))
        return network_ranges(found[0].partition("/")[0]) if found else ()

    def preferred_source(self, route: Route, destination: Ranges) -> Ranges:
        """Return the source that a process gets on a route."""
        return network_ranges(route.source) if route.source else self.own_address(route, destination)

    def ports(self, bridge: Ranges) -> Ranges:
        """Return the ports of a bridge; any interface if they are not known."""
        name = only_interface(bridge)
        return union(interface_names(port) for port, link in self.links.items() if link.master == name) or ANY

    def sysctl(self, interface: str | None, name: str) -> int:
        """Return the larger one of ``net.ipv4.conf.all.NAME`` and that of an interface, which is what counts."""
        link = self.links.get(interface or "")
        return max(int(self.sysctls[f"net.ipv4.conf.all.{name}"] or 0), link.sysctls[name] if link else 0)

    def is_bridge(self, interface: str | None) -> bool:
        """Return whether an interface is a bridge."""
        return interface in self.links and self.links[interface or ""].kind == "bridge"


def _ipv6_distance(network: str, destination: int) -> int:
    """Return the bits of an address behind those that its prefix has in common with a destination (RFC 6724)."""
    address, _slash, length = network.partition("/")
    return max((network_ranges(address)[0] ^ destination).bit_length(), 128 - int(length))


def _selectors(rule: Mapping[str, Any], in_vrfs: Ranges) -> Iterator[Split]:
    for name, position in (("from", field.SOURCE), ("to", field.DESTINATION)):
        if name in rule:
            yield in_field(position, network_ranges(rule[name]))
    for name, position in (("sport", field.SOURCE_PORT), ("dport", field.DESTINATION_PORT)):
        if name in rule:
            yield in_field(position, (rule[name][0], rule[name][1] + 1))
    if "iif" in rule:
        yield in_field(field.IN_INTERFACE, NO_INTERFACE if rule["iif"] == "lo" else interface_names(rule["iif"]))
    if "oif" in rule:
        # It concerns sockets that are bound to an interface.
        yield never
    if "ipproto" in rule:
        yield in_field(field.PROTOCOL, single(rule["ipproto"]))
    if "fwmask" in rule:
        yield lambda branch: decided(branch, not (branch.mark ^ rule.get("fwmark", 0)) & rule["fwmask"])
    for name in rule["others"]:
        if name == "l3mdev":
            yield in_field(field.IN_INTERFACE, in_vrfs)
        else:
            yield assume(f"{name} of the routing rule {rule['priority']}")
