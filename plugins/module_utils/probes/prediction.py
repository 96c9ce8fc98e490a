# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells what this node does with a connection, so that a failure that somebody has intended raises no alarm."""

from __future__ import annotations

from collections.abc import Sequence
from threading import Lock

from ..diagnosis.cause import Cause, Status
from ..diagnosis.intent import RESTRICTED
from ..diagnosis.judge import KEPT_OUT, judge
from ..diagnosis.networks.all_cnis import hidden_policies
from ..diagnosis.policies.denial import NETWORK_POLICY
from ..netfilter.errors import NetfilterError
from ..node_state.state import NodeState
from ..reconcile.all_rules import read_all_rules
from ..sender.attempts import ECHO, TCP, UDP, Connection, family_in
from ..trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import NEW, Branch, Packets
from ..trace.model.ranges import ANY, interface_names, only, single
from ..trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from .model import Expectation, Prediction


class Predictor:
    """Traces connections through a node. It reads the rules when they are first needed. Threads can share it."""

    def __init__(self, node: NodeState) -> None:
        self.node, self._lock = node, Lock()
        self._rules: dict[str, tuple[RuleSet, list[str]]] = {}

    def predict(self, connection: Connection, may_translate: bool = False, link: str = "") -> Prediction:
        """Return what happens to request and reply.

        ``may_translate``: the destination can be a Service. ``link``: where the request was seen to arrive.
        """
        with self._lock:
            try:
                rules, unknown = self.rules_of(family_in(connection.address))
                packets, from_node = with_interfaces(rules, first_packets(connection, rules, link))
                exchanges = connect(rules, Branch(packets), from_node)
                return _prediction(connection, exchanges, rules, unknown, may_translate)
            except NetfilterError as error:
                return Prediction(connection, Expectation.OPEN, f"the rules could not be evaluated: {error}",
                                  connection.source)

    def rules_of(self, family: str) -> tuple[RuleSet, list[str]]:
        """Return the rules, and a text for each part that is not evaluated. Raises ``NetfilterError``."""
        if family not in self._rules:
            rules, notes = read_all_rules(self.node, family)
            self._rules[family] = rules, [*notes, *self._hidden_policies()]
        return self._rules[family]

    def _hidden_policies(self) -> list[str]:
        return [f"the network policies of {program} are not evaluated" for program in hidden_policies(self.node)]


def first_packets(connection: Connection, rules: RuleSet, link: str = "") -> Packets:
    """Return the requests of a connection. ``link``: the one on which they arrive, if it is known."""
    destination = network_ranges(connection.address)
    packets = Packets(network_ranges(connection.source) if connection.source else sender(rules, destination),
                      destination, in_interface=interface_names(link) if link else ANY, state=NEW)
    if connection.protocol == ECHO:
        protocol, request = ("icmpv6", 128) if ":" in connection.address else ("icmp", 8)
        return packets._replace(protocol=single(protocol_number(protocol)), icmp_type=single(256 * request))
    return packets._replace(protocol=single(protocol_number(TCP if connection.protocol == TCP else UDP)),
                            source_port=CLIENT_PORTS, destination_port=single(connection.port))


def _prediction(connection: Connection, exchanges: Sequence[Exchange], rules: RuleSet,
                unknown: Sequence[str], may_translate: bool) -> Prediction:
    causes = list(filter(None, map(judge, exchanges)))
    failures = [cause for cause in causes if cause.outcome == Status.FAILS]
    if failures and len(failures) == len(exchanges):
        return _failure(connection, failures)
    leaving = [exchange.request.branch.packets for exchange in exchanges]
    if not may_translate and _is_diverted(connection, leaving):
        # Whatever answers, it is not the endpoint.
        return Prediction(connection, Expectation.DIVERTED, "a rule diverts the requests to another address",
                          connection.source)
    doubts = [f"some {cause.evidence}" if cause.outcome == Status.FAILS else cause.evidence for cause in causes]
    doubts += unknown
    source = _seen_source(connection, leaving, rules)
    if not source:
        doubts.append("the source address after the node's NAT is not known")
    if doubts:
        return Prediction(connection, Expectation.OPEN, doubts[0], source or connection.source, bool(failures))
    return Prediction(connection, Expectation.PASSES, seen_source=source)


def _failure(connection: Connection, causes: Sequence[Cause]) -> Prediction:
    for cause in causes:
        # Calico's profiles are policies, too.
        if cause.code in (NETWORK_POLICY, RESTRICTED, KEPT_OUT):
            return Prediction(connection, Expectation.DENIED, cause.evidence, connection.source)
    return Prediction(connection, Expectation.STOPPED, causes[0].evidence, connection.source)


def _is_diverted(connection: Connection, leaving: Sequence[Packets]) -> bool:
    destination = single(address_number(connection.address))
    return connection.protocol == TCP and any(packets.destination != destination for packets in leaving)


def _seen_source(connection: Connection, leaving: Sequence[Packets], rules: RuleSet) -> str:
    """Return the source address with which the requests leave the node; empty if there are several."""
    # A pod of the DNS can reach itself through the Service, with another source.
    own = first_packets(connection, rules).source
    sources = {packets.source for packets in leaving if packets.destination != own}
    source = only(sources.pop()) if len(sources) == 1 else None
    return "" if source is None else rules.address_text(source)
