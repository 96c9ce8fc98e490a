# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces a lost packet again: in the node or pod, on the link and with the addresses with which it was seen."""

from __future__ import annotations

import socket
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, suppress
from copy import copy

from ..diagnosis.cause import Status
from ..diagnosis.checks.pod_routes import POD_ROUTE, ROUTING_RULE
from ..diagnosis.fix_trial import FixTrial
from ..diagnosis.judge import judge
from ..diagnosis.pod_network.next_hops import wrong_mac
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.routes import MAIN_TABLE, PAIRS, Route
from ..netfilter.kernel.rtnetlink import read_network
from ..node_state.from_capture import CapturedState
from ..node_state.inside_pods import capture_pod
from ..node_state.parts.neighbours import FDB, NEIGHBOURS
from ..node_state.parts.network import NETWORK, Network
from ..sender.attempts import TCP, UDP, Connection, family_in
from ..sender.pods import find_pods
from ..trace.evaluate.connection import Exchange, connect, with_interfaces
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import INVALID, Branch, Packets
from ..trace.model.ranges import single
from ..trace.model.routing import Routing, describe_route
from ..trace.model.values import network_ranges
from .model import REQUEST, Expectation, LossCause, LostPacket, Prediction
from .prediction import Predictor, first_packets


def retrace(packets: Sequence[LostPacket], of_node: Predictor, uids: Mapping[str, str]) -> list[Prediction]:
    """Return what the place of each loss should do with the connection, with the cause if its state has one."""
    predictors, processes = {"": of_node}, {}
    with suppress(NetfilterError, OSError), ExitStack() as cleanup:
        for pod in find_pods([lost.last.pod for lost in packets if lost.last.pod], cleanup, uids):
            predictors[pod.address], processes[pod.address] = Predictor(CapturedState(pod.run(capture_pod))), pod.pid
    predictions = []
    for lost in packets:
        connection = Connection(lost.first.source, lost.first.destination, lost.first.destination_port, lost.protocol)
        prediction = Prediction(connection, Expectation.OPEN, "the state could not be evaluated")
        if predictor := predictors.get(lost.first.pod):
            with suppress(NetfilterError, OSError):
                prediction = _Retrace(lost, connection, predictor, processes.get(lost.first.pod)).prediction(uids)
                if lost.is_misaddressed and (sender := predictors.get(lost.last.pod)):
                    prediction = prediction._replace(cause=_wrong_entry(lost, sender) or prediction.cause)
        predictions.append(prediction)
    return predictions


