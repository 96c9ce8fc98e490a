# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Places the jumps to Calico's chains in iptables by their effect, on a node without Felix.

Felix's place is the default: the end of POSTROUTING, and the top of the other chains. If another program's rule in
POSTROUTING overrules an entry there, the jump goes directly above that rule. A jump stays where it is as long as the
connections of all entries end as they would in that place. For example, this POSTROUTING has no drift:

    -j KUBE-POSTROUTING       the jump must stay below it
    -j cali-POSTROUTING
    -j FLANNEL-POSTRTG        at the end, the pods would not get their NAT address

A foreign rule for some destinations or ports, or one that gives single pods another address, is an exception that
somebody has made on purpose. It moves no jump. If it shares a chain with the overruling rule, the jump stays below
that chain, unless ``insert_mode`` accepts the loss. A jump that overrules it already stays, because all other pods
would lose their address.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property, lru_cache, partial
from zlib import crc32

from ...netfilter.backend_names import LEGACY
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.backend import LEGACY_SUFFIX
from ...netfilter.model import BETWEEN, HEAD, LAST, Jump, SharedChain, Table
from ...netfilter.rules.text import target_of
from ...node_state.state import NodeState
from ...reconcile.node_rules import read_node_rules
from ...trace.compare.traffic import RulesChange
from ...trace.evaluate.connection import place_of
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import Observer
from ...trace.model.ranges import Ranges, intersect, union
from ...trace.model.values import network_ranges
from .. import names
from .exceptions import ExceptionRule, ExceptionSearch, is_exception
from .intended import Aim, CalicoEntries, ClientKind, IntendedConnection, intended_connections
from .joint_traces import JointTraces
from .outcomes import GradedWay, WayGrade, answers_by_class, certain_misses, graded_ways
from .records import MISPLACED
from .traced_node import TracedNode

#: A place must not depend on whether the same run has switched these on yet.
_SYSCTLS = ("net.ipv4.conf.all.forwarding", "net.ipv6.conf.all.forwarding", "net.bridge.bridge-nf-call-iptables",
            "net.bridge.bridge-nf-call-ip6tables")
#: Whether each shared chain matters to a connection.
_CONCERNS: dict[str, Callable[[IntendedConnection], bool]] = {
    names.PREROUTING: lambda connection: connection.aim == Aim.REACHES_POD and connection.client != ClientKind.NODE,
    names.OUTPUT: lambda connection: connection.client == ClientKind.NODE,
    names.POSTROUTING: lambda connection: connection.aim == Aim.GETS_SOURCE or connection.client == ClientKind.ITSELF,
    names.FORWARD: lambda connection: connection.aim == Aim.ENDS}


