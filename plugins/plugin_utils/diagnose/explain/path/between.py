# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the two nodes of one step of a path, as the checks across nodes of an audit do."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from .....module_utils.diagnosis.cause import Cause
from .....module_utils.diagnosis.check import Hop
from .....module_utils.diagnosis.pod_network.facts import Sizes, TunnelEnds
from .....module_utils.diagnosis.pod_network.summaries import sizes, tunnel_ends
from .....module_utils.netfilter.errors import NetfilterError
from ...across.mtu import arrival_cause, own_causes
from ...across.tunnel_ends import mismatch


class Side(NamedTuple):
    """The summary of a node, with only its way to the other node."""

    node: str
    ends: TunnelEnds
    sizes: Sizes | None


def side_of(hop: Hop, of_reply: bool) -> Side | None:
    """Return a node as the sender of the request or of the reply; None if its routes are unknown."""
    if hop.view.rules.routing and (hop.sender if of_reply else hop.next_node):
        # The checks of the hop report a part that cannot be read.
        with suppress(NetfilterError):
            network = hop.view.network
            routes = [to_peer for to_peer, in_reply in hop.peer_routes() if in_reply == of_reply]
            return Side(hop.view.node_name, tunnel_ends(network, routes), sizes(hop.view, routes) if routes else None)
    return None


def causes_between(sender: Side | None, hop: Hop) -> Iterator[Cause]:
    """Yield what stops the packets between the node before a hop and its own node, in both directions."""
    receiver = side_of(hop, of_reply=True) if sender else None
    if sender is None or receiver is None:
        return
    for near, far in ((sender, receiver), (receiver, sender)):
        results = (mismatch(near.node, entry, far.ends) for entry in near.ends.entries if entry.peer == far.node)
        causes = [cause for _node, cause in filter(None, results)]
        if near.sizes and far.sizes:
            causes += filter(None, [arrival_cause(near.sizes, far.node, far.sizes)])
        if near.sizes:
            causes += [cause._replace(text=f"on {near.node}, {cause.text}") if near is sender else cause
                       for cause in own_causes(near.sizes, far.sizes.pod_mtu if far.sizes else 0)]
        yield from (cause._replace(in_reply=near is receiver) for cause in causes)
