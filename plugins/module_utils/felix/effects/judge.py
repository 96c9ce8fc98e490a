# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides for each entry of a node whether it is in effect, without effect or unknown.

It traces the connections of ``intended.py`` before and after a run. A module's task, the review and the audit all read
its result. The traces leave out the chains of Services, and floating IPs that no rule tells apart share one.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import NamedTuple

from ...messages import one_line
from ...netfilter.errors import NetfilterError
from ...netfilter.nftables.ingress_rules import rules_in
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...trace.compare.chosen_sources import SourceChoices
from ...trace.compare.traffic import RulesChange
from ...trace.evaluate.connection import with_doubt
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.ranges import ANY, intersect, union
from ...trace.model.rules import SNAT
from . import reasons
from .exceptions import without_single_cases
from .filter import traced_entries
from .floating_ips import floating_ip_effects
from .intended import Aim, CalicoEntries, IntendedConnection, intended_connections
from .joint_traces import JointTraces
from .outcomes import GradedWay, WayGrade, certain_misses
from .pod_stops import is_of_assumed_pod, pod_stops
from .programs import author_of, is_of_policy
from .records import EffectKind, EffectState, EntryEffect, NodeAddresses, NodeEffects
from .replies import Replies, link_addresses
from .sources import kind_of, traced_choices
from .traced_node import TracedNode

_NO_LINKS = "the node has no route on which its packets could leave"
#: The links that show a dataplane whose programs can take packets past all rules.
EBPF_LINKS = {"cilium_host": "Cilium", "bpfin.cali": "Calico"}
_WITH_SOURCES = (EffectKind.FLOATING_IP, EffectKind.EGRESS)
_WORST_FIRST = (EffectState.WITHOUT_EFFECT, EffectState.UNKNOWN, EffectState.IN_EFFECT)


class _Side(NamedTuple):
    """The node before or after a run."""

    rules: RuleSet
    entries: CalicoEntries
    connections: Mapping[tuple[EffectKind, str], Sequence[IntendedConnection]]
    traces: JointTraces

    def ways(self, connections: Iterable[IntendedConnection]) -> list[GradedWay]:
        """Return the ways of some connections under these rules."""
        return [way for connection in connections for way in self.traces.ways(connection)]


def node_effects(node: NodeState, changes: Sequence[RulesChange], sysctls: Sequence[str] = ()) -> NodeEffects:
    """Return the effects of the entries that a node has after a run. What cannot be traced is unknown.

    ``changes``: the rules of each family before and after the run, with Calico's table in nftables. ``sysctls``: those
    that the run sets to 1.
    """
    families = [_of_family(node, change, sysctls) for change in changes]
    of_filter = [effect for change in changes for effect in _of_filter(node, change.after, sysctls)]
    addresses = NodeAddresses([used for family in families for used in family.addresses.used])
    with suppress(NetfilterError):
        # Without the links, the effects of the node's own entries are unknown.
        addresses = addresses._replace(links=link_addresses(node))
    return NodeEffects([*(effect for family in families for effect in family.entries), *of_filter],
                       [stop for family in families for stop in family.stops_before],
                       [stop for family in families for stop in family.stops_after], addresses)


def effects_of_kind(node: NodeState, rules: Iterable[RuleSet], kind: EffectKind) -> list[EntryEffect]:
    """Return the effects of one module's entries under the rules of each family, and trace nothing else."""
    if kind == EffectKind.INGRESS:
        return [effect for family in rules for effect in _of_filter(node, family, ())]
    return [effect for family in rules for effect in _of_family(node, RulesChange(family, family), (), kind).entries
            if effect.kind == kind]


