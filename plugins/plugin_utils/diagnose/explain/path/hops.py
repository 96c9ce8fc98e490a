# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces a request through one node, and asks the judge and the checks about each way that it takes."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import NamedTuple

from .....module_utils.diagnosis.cause import NOT_DIAGNOSED, Cause, Status
from .....module_utils.diagnosis.check import Hop, Sender
from .....module_utils.diagnosis.clients import NODE_ITSELF, OTHER_NODES, OUTSIDE, PODS, pod_interfaces
from .....module_utils.diagnosis.coverage import BEHIND_NODE, LARGE_PACKETS
from .....module_utils.diagnosis.diagnosis import hop_causes
from .....module_utils.diagnosis.fix_trial import FixTrial
from .....module_utils.diagnosis.frontends import POD
from .....module_utils.diagnosis.intent import Intent, endpoint_of
from .....module_utils.diagnosis.judge import conditional, judge
from .....module_utils.diagnosis.pod_network.evidence import hidden_dataplane, open_cause, unattached_pod
from .....module_utils.diagnosis.pod_network.facts import NO_PEER_ROUTE
from .....module_utils.diagnosis.pod_network.next_hops import entries_for, silent_neighbour
from .....module_utils.diagnosis.policies.titles import address_in
from .....module_utils.diagnosis.view import REMOTE_POD, NodeView
from .....module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from .....module_utils.netfilter.ipvs import join_port
from .....module_utils.trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from .....module_utils.trace.model.packets import NEW, Branch, Packets
from .....module_utils.trace.model.ranges import ANY, Ranges, intersect, only, only_interface, single, subtract
from .....module_utils.trace.model.rules import DROP, REJECT
from .....module_utils.trace.model.values import CLIENT_PORT, address_number, network_ranges, protocol_number
from ..question.pods import is_in_disabled_pool
from ..question.question import Question
from .between import Side, causes_between, side_of
from .crossing import Departure, departure_of
from .direct import misdirected
from .floating import floating_ip_cause
from .loops import loop_cause
from .paths import Visit
from .pod_ends import PodStep, step_in_pod
from .unchecked import coverage_of, relies_on_announcement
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


def ways_through(question: Question, view: NodeView, request: Request) -> list[Way]:
    """Return all ways. Raises ``NetfilterError``."""
    start = PodStep()
    if request.source and request.sender is None and question.source.node == view.node_name:
        start = step_in_pod(question, view, request.source, _packets(question, request, ANY), is_source=True)
    if start.fails or start.bypasses_node:
        return [_without_node(view, request, start)]
    return _Passage(question, view, request._replace(source=start.source or request.source), start).ways()


def _packets(question: Question, request: Request, source: Ranges) -> Packets:
    return Packets(source, network_ranges(request.destination), single(protocol_number(question.frontend.protocol)),
                   source_port=single(CLIENT_PORT), destination_port=single(request.port), state=NEW)


def _without_node(view: NodeView, request: Request, start: PodStep) -> Way:
    """Return the way of a request that does not get from the source pod to its node."""
    visit = Visit(view.node_name, target=join_port(request.destination, request.port),
                  coverage={BEHIND_NODE: False, LARGE_PACKETS: False}, stops_later=start.outlasts_handshake)
    return Way(visit, _worst(start.causes), [cause for cause in start.causes if cause.outcome == Status.WORKS],
               next_node="", leaving=request, departure=None, reply=None, bgp_peer="")


def _worst(causes: Sequence[Cause]) -> Cause | None:
    stopping = (cause for cause in causes if cause.outcome != Status.WORKS)
    return min(stopping, key=lambda cause: cause.outcome != Status.FAILS, default=None)


