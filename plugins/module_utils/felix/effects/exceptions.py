# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the rules by which somebody treats some connections of a pool differently, on purpose.

An exception can share its chain with the rule for all other pods, as Antrea's rules for Egress objects do::

    -A POSTROUTING -j SITE-NAT
    -A SITE-NAT -s 10.244.1.25 -j SNAT --to-source 192.0.2.99     an exception
    -A SITE-NAT -m mark --mark 0x1 -j SNAT --to-source 192.0.2.98  another one
    -A SITE-NAT -s 10.244.0.0/16 -j MASQUERADE

No place of Calico's jump then gives a pool its NAT address and keeps the exceptions.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...netfilter.model import Table
from ...netfilter.rules.text import target_of
from ...trace.evaluate.chains import Walk
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.packets import NEW, Branch, Packets, Step
from ...trace.model.ranges import (
    ANY,
    NO_INTERFACE,
    Ranges,
    contains,
    interface_names,
    intersect,
    only,
    single,
    subtract,
    union,
)
from ...trace.model.rules import ACCEPT
from ...trace.model.values import CLIENT_PORTS, INTERNET, address_number
from .intended import Aim, IntendedConnection
from .outcomes import ALL_PORTS, GradedWay, WayGrade, masquerading_address
from .traced_node import TracedNode

_PARENT = "POSTROUTING"
#: A rule for so many pods or ports names them one by one. The match ``multiport`` takes 15.
_FEW = 16


class ExceptionRule(NamedTuple):
    """A rule that gives some connections another source than Calico's chain would."""

    #: The index of the rule in POSTROUTING that leads to it.
    place: int
    step: Step
    pods: Ranges


def without_single_cases(traced: TracedNode, ways: list[GradedWay]) -> list[GradedWay]:
    """Return the ways of a pool without the misses of a few pods or ports, unless no other packets leave the node."""
    others = [way for way in ways
              if way.grade != WayGrade.MISS or way.connection.aim == Aim.ENDS or not _is_single_case(traced, way)]
    return others if any(way.grade in (WayGrade.HIT, WayGrade.MISS) for way in others) else ways


def _is_single_case(traced: TracedNode, miss: GradedWay) -> bool:
    packets = miss.packets
    if min(_size(packets.destination_port), _size(packets.source_port)) <= _FEW:
        return True
    return _size(packets.source) <= _FEW and not _is_masqueraded(traced, miss.branch)


def is_exception(traced: TracedNode, miss: GradedWay) -> bool:
    """Return whether a miss concerns only some destinations, ports or pods."""
    connection, packets = miss.connection, miss.packets
    if connection.aim != Aim.GETS_SOURCE:
        return False
    if not _is_typical(packets, connection.destinations, traced.rules.family):
        return True
    return not _is_masqueraded(traced, miss.branch) and 2 * _size(packets.source) <= _size(connection.sources)


def _is_masqueraded(traced: TracedNode, branch: Branch) -> bool:
    """The plugins bridge and ptp have such a rule for each pod, so it is no exception."""
    return bool(branch.new_source) and branch.packets.source == masquerading_address(traced, branch)


def _is_typical(packets: Packets, destinations: Ranges, family: str) -> bool:
    """Return whether packets include those to any server outside, at most ports."""
    internet = address_number(INTERNET[family])
    typical = internet if contains(destinations, internet) else destinations[0]
    return (contains(packets.destination, typical) and 2 * _size(packets.destination_port) > _size(ALL_PORTS)
            and 2 * _size(packets.source_port) > _size(CLIENT_PORTS))


def _size(values: Ranges) -> int:
    return sum(values[1::2]) - sum(values[::2])


class _End(NamedTuple):
    """Packets that a rule has accepted or translated."""

    branch: Branch
    #: As they were before.
    packets: Packets
    place: int
    step: Step


