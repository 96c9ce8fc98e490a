# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables, chains and rules as a trace evaluates them, whatever their syntax was."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple, Protocol

from .packets import Branch
from .ranges import ANY, Ranges
from .splits import Split, assume

#: Verdicts. ``CONTINUE``: the packets go on with the next statement or rule. ``NO_MATCH``: with the next rule.
CONTINUE, NO_MATCH, ACCEPT, DROP, REJECT, RETURN = "", "NO MATCH", "ACCEPT", "DROP", "REJECT", "RETURN"
JUMP, GOTO = "JUMP", "GOTO"
#: The rule does something that cannot be evaluated.
UNKNOWN = "UNKNOWN"
#: Effects of a step besides verdicts.
DNAT, SNAT, MARK, NOTRACK = "dnat", "snat", "mark", "notrack"
#: Kinds of base chains. Only the first packet of a connection meets ``NAT``. A mark in ``ROUTE`` changes the route.
FILTER, NAT, ROUTE = "filter", "nat", "route"
#: Where the kernel tracks connections, and by hook, where it translates addresses.
CONNTRACK_PRIORITY = -200
NAT_PRIORITIES = {"PREROUTING": -100, "OUTPUT": -100, "INPUT": 100, "POSTROUTING": 100}
#: The parts of two hooks of a bridge that follow its call of the hook of IP.
LATE_PREROUTING, LATE_FORWARD = "BRIDGE PREROUTING, after IP", "BRIDGE FORWARD, after IP"


class RuleVerdict(NamedTuple):
    """What a statement, a rule or a chain does with packets."""

    name: str
    branch: Branch
    #: The chain of ``JUMP`` and ``GOTO``; the false condition of ``NO_MATCH``.
    detail: str = ""
    #: Sets in the text of the rule, each with a text that shows only the element that has matched.
    elements: tuple[tuple[str, str], ...] = ()


Statement = Callable[[Branch], Sequence[RuleVerdict]]


class Condition(NamedTuple):
    """One condition of a rule."""

    text: str
    split: Split


class Rule(NamedTuple):
    """Conditions, and statements for the packets that match all of them. A statement can be a further condition."""

    conditions: tuple[Condition, ...]
    statements: tuple[Statement, ...]
    #: False for a rule that only logs or counts packets.
    changes_packets: bool = True
    #: True if the rule depends only on the fields and the mark of a packet, and changes at most the mark.
    is_stateless: bool = False
    #: True if it has a condition on an interface.
    names_interface: bool = False

    def run(self, branch: Branch) -> list[RuleVerdict]:
        """Return the verdicts about the packets."""
        done = []
        for text, split in self.conditions:
            matching, other = split(branch)
            if other is not None:
                done.append(RuleVerdict(NO_MATCH, other, text))
            if matching is None:
                return done
            branch = matching
        active = [RuleVerdict(CONTINUE, branch)]
        for statement in self.statements:
            found = [one._replace(elements=earlier.elements + one.elements) if earlier.elements else one
                     for earlier in active for one in statement(earlier.branch)]
            done += [one for one in found if one.name != CONTINUE]
            active = [one for one in found if one.name == CONTINUE]
        return done + active


class BaseChain(NamedTuple):
    """A chain that the kernel calls."""

    #: Such as ``FORWARD``, ``INGRESS`` or ``BRIDGE INPUT``.
    hook: str
    priority: int
    kind: str
    table: str
    name: str
    #: As the tool prints it.
    policy: str
    #: The interfaces of ``INGRESS`` and ``EGRESS``.
    devices: Ranges = ANY

    @property
    def place(self) -> tuple[int, int, int]:
        """What the chains of a hook are sorted by. All nat chains run where the kernel translates addresses."""
        return (NAT_PRIORITIES.get(self.hook, 0), 1, self.priority) if self.kind == NAT else (self.priority, 0, 0)


class RuleTable(Protocol):
    """A table of iptables or nftables. Rules are texts, and are parsed when a packet meets them."""

    #: The rules by chain.
    chains: Mapping[str, Sequence[str]]
    base_chains: Sequence[BaseChain]

    def compiled(self, rule: str) -> tuple[Rule, ...]:
        """Return what a rule means. Lists of addresses give several rules."""

    def candidates(self, chain: str, branch: Branch, by_port: bool, by_network: bool, /) -> Iterable[int]:
        """Return the positions of a chain's rules. Those for other single destinations may be left out.

        So may those for other ports with ``by_port``, and those for other networks with ``by_network``.
        """

    def expanded(self) -> Mapping[str, Sequence[str]]:
        """Return the chains with one rule for each element of a set, so that each change is one of a rule."""

    def targets(self, rule: str) -> Iterable[str]:
        """Return the chains that an expanded rule leads to, and perhaps names that are no chains."""

    def ipsets(self, rule: str) -> Iterable[str]:
        """Return the names of the ipsets that a rule matches against."""

    def destination(self, rule: str) -> int | None:
        """Return the destination of an expanded rule if it is a single address."""

    def required_destination(self, rule: str) -> int | None:
        """Like :meth:`destination`, but only if the rule certainly does nothing with packets to other addresses."""

    def new_destinations(self, rule: str) -> Iterable[int | None]:
        """Return the addresses that an expanded rule translates to. None stands for several or unknown ones."""


def ending_with(verdict: str, chain: str = "") -> Statement:
    """Return a statement that has one verdict for all packets."""
    return lambda branch: [RuleVerdict(verdict, branch, chain)]


def unreadable_rule(text: str) -> Rule:
    """Return a rule of which nobody knows which packets match, and what happens to them."""
    return Rule((Condition(text, assume(text)),), (ending_with(UNKNOWN),))