class _Retrace:
    """One lost packet at its place. All methods raise ``NetfilterError`` and ``OSError``."""

    def __init__(self, lost: LostPacket, connection: Connection, predictor: Predictor, pod_process: str | None) -> None:
        self._lost, self._connection, self._predictor, self._pod_process = lost, connection, predictor, pod_process
        self._network = predictor.node.read(NETWORK)
        self._rules = predictor.rules_of(family_in(connection.address))[0]
        self._link = _with_addresses(self._network, lost.first.link)
        #: How many packets of the connection have passed this place before the lost one.
        self._passed = int(lost.first.kind != lost.last.kind)

    def prediction(self, uids: Mapping[str, str]) -> Prediction:
        """Return the result for :func:`retrace`."""
        rules, exchanges = self._rules, self._exchanges(self._rules)
        if any(link.master and link.kind in PAIRS for link in self._network.links.values()):
            rules = self._with_ports_of_pods(exchanges, uids)
            exchanges = self._exchanges(rules)
        return self._predictor.predict(self._connection, True, self._link)._replace(
            cause=self._cause(rules, exchanges), next_links=self._next_links(rules, exchanges))

    def _cause(self, rules: RuleSet, exchanges: Sequence[Exchange]) -> LossCause | None:
        last = self._lost.last
        if last.outer_source and not last.is_outgoing:
            return self._drop_of_tunnel()
        fixes = FixTrial(self._predictor.node, rules, self._exchanges, self._pod_process)
        # No rule of a host has dropped a packet that has left it.
        return (None if last.exit else _drop(exchanges, self._passed, fixes)) or self._wrong_turn(exchanges)

    def _next_links(self, rules: RuleSet, exchanges: Sequence[Exchange]) -> tuple[str, ...]:
        """Return the link of the packet's route, and those below it unless there is a choice."""
        routes = {_route_of(exchange, self._passed) for exchange in exchanges}
        names = {name for route in routes for name in (route.interfaces if route else [""])}
        if len(names) != 1 or not rules.routing:
            return ()
        link = names.pop()
        is_tunnel = link in self._network.links and self._network.links[link].kind == "vxlan"
        below = self._outer_links(link) if is_tunnel else rules.routing.stack.below(link)
        return (link, *below) if len(below) == 1 else (link,)

    def _outer_links(self, tunnel: str) -> list[str]:
        """Return the links to the peers of a VXLAN. Its own ``dev`` does not bind the entries of the FDB."""
        entries = [entry for entry in self._predictor.node.read(FDB) if entry.interface == tunnel and entry.destination]
        routing = self._predictor.rules_of(family_in(entries[0].destination))[0].routing if entries else None
        if not routing or routing.has_selectors:
            return []
        names = {entry.via for entry in entries if entry.via}
        names.update(name for entry in entries if not entry.via
                     for name in routing.route_to(network_ranges(entry.destination)).interfaces)
        return sorted(names)

    def _with_ports_of_pods(self, exchanges: Sequence[Exchange], uids: Mapping[str, str]) -> RuleSet:
        """Return the rules with only those pods on a bridge that are ends of the connection. Routes name no port."""
        ends = {self._rules.address_text(exchange.request.branch.packets.destination[0]) for exchange in exchanges}
        with ExitStack() as cleanup:
            pods = find_pods(sorted({self._connection.source, *ends} - {""}), cleanup, uids)
            indexes = {link.peer_index for pod in pods for link in pod.run(read_network)["links"].values()}
        seen, rules = (self._lost.first.link, self._lost.last.link), copy(self._rules)
        bridges = {link.master for link in self._network.links.values() if link.master and link.ifindex in indexes}
        links = {name: link for name, link in self._network.links.items()
                 if link.master not in bridges or link.kind not in PAIRS or link.ifindex in indexes or name in seen}
        rules.routing = rules.routing and Routing(self._network._replace(links=links), rules.family)
        return rules

    def _exchanges(self, rules: RuleSet) -> list[Exchange]:
        """Return the ways of the connection that the sightings do not refute."""
        first, target = self._lost.first, self._lost.target
        packets = first_packets(self._connection, rules, self._link)
        if first.source_port:
            packets = packets._replace(source_port=single(first.source_port))
        if first.kind != REQUEST and self._lost.protocol == TCP:
            # The request has taken another way, so conntrack does not know the reply.
            packets = packets._replace(state=INVALID)
        return [exchange for exchange in _trace(rules, packets)
                if (exchange.works or len(exchange.later) >= self._passed)
                and (not target or exchange.request.branch.packets.destination == network_ranges(target))]

    def _drop_of_tunnel(self) -> LossCause | None:
        last = self._lost.last
        rules = self._predictor.rules_of(family_in(last.outer_source))[0]
        packets = first_packets(Connection(last.outer_source, last.outer_destination, last.outer_port, UDP), rules,
                                _with_addresses(self._network, last.link))
        if not last.outer_port:
            protocol = socket.IPPROTO_IPV6 if ":" in last.source else socket.IPPROTO_IPIP
            packets = packets._replace(protocol=single(protocol))

        def trace(with_rules: RuleSet) -> list[Exchange]:
            # The other end of a tunnel sends no reply to an outer packet.
            return [Exchange(exchange.request) for exchange in _trace(with_rules, packets)]

        # Without a port, no rule of the trial fits.
        cause = _drop(trace(rules), 0, FixTrial(self._predictor.node, rules, trace) if last.outer_port else None)
        return cause._replace(text=f"as packets of the tunnel, {cause.text}") if cause else None

    def _wrong_turn(self, exchanges: Sequence[Exchange]) -> LossCause | None:
        """Return the route by which a packet has left, if that is not the way to its destination."""
        last, routing = self._lost.last, self._rules.routing
        if not (routing and last.is_outgoing) or last.outer_source:
            return None
        for exchange in exchanges:
            route = _route_of(exchange, self._passed)
            if route and any(last.link in (name, *routing.stack.below(name)) for name in route.interfaces):
                return self._judge_route(routing, route)
        return None

    def _judge_route(self, routing: Routing, route: Route) -> LossCause | None:
        last, is_stray = self._lost.last, self._lost.is_stray
        text = f"packets for {last.destination} take {describe_route(route)}"
        if route.table != MAIN_TABLE:
            priorities = [str(rule["priority"]) for rule in self._network.rules[self._rules.family]
                          if rule["table"] == route.table]
            return LossCause(ROUTING_RULE.name, f"{text}, because of the routing rule {' or '.join(priorities[:3])}",
                             "Add an earlier routing rule (ip rule) that looks up this destination in the main table",
                             is_certain=is_stray and routing.hides_main_route(route, network_ranges(last.destination)))
        if not is_stray:
            return None
        if last.pod:
            return LossCause(POD_ROUTE.name, f"{text}, past the node", "Give the pod routes to the networks of pods "
                             "and Services on its first interface")
        return LossCause(POD_ROUTE.name, f"packets for pods take {describe_route(route)}, and do not reach their node",
                         "Check why the CNI or its routing daemon has added no route to these pods. If this route is "
                         "meant for them, check the routes and filters of its next hop",
                         is_certain=route.network.endswith("/0"))


