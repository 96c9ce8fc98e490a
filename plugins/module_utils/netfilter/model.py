# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Types for iptables rules and ipsets: the desired state and the current state of a node.

A *rule* is the text that ``iptables-save`` prints after ``-A CHAIN ``, for example
``-d 10.96.0.1/32 -p tcp -m comment --comment "default/web cluster IP" -m tcp --dport 80 -j KUBE-SVC-…``.
Rules stay text because comparing texts is fast. Only rules whose texts differ are parsed (``rules/meaning.py``).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Callable, NamedTuple

IPV4 = "ipv4"
IPV6 = "ipv6"
FAMILIES = (IPV4, IPV6)
IPTABLES_TABLES = ("raw", "mangle", "nat", "filter", "security")

#: Positions of a jump. ``HEAD`` and ``LAST``: always above or below all foreign rules. ``INSERT`` and ``APPEND``: an
#: existing jump is right wherever it stands, and a missing one is inserted at the top or at the bottom.
HEAD = "head"
LAST = "last"
INSERT = "insert"
APPEND = "append"
#: The jump stands between the foreign rules that it names.
BETWEEN = "between"


class Chain(NamedTuple):
    """An owned chain with all its rules."""

    name: str
    rules: Sequence[str] = ()
    #: What a hashed chain name stands for, such as ``default/web:http (tcp)``. Diffs show it.
    title: str = ""
    #: False if the order of the rules does not matter because each packet matches at most one of them.
    ordered: bool = True
    #: How many rules must stay at the end of a chain that is otherwise unordered.
    tail: int = 0
    #: True if the chain must exist but another program writes its rules.
    exists_only: bool = False
    #: True if another agent may write the same rule twice in a row. We write it once and accept both.
    allow_duplicates: bool = False
    #: False if a rule is right whatever its comment.
    comments_matter: bool = True


class Jump(NamedTuple):
    """A rule in a built-in or shared chain that leads to an owned chain."""

    #: The chain that contains the rule, such as ``PREROUTING``.
    parent: str
    rule: str
    #: ``HEAD``, ``LAST``, ``INSERT``, ``APPEND`` or ``BETWEEN``.
    position: str = HEAD
    #: With ``INSERT``: whether a missing jump is inserted below foreign jumps to tolerated targets, or above them.
    below_tolerated: bool = True
    #: With ``BETWEEN``: the foreign rules that must be above it, and those that must be below it.
    follows: frozenset[str] = frozenset()
    precedes: frozenset[str] = frozenset()


class RankedRule(NamedTuple):
    """A rule in a shared chain."""

    rule: str
    #: Rules are sorted by rank. Foreign rules count as rank 0.
    rank: int


class SharedChain(NamedTuple):
    """A chain in which several modules have rules. It exists, with its jumps, as long as it has any rule."""

    name: str
    #: The rules of this module.
    rules: tuple[RankedRule, ...]
    #: All ranks that belong to this module. A rule with such a rank that is not in ``rules`` is stale.
    own_ranks: frozenset[int]
    #: The jumps that lead to the chain.
    jumps: tuple[Jump, ...]
    #: Returns the rank of a rule whatever its rule id, or None for a foreign rule.
    rank_of: Callable[[str], int | None]
    #: Adds a rule id to each rule of the chain. An id depends on all rules above it.
    add_ids: Callable[[Sequence[str]], list[str]] = list


#: Maps the names of chains to their atomic groups. The argument maps chain names to rules. Chains without a group
#: change together with the jumps.
AtomicGroups = Callable[[Mapping[str, Sequence[str]]], Mapping[str, str]]


def no_atomic_groups(chains: Mapping[str, Sequence[str]]) -> Mapping[str, str]:
    """Return no groups, for tables in which all chains change together."""
    return {}


class DesiredTable(NamedTuple):
    """The desired state of one iptables table."""

    #: Owned chains by name, in the order in which they are written.
    chains: dict[str, Chain]
    #: From top to bottom.
    jumps: tuple[Jump, ...]
    #: Returns True if a chain name is ours. An owned chain that is not in ``chains`` is stale.
    owns: Callable[[str], bool]
    #: Chains that only our own jumps lead to. A rule in a built-in chain that leads to one of them is ours.
    jump_targets: frozenset[str] = frozenset()
    #: Prefixes of chain names. Programs keep their jumps to such chains at the top, so we insert ours below them.
    tolerated_targets: tuple[str, ...] = ()
    shared_chains: tuple[SharedChain, ...] = ()
    atomic_groups: AtomicGroups = no_atomic_groups
    #: True if stale chains that no rule uses may stay. They are removed together with the next other change.
    may_keep_unused_chains: bool = False
    #: Owned chains that other programs call. A rule outside of the owned chains that leads to one is never ours.
    public_chains: frozenset[str] = frozenset()


class DesiredSet(NamedTuple):
    """An owned ipset with all its members."""

    name: str
    #: ``hash:net`` or ``hash:ip``.
    type: str
    maxelem: int
    #: Spelled as ``ipset save`` prints them: a single address has no prefix length.
    members: frozenset[str] = frozenset()


class DesiredState(NamedTuple):
    """The desired state of one address family."""

    family: str
    tables: dict[str, DesiredTable]
    sets: tuple[DesiredSet, ...] = ()
    #: Names of all sets that are ours. An existing one that is not in ``sets`` is stale.
    owned_sets: frozenset[str] = frozenset()


class Table(NamedTuple):
    """The current state of one iptables table, without packet counters."""

    #: Chain names and their rules, in the kernel's order.
    chains: Mapping[str, Sequence[str]]
    #: The policies of the built-in chains.
    policies: dict[str, str]
    #: Desired chains that the table is known to have, by name. They need not be compared again.
    compared: Mapping[str, Chain] = {}


#: The current state of one address family: tables by name.
Tables = dict[str, Table]


#: Follows a member of an ipset that excludes its addresses from the set.
NOMATCH = " nomatch"


class CurrentSet(NamedTuple):
    """The current state of one ipset."""

    type: str
    #: ``inet`` or ``inet6``.
    family: str
    maxelem: int
    members: frozenset[str]
    #: How many rules and sets refer to it.
    references: int = 0
    #: The error if the ``ipset`` tool is too old to read this set. The other fields are then meaningless.
    unreadable: str = ""
    #: Those of the members that have the flag ``nomatch``.
    exceptions: Sequence[str] = ()
    #: The option of this name. Only traces use it.
    netmask: int = 0

    @property
    def flagged_members(self) -> frozenset[str]:
        """The members as ``ipset add`` takes them: an exception is followed by its flag."""
        return self.matching_members.union(member + NOMATCH for member in self.exceptions)

    @property
    def matching_members(self) -> frozenset[str]:
        """The members that are no exceptions."""
        return self.members.difference(self.exceptions)
