# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces a request through one node, and asks the judge and the checks about each way that it takes."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence
from typing import NamedTuple

from ...module_utils.diagnosis.cause import FAILS, NOT_DIAGNOSED, UNKNOWN, WORKS, Cause
from ...module_utils.diagnosis.check import Hop, Sender
from ...module_utils.diagnosis.clients import NODE_ITSELF, OTHER_NODES, OUTSIDE, PODS, pod_interfaces
from ...module_utils.diagnosis.diagnosis import hop_causes
from ...module_utils.diagnosis.frontends import POD
from ...module_utils.diagnosis.intent import Intent, endpoint_of
from ...module_utils.diagnosis.judge import conditional, judge
from ...module_utils.diagnosis.pod_network.evidence import hidden_dataplane, unattached_pod
from ...module_utils.diagnosis.pod_network.facts import NO_PEER_ROUTE
from ...module_utils.diagnosis.pod_network.next_hops import entries_for, silent_neighbour
from ...module_utils.diagnosis.policies.denial import NETWORK_POLICY, denial_of
from ...module_utils.diagnosis.view import REMOTE_POD, NodeView
from ...module_utils.trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from ...module_utils.trace.model.packets import NEW, Branch, Packets
from ...module_utils.trace.model.ranges import ANY, Ranges, intersect, only, only_interface, single, subtract
from ...module_utils.trace.model.rules import DROP, REJECT
from ...module_utils.trace.model.values import CLIENT_PORT, address_number, network_ranges, protocol_number
from .between import Side, causes_between, side_of
from .crossing import Departure, departure_of
from .direct import misdirected
from .names import with_port
from .paths import Visit
from .pods import is_in_disabled_pool
from .question import Question
from .unchecked import coverage_of
from .unread import may_decide, unread_input

_OPEN_FIELDS = "the source address or an interface"


class Request(NamedTuple):
    """The first packet of the connection, as it reaches a node."""

    #: Empty for a process on the node, whose address follows from the route.
    source: str
    destination: str
    port: int
    #: None on the first node.
    sender: Sender | None = None
    #: The tunnels and MTUs of the node before.
    side: Side | None = None

    @property
    def key(self) -> Hashable:
        """What equal requests have in common."""
        return self.source, self.destination, self.port, self.sender and (self.sender.node, self.sender.interface)


class Way(NamedTuple):
    """One way of a request through a node."""

    visit: Visit
    #: Why it ends here without success.
    cause: Cause | None
    #: What the checks have found that does not stop it.
    remarks: Sequence[Cause]
    #: The node that gets it next, or empty, and the request as it leaves. Its source is empty if that is unknown.
    next_node: str
    leaving: Request
    #: How the request leaves for the next node, and the reply for the one before.
    departure: Departure | None
    reply: Departure | None
    #: The node to whose pods a route is missing that BGP should give. The reason can be there.
    bgp_peer: str


def ways_through(question: Question, view: NodeView, request: Request) -> Iterator[Way]:
    """Yield all ways. Raises ``NetfilterError``."""
    sent, from_node = _first_packets(question, view, request)
    exchanges = connect(view.rules, Branch(sent), from_node, all_steps=True)
    client_kind = _client_kind(question, request, from_node)
    hops = [_hop(question, view, request, client_kind, sent, exchange) for exchange in exchanges]
    verdicts = [misdirected(hop) or judge(hop.exchange, hop.intent) for hop in hops]
    working = {_target(hop) for hop, verdict in zip(hops, verdicts) if not verdict}
    has_open_fields, unread = _has_open_fields(exchanges), unread_input(view)
    # Without routes, a trace also enters the chains of other pods.
    guesses = [bool(verdict and verdict.code == NETWORK_POLICY and denial_of(view, hop.exchange).is_guess)
               for hop, verdict in zip(hops, verdicts)]
    for hop, verdict, is_guess in zip(hops, verdicts, guesses):
        branch = hop.exchange.request.branch
        # That other endpoints are reached does not make the failure of this one uncertain.
        can_work = _target(hop) in working or (bool(working) and _target(hop) not in question.endpoints)
        is_conditional = bool(branch.assumptions or has_open_fields) and can_work
        if unread and verdict and (is_conditional or is_guess or may_decide(view, hop, verdict)):
            yield _way(hop, [unread], has_open_fields)
            continue
        if verdict and is_conditional:
            verdict = conditional(verdict, branch, view)
        # A check knows the reason behind what the judge sees, such as the option that closes a node port.
        causes = [*hop_causes(hop), *causes_between(request.side, hop)]
        if unread:
            # One line asks for all input.
            causes = [cause for cause in causes if cause.code != NOT_DIAGNOSED]
        yield _way(hop, [*causes, *filter(None, [verdict or unread or _not_shown(hop)])], has_open_fields)