def _of_family(node: NodeState, change: RulesChange, sysctls: Sequence[str],
               only_kind: EffectKind | None = None) -> NodeEffects:
    entries, choices = CalicoEntries({}, {}, {}), SourceChoices(change.after)
    try:
        entries = CalicoEntries.of(change.after)
        if not (entries.keys or choices.all):
            return NodeEffects()
        traced = TracedNode(node, change, entries, sysctls)
        before = after = _side(traced, traced.rules.after, entries)
        if traced.rules.before is not traced.rules.after:
            before = _side(traced, traced.rules.before, CalicoEntries.of(change.before), after)
        replies = Replies(node, traced, entries)
        effects = [] if only_kind in _WITH_SOURCES else list(_of_networks(traced, before, after, replies))
        if only_kind in (None, EffectKind.FLOATING_IP):
            effects += floating_ip_effects(node, traced, entries, None if before is after else before.entries)
        if choices.all and only_kind in (None, *_WITH_SOURCES):
            of_sources = _of_sources(traced, choices, after, replies, SourceChoices(change.before))
            effects = _with_sources(effects, _with_lost_sources(list(of_sources), node, change))
        stops = [] if only_kind else pod_stops(traced, after.entries, after.traces)
        gaps = [*traced.rules.gaps, *_hidden_dataplanes(node)]
        return NodeEffects([_with_gaps(effect, gaps) for effect in effects],
                           stops if before is after else pod_stops(traced, before.entries, before.traces), stops,
                           NodeAddresses([*replies.used, *replies.without_source()]))
    except NetfilterError as error:
        return _unknown(entries, choices, change.after.family, one_line(error))


def _of_filter(node: NodeState, rules: RuleSet, sysctls: Sequence[str]) -> list[EntryEffect]:
    """Return the effects of the ingress entries. No rule can undo a drop, so tables that cannot be read are no gap."""
    effects = {rule.name: EntryEffect(EffectKind.INGRESS, rule.name, rules.family, EffectState.UNKNOWN)
               for rule in rules_in(rules.filter)}
    if not (rules.filter and effects):
        return []
    try:
        traced = TracedNode(node, RulesChange(rules, rules), CalicoEntries({}, {}, {}), sysctls)
        gaps = _hidden_dataplanes(node)
        return [_with_gaps(_kept_out(effects[name], ways, traced.rules.after), gaps)
                for name, ways in traced_entries(traced, rules.filter)]
    except (NetfilterError, ValueError) as error:
        return [effect._replace(reason=one_line(error)) for effect in effects.values()]


def _kept_out(effect: EntryEffect, ways: list[GradedWay], rules: RuleSet) -> EntryEffect:
    if certain_misses(ways):
        return effect._replace(state=EffectState.WITHOUT_EFFECT, reason="connections do not come to its chain")
    if open_way := next((way for way in ways if way.grade != WayGrade.HIT), None):
        return effect._replace(reason=reasons.of_unknown(open_way))
    doubt = next(filter(None, map(partial(_doubt, rules), ways)), "")
    return effect._replace(reason=doubt) if doubt else effect._replace(state=EffectState.IN_EFFECT)


def _unknown(entries: CalicoEntries, choices: SourceChoices, family: str, reason: str) -> NodeEffects:
    keys = [*entries.keys, *((EffectKind.EGRESS, choice.entry) for choice in choices.all if choice.source_name)]
    return NodeEffects([EntryEffect(kind, entry, family, EffectState.UNKNOWN, reason) for kind, entry in keys])


def _of_sources(traced: TracedNode, choices: SourceChoices, side: _Side, replies: Replies,
                old_choices: SourceChoices) -> Iterator[EntryEffect]:
    """Yield the effects of the egress entries that have pods on the node, and those of the key ``outgoing``."""
    old = {(choice.entry, choice.address) for choice in old_choices.all}
    for choice, obstacle, ways in traced_choices(traced, choices):
        effect = EntryEffect(kind_of(choice), choice.entry, side.rules.family, EffectState.UNKNOWN)
        effect = _judged(effect, ways, traced, side)
        if obstacle:
            effect = effect._replace(state=EffectState.WITHOUT_EFFECT, reason=obstacle, is_unused=False)
        yield replies.checked(effect, ways, (choice.entry, choice.address) not in old)


