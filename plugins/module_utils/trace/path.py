# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends new connections through all hooks of a node, in the kernel's order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import LEGACY_SUFFIX
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV6
from ansible_collections.metal.nodenet.plugins.module_utils.trace.chains import Walk
from ansible_collections.metal.nodenet.plugins.module_utils.trace.nftables import (
    EARLY_FILTER,
    NFT_SUFFIX,
    SECOND_NFT_SUFFIX,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.packets import (
    DESTINATION,
    ICMP_TYPE,
    IN_INTERFACE,
    INVALID,
    OUT_INTERFACE,
    PROTOCOL,
    STATE,
    STATES,
    UNTRACKED,
    Branch,
    Packets,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.ranges import Ranges, interface_names, single, union
from ansible_collections.metal.nodenet.plugins.module_utils.trace.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.targets import ACCEPT

#: The tables of each hook after ``raw``, in the order of ``iptables-nft``. The legacy backend calls ``security`` before
#: ``nat`` in INPUT.
_TABLES = {
    "PREROUTING": ("mangle", "nat"),
    "INPUT": ("mangle", "filter", "nat", "security"),
    "FORWARD": ("mangle", "filter", "security"),
    "OUTPUT": ("mangle", "nat", EARLY_FILTER, "filter", "security"),
    "POSTROUTING": ("mangle", "nat"),
}
#: What the names of tables of the same kind end with, in the order in which packets meet them.
_SUFFIXES = ("", LEGACY_SUFFIX, NFT_SUFFIX, SECOND_NFT_SUFFIX)
_NEW, _RELATED = single(STATES["NEW"]), single(STATES["RELATED"])
_ICMPV6 = 58
_ICMP = union([single(1), single(_ICMPV6)])
#: Neighbour discovery and multicast listener messages, which belong to no connection.
_UNTRACKED_TYPES = union([(130 * 256, 137 * 256), (143 * 256, 144 * 256)])
_NO_INTERFACE = interface_names("")
_LOOPBACK = interface_names("lo")


class End(NamedTuple):
    """Where packets have arrived."""

    #: ``ACCEPT``, or the verdict that ended the way, see ``targets.py``.
    verdict: str
    branch: Branch


def trace(rules: RuleSet, packets: Packets, from_node: bool = False, record: bool = False) -> list[End]:
    """Return where packets arrive, and all different ways there. The shares of equal packets sum up to 1.

    Arguments:
        from_node: a process on this node sends the packets; otherwise they arrive from the network or from a pod
        record: whether to record each rule on the way

    Raises ``NetfilterError`` if a chain leads back to itself, or if there are too many unknown conditions.
    """
    path = _Path(rules, packets.out_interface)
    branch = Branch(packets, steps=() if record else None)
    if from_node:
        path.send(branch.restrict(IN_INTERFACE, _NO_INTERFACE))
    else:
        path.receive(branch)
    return [End(verdict, _as_sent(branch, packets)) for verdict, branch in path.ends]


def _as_sent(branch: Branch, sent: Packets) -> Branch:
    """Return packets with their source and interfaces before the first rule.

    Where an interface follows from the destination, it says nothing about the packets.
    """
    branch = branch.with_original_source()
    for position in (IN_INTERFACE, OUT_INTERFACE):
        if branch.packets[position] in (_NO_INTERFACE, _LOOPBACK):
            branch = branch.restrict(position, sent[position])
    return branch


class _Path:
    def __init__(self, rules: RuleSet, out_interface: Ranges) -> None:
        self._rules = rules
        self._out_interface = out_interface
        self.ends: list[End] = []

    def receive(self, branch: Branch) -> None:
        """Handle packets from outside of this node's network namespace."""
        for routed in self._enter("PREROUTING", [branch.restrict(OUT_INTERFACE, _NO_INTERFACE)]):
            local, remote = routed.split(DESTINATION, self._rules.received)
            if local is not None:
                self._finish(self._hook("INPUT", [local]))
            if remote is not None:
                forwarded = self._hook("FORWARD", [remote.restrict(OUT_INTERFACE, self._out_interface)])
                self._finish(self._hook("POSTROUTING", forwarded))

    def send(self, branch: Branch) -> None:
        """Handle packets of a process on this node."""
        for sent in self._enter("OUTPUT", self._route(branch)):
            for routed in self._route(sent):
                leaving = self._hook("POSTROUTING", [routed])
                if routed.packets.out_interface != _LOOPBACK:
                    self._finish(leaving)
                    continue
                received = [one.restrict(IN_INTERFACE, _LOOPBACK).restrict(OUT_INTERFACE, _NO_INTERFACE)
                            for one in leaving]
                # Connections are translated only once.
                received = self._hook("PREROUTING", received, ("raw", "mangle"))
                self._finish(self._hook("INPUT", received, ("mangle", "filter", "security")))

    def _route(self, branch: Branch) -> list[Branch]:
        """Set the interface through which packets leave: the loopback interface for addresses of this node."""
        local, remote = branch.split(DESTINATION, self._rules.local)
        return [one.restrict(OUT_INTERFACE, interface)
                for one, interface in ((local, _LOOPBACK), (remote, self._out_interface)) if one is not None]

    def _enter(self, chain: str, active: Iterable[Branch]) -> list[Branch]:
        """Return the packets that pass the first hook, in which connection tracking sees them after the table raw."""
        unknown = [branch._replace(untracked_state=INVALID) for branch in active]
        tracked = (one for branch in self._hook(chain, unknown, ("raw",)) for one in self._track(branch))
        return self._hook(chain, tracked)

    def _track(self, branch: Branch) -> Iterator[Branch]:
        """Yield the packets with the state that connection tracking gives them."""
        if branch.untracked_state == UNTRACKED:
            yield branch
            return
        branch = branch._replace(untracked_state=())
        others: Branch | None = branch
        if self._rules.family == IPV6:
            icmp, others = branch.split(PROTOCOL, single(_ICMPV6))
            discovery, icmp = icmp.split(ICMP_TYPE, _UNTRACKED_TYPES) if icmp is not None else (None, None)
            if discovery is not None:
                yield discovery._replace(untracked_state=UNTRACKED)
            if icmp is not None:
                yield icmp
        if others is not None:
            yield others

    def _hook(self, chain: str, active: Iterable[Branch], tables: Sequence[str] = ()) -> list[Branch]:
        """Return the packets that pass the tables of a hook, by default all except ``raw``."""
        passing = list(active)
        for table in (name + suffix for name in tables or _TABLES[chain] for suffix in _SUFFIXES):
            if table not in self._rules.tables or chain not in self._rules.tables[table].chains:
                continue
            walk = Walk(self._rules, table, chain)
            entering, passing = _divide_for_nat(passing) if table.startswith("nat") else (passing, [])
            if table.startswith("nat "):
                # The first table that has translated an address decides.
                known = [_has_mapping(branch, chain) for branch in entering]
                passing += [branch for branch, is_known in zip(entering, known) if is_known]
                entering = [branch for branch, is_known in zip(entering, known) if not is_known]
            for branch in entering:
                for verdict in walk.run(branch):
                    if verdict.name == ACCEPT:
                        passing.append(verdict.branch)
                    else:
                        self.ends.append(End(*verdict))
        return passing

    def _finish(self, branches: Iterable[Branch]) -> None:
        self.ends += [End(ACCEPT, branch) for branch in branches]


def _has_mapping(branch: Branch, chain: str) -> bool:
    """Return whether a rule has already decided about the address that a chain of the table nat translates."""
    return (branch.original if chain in ("PREROUTING", "OUTPUT") else branch.original_source) is not None


def _divide_for_nat(branches: Iterable[Branch]) -> tuple[list[Branch], list[Branch]]:
    """Return the packets that meet the table nat, the first of each connection, and all others."""
    first: list[Branch | None] = []
    others: list[Branch | None] = []
    for branch in branches:
        new, known = (None, branch) if branch.untracked_state else branch.split(STATE, _NEW)
        related, known = known.split(STATE, _RELATED) if known is not None else (None, None)
        # An ICMP error belongs to the connection that has caused it. Other related packets open a connection.
        errors, related = related.split(PROTOCOL, _ICMP) if related is not None else (None, None)
        first += [new, related]
        others += [known, errors]
    return [one for one in first if one is not None], [one for one in others if one is not None]
