# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What connection tracking does with packets: their state, and the translation of later packets."""

from __future__ import annotations

from collections.abc import Iterator

from ...netfilter.model import IPV6
from ..model.packets import (
    DESTINATION,
    DESTINATION_PORT,
    ICMP_TYPE,
    INVALID,
    NEW,
    PROTOCOL,
    RELATED,
    SOURCE,
    SOURCE_PORT,
    STATE,
    TCP_FLAGS,
    UNTRACKED,
    Branch,
)
from ..model.ranges import single, union

_ICMPV6 = 58
_ICMP = union([single(1), single(_ICMPV6)])
#: Neighbour discovery and multicast listener messages, which belong to no connection.
_UNTRACKED_TYPES = union([(130 * 256, 137 * 256), (143 * 256, 144 * 256)])
TCP = single(6)


def track(branch: Branch, family: str) -> Iterator[Branch]:
    """Yield the packets with the state that connection tracking gives them."""
    if branch.untracked_state != INVALID:
        yield branch
        return
    branch = branch._replace(untracked_state=())
    if branch.request is not None and not (branch.request.is_tracked and branch.request.zone == branch.zone):
        # The kernel does not know the connection, and a SYN-ACK cannot open one.
        state = INVALID if branch.tcp_flags & TCP_FLAGS["SYN"] else NEW
        branch = branch.restrict(STATE, state)._replace(request=None, is_reply=False, connection_mark=0)
    others: Branch | None = branch
    if family == IPV6:
        icmp, others = branch.split(PROTOCOL, single(_ICMPV6))
        discovery, icmp = icmp.split(ICMP_TYPE, _UNTRACKED_TYPES) if icmp is not None else (None, None)
        if discovery is not None:
            yield discovery._replace(untracked_state=UNTRACKED)
        if icmp is not None:
            yield icmp
    if others is not None:
        yield others


def divide_for_nat(branch: Branch) -> tuple[list[Branch], list[Branch]]:
    """Return the packets that meet nat chains, the first of each connection, and all others."""
    new, known = (None, branch) if branch.untracked_state or branch.request else branch.split(STATE, NEW)
    related, known = known.split(STATE, RELATED) if known and not known.untracked_state else (None, known)
    # An ICMP error belongs to the connection that has caused it. Other related packets open a connection.
    errors, related = related.split(PROTOCOL, _ICMP) if related is not None else (None, None)
    return [one for one in (new, related) if one], [one for one in (known, errors) if one]


def repeat_translation(branch: Branch, of_destination: bool) -> Branch:
    """Translate a later packet like the first one of its connection, or a reply back."""
    request = branch.request
    if request is None or not branch.is_tracked or not (
            request.original if of_destination != branch.is_reply else request.original_source):
        return branch
    if request.by_ipvs and of_destination and not branch.is_reply:
        return branch
    new = request.with_original_source().entered.reversed() if branch.is_reply else request.packets
    address, port = (DESTINATION, DESTINATION_PORT) if of_destination else (SOURCE, SOURCE_PORT)
    return branch.restrict(address, new[address]).restrict(port, new[port])