def _with_lost_sources(effects: list[EntryEffect], node: NodeState, change: RulesChange) -> list[EntryEffect]:
    """Mark the entries that have chosen a source with the old rules, and are without effect with the new ones."""
    without_effect = {effect.entry for effect in effects if effect.state == EffectState.WITHOUT_EFFECT}
    if change.before is change.after or not (lost := without_effect & SourceChoices(change.before).entries):
        return effects
    old = _of_family(node, RulesChange(change.before, change.before), (), EffectKind.FLOATING_IP).entries
    lost -= {effect.entry for effect in old if effect.state == EffectState.WITHOUT_EFFECT}
    return [effect._replace(is_lost=True) if effect.entry in lost else effect for effect in effects]


def _with_sources(effects: Sequence[EntryEffect], of_sources: Sequence[EntryEffect]) -> list[EntryEffect]:
    """Add the egress entries. A floating IP gets the worse of its two directions."""
    outgoing = {(effect.kind, effect.entry): effect for effect in of_sources if not effect.is_unused}
    return [*(_with_outgoing(effect, outgoing.get((effect.kind, effect.entry))) for effect in effects),
            *(effect for effect in of_sources if effect.kind == EffectKind.EGRESS)]


def _with_outgoing(effect: EntryEffect, outgoing: EntryEffect | None) -> EntryEffect:
    if outgoing is None:
        return effect
    if not outgoing.is_lost and _WORST_FIRST.index(effect.state) <= _WORST_FIRST.index(outgoing.state):
        return effect
    return effect._replace(state=outgoing.state, reason=f"outgoing: {outgoing.reason}",
                           is_lost=effect.is_lost or outgoing.is_lost)


def _side(traced: TracedNode, rules: RuleSet, entries: CalicoEntries, after: _Side | None = None) -> _Side:
    """``after``: the old rules are also asked what they do with the connections of new entries."""
    connections: dict[tuple[EffectKind, str], list[IntendedConnection]] = {key: [] for key in entries.keys}
    for connection in intended_connections(entries, traced.links):
        connections[connection.kind, connection.entry].append(connection)
    traced_connections = {**(after.connections if after else {}), **connections}.values()
    return _Side(rules, entries, connections, JointTraces(traced, rules, chain.from_iterable(traced_connections)))


def _hidden_dataplanes(node: NodeState) -> list[str]:
    links = node.read(NETWORK).links
    return [f"the eBPF programs of {program} are not evaluated" for name, program in EBPF_LINKS.items()
            if name in links and links[name].up is not False]


def _with_gaps(effect: EntryEffect, gaps: Sequence[str]) -> EntryEffect:
    if effect.state == EffectState.IN_EFFECT and gaps:
        return effect._replace(state=EffectState.UNKNOWN, reason=gaps[0])
    return effect


def _of_networks(traced: TracedNode, before: _Side, after: _Side, replies: Replies) -> Iterator[EntryEffect]:
    """Yield the effects of pools and blocked ranges."""
    for key in after.entries.keys:
        if key[0] == EffectKind.FLOATING_IP:
            continue
        effect = EntryEffect(*key, after.rules.family, EffectState.UNKNOWN)
        if key[0] == EffectKind.POOL and "dataplane" in after.entries.settings:
            yield effect._replace(reason="Calico's eBPF programs select the packets")
            continue
        ways = after.ways(after.connections[key])
        effect = _judged(effect, without_single_cases(traced, ways), traced, after)
        if before is not after:
            effect = _compared(effect, ways, before, after)
        # The run that takes the effect from a single pod or port reports that loss.
        if effect.is_lost and effect.state != EffectState.WITHOUT_EFFECT:
            effect = _judged(effect, ways, traced, after)
        yield replies.checked(effect, ways, _nat_address(before.entries, key[1]) != _nat_address(after.entries, key[1]))


def _nat_address(entries: CalicoEntries, pool: str) -> str | None:
    return entries.settings.get("nat_outgoing_address") if entries.pools.get(pool) else None