def _first_packets(question: Question, view: NodeView, request: Request) -> tuple[Packets, bool]:
    """Return the request as it enters the node, and whether a process of the node sends it."""
    destination, interface = network_ranges(request.destination), ANY
    source = network_ranges(request.source) if request.source else sender(view.rules, destination)
    if request.sender and intersect(source, subtract(view.node_addresses, view.rules.local)):
        interface = view.network.link_from_node(source)
    elif request.source and not request.sender and question.source.node == view.node_name:
        interface = pod_interfaces(view, source)
    return with_interfaces(view.rules, Packets(
        source, destination, single(protocol_number(question.frontend.protocol)), single(CLIENT_PORT),
        single(request.port), in_interface=interface, state=NEW))


def _way(hop: Hop, causes: Sequence[Cause], has_open_fields: bool) -> Way:
    stopping = [cause for cause in causes if cause.outcome != WORKS]
    departure = reply = None
    if hop.next_node:
        departure = departure_of(hop.view, hop.next_node, hop.exchange.request.branch)
    if hop.sender and hop.exchange.works and hop.exchange.later:
        reply = departure_of(hop.view, hop.sender.node, hop.exchange.later[0].branch)
    unlearned = (to_peer.peer for to_peer, _in_reply in hop.view.network.peers.of_hop(hop) if to_peer.awaits_bgp)
    return Way(_visit(hop, has_open_fields), min(stopping, key=lambda cause: cause.outcome != FAILS, default=None),
               [cause for cause in causes if cause.outcome == WORKS], hop.next_node, _leaving(hop), departure, reply,
               next(unlearned, "") if any(cause.code == NO_PEER_ROUTE for cause in stopping) else "")


def _not_shown(hop: Hop) -> Cause | None:
    """Return what is missing to show that a request which the rules accept gets from its pod to the next one."""
    view = hop.view
    for node, address in ((hop.source_node, hop.sent.source),
                          (hop.destination_node, hop.exchange.request.branch.packets.destination)):
        is_local_pod = node == view.node_name and not intersect(address, view.hosts)
        if is_local_pod and (cause := hidden_dataplane(view.network) or unattached_pod(view.network, address)):
            return cause
    return _unknown_end(hop) or _silent_end(hop)


def _silent_end(hop: Hop) -> Cause | None:
    """Check the next hops of the request on the last node, and those of the reply on the client's node."""
    ends = []
    if not hop.next_node:
        ends.append(hop.exchange.request)
    # For a client outside, the trace only assumes on which link it is.
    if hop.source_node == hop.view.node_name:
        ends += hop.exchange.later[:1]
    entries = []
    for end in ends:
        destination = only(end.branch.packets.destination)
        if end.branch.route and destination is not None:
            entries += entries_for(hop.view.network, end.branch.route, destination)
    return silent_neighbour(entries)


def _client_kind(question: Question, request: Request, from_node: bool) -> str:
    frontend = question.frontend
    if request.sender and (frontend.kind == POD or request[1:3] != (frontend.address, frontend.port)
                           or (question.source.node and not frontend.service)):
        return OTHER_NODES
    if from_node:
        return NODE_ITSELF
    return PODS if question.source.node and request.sender is None else OUTSIDE


