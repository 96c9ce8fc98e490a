# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the connections of expectations through the rules of all programs on a node, before and after a run."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ..felix.names import TABLE as CALICO_TABLE
from ..kube_proxy.all_rules import read_all_rules
from ..netfilter.kernel.routes import Link, Route
from ..netfilter.model import IPV4
from ..netfilter.nftables.model import NFT_FAMILIES
from ..node_state.parts.network import NETWORK, Network
from ..node_state.state import NodeState
from ..trace.compare.surroundings import PodPlace, Surroundings
from ..trace.evaluate.connection import Exchange, connect, place_of, sender, with_interfaces
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import NEW, Branch, Packets
from ..trace.model.ranges import intersect, single
from ..trace.model.routing import MAIN_TABLE, UNICAST, Routing
from ..trace.model.rules import ACCEPT, DNAT, SNAT, UNKNOWN
from ..trace.model.values import CLIENT_PORTS, network_ranges, protocol_number
from .connections import ExpectedConnection
from .expectation import NODES, OUTSIDE, Expectation, as_address
from .results import Grade

#: The link of a pod that the node does not have yet. Felix knows no such link, and drops its packets in these chains.
_ASSUMED_LINK, _DISPATCH_CHAINS = "caliassumed", "-wl-dispatch"


class Graded(NamedTuple):
    """What some rules do with a connection."""

    grade: Grade
    reason: str = ""
    #: The addresses to which they translate its destination.
    translations: frozenset[str] = frozenset()


class FamilyTracer:
    """The rules of one family. Methods raise ``NetfilterError``."""

    def __init__(self, node: NodeState, sides: Sequence[RuleSet], sysctls: Sequence[str], pods: Sequence[str]) -> None:
        """``sides``: the tables that modules write, before and after the run. ``pods``: the local clients."""
        family, network = sides[0].family, node.read(NETWORK)
        rules, self._gaps = read_all_rules(node, family)
        self.surroundings = Surroundings.of(network, family)
        self._assumed_pods: list[str] = []
        if routing := rules.routing:
            self._assumed_pods = [pod for pod in pods if not _is_on_link(routing.route_to(network_ranges(pod)))]
            rules.routing = Routing(_after_preparation(network, family, sysctls, self._assumed_pods), family)
        planned = {*sides[1].tables, f"{NFT_FAMILIES[family]} {CALICO_TABLE}"}
        foreign = {name: table for name, table in rules.tables.items() if name not in planned}
        self.before = self.after = rules.with_tables({**foreign, **sides[0].tables}, sides[0].find_set)
        if sides[1] is not sides[0]:
            self.after = rules.with_tables({**foreign, **sides[1].tables}, sides[1].find_set)

    def grade(self, rules: RuleSet, expectation: Expectation, connection: ExpectedConnection) -> Graded:
        """Return how far a connection is from its expectation. ``rules``: ``before`` or ``after``."""
        source, destination = network_ranges(connection.source), network_ranges(connection.address)
        if connection.client == NODES and not as_address(expectation.source):
            source = sender(rules, destination)
        packets, from_node = with_interfaces(rules, Packets(
            source, destination, single(protocol_number(connection.protocol)), CLIENT_PORTS, single(connection.port),
            state=NEW))
        exchanges = connect(rules, Branch(packets), from_node)
        ways = [self._grade_way(rules, expectation, connection, exchange) for exchange in exchanges]
        graded = _of_all_ways(exchanges, ways)
        if graded.grade == Grade.MET and self._gaps:
            graded = Graded(Grade.UNKNOWN, self._gaps[0])
        return graded._replace(translations=frozenset(
            _receiver(rules, exchange) for exchange in exchanges if exchange.request.branch.original))

    def _grade_way(self, rules: RuleSet, expectation: Expectation, connection: ExpectedConnection,
                   exchange: Exchange) -> Graded:
        delivery, receiver = self._delivery(rules, connection, exchange), _receiver(rules, exchange)
        if not expectation.works:
            opposite = {Grade.FAILED: Graded(Grade.MET),
                        Grade.MET: Graded(Grade.FAILED, f"it gets through{_because(exchange, DNAT)}")}
            return opposite.get(delivery.grade, delivery)
        if delivery.grade == Grade.FAILED or exchange.request.verdict != ACCEPT:
            return delivery
        if connection.receivers and receiver not in connection.receivers:
            return Graded(Grade.DIFFERENT, f"it reaches {receiver}{_because(exchange, DNAT)}")
        is_masqueraded = bool(exchange.request.branch.new_source)
        # A pod that reaches itself is always masqueraded.
        if expectation.masqueraded in (None, is_masqueraded) or receiver == connection.source:
            return delivery
        return Graded(Grade.DIFFERENT, f"it is masqueraded{_because(exchange, SNAT)}" if is_masqueraded
                      else "no rule masquerades it")

    def _delivery(self, rules: RuleSet, connection: ExpectedConnection, exchange: Exchange) -> Graded:
        """Return ``MET`` if one way of a connection works, whatever is expected."""
        branch = exchange.request.branch
        if not exchange.works:
            return self._stop(connection, exchange)
        if connection.needs_translation and not branch.original:
            return Graded(Grade.FAILED, "no rule leads it to a pod")
        reaches_itself = _receiver(rules, exchange) == connection.source
        if branch.new_source and not reaches_itself and not intersect(branch.packets.source, rules.local):
            return Graded(Grade.FAILED, f"replies go to {branch.new_source}, which the node does not have")
        keeps_client = connection.client == OUTSIDE and branch.original and not branch.new_source
        place = self.surroundings.place_of(branch.packets.destination)
        if keeps_client and not exchange.request.is_local and place in (PodPlace.REMOTE, PodPlace.ABSENT):
            return Graded(Grade.FAILED, f"it goes to {_receiver(rules, exchange)}, which is no pod of this node"
                                        f"{_because(exchange, DNAT)}")
        return Graded(Grade.MET)

    def _stop(self, connection: ExpectedConnection, exchange: Exchange) -> Graded:
        step = exchange.deciding_step
        if exchange.last.verdict == UNKNOWN:
            return Graded(Grade.UNKNOWN, f"{place_of(step)} is not evaluated" if step.table else step.rule)
        if connection.source in self._assumed_pods and _DISPATCH_CHAINS in step.chain:
            return Graded(Grade.UNKNOWN, "the node has no such pod, so Felix has no rules for it")
        packet = "a later packet" if exchange.later else "it"
        return Graded(Grade.FAILED, f"{packet} {'ends at' if step.table else 'is dropped:'} {place_of(step)}")


