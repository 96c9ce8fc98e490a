# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Evaluates the chains of single interfaces once for all packets, such as Calico's policies for the pods of a node.

Rule by rule, a trace would get a branch for each pair of a sending and a receiving pod, for each destination again.
With a summary, it gets one for each verdict, and ``Branch.within`` tells which packets belong to it.

A summary is a decision diagram. The results before and after a change are compared as diagrams, too.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Optional

from ..model.diagrams import ANSWERS, Diagrams, Node
from ..model.limits import Budget, state_of
from ..model.packets import DESTINATION, DESTINATION_PORT, ICMP_TYPE, PROTOCOL, SOURCE_PORT, Branch, Packets
from ..model.ranges import ANY, only, only_interface, union
from ..model.rules import CONTINUE, GOTO, JUMP, NO_MATCH, RETURN, Rule, RuleTable, RuleVerdict

#: The packets for each verdict and new mark. None for a chain that must be evaluated rule by rule.
_Summary = Optional[Mapping[tuple[str, int], Node]]
#: Deeper chains are left to the trace, which reports loops.
_MAX_DEPTH = 20
_JOINED = (DESTINATION, PROTOCOL, SOURCE_PORT, DESTINATION_PORT, ICMP_TYPE)


class _NeedsTraceError(Exception):
    """A rule depends on more than the fields and the mark of a packet, or changes more than the mark."""


class Summaries:
    """The summaries of chains, for all traces of one comparison."""

    def __init__(self, budget: Budget) -> None:
        self.budget = budget
        self.diagrams = Diagrams(budget)
        self._summaries: dict[tuple[RuleTable, str, Branch], _Summary] = {}

    def verdicts(self, table: RuleTable, chain: str, branch: Branch) -> list[RuleVerdict] | None:
        """Return the verdicts of a chain, ``RETURN`` for packets that reach its end. None if it has no summary."""
        if not _is_as_sent_or_constant(branch):
            return None
        summary = self._summary(table, chain, Branch(Packets(state=branch.packets.state), mark=branch.mark,
                                                     untracked_state=branch.untracked_state), 0)
        if summary is None:
            return None
        verdicts = []
        for (name, mark), packets in summary.items():
            within = self.diagrams.multiply(branch.within or self.diagrams.one,
                                            self.diagrams.given(packets, branch.packets))
            if within is not self.diagrams.zero:
                verdicts.append(RuleVerdict(name, branch._replace(mark=mark, within=within)))
        return verdicts

    def joined(self, verdicts: Sequence[RuleVerdict]) -> list[RuleVerdict]:
        """Join equal verdicts about untranslated packets that differ only in destination, protocol and ports.

        Each rule for a service leaves such fragments behind, and all later rules would be compared with each of them.
        """
        groups: dict[object, list[RuleVerdict]] = {}
        for position, verdict in enumerate(verdicts):
            branch = verdict.branch
            others = branch._replace(packets=_without(branch.packets, _JOINED), within=None)
            key = (verdict.name, state_of(others), branch.share, branch.assumptions,
                   *(step for step in branch.all_steps() if not step.mismatch))
            groups.setdefault(position if branch.original or branch.original_source else key, []).append(verdict)
        return [group[0]._replace(branch=self._join([verdict.branch for verdict in group])) if len(group) > 1
                else group[0] for group in groups.values()]

    def _join(self, branches: Sequence[Branch]) -> Branch:
        packets = Packets(*(union(set(values)) for values in zip(*(branch.packets for branch in branches))))
        differing = [position for position in _JOINED
                     if any(branch.packets[position] != packets[position] for branch in branches)]
        within = self.diagrams.add([self.diagrams.multiply(
            self.diagrams.box((position, branch.packets[position]) for position in differing),
            branch.within or self.diagrams.one) for branch in branches])
        return branches[0]._replace(packets=packets, within=within)

    def is_empty(self, branch: Branch) -> bool:
        """Return whether no packet takes a branch that ends a trace."""
        return branch.within is not None and self.diagrams.is_zero(branch.within, branch.variables)

    def _summary(self, table: RuleTable, chain: str, entering: Branch, depth: int) -> _Summary:
        key = (table, chain, entering)
        if key not in self._summaries and depth <= _MAX_DEPTH and chain in table.chains:
            try:
                self._summaries[key] = self._summarize(table, chain, entering, depth)
            except _NeedsTraceError:
                self._summaries[key] = None
        return self._summaries.get(key)

    def _summarize(self, table: RuleTable, chain: str, entering: Branch, depth: int) -> _Summary:
        active = {entering.mark: self.diagrams.one}
        ended: dict[tuple[str, int], list[Node]] = {}
        for rule in (rule for text in table.chains[chain] for rule in table.compiled(text) if rule.changes_packets):
            waiting: dict[int, list[Node]] = {}
            for mark, packets in active.items():
                for name, new_mark, part in self._run(table, rule, entering._replace(mark=mark), packets, depth):
                    if name in (CONTINUE, NO_MATCH):
                        waiting.setdefault(new_mark, []).append(part)
                    else:
                        ended.setdefault((name, new_mark), []).append(part)
            active = {mark: self.diagrams.add(parts) for mark, parts in waiting.items()}
        for mark, packets in active.items():
            ended.setdefault((RETURN, mark), []).append(packets)
        return {result: self.diagrams.add(parts) for result, parts in ended.items()}

    def _run(self, table: RuleTable, rule: Rule, branch: Branch, packets: Node,
             depth: int) -> Iterator[tuple[str, int, Node]]:
        """Yield each verdict of a rule and of the chain that it leads to, with the new mark and the packets."""
        if not rule.is_stateless:
            raise _NeedsTraceError
        self.budget.spend(1)
        for name, matching, target, _elements in rule.run(branch):
            part = self.diagrams.multiply(packets, self._packets(matching))
            if part is self.diagrams.zero:
                continue
            if name not in (JUMP, GOTO):
                yield name, matching.mark, part
                continue
            summary = self._summary(table, target, branch, depth + 1)
            if summary is None:
                raise _NeedsTraceError
            for (verdict, mark), selected in summary.items():
                common = self.diagrams.multiply(part, selected)
                if common is not self.diagrams.zero:
                    yield CONTINUE if (name, verdict) == (JUMP, RETURN) else verdict, mark, common

    def _packets(self, branch: Branch) -> Node:
        """Return the packets of a branch, in any state."""
        packets = self.diagrams.box(enumerate(branch.packets._replace(state=ANY)))
        for condition, answer in branch.assumptions:
            if condition.sets is not None:
                members = self.diagrams.fold(max, [self.diagrams.box(member.items()) for member in condition.sets])
                selected = members if answer else self.diagrams.convert(lambda value: 1 - value, members)
            else:
                selected = self.diagrams.box([(condition, ANSWERS[answer])])
            packets = self.diagrams.multiply(packets, selected)
        return packets


def _without(packets: Packets, positions: Collection[int]) -> Packets:
    """Return the packets with any value in some fields."""
    return Packets(*(ANY if position in positions else values for position, values in enumerate(packets)))


def _is_as_sent_or_constant(branch: Branch) -> bool:
    """Return whether each field is that of the packets as they were sent, or has one value.

    ``Branch.within`` can only select packets by the fields that they were sent with.
    """
    packets = branch.packets
    translated = zip((*(branch.original or ((), ())), *(branch.original_source or ((), ()))),
                     (packets.destination, packets.destination_port, packets.source, packets.source_port))
    if (branch.output_interface or branch.route) and only_interface(packets.out_interface) is None:
        return False
    return all(only(new) is not None for old, new in translated if old) and only(packets.state) is not None