def _hop(question: Question, view: NodeView, request: Request, client_kind: str, sent: Packets,
         exchange: Exchange) -> Hop:
    branch, endpoints = exchange.request.branch, list(question.endpoints.values())
    endpoint = endpoint_of(view, branch.packets, endpoints)
    # If the request is stopped before an endpoint is selected, any endpoint stands for it.
    typical = endpoint or next(iter(endpoints), None)
    intent = Intent(view, question.frontend.service, None if question.destination.endpoints is None else endpoints,
                    client_kind, question.frontend.kind,
                    view.endpoint_kind(typical, address_number(typical.ip)) if typical else REMOTE_POD,
                    has_current_rules=True)
    address = _address(view, branch.packets.destination)
    # The node of a pod translates its floating IP.
    receiver = endpoint or (None if question.frontend.service or branch.original else typical)
    owner = question.node_with(address) or (question.node_of(receiver) if receiver else "")
    following = question.node_with(branch.route.gateway if branch.route else "") or owner
    is_sent_on = exchange.works and not exchange.request.is_local and following != view.node_name
    return Hop(intent, exchange, sent, question.source.node if request.source == question.address else "", owner,
               following if is_sent_on else "", request.sender, question.source.pod,
               question.destination.pods.get(address) if endpoint else None)


def _leaves_cluster(hop: Hop) -> bool:
    """Return whether a request goes on to a host that is on no known node."""
    if hop.next_node or hop.destination_node or hop.exchange.request.is_local:
        return False
    route = hop.exchange.request.branch.route
    return not (route and hop.view.network.leads_into_pair(route))


def _unknown_end(hop: Hop) -> Cause | None:
    """Return a cause if a request passes the last known node, and the rest of its way is needed for an answer."""
    if not _leaves_cluster(hop):
        return None
    destination = hop.exchange.request.branch.packets.destination
    if hop.destination_pod or (only(destination) is not None and intersect(destination, hop.view.pod_networks)
                               and not is_in_disabled_pool(_address(hop.view, destination), hop.view.objects)):
        return Cause(NOT_DIAGNOSED, f"requests go on to {_target(hop)}, a pod on no known node", outcome=UNKNOWN,
                     fix="Check that a pod has this address. If so, add the Pod to the input, or nodeName to its "
                     "EndpointSlice")
    return None


def _has_open_fields(exchanges: Sequence[Exchange]) -> bool:
    """Return whether the ways differ by a field that the packet leaves open. Their shares then exceed 100 %."""
    branches = (exchange.request.branch for exchange in exchanges)
    return sum(branch.share for branch in branches if not any(value for _text, value in branch.assumptions)) > 1.001


def _address(view: NodeView, addresses: Ranges) -> str:
    return "" if only(addresses) is None else view.rules.address_text(addresses[0])


def _target(hop: Hop) -> str:
    packets = hop.exchange.request.branch.packets
    return with_port(_address(hop.view, packets.destination), packets.destination_port[0])


def _leaving(hop: Hop) -> Request:
    packets = hop.exchange.request.branch.packets
    return Request(_address(hop.view, packets.source), _address(hop.view, packets.destination),
                   packets.destination_port[0], hop.as_sender, side_of(hop, of_reply=False))


def _visit(hop: Hop, has_open_fields: bool) -> Visit:
    branch, packets = hop.exchange.request.branch, hop.exchange.request.branch.packets
    assumptions: list[tuple[str, bool | None]] = [(condition.text, value) for condition, value in branch.assumptions]
    if has_open_fields:
        assumptions.append((_OPEN_FIELDS, None))
    return Visit(
        hop.view.node_name, _target(hop), bool(branch.original),
        (_address(hop.view, packets.source) or "of the node") if branch.new_source else "",
        only_interface(packets.in_interface) or "", only_interface(packets.out_interface) or "",
        branch.route.gateway if branch.route else "", branch.share, assumptions,
        [step for step in branch.all_steps() if not step.mismatch],
        [step for end in hop.exchange.later[:1] for step in end.branch.all_steps()],
        coverage_of(hop, _leaves_cluster(hop)),
        stops_later=len(hop.exchange.later) > 1 and hop.exchange.last.verdict in (DROP, REJECT))
