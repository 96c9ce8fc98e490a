# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows the packets that come after the first one of a connection, in both directions."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple, TypeVar

from ..model.assumptions import Assumption
from ..model.limits import state_of
from ..model.packets import (
    DESTINATION,
    DESTINATION_PORT,
    ESTABLISHED,
    INVALID,
    NEW,
    SOURCE,
    SOURCE_PORT,
    TCP_FLAGS,
    Branch,
    Packets,
)
from ..model.ranges import (
    ANY,
    LOOPBACK_INTERFACE,
    NO_INTERFACE,
    Ranges,
    intersect,
    intervals,
    only,
    only_interface,
    subtract,
    union,
)
from ..model.rules import ACCEPT, DROP
from ..model.splits import assume
from ..model.values import CLIENT_PORTS
from .forwarding import LOST_REPLY, UNROUTABLE, dropped
from .path import End, NodePath
from .rule_set import RuleSet
from .tracking import TCP

#: Rules that meet at most one source port in so many do not decide whether a connection works.
_RARE = 1000
_Way = TypeVar("_Way")


class _Flow(NamedTuple):
    """What connection tracking knows between two packets."""

    #: The first packet that it has seen, after all rules. Until then, the untracked request.
    first: Branch
    mark: int
    opened_by_server: bool = False
    is_answered: bool = False

    def after(self, packet: Branch, from_server: bool) -> _Flow:
        """Return the flow after a packet has passed the node."""
        if not packet.is_tracked:
            return self
        if packet.request is None:
            return self if self.first.is_tracked else _Flow(packet, packet.connection_mark, from_server)
        return self._replace(mark=packet.connection_mark, is_answered=self.is_answered or packet.is_reply)


