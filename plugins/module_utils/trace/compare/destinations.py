# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the destinations of changed connections as their users know them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from ..model.describe import FOR_KEYS, LOCALHOST, THIS_NODE, Wording, describe_endpoint
from ..model.packets import DESTINATION, Packets
from ..model.ranges import ANY, Ranges, intersect, only, subtract, union
from ..model.rules import ACCEPT, UNKNOWN
from .address_names import AddressName, NameIndex, containing, describe_by_names
from .chosen_sources import changes_choices, outside_of
from .difference import TrafficChange
from .frontends import cluster_ips, service_addresses
from .open_ports import OpenPorts, has_open_port, open_ports_in
from .range_hosts import ipvs_addresses, routed_networks, shared_networks
from .traffic import RulesChange


class Place(NamedTuple):
    """The destination of some connections."""

    text: str
    #: Such as ``floating IP 192.0.2.7``; usually empty.
    title: str = ""
    #: Whether these are addresses and ports in a range of Services that no Service has.
    is_unused: bool = False
    #: A destination that includes this one, and replaces it if its connections change in the same way.
    wider: Place | None = None
    #: The place as people read it, if ``text`` lists the fragments of a range.
    readable: Place | None = None
    #: Whether it is a floating IP with ``ports``, in the protocols in which it has no open port.
    is_of_other_protocols: bool = False


def is_translated(change: TrafficChange) -> bool:
    """Return whether some of the connections get another destination, before or after the change."""
    return any(outcome.address for outcome in (*change.before, *change.after))