class _Passage:
    """One request on one node. The steps are in the order of the packet: it enters, meets the rules, and leaves."""

    def __init__(self, question: Question, view: NodeView, request: Request, start: PodStep) -> None:
        self._question, self._view, self._request, self._start = question, view, request, start
        self._sent, self._from_node = self._enter()
        self._exchanges = connect(view.rules, Branch(self._sent), self._from_node, all_steps=True)
        self._fixes = FixTrial(view.state, view.rules,
                               lambda rules: connect(rules, Branch(self._sent), self._from_node))
        self._has_open_fields = _has_open_fields(self._exchanges)
        self._unread = unread_input(view)

    def ways(self) -> list[Way]:
        """Return one way for each branch of the rules."""
        judged = [(hop, self._verdict(hop)) for hop in map(self._hop, self._exchanges)]
        working = {_target(hop) for hop, verdict in judged if not verdict}
        return [self._with_pods(hop, self._causes(hop, verdict, working)) for hop, verdict in judged]

    def _verdict(self, hop: Hop) -> Cause | None:
        return (floating_ip_cause(self._question, hop) or loop_cause(self._question, hop) or misdirected(hop)
                or judge(hop.exchange, hop.intent))

    def _with_pods(self, hop: Hop, causes: Sequence[Cause]) -> Way:
        """Return a way with the steps in the pods of this node. A pod's rules come before its listener."""
        packets, start, end = hop.exchange.request.branch.packets, self._start, PodStep()
        if hop.exchange.works and not hop.next_node and not hop.exchange.request.is_local:
            end = step_in_pod(self._question, self._view, address_in(self._view, packets.destination),
                              packets._replace(source_port=single(CLIENT_PORT), state=NEW), is_source=False)
        if _leaves_cluster(hop):
            end = end._replace(unchecked=())
        way = self._leave(hop, [*start.causes, *end.causes, *causes])
        return way._replace(visit=way.visit._replace(
            coverage={**way.visit.coverage, **dict.fromkeys([*start.unchecked, *end.unchecked], False)},
            stops_later=way.visit.stops_later or start.outlasts_handshake or end.outlasts_handshake,
            enters_pod=end.is_traced))

    def _enter(self) -> tuple[Packets, bool]:
        """Return the request as it enters the node, and whether a process of the node sends it."""
        view, request = self._view, self._request
        destination, interface = network_ranges(request.destination), ANY
        source = network_ranges(request.source) if request.source else sender(view.rules, destination)
        if request.sender and intersect(source, subtract(view.node_addresses, view.rules.local)):
            interface = view.network.link_from_node(source)
        elif request.source and not request.sender and self._question.source.node == view.node_name:
            interface = pod_interfaces(view, network_ranges(self._question.address))
        return with_interfaces(view.rules, _packets(self._question, request, source)._replace(in_interface=interface))

    def _client_kind(self) -> str:
        request, frontend, source_node = self._request, self._question.frontend, self._question.source.node
        is_translated = (request.destination, request.port) != (frontend.address, frontend.port)
        if request.sender and (frontend.kind == POD or is_translated or (source_node and not frontend.service)):
            return OTHER_NODES
        if self._from_node:
            return NODE_ITSELF
        return PODS if source_node and request.sender is None else OUTSIDE

    def _hop(self, exchange: Exchange) -> Hop:
        """Return what the rules do on one branch, and which node gets the request next."""
        question, view, branch = self._question, self._view, exchange.request.branch
        endpoints = list(question.endpoints.values())
        endpoint = endpoint_of(view, branch.packets, endpoints)
        # If the request is stopped before an endpoint is selected, any endpoint stands for it.
        typical = endpoint or next(iter(endpoints), None)
        intent = Intent(
            view, question.frontend.service, endpoints=None if question.destination.endpoints is None else endpoints,
            client_kind=self._client_kind(), frontend_kind=question.frontend.kind, has_current_rules=True,
            endpoint_kind=view.endpoint_kind(typical, address_number(typical.ip)) if typical else REMOTE_POD)
        address = address_in(view, branch.packets.destination)
        owner, receiver = self._nodes_for(address, endpoint, typical, bool(branch.original))
        is_of_source = self._request.source == (self._start.source or question.address)
        return Hop(intent, exchange, sent=self._sent, sender=self._request.sender, source_pod=question.source.pod,
                   source_node=question.source.node if is_of_source else "",
                   destination_node=owner, next_node=self._next_node(exchange, receiver),
                   destination_pod=question.destination.pods.get(address) if endpoint else None)

    def _nodes_for(self, address: str, endpoint: Endpoint | None, typical: Endpoint | None,
                   is_translated: bool) -> tuple[str, str]:
        """Return the node that has the destination of a request, and the node that is meant to get it."""
        question, frontend = self._question, self._question.frontend
        owner = question.node_with(address)
        if not owner and question.destination.mapping and address == frontend.address:
            # No node has a floating IP. The network leads it to one that translates it.
            is_entry = not question.source.node and frontend.node == self._view.node_name
            return "", question.destination.mapping.node if is_entry else frontend.node
        if not owner and typical and (endpoint or not (frontend.service or is_translated)):
            owner = question.node_of(typical)
        return owner, owner

    def _next_node(self, exchange: Exchange, owner: str) -> str:
        if not exchange.works or exchange.request.is_local:
            return ""
        route = exchange.request.branch.route
        following = self._question.node_with(route.gateway if route else "") or owner
        return "" if following == self._view.node_name else following

    def _causes(self, hop: Hop, verdict: Cause | None, working: set[str]) -> list[Cause]:
        """Return what the checks and the judge say. ``working``: the targets that some branch reaches."""
        is_conditional = self._is_conditional(hop, working)
        if verdict and self._unread and (is_conditional or may_decide(self._view, hop, verdict)):
            return [self._unread]
        if verdict and is_conditional:
            verdict = conditional(verdict, hop.exchange.request.branch, self._view)
        elif verdict:
            verdict = self._fixes.tried(verdict, hop.exchange)
        # A check knows the reason behind what the judge sees, such as the option that closes a node port.
        causes = [*hop_causes(hop), *causes_between(self._request.side, hop)]
        if self._unread:
            # One line asks for all input.
            causes = [cause for cause in causes if cause.code != NOT_DIAGNOSED]
        if last_cause := verdict or self._unread or _doubt(hop):
            causes.append(last_cause)
        return causes

    def _is_conditional(self, hop: Hop, working: set[str]) -> bool:
        # That other endpoints are reached does not make the failure of this one uncertain.
        can_work = _target(hop) in working or (bool(working) and _target(hop) not in self._question.endpoints)
        return can_work and bool(hop.exchange.request.branch.assumptions or self._has_open_fields)

    def _leave(self, hop: Hop, causes: Sequence[Cause]) -> Way:
        """Return how request and reply leave the node, or why they do not."""
        stopping = [cause for cause in causes if cause.outcome != Status.WORKS]
        departure, reply, bgp_peer = None, None, ""
        if hop.next_node:
            departure = departure_of(hop.view, hop.next_node, hop.exchange.request.branch)
        if departure and relies_on_announcement(hop):
            departure = departure._replace(trusts_gateway=True)
        if hop.sender and hop.exchange.works and hop.exchange.later:
            reply = departure_of(hop.view, hop.sender.node, hop.exchange.later[0].branch)
        if any(cause.code == NO_PEER_ROUTE for cause in stopping):
            routes = hop.peer_routes()
            bgp_peer = next((to_peer.peer for to_peer, _in_reply in routes if to_peer.awaits_bgp), "")
        return Way(_visit(hop, self._has_open_fields), cause=_worst(causes), bgp_peer=bgp_peer,
                   remarks=[cause for cause in causes if cause.outcome == Status.WORKS],
                   next_node=hop.next_node, leaving=_leaving(hop), departure=departure, reply=reply)