class ExceptionSearch:
    """The foreign rules of POSTROUTING in one table. Methods raise ``NetfilterError``."""

    def __init__(self, traced: TracedNode, table: str, pools: Ranges,
                 connections: Sequence[IntendedConnection]) -> None:
        """``pools``: the masqueraded ones. ``connections``: those of the entries."""
        self._traced, self._table, self._pools = traced, table, pools
        of_pools = [connection for connection in connections if connection.aim == Aim.GETS_SOURCE]
        self._destinations = union(connection.destinations for connection in of_pools)
        self._address = of_pools[0].target if of_pools else ()
        self._pods = intersect(pools, union(traced.links.to_pods.values()))

    def among(self, foreign: Sequence[str], start: int, end: int) -> list[ExceptionRule]:
        """Return the exceptions for the node's pods that ``foreign[start:end]`` lead to, in their order."""
        if start >= end or not self._destinations:
            return []
        ways = self._exceptions_in(self._rules_with(foreign[start:end]))
        if ways and start:
            # An earlier rule may take the same packets.
            reached = {(way.place - start, way.step.rule)
                       for way in self._other_sources(self._rules_with(foreign[:end]), has_any_mark=True)}
            ways = [way for way in ways if (way.place, way.step.rule) in reached]
        return [ExceptionRule(start + way.place, way.step, way.packets.source)
                for way in sorted(ways, key=lambda way: (way.place, way.step.position))]

    def _exceptions_in(self, rules: RuleSet) -> list[_End]:
        unmarked: dict[Step, list[_End]] = defaultdict(list)
        for way in self._other_sources(rules, has_any_mark=False):
            unmarked[way.step].append(way)
        # Open vSwitch and eBPF programs set marks that no trace sees.
        marked = [way for way in self._other_sources(rules, has_any_mark=True)
                  if way.step not in unmarked and target_of(way.step.rule) == "SNAT"]
        return [way for ways in unmarked.values() if not self._is_general(ways) for way in ways] + marked

    def _rules_with(self, parent: Sequence[str]) -> RuleSet:
        rules = self._traced.rules.after
        table = rules.iptables[self._table]
        return rules.with_tables({**rules.tables,
                                  self._table: Table({**table.chains, _PARENT: list(parent)}, table.policies)})

    def _other_sources(self, rules: RuleSet, has_any_mark: bool) -> Iterator[_End]:
        """Yield the packets of the node's pods that get another source than from Calico's chain."""
        base = next(base for base in rules.hooks[_PARENT] if (base.table, base.name) == (self._table, _PARENT))
        for link, behind in self._traced.links.to_hosts.items():
            self._traced.check_time()
            if not (destinations := intersect(behind, self._destinations)):
                continue
            sent = Branch(Packets(self._pools, destinations, ANY, CLIENT_PORTS, ALL_PORTS, in_interface=NO_INTERFACE,
                                  out_interface=interface_names(link), state=NEW), any_history=has_any_mark, steps=(),
                          route=self._traced.rules.routing.route_to(single(destinations[0])))
            for verdict in Walk(rules, False).run(base, sent):
                branch = verdict.branch
                packets, steps = branch.with_original_source().packets, branch.all_steps()
                if verdict.name != ACCEPT or not steps[-1].position or not intersect(packets.source, self._pods):
                    continue
                if branch.packets.source != (self._address or masquerading_address(self._traced, branch)):
                    place = next(step.position for step in reversed(steps) if step.chain == _PARENT) - 1
                    yield _End(branch, packets, place, steps[-1])

    def _is_general(self, ways: Sequence[_End]) -> bool:
        """Return whether the rule in which these packets end is the one for all pods and servers."""
        typical = [way for way in ways if _is_typical(way.packets, self._destinations, self._traced.rules.family)]
        if any(_is_masqueraded(self._traced, way.branch) for way in typical):
            return True
        sources = union(way.packets.source for way in typical
                        if not any(holds for _condition, holds in way.branch.assumptions))
        return only(sources) is None and not subtract(self._pods, sources)