class Destinations:
    """The destinations of one address family."""

    def __init__(self, rules: RulesChange) -> None:
        self._rules = rules
        self._names = [name for name in rules.addresses.names if not self._is_pool_of_balancers(name)]
        self._ranges = [name for name in self._names if name.is_service_range]
        self._for_services = union([rules.addresses.virtual, *(name.addresses for name in self._ranges)])
        #: The names of all but ranges of service addresses.
        self.other_names = NameIndex(name for name in self._names if not name.is_service_range)
        self._all_names = NameIndex(self._names)
        #: The addresses of pods and nodes, as far as they are known.
        self.inside = union([rules.addresses.pods, rules.before.local,
                             *(name.addresses for name in self._names if name.is_inside)])
        self.floating_ips = union(name.addresses for name in self._names if name.is_floating_ip)
        #: The hosts in new blocked ranges that only tracked connections show, after :meth:`read_tracked_hosts`.
        self.tracked_hosts: Ranges = ()
        #: Each kind of clients has a change of its own, with the same destination.
        self._places: dict[object, Place] = {}

    @cached_property
    def without_hosts(self) -> Ranges:
        """The addresses of Services, and the ranges for them without the hosts that routes or connections show."""
        unused = subtract(union(name.addresses for name in self._service_ranges),
                          union([self.routed_networks, self.tracked_hosts]))
        shared = shared_networks(self._rules.surroundings, self._cluster_ips)
        return subtract(union([self.of_services, unused]), union([self.inside, shared]))

    @cached_property
    def _service_ranges(self) -> list[AddressName]:
        """The ranges with Services. A range with pods or nodes is none for Services."""
        # A DNS cache puts a cluster IP on the node.
        return [name for name in self._ranges if self._has_services(name)
                and not subtract(intersect(name.addresses, self.inside), self._cached_ips)]

    @cached_property
    def routed_networks(self) -> Ranges:
        """The networks with hosts in those ranges for Services that a change blocks or unblocks."""
        ranges = [name.addresses for name in self._service_ranges if name.changed_entry]
        if not ranges:
            return ()
        routed = routed_networks(ranges, self._rules.surroundings.all_routes, self.of_services, self._cluster_ips)
        # Felix gives a floating IP a route to its pod.
        return subtract(routed, self.floating_ips)

    def read_tracked_hosts(self) -> None:
        """Set ``tracked_hosts``, before anything else is used. Raises ``NetfilterError``."""
        rules = self._rules
        if not rules.tracked_hosts or rules.follows_redirects or not any(name.changed_entry for name in self._ranges):
            return
        ranges = union(name.addresses for name in self._service_ranges if name.changed_entry)
        if unused := subtract(ranges, union([self.of_services, self.floating_ips, self.routed_networks])):
            self.tracked_hosts = rules.tracked_hosts(unused)

    @cached_property
    def _cached_ips(self) -> Ranges:
        return intersect(self._cluster_ips, self._rules.before.local)

    @cached_property
    def of_services(self) -> Ranges:
        """The addresses that Services have before or after the change."""
        rules = self._rules
        return union([rules.addresses.virtual, service_addresses(rules.before), service_addresses(rules.after)])

    @cached_property
    def _open_ports(self) -> list[Mapping[Ranges, OpenPorts]]:
        return [open_ports_in(side) for side in (self._rules.before, self._rules.after)]

    def _has_ports(self, addresses: Ranges) -> bool:
        return any(addresses in side for side in self._open_ports)

    def is_at_closed_ports(self, change: TrafficChange) -> bool:
        """Return whether a change only concerns the closed ports of a floating IP that comes or goes."""
        packets = change.who.packets
        return self._has_ports(packets.destination) and not is_translated(change) and not any(
            has_open_port(packets, side.get(packets.destination, ())) for side in self._open_ports)

    @cached_property
    def _frontends(self) -> Ranges:
        return union([self.of_services, self.floating_ips])

    @cached_property
    def wording(self) -> Wording:
        """The wording of the texts for people."""
        return Wording(self.of_services)

    @cached_property
    def _cluster_ips(self) -> Ranges:
        return union([cluster_ips(self._rules.before), cluster_ips(self._rules.after), self._in_ipvs])

    @cached_property
    def _in_ipvs(self) -> Ranges:
        return ipvs_addresses(self._rules.surroundings.all_routes)

    def _is_pool_of_balancers(self, name: AddressName) -> bool:
        """Return whether a pool has addresses of Services, and no sign of pods. Calico's sets do not tell its use."""
        if not name.is_inside or not self._has_services(name):
            return False
        rules, around = self._rules, self._rules.surroundings
        in_use = union([rules.addresses.pods, around.own_pods, rules.before.local, self._cluster_ips])
        has_endpoints = any(any(side.translations(name.addresses)) for side in (rules.before, rules.after))
        return not (has_endpoints or intersect(name.addresses, in_use))

    def _has_services(self, name: AddressName) -> bool:
        return bool(intersect(name.addresses, self.of_services) or intersect(name.addresses, self._in_ipvs))

    def are_service_addresses(self, addresses: Ranges) -> bool:
        """Return whether all addresses are known to be those of Services, or in a range for them."""
        return not subtract(addresses, self._for_services)

    def merged(self, changes: Iterable[tuple[TrafficChange, str]]) -> Iterator[tuple[TrafficChange, str]]:
        """Merge equal changes for destinations that no rule names, and for those with a title.

        Each change comes with its service. Lists of protocols and ports, which other rules use, are dropped.
        """
        merged: dict[object, TrafficChange] = {}
        for whole, service in changes:
            if service:
                yield whole, service
                continue
            for change in self._by_name(whole):
                packets = change.who.packets
                name = containing(packets.destination, self._all_names.touching(packets.destination))
                if (change.rule and not name) or self._has_ports(packets.destination):
                    yield change, ""
                    continue
                kept = Packets(source=packets.source, state=packets.state)
                if not name and only(packets.destination_port) is not None and _blocks_or_unblocks(change):
                    kept = kept._replace(protocol=packets.protocol, destination_port=packets.destination_port)
                key = (name, change.from_node, kept, bool(change.who.assumptions),
                       *map(frozenset, (change.before.items(), change.after.items())))
                known = merged[key].who.packets.destination if key in merged else ()
                merged[key] = change._replace(who=change.who._replace(
                    packets=kept._replace(destination=union([known, packets.destination]))))
        yield from ((change, "") for change in merged.values())

    def place(self, change: TrafficChange, service: str) -> Place:
        """Return the destination of changed connections. A range names only connections that no Service gets."""
        packets = change.who.packets
        is_served = bool(service) or all(outcome.address for outcome in (*change.before, *change.after))
        key = (Packets(destination=packets.destination, protocol=packets.protocol,
                       destination_port=packets.destination_port), is_served, _blocks_or_unblocks(change))
        if key not in self._places:
            place = self._place(*key, FOR_KEYS)
            readable = self._readable_place(*key) if only(packets.destination) is None else place
            self._places[key] = place if readable == place else place._replace(readable=readable)
        return self._places[key]

    @cached_property
    def _outside(self) -> Ranges:
        """What the outside is for egress entries and the key ``outgoing``; nothing unless their rules change."""
        return outside_of(self._rules) if changes_choices(self._rules) else ()

    def _readable_place(self, packets: Packets, is_served: bool, blocks_or_unblocks: bool) -> Place:
        place, rules = self._place(packets, is_served, blocks_or_unblocks, self.wording), self._rules.before
        addresses = subtract(packets.destination, rules.received)
        if not self._outside or place.title or packets.destination_port != ANY or subtract(addresses, self._outside):
            return place
        outside = AddressName(self._outside, "the outside", optional=self.of_services)
        return place._replace(text=describe_by_names(rules, addresses, [outside], self.wording) or place.text)

    def _place(self, packets: Packets, is_served: bool, blocks_or_unblocks: bool, wording: Wording) -> Place:
        is_of_range = self.are_service_addresses(packets.destination) and not is_served
        names = (self._all_names if is_of_range else self.other_names).touching(packets.destination)
        name = containing(packets.destination, names)
        whole = describe_by_names(self._rules.before, packets.destination, [name] if name else names, wording)
        text = whole
        if not whole or packets.destination_port != ANY:
            text = describe_endpoint(self._rules.before, packets.destination, packets.destination_port, wording)
        if name is None:
            # Usually, nothing is different on localhost.
            on_node = Place(text.replace(LOCALHOST, THIS_NODE, 1)) if text.startswith(LOCALHOST) else None
            return Place(text, wider=on_node)
        if name.is_service_range and blocks_or_unblocks:
            wider = None if text == name.text else self._of_range(name, name.text, True)
            return self._of_range(name, text, bool(whole))._replace(wider=wider)
        is_of_other_protocols = self._has_ports(packets.destination) and packets.protocol != ANY and (
            only(packets.protocol) is None)
        return Place(text, _title(name, text, bool(whole)), is_of_other_protocols=is_of_other_protocols)

    def without_frontends(self, change: TrafficChange, service: str) -> TrafficChange:
        """Return a change of forwarded traffic without the addresses of Services and floating IPs, for a trace.

        A merged change has all ports of these addresses, so its trace would pass the rules of each Service.
        """
        if service or is_translated(change):
            return change
        others = subtract(change.who.packets.destination, self._frontends)
        return change.restrict(DESTINATION, others) if others else change

    def place_of_all(self, changes: Sequence[TrafficChange], service: str) -> Place:
        """Return the destination of several equal changes together."""
        addresses = union(change.who.packets.destination for change in changes)
        return self.place(changes[0].restrict(DESTINATION, addresses), service)

    def _of_range(self, name: AddressName, text: str, is_most: bool) -> Place:
        """Return what no endpoint gets of a range. ``text``: its addresses. ``is_most``: they are most of it."""
        title = _title(name, text, is_most)
        if not self._has_services(name):
            return Place(text, title)
        # Other hosts can share a network with load balancers.
        may_have_hosts = subtract(name.addresses, self.of_services) and not intersect(name.addresses, self._cluster_ips)
        if may_have_hosts or subtract(name.addresses, union([self.without_hosts, self._cached_ips])):
            return Place(text, f"{title} except its Services")
        unused = "unused addresses and ports of the" if is_most else "unused ports of"
        return Place(text, f"{unused} {title}", is_unused=True)

    def _by_name(self, change: TrafficChange) -> Iterator[TrafficChange]:
        """Divide connections among the floating IPs that translate them, or the ranges and ports that block them."""
        rest, names = change.who.packets.destination, []
        if is_translated(change):
            names = [name for name in self.other_names.touching(rest) if name.kind]
        elif _blocks_or_unblocks(change):
            names = [name for name in self._all_names.touching(rest)
                     if name.is_service_range or (name.is_floating_ip and self._has_ports(name.addresses))]
        for name in reversed(names):
            if inside := intersect(rest, name.addresses):
                yield change.restrict(DESTINATION, inside)
                rest = subtract(rest, inside)
        if rest:
            yield change.restrict(DESTINATION, rest)


def _title(name: AddressName, text: str, is_most: bool) -> str:
    return f"{name.kind} {text}" if is_most else f"{text} in the {name.kind} {name.text}"


def _blocks_or_unblocks(change: TrafficChange) -> bool:
    before, after = ({outcome.verdict for outcome in shares} for shares in (change.before, change.after))
    return before ^ after not in (set(), {ACCEPT, UNKNOWN}) and not is_translated(change)