def _doubt(hop: Hop) -> Cause | None:
    """Return why a hop is open. It is shown only if each step returns True, whatever the judge has overlooked."""
    for step in (_leaves_source, _passes_rules, _reaches_destination, _has_next_hops):
        evidence = step(hop)
        if evidence is not True:
            return evidence or open_cause("nothing shows that request and reply pass the node")
    return None


def _leaves_source(hop: Hop) -> Cause | bool:
    return _is_attached(hop.view, hop.source_node, hop.sent.source)


def _passes_rules(hop: Hop) -> Cause | bool:
    return hop.exchange.works


def _reaches_destination(hop: Hop) -> Cause | bool:
    """Check the link to a pod of this node, or that a request which passes the last known node is not for a pod."""
    view, destination = hop.view, hop.exchange.request.branch.packets.destination
    if not _leaves_cluster(hop):
        return _is_attached(view, hop.destination_node, destination)
    address = address_in(view, destination)
    if hop.destination_pod:
        return open_cause(f"requests go on to {_target(hop)}, a pod on no known node",
                          "Add the Pod to the input, or nodeName to its EndpointSlice")
    is_for_pods = address and intersect(destination, view.pod_networks) and not view.network.uplink_with(
        hop.exchange.request.branch)
    if is_for_pods and not is_in_disabled_pool(address, view.objects):
        return open_cause(f"requests go on to {_target(hop)}, which is in a range for pods, but no known pod has it",
                          "If a pod has this address, add it to the input. A host outside the cluster needs a route "
                          "back to the pods")
    return True


