# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a connection through one node: the request, the reply, and the next packet of each side."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from typing import NamedTuple

from ...messages import one_line, printable
from ...netfilter.model import IPV6
from ..model.assumptions import Assumption
from ..model.packets import IN_INTERFACE, NEW, SOURCE, Branch, Packets, Step
from ..model.ranges import (
    ANY,
    LOOPBACK_INTERFACE,
    NO_INTERFACE,
    Ranges,
    complement,
    interface_names,
    intersect,
    only,
    single,
    subtract,
)
from ..model.routing import NO_ROUTE, UNICAST
from ..model.rules import ACCEPT, UNKNOWN
from ..model.splits import assume
from ..model.values import LOOPBACK
from .forwarding import not_evaluated
from .later_packets import LaterPackets
from .path import End, NodePath
from .rule_set import RuleSet
from .tracking import TCP

_WITH_REPLIES = (TCP, single(17), single(132))
#: The interfaces that can lead to other hosts.
_OTHER_HOSTS = complement(LOOPBACK_INTERFACE)


class Exchange(NamedTuple):
    """One way of a connection. The request has the share and the assumptions of the whole way."""

    request: End
    #: The reply and the client's next packet, as far as they are sent. A later reply that fails replaces both.
    later: tuple[End, ...] = ()

    @property
    def last(self) -> End:
        """The end of the last packet."""
        return self.later[-1] if self.later else self.request

    @property
    def works(self) -> bool:
        """Whether all packets pass the node."""
        return self.last.verdict == ACCEPT

    @property
    def deciding_step(self) -> Step:
        """The step at which a connection fails."""
        step: Step = self.last.branch.steps[0]
        return step

    def last_step(self, *effects: str) -> Step | None:
        """Return the last step of any packet with one of these effects."""
        return next((step for end in reversed((self.request, *self.later)) for step in reversed(end.branch.all_steps())
                     if step.effect in effects), None)


def connect(rules: RuleSet, first: Branch, from_node: bool, all_steps: bool = False) -> list[Exchange]:
    """Return all ways of the connections that begin with these packets. Raises ``NetfilterError``.

    The receiver is taken to answer through the interface on which it got the request.
    """
    path, later_path = NodePath(rules, all_steps), NodePath(rules, False)
    exchanges = []
    first = first._replace(steps=())
    for request in [end for one in (with_chosen_source(rules, first) if from_node else [first])
                    for end in path.follow(one, from_node)]:
        if request.verdict != ACCEPT or first.packets.protocol not in _WITH_REPLIES or (
                first.packets.state != NEW and first.request is None):
            exchanges.append(Exchange(request))
        else:
            exchanges += combine_ways(request, list(LaterPackets(rules, later_path, request, from_node).ways()))
    return [with_doubt(rules, exchange) for exchange in exchanges]


def with_doubt(rules: RuleSet, exchange: Exchange) -> Exchange:
    """Make a way that passes all rules unknown, if one of its links has a program or is of an unknown kind.

    A way that fails stays so. Such programs are common, and seldom take packets past the rules.
    """
    if not (rules.routing and exchange.works):
        return exchange
    for end in (exchange.request, *exchange.later):
        for interface in (end.branch.packets.in_interface, end.branch.packets.out_interface):
            # Without a source, the packets can come from any link.
            if interface not in (NO_INTERFACE, _OTHER_HOSTS) and (
                    doubt := next(rules.routing.stack.doubts(interface), "")):
                verdict = not_evaluated(exchange.last.branch, doubt)
                return exchange._replace(later=(*exchange.later[:1], End(verdict.name, verdict.branch)))
    return exchange


def sender(rules: RuleSet, destination: Ranges) -> Ranges:
    """Return the source address that a process on this node gets; if that is not known, all that it can get."""
    if only(destination) is not None and intersect(destination, rules.local):
        return destination
    found: Ranges = ()
    if rules.routing:
        found = rules.routing.preferred_source(rules.routing.route_to(single(destination[0])), destination)
    return found or subtract(rules.local, LOOPBACK[rules.family]) or rules.local