class JumpPlaces:
    """One table of one family, with the rules that a run leaves."""

    def __init__(self, node: NodeState, read_rules: Callable[[], RuleSet], table: str, backend: str,
                 may_overrule: bool, warnings: list[str]) -> None:
        """``node``: the state before the run. ``may_overrule``: the user has accepted the loss of exceptions."""
        self._may_overrule, self._warnings = may_overrule, warnings
        self._node, self._read_rules, self._name, self._backend = node, read_rules, table, backend
        self._traced = lru_cache(maxsize=None)(lambda with_services: TracedNode(
            node, RulesChange(self._rules, self._rules), self._entries, _SYSCTLS, with_services))

    @cached_property
    def _rules(self) -> RuleSet:
        return self._read_rules()

    @property
    def _table(self) -> str:
        """The name of the table among those of both backends."""
        legacy_name = self._name + LEGACY_SUFFIX
        return legacy_name if self._backend == LEGACY and legacy_name in self._rules.tables else self._name

    @cached_property
    def _entries(self) -> CalicoEntries:
        return CalicoEntries.of(self._rules)

    def _concerned(self, shared: SharedChain, traced: TracedNode) -> list[IntendedConnection]:
        """A floating IP with ``ports`` is not in Felix's chains, so no jump matters to it."""
        return [connection for connection in intended_connections(self._entries, traced.links)
                if _CONCERNS[shared.name](connection) and not connection.open_ports]

    def place(self, shared: SharedChain, foreign: Sequence[str], current: int | None, lowest: int) -> Jump:
        """Return the jump to a shared chain with its position. If that cannot be traced, it is Felix's.

        A place is the number of ``foreign`` rules above the jump. ``current``: None if the jump is missing.
        ``lowest``: the first place that is allowed.
        """
        jump = shared.jumps[0]
        default = 0 if jump.position == HEAD else len(foreign)
        try:
            traced = self._traced(shared.name in (names.PREROUTING, names.OUTPUT))
            connections = self._concerned(shared, traced)
            chain = _ParentChain(traced, self._table, jump, foreign, connections)
            exceptions = partial(
                ExceptionSearch(traced, self._table, _masqueraded(self._entries), connections).among, foreign)
            chains = self._rules.iptables[self._table].chains
            has_rules = any(chains.get(target_of(rule)) for rule in chains.get(shared.name, ()))
            if not traced.links.to_hosts or traced.rules.gaps or (has_rules and not chain.is_traced(default)):
                return jump
            best = default
            if jump.position == LAST and lowest < default:
                best = self._below_exceptions(chain, partial(exceptions, end=default), current, lowest)
            if current is not None and current != best and not exceptions(current, best):
                best = self._kept_or_moved(chain, shared, current, best)
        except NetfilterError:
            return jump
        if best == default:
            return jump
        return jump._replace(position=BETWEEN, follows=frozenset(foreign[:best]),
                             precedes=frozenset(foreign[best:]).difference(foreign[:best]))

    def _below_exceptions(self, chain: _ParentChain, exceptions_from: Callable[[int], list[ExceptionRule]],
                          current: int | None, lowest: int) -> int:
        """Return the best place in which no exception loses an effect that it has now."""
        while True:
            best = chain.best_place(lowest)
            passed = exceptions_from(best)
            working = [rule for rule in passed if current is None or current > rule.place
                       or not intersect(rule.pods, self._masqueraded_before)]
            if self._may_overrule:
                self._warn(working, "because of insert_mode: overrule, Calico's jump takes the connections of {}")
                return best
            if not working:
                self._warn(passed, "Calico's jump is above {}, and takes its connections. Move that rule directly into "
                           "POSTROUTING, or accept this with insert_mode: overrule. Otherwise the jump can get another "
                           "place after a flush")
                return best
            self._warn(working, "Calico's jump stays below {}, which would lose its connections. Move that rule "
                       "directly into POSTROUTING, above the jump to its chain, or accept the loss with insert_mode: "
                       "overrule")
            lowest = working[0].place + 1

    @cached_property
    def _masqueraded_before(self) -> Ranges:
        return _masqueraded(CalicoEntries.of(read_node_rules(self._node, self._rules.family)))

    def _warn(self, rules: Sequence[ExceptionRule], text: str) -> None:
        if rules:
            self._warnings.append(f"{self._rules.family}: {text.format(place_of(rules[0].step))}")

    def _kept_or_moved(self, chain: _ParentChain, shared: SharedChain, current: int, best: int) -> int:
        if chain.has_same_effect(current, best):
            return current
        if chain.misses_more(current, best):
            self._node.facts.setdefault(MISPLACED, []).append(
                f"{self._rules.family}: another program's rule in chain {shared.jumps[0].parent} takes the packets of "
                f"{shared.name}")
        return best


def _masqueraded(entries: CalicoEntries) -> Ranges:
    return union(network_ranges(pool) for pool, is_masqueraded in entries.pools.items() if is_masqueraded)