def _with_addresses(network: Network, name: str) -> str:
    """Return the link on which IP gets the packets of a port; empty if a VLAN above it may get them."""
    links = network.links
    while name in links and links[name].master in links and links[links[name].master].kind != "vrf":
        name = links[name].master
    if name not in links or name == "lo":
        return ""
    has_address = any(not address.startswith("fe80:") for address in links[name].addresses)
    return name if has_address or all(link.lower != name for link in links.values()) else ""


def _wrong_entry(lost: LostPacket, sender: Predictor) -> LossCause | None:
    """Return the neighbour entry by which a node or pod has sent a frame that the next host has not accepted."""
    last = lost.last
    link = _with_addresses(sender.node.read(NETWORK), last.link)
    for entry in sender.node.read(NEIGHBOURS):
        if (entry.address, entry.interface) == (last.next_hop, link) and entry.mac:
            cause = wrong_mac(entry)
            place = f"in the pod {last.pod}, " if last.pod != lost.first.pod else ""
            return LossCause(cause.code.name, place + cause.text, cause.fix)
    return None


def _trace(rules: RuleSet, packets: Packets) -> list[Exchange]:
    packets, from_node = with_interfaces(rules, packets)
    return connect(rules, Branch(packets), from_node)


def _route_of(exchange: Exchange, passed: int) -> Route | None:
    return (exchange.request, *exchange.later)[:_position(exchange, passed) + 1][-1].branch.route


def _position(exchange: Exchange, passed: int) -> int:
    """Return which packet of a connection is missing. If the request is accepted here, it is the reply."""
    return 1 if exchange.later and exchange.request.is_local else passed


def _drop(exchanges: Sequence[Exchange], passed: int, fixes: FixTrial | None) -> LossCause | None:
    """Return the rule, route or sysctl that stops the packet after ``passed`` others."""
    causes = [(cause, exchange) for exchange in exchanges
              if len(exchange.later) == _position(exchange, passed) and (cause := judge(exchange))]
    if not causes:
        return None
    cause, failing = min(causes, key=lambda pair: pair[0].outcome != Status.FAILS)
    alike = [other for other, _way in causes if other.outcome == Status.FAILS and other.evidence == cause.evidence]
    is_certain = len(alike) == len(exchanges)
    if fixes and is_certain:
        cause = fixes.tried(cause, failing)
    return LossCause(cause.code.name, cause.evidence, cause.fix or cause.code.fix, is_certain, in_reply=cause.in_reply,
                     commands=cause.commands)