def with_chosen_source(rules: RuleSet, branch: Branch) -> list[Branch]:
    """Add the packets of an unbound socket, if routing rules give it another source or route than a bound one.

    The kernel first looks for a route without a source. IPv4 needs one to go on. IPv6 keeps the one that it finds.
    """
    routing, packets = rules.routing, branch.packets
    if not routing or not routing.has_selectors or packets.source != sender(rules, packets.destination):
        return [branch]
    route, usual = (routing.look_up(branch.restrict(IN_INTERFACE, NO_INTERFACE).restrict(SOURCE, source))[-1].route
                    or NO_ROUTE for source in (single(0), packets.source))
    is_found = route.type == UNICAST
    source = (is_found and routing.preferred_source(route, packets.destination)) or packets.source
    kept = route if route != usual and is_found == (rules.family == IPV6) else None
    if source == packets.source and kept is None:
        return [branch]
    bound, unbound = assume(Assumption("it binds its socket to the source address", "the process"))(branch)
    return list(filter(None, [bound, unbound and unbound.restrict(SOURCE, source)._replace(route=kept)]))


def arrival_interface(rules: RuleSet, source: Ranges) -> Ranges:
    """Return the interface that leads to a single source; any interface if that is not known."""
    route = rules.routing.route_to(source) if rules.routing and only(source) is not None else NO_ROUTE
    return interface_names(route.interfaces[0]) if route.type == UNICAST and route.interfaces else ANY


def with_interfaces(rules: RuleSet, packets: Packets) -> tuple[Packets, bool]:
    """Return packets with the interfaces that they can have if none is given, and whether this node sends them."""
    from_node = not subtract(packets.source, rules.local)
    possible = intersect(_OTHER_HOSTS, rules.saved_interfaces)
    if not from_node:
        source = subtract(packets.source, rules.received) or packets.source
        arrival = arrival_interface(rules, source) if packets.in_interface == ANY else packets.in_interface
        packets = packets._replace(source=source, in_interface=possible if arrival == ANY else arrival)
    if packets.out_interface == ANY and not rules.routing:
        packets = packets._replace(out_interface=possible)
    return packets, from_node


def combine_ways(request: End, ways: Sequence[tuple[End, ...]]) -> list[Exchange]:
    """Return one exchange if all ways of the later packets end equally; otherwise those that differ."""
    branch = request.branch
    by_verdict = {one[-1].verdict: one for one in reversed(ways)}
    if len(by_verdict) == 1:
        return [Exchange(request, ways[0])]
    if all(one[-1].branch.assumptions == branch.assumptions and one[-1].branch.share < branch.share
           for one in ways) and math.isclose(sum(one[-1].branch.share for one in ways), branch.share):
        return [Exchange(End(ACCEPT, branch._replace(share=one[-1].branch.share)), one) for one in ways]
    failing = by_verdict.get(UNKNOWN) or next(one for one in ways if one[-1].verdict != ACCEPT)
    if ACCEPT not in by_verdict:
        return [Exchange(request, failing)]
    lost = Assumption(f"a later packet ends at {place_of(Exchange(request, failing).deciding_step)}", "later packets")
    return [Exchange(End(ACCEPT, branch._replace(assumptions=(*branch.assumptions, (lost, one is failing)))), one)
            for one in (by_verdict[ACCEPT], failing)]


def place_of(step: Step) -> str:
    """Return a rule or a policy with its table and chain, in words that are the same on each node."""
    if not step.table:
        return step.rule
    rule = re.sub(r"counter packets \d+ bytes \d+", "counter", step.rule)
    what = f"the rule `{one_line(rule)}`" if step.position else f"the policy {rule}"
    return printable(f"{what} in chain {step.chain} of table {step.table}")
