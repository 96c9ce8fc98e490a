# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks what the trace of one node assumes: replies come back to it, on the link on which the request has left."""

from __future__ import annotations

from collections.abc import Sequence

from ..announcements.state import ANNOUNCEMENTS
from ..netfilter.nftables.own_table import TABLE, announced_in
from ..trace.evaluate.connection import Exchange
from ..trace.evaluate.later_packets import LaterPackets
from ..trace.evaluate.path import End, NodePath
from ..trace.model.packets import OUT_INTERFACE, Branch
from ..trace.model.ranges import NO_INTERFACE, interface_names, intersect, only
from ..trace.model.rules import ACCEPT
from .cause import UNCERTAIN, Cause, Status
from .drops import REPLY_NOT_TRANSLATED
from .judge import judge
from .masquerading import PRIVATE, masquerading_step
from .view import NodeView

_OWN_ADDRESS = ("Translate the source to an address that leads back to this node. Calico's natOutgoingAddress belongs "
                "into the FelixConfiguration of a single node")


def reply_drop(view: NodeView, request: Branch, link: str) -> Cause | None:
    """Return what certainly stops the reply to a request that has left the node, if it arrives on a link."""
    end = End(ACCEPT, request.restrict(OUT_INTERFACE, interface_names(link)))
    later = LaterPackets(view.rules, NodePath(view.rules, False), end, request.packets.in_interface == NO_INTERFACE)
    return certain_drop(view, [Exchange(end, (reply,)) for reply in later.replies()])


def certain_drop(view: NodeView, exchanges: Sequence[Exchange]) -> Cause | None:
    """Return a cause if all these ways fail."""
    causes = [judge(exchange, view=view) for exchange in exchanges]
    return causes[0] if causes and all(cause and cause.outcome == Status.FAILS for cause in causes) else None


def replies_to_peer(view: NodeView, request: Branch) -> Cause | None:
    """Return a cause if a request leaves the node with the primary address of another one."""
    source = request.packets.source
    if not request.new_source or only(source) is None or intersect(source, view.rules.local):
        return None
    address = view.rules.address_text(source[0])
    owners = view.network.nodes_with(address)
    # Other addresses of a Node can move, or belong to a NAT gateway.
    if len(owners) != 1 or view.node_name in owners or address not in view.cluster.nodes[min(owners)].node_ips.values():
        return None
    return Cause(REPLY_NOT_TRANSLATED, f"replies go to {min(owners)}, because requests get its address {address}",
                 masquerading_step(request), "from", in_reply=True, fix=_OWN_ADDRESS)


def unreturned_replies(view: NodeView, request: Branch) -> Cause | None:
    """Return a cause unless hosts outside the cluster can be expected to send replies to a translated source here."""
    network, source = view.network, request.packets.source
    if not request.new_source or request.route is None:
        return None
    address = view.rules.address_text(source[0])
    if _is_announced(view, address):
        return replies_to_peer(view, request)
    if not intersect(source, view.rules.local):
        place = "is not an address of the node"
    elif _is_known_outside(view, request):
        return None
    else:
        place = f"the node has only on {network.link_with(address) or 'a local route'}"
    return replies_to_peer(view, request) or Cause(
        UNCERTAIN, f"replies go to {address}, which {place}, and may not come back", masquerading_step(request),
        "because of", Status.UNKNOWN, in_reply=True, fix=_OWN_ADDRESS)


def _is_announced(view: NodeView, address: str) -> bool:
    """Return whether the node answers ARP or neighbour discovery for an address. Saved files have only its rules."""
    node = view.state
    if node.has(ANNOUNCEMENTS):
        return any(entry.address == address and entry.is_complete for entry in node.read(ANNOUNCEMENTS))
    return TABLE in node.table_names() and address in announced_in(node.own_table(view.family))


def _is_known_outside(view: NodeView, request: Branch) -> bool:
    """Return whether the source of a request, which is an address of the node, is meant to be reached from outside."""
    network, source, route = view.network, request.packets.source, request.route
    if route is None or intersect(source, view.node_addresses):
        return True
    if any(intersect(source, network.subnets(link)) for link in route.interfaces):
        return True
    if source == network.routing.preferred_source(route, request.packets.destination):
        return True
    if intersect(source, view.pod_networks) and network.is_announced_to_router:
        return True
    return not intersect(source, view.addresses(PRIVATE[view.family]))