def _is_attached(view: NodeView, node: str, address: Ranges) -> Cause | bool:
    """Check that rules and routes decide about an address, if a pod of this node has it."""
    if node != view.node_name or intersect(address, view.hosts):
        return True
    return hidden_dataplane(view.network) or unattached_pod(view.network, address) or True


def _has_next_hops(hop: Hop) -> Cause | bool:
    """Check the next hops of the request on the last node, and those of the reply on the client's node."""
    ends = [] if hop.next_node else [hop.exchange.request]
    # For a client outside, the trace only assumes on which link it is.
    if hop.source_node == hop.view.node_name:
        ends += hop.exchange.later[:1]
    entries = []
    for end in ends:
        destination = only(end.branch.packets.destination)
        if end.branch.route and destination is not None:
            entries += entries_for(hop.view.network, end.branch.route, destination)
    network = hop.view.network
    ports = {**{link: [link] for link in network.routed_pods}, **network.bridges}
    return silent_neighbour(entries, [link for link, names in ports.items()
                                      if not any(network.links[name].is_down for name in names)]) or True


def _leaves_cluster(hop: Hop) -> bool:
    """Return whether a request goes on to a host that is on no known node."""
    if hop.next_node or hop.destination_node or hop.exchange.request.is_local:
        return False
    route = hop.exchange.request.branch.route
    return not (route and hop.view.network.leads_into_pair(route))


def _has_open_fields(exchanges: Sequence[Exchange]) -> bool:
    """Return whether the ways differ by a field that the packet leaves open. Their shares then exceed 100 %."""
    branches = (exchange.request.branch for exchange in exchanges)
    return sum(branch.share for branch in branches if not any(value for _text, value in branch.assumptions)) > 1.001


def _target(hop: Hop) -> str:
    packets = hop.exchange.request.branch.packets
    return join_port(address_in(hop.view, packets.destination), packets.destination_port[0])


def _leaving(hop: Hop) -> Request:
    packets = hop.exchange.request.branch.packets
    return Request(address_in(hop.view, packets.source), address_in(hop.view, packets.destination),
                   port=packets.destination_port[0], sender=hop.as_sender, side=side_of(hop, of_reply=False))


def _visit(hop: Hop, has_open_fields: bool) -> Visit:
    branch, packets = hop.exchange.request.branch, hop.exchange.request.branch.packets
    assumptions: list[tuple[str, bool | None]] = [(condition.text, value) for condition, value in branch.assumptions]
    if has_open_fields:
        assumptions.append((_OPEN_FIELDS, None))
    return Visit(
        hop.view.node_name, target=_target(hop), is_translated=bool(branch.original), share=branch.share,
        new_source=(address_in(hop.view, packets.source) or "of the node") if branch.new_source else "",
        in_interface=only_interface(packets.in_interface) or "", gateway=branch.route.gateway if branch.route else "",
        out_interface=only_interface(packets.out_interface) or "", assumptions=assumptions,
        steps=[step for step in branch.all_steps() if not step.mismatch],
        reply_steps=[step for end in hop.exchange.later[:1] for step in end.branch.all_steps()],
        coverage=coverage_of(hop, _leaves_cluster(hop)),
        is_local=not subtract(packets.destination, hop.view.rules.local),
        stops_later=len(hop.exchange.later) > 1 and hop.exchange.last.verdict in (DROP, REJECT))
