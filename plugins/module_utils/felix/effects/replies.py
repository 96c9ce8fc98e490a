# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the replies to an address come back to its node. A rule that gives it to pods is not enough.

The address is that of an egress entry, a floating IP with ``outgoing``, or ``nat_outgoing_address``. The router's table
is unknown. Replies to an address in a subnet of the node are taken to arrive on the link of that subnet, those to
another announced one on the link that announces it, and all others on the link on which the request has left. So an
address on ``lo`` with a route from the router is fine.

For example, eth0 has the default route, and eth1 has 203.0.113.140/25. Routing comes before the translation, so a
request with that source leaves on eth0. Its reply arrives on eth1, where a strict ``rp_filter`` drops it.

What only several nodes show is in ``shared_addresses.py``.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from ipaddress import ip_address

from ...announcements.link_answers import answers_for_own
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import list_flows
from ...netfilter.kernel.routes import OVERLAYS
from ...netfilter.model import IPV4
from ...netfilter.nftables.own_table import announced_in
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...trace.compare.chosen_sources import own_table_in
from ...trace.evaluate.connection import Exchange
from ...trace.evaluate.later_packets import LaterPackets
from ...trace.evaluate.path import End, NodePath
from ...trace.model.describe import describe_addresses
from ...trace.model.packets import DESTINATION, OUT_INTERFACE
from ...trace.model.ranges import Ranges, interface_names, intersect, union
from ...trace.model.routing import NO_ROUTE
from ...trace.model.rules import ACCEPT, UNKNOWN
from ...trace.model.values import INTERNET, network_ranges
from . import reasons
from .intended import Aim, CalicoEntries
from .outcomes import GradedWay, WayGrade, masquerading_address
from .records import EffectKind, EffectState, EntryEffect, UsedAddress
from .traced_node import TracedNode

#: The fact of a node state that says for some addresses whether a tracked connection has got a reply at them.
_REPLIED = "replied addresses"


def link_addresses(node: NodeState) -> dict[str, list[str]]:
    """Return the addresses, with their prefix lengths, of each link that has neighbours. Raises ``NetfilterError``."""
    links = {name: [text for text in link.addresses if not text.startswith(("fe80:", "169.254."))]
             for name, link in node.read(NETWORK).links.items()
             if link.mac and name != "lo" and link.kind not in ("dummy", *OVERLAYS)}
    return {name: addresses for name, addresses in links.items() if addresses}