class _ParentChain:
    """A built-in chain with the jump in any place. Methods raise ``NetfilterError``."""

    def __init__(self, traced: TracedNode, table: str, jump: Jump, foreign: Sequence[str],
                 connections: Sequence[IntendedConnection]) -> None:
        self._traced, self._table, self._jump, self._foreign = traced, table, jump, foreign
        self._connections = connections
        self._rules_with = lru_cache(maxsize=None)(self._new_rules)
        self._traces = lru_cache(maxsize=None)(lambda place: JointTraces(traced, self._rules_with(place), connections))

    def _new_rules(self, place: int) -> RuleSet:
        rules = self._traced.rules.after
        table = rules.iptables[self._table]
        chain = [*self._foreign[:place], self._jump.rule, *self._foreign[place:]]
        rules = rules.with_tables({**rules.tables,
                                   self._table: Table({**table.chains, self._jump.parent: chain}, table.policies)})
        if self._jump.parent == "POSTROUTING":
            # Behind a firewall that admits only some servers, each rule would look like an exception for these.
            rules.hooks["FORWARD"] = [base for base in rules.hooks.get("FORWARD", ()) if base.priority < 0]
        return rules

    def _ways(self, place: int, connection: IntendedConnection, observer: Observer | None) -> list[GradedWay]:
        return list(self._each_way(place, connection, observer))

    def _each_way(self, place: int, connection: IntendedConnection, observer: Observer | None) -> Iterable[GradedWay]:
        if observer is None:
            return self._traces(place).ways(connection)
        return graded_ways(self._traced, self._rules_with(place), connection, observer)

    def _any(self, test: Callable[[IntendedConnection, Observer | None], bool]) -> bool:
        return any(answer for _connection, answer in answers_by_class(self._connections, test))

    def is_traced(self, place: int) -> bool:
        """Return False if one of the connections is unknown, or if the node routes none of them."""
        if self._any(lambda *traced: all(way.grade == WayGrade.UNKNOWN for way in self._each_way(place, *traced))):
            return False
        return self._any(lambda *traced: any(way.exchange.works or way.exchange.deciding_step.table
                                             for way in self._ways(place, *traced)))

    def has_same_effect(self, place: int, other: int) -> bool:
        """Return whether all connections end alike with the jump in two places."""
        def differs(connection: IntendedConnection, observer: Observer | None) -> bool:
            others = self._ways(other, connection, observer)
            return any(way.result != its.result and way.meets(its)
                       for way in self._ways(place, connection, observer) for its in others)

        return not self._any(differs)

    def misses_more(self, place: int, other: int) -> bool:
        """Return whether packets miss the aim of their entry in one place, and reach it in the other."""
        return self._any(lambda *traced: any(self._helped(self._ways(place, *traced), other, *traced)))

    def best_place(self, lowest: int) -> int:
        """Return the last place in which no rule overrules an entry, as far as any place from ``lowest`` on helps."""
        end = len(self._foreign)
        if lowest == end:
            return end

        def needed(end: int, connection: IntendedConnection, observer: Observer | None) -> int:
            helped = self._helped(self._ways(end, connection, observer), lowest, connection, observer)
            places = [self._winner(way) for way in helped if not is_exception(self._traced, way)]
            return min((place for place in places if lowest <= place < end), default=end)

        best = min((needed(end, connection, None) for connection in self._connections
                    if connection.aim != Aim.REACHES_POD), default=end)
        # Each pod can have its own rule, as with ipMasq. The pods whose rules are below the best place so far share
        # one trace. In an order that is unrelated to that of the rules, this place changes only a few times.
        to_pods = sorted((connection for connection in self._connections if connection.aim == Aim.REACHES_POD),
                         key=lambda connection: crc32(connection.entry.encode()))
        while best > lowest:
            places = (place for _connection, place in answers_by_class(to_pods, partial(needed, best)))
            if (higher := next((place for place in places if place < best), None)) is None:
                break
            best = higher
        return best

    def _helped(self, ways: list[GradedWay], other: int, connection: IntendedConnection,
                observer: Observer | None) -> Iterator[GradedWay]:
        if misses := certain_misses(ways):
            hits = [way for way in self._ways(other, connection, observer) if way.grade == WayGrade.HIT]
            yield from (miss for miss in misses if any(map(miss.meets, hits)))

    def _winner(self, way: GradedWay) -> int:
        """Return the index of the rule in which packets have left the chain."""
        place = self._table, self._jump.parent
        steps = [step for step in way.branch.all_steps() if (step.table, step.chain) == place]
        return steps[-1].position - 1 if steps else -1
