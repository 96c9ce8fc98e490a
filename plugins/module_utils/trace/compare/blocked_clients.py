# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the rules of a node that block clients by their address, and that a change begins to bypass.

For example, FORWARD has ``-s 198.51.100.10 -j DROP``. The first write puts KUBE-FORWARD above it, which accepts that
client's connections to node ports. The same rule in INPUT is bypassed in both modes, because node ports are forwarded.

So each connection that our rules deliver is traced twice more: without the ACCEPTs of kube-proxy, and without our
translations. A block that one Service bypasses already is not new, or else it would refuse each further Service.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from ...netfilter.errors import NetfilterError
from ...netfilter.model import Table
from ...netfilter.nftables.own_table import TABLE as OWN_TABLE
from ...netfilter.plan.client_blocks import address_blocks
from ...netfilter.plan.foreign_rules import is_chain_of_program
from ...netfilter.rules.text import without_comment
from ..evaluate.connection import place_of
from ..evaluate.path import End, trace
from ..evaluate.rule_set import RuleSet
from ..evaluate.summaries import Summaries
from ..model.limits import MOST_STEPS, Budget
from ..model.packets import NEW, Branch, Packets, Step
from ..model.ranges import LOOPBACK_INTERFACE, Ranges, complement, intersect, subtract, union
from ..model.rules import ACCEPT, DNAT, DROP, REJECT
from ..model.values import NO_CLIENTS, network_ranges
from .affected import AffectedDestinations, Destination
from .frontends import has_proxy_rules
from .other_programs import OtherPrograms, foreign_rules, is_own_chain
from .shapes import FEWEST_DESTINATIONS, Shapes
from .traffic import RulesChange

_OWN_TABLES = ("kube-proxy", "calico", OWN_TABLE)
#: Work in proportion to the number of frontends is expected.
_STEPS_PER_TRACE = 5_000
_names_clients = re.compile(r"\b(?:ip6?|ether) saddr\b").search
_may_stop = re.compile(r"\b(?:drop|reject|jump|goto|vmap)\b").search
_accepts = re.compile(r"\baccept\b").search


class Bypasses(NamedTuple):
    """What a change of one address family does to blocks."""

    #: The blocks that it begins to bypass, each as ``place_of`` names it.
    blocks: Sequence[str] = ()
    #: Why there may be more; usually empty.
    unfinished: str = ""


def new_bypasses(change: RulesChange) -> Bypasses:
    """Return the blocks that keep their clients out before a change, and no longer do after it."""
    rules = OtherPrograms(change).rules
    before, after = _Firewall(rules.before), _Firewall(rules.after)
    if not after.may_have_blocks:
        return Bypasses()
    keeps_jumps = _jumps(rules.before) == _jumps(rules.after)
    blocks: dict[str, None] = {}
    try:
        changed = AffectedDestinations(rules.before, rules.after, sys.maxsize, rules.changed_sets).find()
        for block, packets in after.bypasses(changed, once_per_client=not has_proxy_rules(rules.before)):
            # A Service that gets endpoints again has had its frontend all the time.
            if block not in blocks and not (keeps_jumps and before.is_stopped_by_own_rule(packets)):
                blocks[block] = None
        for block in before.all_bypasses(changed) if blocks else ():
            blocks.pop(block, None)
            if not blocks:
                break
    except NetfilterError as error:
        return Bypasses(list(blocks), "" if keeps_jumps else str(error))
    return Bypasses(list(blocks))


def _jumps(rules: RuleSet) -> dict[tuple[str, str], Sequence[str]]:
    """Return the rules of the chains that the kernel calls."""
    return {(base.table, base.name): list(model.chains[base.name]) for model in rules.models.values()
            for base in model.base_chains}