def _judged(effect: EntryEffect, ways: list[GradedWay], traced: TracedNode, side: _Side) -> EntryEffect:
    if reason := _why_without_effect(ways, side.rules):
        return effect._replace(state=EffectState.WITHOUT_EFFECT, reason=reason)
    hits = [way for way in ways if way.grade == WayGrade.HIT]
    if open_way := next((way for way in ways if way.grade in (WayGrade.MISS, WayGrade.UNKNOWN)), None):
        return effect._replace(reason=reasons.of_unknown(open_way))
    if doubt := next(filter(None, map(partial(_doubt, side.rules), hits)), ""):
        return effect._replace(reason=doubt)
    if hits or (not ways and traced.links.to_hosts and not _asks_for_source(effect, side.entries)):
        return effect._replace(state=EffectState.IN_EFFECT)
    if stopped := [way for way in ways if not way.exchange.works]:
        return _of_stopped_pods(effect, stopped, side.entries)
    return effect._replace(reason=_NO_LINKS)


def _why_without_effect(ways: list[GradedWay], rules: RuleSet) -> str:
    if misses := certain_misses(ways):
        return reasons.of_misses(misses, rules)
    return reasons.of_order(ways, partial(reasons.of_misses, rules=rules))


def _of_stopped_pods(effect: EntryEffect, ways: Sequence[GradedWay], entries: CalicoEntries) -> EntryEffect:
    of_pods = [way for way in ways if not is_of_assumed_pod(way)]
    if not of_pods:
        return effect._replace(reason="the node has no pod in it, so Felix has no rules for one", is_unused=True)
    faults = [way for way in of_pods if not is_of_policy(way.exchange.deciding_step)]
    stop = reasons.of_stop((faults or of_pods)[0].exchange, entries)
    return effect._replace(reason=f"the packets of its pods are {stop}", is_unused=not faults)


def _asks_for_source(effect: EntryEffect, entries: CalicoEntries) -> bool:
    return entries.pools[effect.entry] if effect.kind == EffectKind.POOL else effect.kind in _WITH_SOURCES


def _doubt(rules: RuleSet, way: GradedWay) -> str:
    """Return the program on a link that can take packets past the rules; usually an empty text."""
    if way.exchange.works:
        doubted = with_doubt(rules, way.exchange)
        return "" if doubted.works else doubted.deciding_step.rule
    doubts = rules.routing.stack.doubts(way.packets.in_interface) if rules.routing else ()
    return next((f"{doubt} is not evaluated" for doubt in doubts), "")


def _compared(effect: EntryEffect, ways: list[GradedWay], before: _Side, after: _Side) -> EntryEffect:
    """Add what the run does to an effect."""
    key = effect.kind, effect.entry
    if key not in before.connections:
        is_candidate = effect.state == EffectState.IN_EFFECT and _asks_for_source(effect, after.entries)
        old = before.ways(after.connections[key]) if is_candidate else []
        return effect._replace(done_by=_other_author(old))
    old = before.ways(before.connections[key])
    is_same_entry = before.connections[key] == after.connections[key]
    return effect._replace(is_lost=_become_hits(certain_misses(ways), old),
                           is_gained=is_same_entry and _become_hits(certain_misses(old), ways))


def _become_hits(misses: Sequence[GradedWay], other_side: Sequence[GradedWay]) -> bool:
    hits = [way for way in other_side if way.grade == WayGrade.HIT]
    return any(miss.result != hit.result and miss.meets(hit) for miss in misses for hit in hits)


def _other_author(ways: Sequence[GradedWay]) -> str:
    """Return the program that gives the pods of a new pool their source already; an empty text if none does."""
    hits = [way for way in ways if way.grade == WayGrade.HIT and way.connection.aim == Aim.GETS_SOURCE]
    authors = {author_of(step) for way in hits if (step := way.exchange.last_step(SNAT))}
    if len(authors) != 1:
        return ""
    author = authors.pop()
    # The other addresses get their rule together with their pod.
    pods = union(way.packets.source for way in hits) if author.has_rule_per_pod else ANY
    is_complete = not any(way.grade in (WayGrade.MISS, WayGrade.UNKNOWN) and intersect(way.packets.source, pods)
                          for way in ways)
    return author.name if is_complete and author.name != "Calico" else ""
