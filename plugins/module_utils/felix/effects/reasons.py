# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says what happens to a connection instead of what its entry asks for. No text names the entry or the node."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...trace.evaluate.connection import Exchange, place_of
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.describe import describe_addresses, describe_ports, describe_protocol
from ...trace.model.packets import Step
from ...trace.model.ranges import contains, subtract, union
from ...trace.model.routing import NO_ROUTE
from ...trace.model.rules import ACCEPT, DNAT, NOTRACK, REJECT, SNAT
from ...trace.model.values import INTERNET, address_number
from .. import names
from ..address_names import range_blocked_by
from .intended import Aim, CalicoEntries, ClientKind
from .outcomes import ALL_PORTS, GradedWay, WayGrade
from .programs import author_of
from .records import EffectKind


def of_unknown(way: GradedWay) -> str:
    """Return why the end of a way is not known, or is not certain."""
    if way.branch.assumptions and way.exchange.last.verdict == ACCEPT:
        return f"it depends on `{way.branch.assumptions[0][0].text}`"
    if way.exchange.works:
        return "nothing shows whether the replies of that neighbour pass this node"
    step = way.exchange.deciding_step
    return f"{place_of(step)} is not evaluated" if step.table else step.rule


def of_order(ways: Sequence[GradedWay], describe: Callable[[Sequence[GradedWay]], str]) -> str:
    """Return a reason if only the order of nat chains with the same priority decides about misses; else an empty text.

    A working order is no effect to rely on, because the next boot can reverse it. ``describe`` gets these misses.
    """
    misses = [way for way in ways if way.grade == WayGrade.MISS and way.branch.assumptions
              and all(assumption.is_order for assumption, _holds in way.branch.assumptions)
              and (step := winning_step(way)) and step.effect in (SNAT, DNAT)]
    if not misses:
        return ""
    connection = misses[0].connection
    has_all_ports = connection.aim == Aim.REACHES_POD and not connection.open_ports
    own = "Calico's" if connection.kind == EffectKind.POOL or has_all_ports else "the collection's"
    return (f"another nat chain has the same priority as {own}. The newer of both wins, which a reboot can change. "
            f"If {own} loses, {describe(misses)}. A chain of your own needs a later priority")


def of_stop(exchange: Exchange, entries: CalicoEntries) -> str:
    """Return a text such as ``dropped by the policy DROP in chain FORWARD of table filter``."""
    step, last = exchange.deciding_step, exchange.last
    verb = "rejected" if last.verdict == REJECT else "dropped"
    if step.chain.endswith(names.CIDR_BLOCK) and (network := range_blocked_by(step.rule)) in entries.blocked_ranges:
        return f"{verb} by the blocked range {network}"
    return f"{verb} by {_with_author(step)}" if step.table else f"{verb}: {step.rule}"


def of_floating_ip(way: GradedWay, entries: CalicoEntries) -> str:
    """Return why some clients do not reach the pod."""
    exchange, client = way.exchange, way.connection.client
    if not exchange.works:
        packets = "the replies to" if exchange.later and exchange.last.branch.is_reply else "connections from"
        return f"{packets} {client.value} are {of_stop(exchange, entries)}"
    if way.branch.packets.destination != way.connection.target:
        return f"connections from {client.value} do not get to its pod{_because(winning_step(way))}"
    if client == ClientKind.ITSELF:
        return f"its own pod does not reach it, and keeps its source{_because(winning_step(way))}"
    if (way.branch.route or NO_ROUTE).network.endswith("/0"):
        return "the node has no pod at the address that it leads to"
    return "its pod is on another node, so clients outside get no replies"


def of_open_port(way: GradedWay) -> str:
    """Return why connections pass at a port that the mapping does not list."""
    ports = f"{describe_ports(way.packets.destination_port)}/{describe_protocol(way.packets.protocol)}"
    return f"port {ports} is open, although the key ports lacks it{_because(winning_step(way))}"


def of_misses(misses: Sequence[GradedWay], rules: RuleSet) -> str:
    """Return what happens to connections that leave the node. The rule for the most hosts is named."""
    internet = address_number(INTERNET[rules.family])
    first = min(misses, key=lambda way: not contains(way.packets.destination, internet))
    step, connection = winning_step(first), first.connection
    if connection.aim == Aim.ENDS:
        return f"packets from {'pods' if connection.client == ClientKind.PODS else 'outside'} leave the node" + (
            _because(step))
    alike = [way.packets for way in misses if way.result == first.result]
    who = "servers outside"
    if not contains(first.packets.destination, internet):
        who = f"the hosts in {describe_addresses(rules, union(packets.destination for packets in alike))}"
    if (ports := union(packets.destination_port for packets in alike)) != ALL_PORTS:
        who += f" at port {describe_ports(ports)}"
    switch = author_of(step).switch if step and step.effect == SNAT else ""
    advice = f". To switch its masquerading off, {switch}" if switch else ""
    return f"{who} see {_seen(first, rules)}{_because(step)}{advice}"


def winning_step(way: GradedWay) -> Step | None:
    """Return the rule that has decided about packets which pass the node."""
    connection, steps = way.connection, way.branch.all_steps()[::-1]
    hook, table, effect = "POSTROUTING", "nat", SNAT
    if connection.aim == Aim.ENDS:
        hook, table, effect = "FORWARD", "filter", ACCEPT
    elif connection.aim == Aim.ONLY_OPEN_PORTS or (
            connection.aim == Aim.REACHES_POD and way.branch.packets.destination != connection.target):
        hook, effect = "PREROUTING", DNAT
    rules = [step for step in steps if step.position]
    translating = [step for step in rules if step.effect in (effect, NOTRACK) and effect != ACCEPT]
    accepting = [step for step in rules if (step.effect, step.hook) == (ACCEPT, hook) and step.table.startswith(table)]
    return next(iter([*translating, *accepting]), None)


def _seen(way: GradedWay, rules: RuleSet) -> str:
    connection, branch = way.connection, way.branch
    if not branch.new_source:
        return "the address of the pod"
    is_own = not subtract(branch.packets.source, rules.local) and not branch.new_source[0].isdigit()
    seen = "the node's address" if is_own and ":" not in branch.new_source else branch.new_source
    if connection.aim == Aim.KEEPS_SOURCE:
        return f"{seen} instead of the pod's"
    if connection.target and branch.packets.source != connection.target:
        return f"{seen} instead of {rules.address_text(connection.target[0])}"
    if connection.ports and subtract(branch.packets.source_port, connection.ports):
        return f"{seen} with source ports outside of {describe_ports(connection.ports)}"
    return f"{seen} instead of the node's address"


def _because(step: Step | None) -> str:
    return f", because {_with_author(step)} comes first" if step else ""


def _with_author(step: Step) -> str:
    return f"{place_of(step)} ({author_of(step).name})" if step.position else place_of(step)