class Replies:
    """One family of a node, with the rules that a run leaves. Its methods raise ``NetfilterError``."""

    def __init__(self, node: NodeState, traced: TracedNode, entries: CalicoEntries) -> None:
        self._node, self._traced, self._entries, self._rules = node, traced, entries, traced.rules.after
        self._announced = set(announced_in(own_table_in(traced.with_choices)))
        self._stops: dict[tuple[int, Ranges, str], tuple[Exchange, str]] = {}
        #: The addresses that :meth:`checked` has met.
        self.used: list[UsedAddress] = []

    @cached_property
    def _links(self) -> dict[str, list[str]]:
        is_ipv6 = self._rules.family != IPV4
        return {name: [text for text in addresses if (":" in text) == is_ipv6]
                for name, addresses in link_addresses(self._node).items()}

    @cached_property
    def _subnets(self) -> dict[str, Ranges]:
        single = "/32" if self._rules.family == IPV4 else "/128"
        return {name: union(network_ranges(text) for text in addresses if not text.endswith(single))
                for name, addresses in self._links.items()}

    @cached_property
    def _held(self) -> set[str]:
        return {text.partition("/")[0] for addresses in self._links.values() for text in addresses}

    def _links_of(self, address: str) -> list[str]:
        """Return the links whose subnets have an address."""
        return [name for name, subnets in self._subnets.items() if intersect(subnets, network_ranges(address))]

    def checked(self, effect: EntryEffect, ways: Sequence[GradedWay], is_new: bool) -> EntryEffect:
        """Return an effect with what happens to its replies. ``is_new``: whether the run gives it this address."""
        giving = [way for way in ways if way.connection.aim == Aim.GETS_SOURCE and way.connection.target
                  and way.grade == WayGrade.HIT]
        if not giving or effect.state == EffectState.WITHOUT_EFFECT:
            return effect
        address = self._rules.address_text(giving[0].connection.target[0])
        self._note(effect, address, giving, is_new)
        if dropped := [(way, stop) for way in giving if (stop := self._stop(way, address))]:
            return self._with_dropped(effect, address, dropped, len(dropped) == len(giving), is_new)
        if link := self._silent_link(address):
            return effect._replace(state=EffectState.WITHOUT_EFFECT, reason=(
                f"{address} is in the subnet of {link}, but the node has it on another link, and so answers no "
                f"{'neighbour solicitation' if ':' in address else 'ARP'} for it. Move it to {link}, unless the router "
                "has a route to the node"))
        return effect

    def _note(self, effect: EntryEffect, address: str, ways: Sequence[GradedWay], is_new: bool) -> None:
        target = network_ranges(address)
        # Each node can be behind a gateway of its own, with the same address. Another warning has a pool's foreign one.
        is_usual = self._rules.family == IPV4 and any(masquerading_address(self._traced, way.branch) == target
                                                      for way in ways)
        if is_usual or (effect.kind == EffectKind.POOL and not intersect(target, self._rules.local)):
            return
        is_on_link = address in self._announced or address in self._held or bool(self._links_of(address))
        self.used.append(UsedAddress(effect.kind, effect.entry, address, is_new, is_on_link,
                                     self._outside_subnets(address)))

    def without_source(self) -> Iterator[UsedAddress]:
        """Yield the other floating IPs that the node announces outside its subnets."""
        sources = {used.address for used in self.used}
        for address in sorted(self._announced.intersection(self._entries.floating_ips) - sources):
            if link := self._outside_subnets(address):
                yield UsedAddress(EffectKind.FLOATING_IP, address, address, False, True, link, is_source=False)

    def _outside_subnets(self, address: str) -> str:
        """Return the link on which the node announces an address that is in none of its subnets, if it does."""
        if address not in self._announced or self._links_of(address):
            return ""
        return next(iter(self._traced.rules.routing.route_to(network_ranges(address)).interfaces), "")

    def _stop(self, way: GradedWay, address: str) -> str:
        """Return on which link the replies arrive and what drops them there; an empty text if they can pass."""
        leaving = (way.branch.route or NO_ROUTE).interfaces
        links = self._links_of(address) or [self._outside_subnets(address)]
        arriving = [name for name in links if name not in ("", way.connection.link)]
        if not arriving or not set(arriving).isdisjoint(leaving):
            return ""
        stops = [self._stop_on(way, name) for name in arriving]
        if not all(stops) or self._stop_on(way, leaving[0]):
            return ""
        return f"arrive on {arriving[0]}, and are {stops[0]}"

    def _stop_on(self, way: GradedWay, link: str) -> str:
        # Many entries share one exchange. The cache keeps it, so that no other one gets its id.
        key = id(way.exchange), way.packets.destination, link
        if key not in self._stops:
            self._traced.check_time()
            branch = way.branch.restrict(DESTINATION, way.packets.destination)
            request = End(ACCEPT, branch.restrict(OUT_INTERFACE, interface_names(link)))
            replies = LaterPackets(self._rules, NodePath(self._rules, False), request, False).replies()
            is_stopped = replies and all(reply.verdict not in (ACCEPT, UNKNOWN) for reply in replies)
            stop = reasons.of_stop(Exchange(request, (replies[-1],)), self._entries) if is_stopped else ""
            self._stops[key] = way.exchange, stop
        return self._stops[key][1]

    def _with_dropped(self, effect: EntryEffect, address: str, dropped: Sequence[tuple[GradedWay, str]],
                      are_all: bool, is_new: bool) -> EntryEffect:
        """The hosts of a single other link are no loss, because their replies need not pass the router."""
        internet = network_ranges(INTERNET[self._rules.family])
        of_internet = [stop for way, stop in dropped if intersect(way.packets.destination, internet)]
        hosts = union(way.packets.destination for way, _stop in dropped)
        senders = "" if of_internet else f" of the hosts in {describe_addresses(self._rules, hosts)}"
        return effect._replace(
            state=EffectState.WITHOUT_EFFECT, is_lost=effect.is_lost or (is_new and (are_all or bool(of_internet))),
            reason=f"the replies{senders} to {address} {next(iter(of_internet), dropped[0][1])}. Route its pods "
                   "through that link, or let the replies pass, as with rp_filter 2")

    def _silent_link(self, address: str) -> str:
        """Return the link whose neighbours get no answer for an address of the node; usually an empty text."""
        links = self._links_of(address)
        if not links or address not in self._node.addresses():
            return ""
        if any(answers_for_own(self._node, address, link) for link in links):
            return ""
        return "" if self._has_replies(address) else links[0]

    def _has_replies(self, address: str) -> bool:
        known = self._node.facts.setdefault(_REPLIED, {})
        if address not in known and self._node.is_live:
            with suppress(NetfilterError):
                known[address] = any(flow.answered and flow.reply_destination[0] == address != flow.source[0]
                                     for flow in list_flows(self._rules.family, ip_address(address).packed))
        return bool(known.get(address))
