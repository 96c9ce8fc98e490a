# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds requests that a node sends back to the router from which they came, so that they circle until their TTL ends.

No router is read. The evidence is that the router leads the destination to the node: a client outside arrives through
it, or the node announces the range to it with BGP.
"""

from __future__ import annotations

from collections.abc import Collection

from .....module_utils.diagnosis.cause import UNCERTAIN, Cause, Status
from .....module_utils.diagnosis.check import Hop
from .....module_utils.diagnosis.frontends import OUTSIDE_HOST, UNUSED_IP
from .....module_utils.diagnosis.intent import NO_ENDPOINTS
from .....module_utils.diagnosis.pod_network.evidence import hidden_dataplane
from .....module_utils.diagnosis.policies.calico_drops import blocked_range
from .....module_utils.diagnosis.policies.calico_pods import calico_name
from .....module_utils.diagnosis.policies.titles import address_in
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.felix.names import CIDR_BLOCK
from .....module_utils.felix.service_loops.objects import read_service_ranges
from .....module_utils.finding import BROKEN, Code
from .....module_utils.netfilter.kernel.programs import FELIX_PROGRAMS
from .....module_utils.netfilter.rules.addresses import BITS
from .....module_utils.trace.model.ranges import only
from .....module_utils.trace.model.routing import UNICAST, describe_route
from .....module_utils.trace.model.rules import ACCEPT, UNKNOWN
from ..question.pods import is_within
from ..question.question import Question

ROUTING_LOOP = Code(
    "routing-loop", BROKEN, "only from `explain`: no rule translates the destination, and the node sends the packets "
    "back to the router that leads them to it", "Add the range to calico_nat_service_loop_block_cidrs, so that packets "
    "to its unused addresses and ports end on the node")


def loop_cause(question: Question, hop: Hop) -> Cause | None:
    """Return a cause if a request that nothing in the cluster serves circles, may circle, or is kept from that."""
    exchange, view = hop.exchange, hop.view
    branch = exchange.request.branch
    if question.frontend.kind not in (OUTSIDE_HOST, UNUSED_IP) or branch.original or exchange.request.is_local:
        return None
    if hidden_dataplane(view.network):
        return None
    if exchange.request.verdict != ACCEPT:
        return _blocked(question, hop)
    if hop.next_node or branch.route is None or exchange.last.verdict == UNKNOWN:
        return None
    if returns_to_router(hop) or _is_announced_to_gateway(hop):
        routers = " and ".join(gateway for gateway, _link in branch.route.next_hops)
        return Cause(ROUTING_LOOP, f"requests circle between the node and the router {routers} until their TTL ends, "
                     f"because no rule translates {question.frontend.socket}, and {describe_route(branch.route)} leads "
                     "back there",
                     fix=f"{_cure(question, view)}. To get an answer, use an address and port of a Service")
    if question.destination.is_of_load_balancer and exchange.works:
        return Cause(UNCERTAIN, "no Service has this port of the load balancer IP, so requests leave the node. If the "
                     "network leads the address to the nodes, they circle unless calico_nat_service_loop_block_cidrs "
                     "has its range", outcome=Status.UNKNOWN, fix="Check address, port and protocol")
    return None


def returns_to_router(hop: Hop) -> bool:
    """Return whether a request from outside leaves unchanged for the router through which its client is reached."""
    branch, routing = hop.exchange.request.branch, hop.view.rules.routing
    if hop.source_node or hop.sender or routing is None or only(hop.sent.source) is None:
        return False
    # A router can treat another source differently, as with a NAT gateway that has one interface.
    if branch.original or branch.new_source:
        return False
    onward, back = branch.route, routing.route_to(hop.sent.source)
    if onward is None or onward.type != UNICAST or back.type != UNICAST or onward.others:
        return False
    client = address_in(hop.view, hop.sent.source)
    # A client on the link is its own last hop. It can be the router.
    senders = {(gateway or client, link) for gateway, link in back.next_hops}
    return set(onward.next_hops) == senders and _are_routers(hop.view, senders)


def _are_routers(view: NodeView, next_hops: Collection[tuple[str, str]]) -> bool:
    return bool(next_hops) and not any(view.network.nodes_with(gateway) for gateway, _link in next_hops)


def _is_announced_to_gateway(hop: Hop) -> bool:
    """Return whether each next hop of a request is a router to which Calico announces a range with its destination."""
    view, branch = hop.view, hop.exchange.request.branch
    if branch.route is None or not is_within(address_in(view, branch.packets.destination), _advertised(view)):
        return False
    bgp = view.network.bgp
    routers = {address for address, node in bgp.neighbours.items() if not node} if bgp else set()
    return bool(routers) and all(gateway in routers for gateway, _link in branch.route.next_hops)


def _blocked(question: Question, hop: Hop) -> Cause | None:
    """Return a cause if a blocked range does what it is for. To narrow the range would only bring the loop back."""
    step = hop.exchange.deciding_step
    is_unused = question.destination.is_of_load_balancer or returns_to_router(hop)
    if question.frontend.kind != OUTSIDE_HOST or calico_name(step.chain) != CIDR_BLOCK or not is_unused:
        return None
    return Cause(NO_ENDPOINTS, f"no Service has this address and port. {blocked_range(step, hop.view).text}", step,
                 fix="Check address, port and protocol")


def _advertised(view: NodeView) -> list[str]:
    configurations = [item for item in view.objects if item.get("kind") == "BGPConfiguration"]
    return [cidr.network.text for cidr in read_service_ranges(configurations)[0].cidrs]


def _cure(question: Question, view: NodeView) -> str:
    address = question.frontend.address
    known = next((network for network in (*_advertised(view), *question.destination.service_ranges)
                  if is_within(address, [network])), "")
    blocked = f"the range {known}" if known else (
        f"the range that the router leads to the nodes, or at least {address}/{BITS[view.family]},")
    cure = f"Add {blocked} to calico_nat_service_loop_block_cidrs, so that such packets end on the node"
    if view.state.programs(FELIX_PROGRAMS):
        return (f"{cure}. While Felix runs, it blocks the service ranges of the BGPConfiguration instead, unless "
                "serviceLoopPrevention is Disabled")
    return cure