class _Firewall:
    """The rules of a node on one side of a change. Methods raise ``NetfilterError``."""

    def __init__(self, rules: RuleSet) -> None:
        self._rules, self._summaries = rules, Summaries(Budget(MOST_STEPS))
        #: The rules that lead to each block of iptables, by its table, chain and rule.
        self._paths: dict[tuple[str, str, str], list[Sequence[str]]] = {}
        for name, table in rules.iptables.items():
            for block in address_blocks(table.chains) if name.startswith("filter") else ():
                self._paths.setdefault((name, block.chain, block.rule), []).append(block.path)

    @property
    def may_have_blocks(self) -> bool:
        """False on most nodes, which then need no trace."""
        return bool(self._paths) or any(_names_clients(rule) and _may_stop(rule) for rule in foreign_rules(self._rules))

    @cached_property
    def _unaccepted(self) -> RuleSet:
        return _emptied(self._rules, lambda table, chain: table.startswith("filter") and chain.startswith("KUBE-"))

    @cached_property
    def _untranslated(self) -> RuleSet:
        rules = _emptied(self._unaccepted, lambda table, chain: table.startswith("nat") and is_own_chain(table, chain))
        return rules.with_tables({name: table for name, table in rules.tables.items() if name not in _OWN_TABLES})

    def _trace(self, rules: RuleSet, packets: Packets) -> list[End]:
        self._summaries.budget.steps += _STEPS_PER_TRACE
        return trace(rules, packets, record=True, summaries=self._summaries)

    def is_stopped_by_own_rule(self, packets: Packets) -> bool:
        """Return whether kube-proxy's rules stop some of these connections, as for a Service without endpoints."""
        stops = (_matches(branch)[-1] for verdict, branch in self._trace(self._rules, packets) if verdict != ACCEPT)
        return any(is_own_chain(step.table, step.chain) for step in stops)

    def all_bypasses(self, first: Sequence[Destination]) -> Iterator[str]:
        """Yield the blocks that any frontend bypasses, beginning with those of some destinations."""
        yield from (block for block, _packets in self.bypasses(first))
        frontends = AffectedDestinations(self._untranslated, self._rules, sys.maxsize).find()
        yield from (block for block, _packets in self.bypasses(frontends))

    def bypasses(self, destinations: Sequence[Destination],
                 once_per_client: bool = False) -> Iterator[tuple[str, Packets]]:
        """Yield each block that connections to these destinations bypass, with those connections.

        ``once_per_client``: leave out the clients that have got in at another frontend, which is much faster.
        """
        admitted: list[Ranges] = []
        for packets, branches in self._delivered(destinations):
            admitted = [union(admitted)] if once_per_client else []
            clients = subtract(packets.source, union(admitted))
            for stopped in self._stopped(packets._replace(source=clients), branches) if clients else ():
                if self._is_block(steps := _matches(stopped)):
                    admitted.append(stopped.entered.source)
                    yield place_of(steps[-1]), stopped.entered

    def _delivered(self, destinations: Sequence[Destination]) -> Iterator[tuple[Packets, list[Branch]]]:
        """Yield the connections that our rules let in, each with its ways."""
        for packets in self._sent_to(destinations):
            delivered: dict[Packets, list[Branch]] = {}
            for verdict, branch in self._trace(self._rules, packets):
                if verdict == ACCEPT and any(map(_lets_in, _matches(branch))):
                    delivered.setdefault(branch.entered, []).append(branch)
            yield from delivered.items()

    def _sent_to(self, destinations: Sequence[Destination]) -> Iterator[Packets]:
        """Yield the connections of all clients. Of the destinations that no rule tells apart, one stands for all."""
        rules, seen = self._rules, set()
        unreachable = union(map(network_ranges, NO_CLIENTS[rules.family]))
        clients = complement(union([rules.local, unreachable]))
        shapes = Shapes([rules]) if len(destinations) > FEWEST_DESTINATIONS else None
        for destination in destinations:
            addresses = subtract(destination.addresses, unreachable)
            packets = destination.packets._replace(source=clients, destination=addresses, state=NEW,
                                                   in_interface=complement(LOOPBACK_INTERFACE))
            shape = shapes.of(packets) if shapes and addresses else None
            key = shape.key if shape else packets
            if addresses and key not in seen:
                seen.add(key)
                yield packets

    def _stopped(self, packets: Packets, delivered: Sequence[Branch]) -> Iterator[Branch]:
        """Yield the connections that would be stopped if our rules did not deliver them."""
        for branch in self._stops(self._unaccepted, packets):
            if any(_agree(branch, other) and intersect(branch.packets.destination, other.packets.destination)
                   for other in delivered):
                yield branch
        for branch in self._stops(self._untranslated, packets):
            last = _matches(branch)[-1]
            # In FORWARD, the firewall judges the pod in place of the Service, unless a rule names the Service.
            is_for_frontend = self._rules.hook_of(last) == "INPUT" or (
                last.position > 0 and self._rules.models[last.table].destination(last.rule) is not None)
            if is_for_frontend and any(_agree(branch, other) and other.original for other in delivered):
                yield branch

    def _stops(self, rules: RuleSet, packets: Packets) -> Iterator[Branch]:
        return (branch for verdict, branch in self._trace(rules, packets) if verdict in (DROP, REJECT))

    def _is_block(self, steps: Sequence[Step]) -> bool:
        """Return whether the last step stops clients for their address. A policy or a general last rule does not."""
        last = steps[-1]
        if not last.position or is_own_chain(last.table, last.chain) or is_chain_of_program(last.chain):
            return False
        if paths := self._paths.get((last.table, last.chain, last.rule)):
            return any(map({without_comment(step.rule) for step in steps}.issuperset, paths))
        if _names_clients(last.rule):
            return True
        # As in firewalld's zone drop, a rule selects the clients, and its chain accepts nothing.
        is_selected = any(step.target == last.chain and _names_clients(step.rule) for step in steps)
        return is_selected and not any(map(_accepts, self._rules.models[last.table].chains[last.chain]))


def _emptied(rules: RuleSet, is_emptied: Callable[[str, str], bool]) -> RuleSet:
    """Return the rules without those in some chains of iptables, which are selected by table and name."""
    def emptied(name: str, table: Table) -> Table:
        return Table({chain: () if is_emptied(name, chain) else texts for chain, texts in table.chains.items()},
                     table.policies)

    return rules.with_tables({**rules.tables, **{name: emptied(name, table) for name, table in rules.iptables.items()
                                                 if any(is_emptied(name, chain) for chain in table.chains)}})


def _matches(branch: Branch) -> list[Step]:
    return [step for step in branch.all_steps() if not step.mismatch]


def _lets_in(step: Step) -> bool:
    if step.effect == DNAT:
        return is_own_chain(step.table, step.chain)
    return step.effect == ACCEPT and step.chain.startswith("KUBE-")


def _agree(one: Branch, other: Branch) -> bool:
    """Return whether two branches have the same answers to the conditions that cannot be evaluated."""
    answers = dict(one.assumptions)
    return all(answers.get(condition, answer) == answer for condition, answer in other.assumptions)
