# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells what this node does with a connection, so that a failure that somebody has intended raises no alarm."""

from __future__ import annotations

from collections.abc import Sequence
from threading import Lock

from ..diagnosis.all_rules import read_all_rules
from ..diagnosis.cause import FAILS
from ..diagnosis.judge import judge
from ..diagnosis.networks.all_cnis import hidden_policies
from ..diagnosis.policies.denial import NETWORK_POLICY
from ..netfilter.errors import NetfilterError
from ..node_state.state import NodeState
from ..trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import NEW, Branch, Packets
from ..trace.model.ranges import only, single
from ..trace.model.values import CLIENT_PORTS, address_number, network_ranges, protocol_number
from .model import DENIED, DIVERTED, ECHO, OPEN, PASSES, STOPPED, TCP, UDP, Connection, Prediction, family_in


class Predictor:
    """Traces connections through a node. It reads the rules when they are first needed. Threads can share it."""

    def __init__(self, node: NodeState) -> None:
        self._node, self._lock = node, Lock()
        self._rules: dict[str, tuple[RuleSet, list[str]]] = {}

    def predict(self, connection: Connection, may_translate: bool = False) -> Prediction:
        """Return what happens to request and reply. ``may_translate``: the destination can be a Service."""
        family = family_in(connection.address)
        with self._lock:
            try:
                if family not in self._rules:
                    rules, notes = read_all_rules(self._node, family)
                    self._rules[family] = rules, [*notes, *self._hidden_policies()]
                rules, unknown = self._rules[family]
                packets, from_node = with_interfaces(rules, _first_packets(connection, rules))
                exchanges = connect(rules, Branch(packets), from_node)
                return _prediction(connection, exchanges, rules, unknown, may_translate)
            except NetfilterError as error:
                return Prediction(connection, OPEN, f"the rules could not be evaluated: {error}", connection.source)

    def _hidden_policies(self) -> list[str]:
        return [f"the network policies of {program} are not evaluated" for program in hidden_policies(self._node)]


def _first_packets(connection: Connection, rules: RuleSet) -> Packets:
    destination = network_ranges(connection.address)
    ends = network_ranges(connection.source) if connection.source else sender(rules, destination), destination
    if connection.protocol == ECHO:
        protocol, request = ("icmpv6", 128) if ":" in connection.address else ("icmp", 8)
        return Packets(*ends, single(protocol_number(protocol)), icmp_type=single(256 * request), state=NEW)
    return Packets(*ends, single(protocol_number(TCP if connection.protocol == TCP else UDP)), CLIENT_PORTS,
                   single(connection.port), state=NEW)


def _prediction(connection: Connection, exchanges: Sequence[Exchange], rules: RuleSet,
                unknown: Sequence[str], may_translate: bool) -> Prediction:
    causes = [cause for cause in map(judge, exchanges) if cause]
    leaving = [exchange.request.branch.packets for exchange in exchanges]
    if causes and len(causes) == len(exchanges) and all(cause.outcome == FAILS for cause in causes):
        policy = next((cause for cause in causes if cause.code == NETWORK_POLICY), None)
        return Prediction(connection, DENIED if policy else STOPPED, (policy or causes[0]).evidence, connection.source)
    doubts = [*(f"some {cause.evidence}" if cause.outcome == FAILS else cause.evidence for cause in causes), *unknown]
    # A pod of the DNS can reach itself through the Service, with another source.
    own = _first_packets(connection, rules).source
    sources = {packets.source for packets in leaving if packets.destination != own}
    source = only(sources.pop()) if len(sources) == 1 else None
    if source is None:
        doubts.append("the source address after the node's NAT is not known")
    if connection.protocol == TCP and not may_translate and any(
            packets.destination != single(address_number(connection.address)) for packets in leaving):
        # Whatever answers, it is not the endpoint.
        return Prediction(connection, DIVERTED, "a rule diverts the requests to another address", connection.source)
    return Prediction(connection, OPEN if doubts else PASSES, doubts[0] if doubts else "",
                      connection.source if source is None else rules.address_text(source),
                      any(cause.outcome == FAILS for cause in causes))
