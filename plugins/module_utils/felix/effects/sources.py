# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the connections of egress entries, and those of floating IPs with ``outgoing``.

The order of the entries alone decides which of them gets a connection. So a trace only has to show whether connections
come to their chain. One rule stands in for all entries there, and the pods on a link share one trace.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ...netfilter.nftables.egress_rules import KEEP, rule_in
from ...netfilter.nftables.model import NFT_FAMILIES
from ...netfilter.nftables.own_table import EGRESS, TABLE, announced_in, rules_of
from ...trace.compare.chosen_sources import CHOOSING_CHAINS, ChosenSource, Connections, SourceChoices, own_table_in
from ...trace.model.ranges import RangesIndex, intersect, union
from ...trace.model.rules import ACCEPT
from ...trace.model.values import network_ranges
from .intended import MOST_POD_LINKS, Aim, ClientKind, IntendedConnection
from .outcomes import GradedWay, WayGrade, grade, graded_ways
from .records import EffectKind
from .traced_node import TracedNode, with_choosing_rules


class TracedChoice(NamedTuple):
    """An entry that has pods on the node."""

    choice: ChosenSource
    #: Why it is without effect, if that needs no trace.
    obstacle: str
    ways: list[GradedWay]


def kind_of(choice: ChosenSource) -> EffectKind:
    """Return the kind of the entry to which a rule belongs."""
    return EffectKind.EGRESS if choice.chain == EGRESS else EffectKind.FLOATING_IP


def traced_choices(traced: TracedNode, choices: SourceChoices) -> Iterator[TracedChoice]:
    """Yield the entries that have connections on the node. Raises ``NetfilterError``."""
    pods = union(traced.links.to_pods.values())
    present = {position: own for position, choice in enumerate(choices.all)
               if (own := choice.connections._replace(sources=intersect(choice.connections.sources, pods))).sources}
    parts = {position: choices.decided_by(position, own) for position, own in present.items()}
    ways: dict[int, list[GradedWay]] = {position: [] for position in parts}
    for chain in CHOOSING_CHAINS:
        of_chain = [(position, part) for position in parts if choices.all[position].chain == chain
                    for part in parts[position]]
        for position, way in _ways(traced, choices, chain, of_chain) if of_chain else ():
            ways[position].append(way)
    announced = set(announced_in(own_table_in(traced.with_choices)))
    for position, own in present.items():
        choice = choices.all[position]
        obstacle = _without_address(choice, traced, announced) if parts[position] else _hidden(choices, position, own)
        if parts[position] or obstacle:
            yield TracedChoice(choice, obstacle, ways[position])


def _without_address(choice: ChosenSource, traced: TracedNode, announced: Collection[str]) -> str:
    if choice.chain != EGRESS or choice.address == KEEP:
        return ""
    if choice.address in announced:
        return ""
    has_address = choice.address and intersect(network_ranges(choice.address), traced.links.local)
    return "" if has_address else "the node does not have its address"


def _hidden(choices: SourceChoices, position: int, connections: Connections) -> str:
    """Return why an entry gets no connections. A narrower entry hides it only until another pod starts."""
    if not connections.destinations:
        return "all its destinations count as inside the cluster"
    choice = choices.all[position]
    wider = [other for other in choices.earlier(position, connections) if _has_all_pods(other, choice)]
    if connections.without(other.connections for other in wider):
        return ""
    winner = next((other for other in wider if other.address != choice.address), None)
    if winner is None:
        return ""
    title = "the egress entry" if winner.chain == EGRESS else "the key outgoing of the floating IP"
    return f"{title} {winner.entry} comes first, and takes its connections"


def _has_all_pods(earlier: ChosenSource, later: ChosenSource) -> bool:
    if earlier.source_name == later.source_name or (_is_network(earlier) and not _is_network(later)):
        return True
    if _is_network(later):
        return _is_network(earlier)
    return not later.source_name.endswith("*")


def _is_network(choice: ChosenSource) -> bool:
    return not {".", ":"}.isdisjoint(choice.source_name.partition("/")[0])


def _ways(traced: TracedNode, choices: SourceChoices, chain: str,
          parts: Sequence[tuple[int, Connections]]) -> Iterator[tuple[int, GradedWay]]:
    """Yield the ways of the connections about which the rules of a chain decide, each with the position of its rule."""
    ip, table = NFT_FAMILIES[traced.rules.family], own_table_in(traced.with_choices)
    texts = [*(text for text in rules_of(table, chain) if not rule_in(text)), f"snat to {ip} saddr"]
    rules = with_choosing_rules(traced.with_choices, {chain: texts})
    index, link_counts = RangesIndex(part.sources for _position, part in parts), Counter[int]()
    hosts = union(traced.links.to_hosts.values())
    for link, behind in traced.links.to_pods.items():
        numbers = [number for number in index.overlapping(behind) if link_counts[number] < MOST_POD_LINKS]
        link_counts.update(numbers)
        sources, destinations = (union(parts[number][1][end] for number in numbers) for end in (0, 1))
        joint = IntendedConnection(EffectKind.EGRESS, "", Aim.KEEPS_SOURCE, ClientKind.PODS, link,
                                   intersect(sources, behind), intersect(destinations, hosts))
        for way in graded_ways(traced, rules, joint) if joint.destinations else ():
            sent, ending = Connections(way.packets.source, way.packets.destination), _grade_in_chain(way, chain)
            for position, part in (parts[number] for number in numbers):
                if shared := part.shared_with(sent):
                    yield position, _own_way(traced, way, ending, choices.all[position], shared)


def _grade_in_chain(way: GradedWay, chain: str) -> WayGrade | None:
    """Return the grade of a way for all entries; None if the packets leave the node without having met the chain."""
    if way.grade in (WayGrade.UNKNOWN, WayGrade.ASIDE):
        return way.grade
    effects = [step.effect for step in way.branch.all_steps()
               if (step.table, step.chain) == (TABLE, chain) and step.position]
    if not effects:
        return None
    return WayGrade.HIT if effects[-1] == ACCEPT else WayGrade.ASIDE


def _own_way(traced: TracedNode, way: GradedWay, ending: WayGrade | None, choice: ChosenSource,
             part: Connections) -> GradedWay:
    is_kept = choice.address in (KEEP, "")
    connection = way.connection._replace(
        kind=kind_of(choice), entry=choice.entry, aim=Aim.KEEPS_SOURCE if is_kept else Aim.GETS_SOURCE,
        sources=part.sources, destinations=part.destinations, target=() if is_kept else network_ranges(choice.address))
    return GradedWay(connection, way.packets._replace(source=part.sources, destination=part.destinations),
                     ending or grade(traced, connection, way.exchange), way.exchange)