def _of_all_ways(exchanges: Sequence[Exchange], ways: Sequence[Graded]) -> Graded:
    """Return the worst grade. It is unknown if it rests on a condition that cannot be evaluated."""
    worst, best = max(ways), min(ways)
    if best.grade == worst.grade or worst.grade == Grade.UNKNOWN:
        return worst
    conditions = [[assumption.text for assumption, _matches in exchange.request.branch.assumptions]
                  for exchange, way in zip(exchanges, ways) if way.grade > Grade.UNKNOWN]
    if all(conditions) and best.grade <= Grade.UNKNOWN:
        return Graded(Grade.UNKNOWN, f"depending on `{conditions[0][0]}`, {worst.reason}")
    return Graded(min(worst.grade, Grade.PARTLY_FAILED), f"sometimes {worst.reason}")


def _receiver(rules: RuleSet, exchange: Exchange) -> str:
    return rules.address_text(exchange.request.branch.packets.destination[0])


def _because(exchange: Exchange, effect: str) -> str:
    step = exchange.last_step(effect)
    return f", by {place_of(step)}" if step else ""


def _is_on_link(route: Route) -> bool:
    return route.type == UNICAST and not route.gateway and not route.network.endswith("/0")


def _after_preparation(network: Network, family: str, sysctls: Sequence[str], pods: Sequence[str]) -> Network:
    """Return a network with the sysctls that a run switches on, and with a link for pods that have no route yet."""
    values = {**network.sysctls, **dict.fromkeys(sysctls, "1")}
    forwarding = "net.ipv4.conf.all.forwarding"
    of_new_link = {**dict.fromkeys(network.links["lo"].sysctls, 0), "forwarding": int(values[forwarding] != "0")}
    links = {**network.links, _ASSUMED_LINK: Link("veth", [], of_new_link, up=True, carrier=True)}
    if values[forwarding] != network.sysctls[forwarding]:
        links = {name: link._replace(sysctls={**link.sysctls, "forwarding": 1}) for name, link in links.items()}
    routes = [Route(MAIN_TABLE, f"{pod}/{32 if family == IPV4 else 128}", UNICAST, 0, (_ASSUMED_LINK,)) for pod in pods]
    return network._replace(links=links, sysctls=values, routes={family: [*routes, *network.routes[family]]})