class LaterPackets:
    """The rest of a connection whose request has passed the node."""

    def __init__(self, rules: RuleSet, path: NodePath, request: End, from_node: bool) -> None:
        self._rules, self._path, self._request, self._from_node = rules, path, request, from_node
        self._first: Branch = request.branch.request or request.branch
        #: The request as the server gets it, and as the client sends it.
        self._received = request.branch.packets
        self._sent = self._first.with_original_source().entered._replace(in_interface=self._received.in_interface)
        if self._sent.source_port[0] == 0:
            # Without a source port, replies would also meet each rule for the port of a server.
            self._sent, self._received = map(_from_client_port, (self._sent, self._received))
            first, original = self._first, self._first.original_source
            self._first = first._replace(packets=_from_client_port(first.packets), original_source=original and (
                original[0], original[1] and self._sent.source_port))
        pods, interfaces = rules.local_pods
        if pods:
            request.branch.observe(self._received.destination, pods)
        if pods and not subtract(self._received.destination, pods):
            self._received = self._received._replace(
                out_interface=intersect(self._received.out_interface, interfaces) or self._received.out_interface)
        self._is_tcp = self._sent.protocol == TCP

    def ways(self) -> Iterator[tuple[End, ...]]:
        """Yield ``Exchange.later`` for each way."""
        request = self._request.branch
        if not self._request.is_local and only(self._received.source) is not None:
            request.observe(self._received.destination, self._received.source)
            if self._received.source == self._received.destination:
                yield (_lost(request._replace(steps=()), LOST_REPLY,
                             "the client is its own endpoint, and its request is not masqueraded"),)
                return
        opened = _Flow(self._first, request.connection_mark)
        for reply, answered in self._follow(request, opened, True, TCP_FLAGS["SYN"]):
            if reply.verdict != ACCEPT:
                if not self._needs_rare_port(reply):
                    yield (reply,)
                continue
            for third, flow in self._follow(reply.branch, answered, False):
                if third.verdict != ACCEPT or (not self._is_tcp and flow == opened._replace(is_answered=True)):
                    yield reply, third
                    continue
                for fourth, _flow in self._follow(third.branch, flow, True):
                    last = third.branch._replace(share=fourth.branch.share, assumptions=fourth.branch.assumptions)
                    yield (reply, End(ACCEPT, last)) if fourth.verdict == ACCEPT else (fourth,)

    def replies(self) -> list[End]:
        """Return the ends of the first reply alone."""
        request = self._request.branch
        opened = _Flow(self._first, request.connection_mark)
        return [reply for reply, _flow in self._follow(request, opened, True, TCP_FLAGS["SYN"])]

    def _needs_rare_port(self, reply: End) -> bool:
        """Return whether a reply is lost only if masquerading picks one of a few ports, such as that of a tunnel."""
        lost = reply.branch.entered.destination_port
        picked, hit = count_of(self._received.source_port), count_of(lost)
        # A reply that was translated back has the client's port, whichever one was picked.
        return only(self._sent.source_port) is not None and lost != self._sent.source_port and hit * 10_000 < picked

    def without_rare_ports(self, ways: list[tuple[End, ...]]) -> list[tuple[End, ...]]:
        """Return ways without the failures that need one of a few source ports, of the client or of masquerading."""
        def ports_of(way: tuple[End, ...]) -> Ranges:
            branch = way[-1].branch
            if way[-1].verdict == ACCEPT:
                return ANY
            return branch.entered.destination_port if len(way) == 1 else branch.packets.source_port

        if only(self._sent.source_port) is not None:
            return ways
        return common_ways(ways, ports_of, self._received.source_port)

    def _follow(self, earlier: Branch, flow: _Flow, from_server: bool, flags: int = 0) -> Iterator[tuple[End, _Flow]]:
        """Yield the ends of the next packet. ``flags``: those of TCP besides ACK."""
        packets, expected = ((self._received.reversed(), self._sent.reversed()) if from_server
                             else (self._sent, self._received))
        if self._rules.routing or packets.out_interface in (NO_INTERFACE, LOOPBACK_INTERFACE):
            packets = packets._replace(out_interface=ANY)
        is_reply, state = from_server != flow.opened_by_server, ESTABLISHED
        if not (is_reply or flow.is_answered):
            # Without the reply, connection tracking does not accept the end of the handshake.
            state = INVALID if self._is_tcp and flow.first is self._first else NEW
        branch = Branch(packets._replace(state=state), earlier.share, connection_mark=flow.mark, recent=earlier.recent,
                        assumptions=earlier.assumptions, steps=(), request=flow.first, is_reply=is_reply,
                        tcp_flags=self._is_tcp * (TCP_FLAGS["ACK"] | flags), observer=earlier.observer)
        for end in _merged(self._path.follow(branch, self._request.is_local if from_server else self._from_node)):
            for one in self._arriving(end, expected) if end.verdict == ACCEPT else [end]:
                yield one, flow.after(one.branch, from_server)

    def _arriving(self, end: End, expected: Packets) -> list[End]:
        """Return a failure for packets that their receiver does not recognise, or that go elsewhere."""
        packets = end.branch.packets
        if not all(intersect(packets[one], expected[one])
                   for one in (SOURCE, DESTINATION, SOURCE_PORT, DESTINATION_PORT)):
            return [_lost(end.branch, LOST_REPLY, "they are not translated like their request")]
        used, usual = only_interface(packets.out_interface), only_interface(expected.out_interface)
        if not (self._rules.routing and used and usual) or used == usual:
            return [end]
        arriving, lost = assume(Assumption(f"packets reach their receiver through {used}", "the network"))(end.branch)
        return list(filter(None, [arriving and End(ACCEPT, arriving), lost and _lost(
            lost, UNROUTABLE, f"their route uses {used}, but their receiver is behind {usual}")]))


def count_of(ports: Ranges) -> int:
    """Return how many there are."""
    return sum(end - first for first, end in intervals(ports))


def common_ways(ways: list[_Way], ports_of: Callable[[_Way], Ranges], picked: Ranges) -> list[_Way]:
    """Return ways without those that few of the ``picked`` source ports take, unless these are many together."""
    most = count_of(picked) // _RARE
    rare = [ports for ports in map(ports_of, ways) if count_of(ports) <= most]
    if not rare or count_of(union(rare)) > most:
        return ways
    return [way for way in ways if count_of(ports_of(way)) > most] or ways


def _from_client_port(packets: Packets) -> Packets:
    return packets._replace(source_port=intersect(packets.source_port, CLIENT_PORTS) or packets.source_port)


def _merged(ends: list[End]) -> list[End]:
    """Merge passing packets that differ only in their mark, which the next packet does not inherit."""
    passing: dict[object, Branch] = {}
    for one in (end.branch for end in ends if end.verdict == ACCEPT):
        key = state_of(one._replace(mark=0)), one.assumptions
        passing[key] = one._replace(share=one.share + passing[key].share) if key in passing else one
    return [end for end in ends if end.verdict != ACCEPT] + [End(ACCEPT, one) for one in passing.values()]


def _lost(branch: Branch, effect: str, reason: str) -> End:
    return End(DROP, dropped(branch, effect, reason).branch)
