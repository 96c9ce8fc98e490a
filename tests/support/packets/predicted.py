# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the predicted path of packets with that of the kernel."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest
from typing import Any
from unittest.mock import patch

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.interfaces import local_routes
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import parse_save
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import number, parse_address
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import End, trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import Addresses, RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model import limits
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import STATES, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import (
    contains,
    interface_names,
    single,
    union,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.parse.iptables_conditions import protocol_number
from ansible_collections.metal.nodenet.plugins.module_utils.trace.parse.iptables_targets import ACCEPT

from support.harness.node import Node
from support.packets.kernel_trace import Packet, Way, inside

FAMILY_NAMES = {4: IPV4, 6: IPV6}


def rule_set(one: Node, version: int) -> RuleSet:
    """Return the iptables rules, ipsets and addresses of a node. ``version``: 4 or 6."""
    family = FAMILY_NAMES[version]
    sets = parse_save(one.exec("ipset", "save"))
    addresses: dict[str, list[str]] = {}
    for route in inside(one, local_routes):
        if route.family == family:
            addresses.setdefault(route.interface, []).append(route.address)
    broadcast = [route.address for route in inside(one, lambda: local_routes(broadcast=True)) if route.family == family]
    return RuleSet(family, parse(one.save(family)), Addresses.of(family, addresses, broadcast), sets.get)


def packets_of(packet: Packet, state: str = "NEW", out_interfaces: Sequence[str] = ("eth1",)) -> Packets:
    """Return the set with one packet."""
    source, destination = (single(_number(text)) for text in (packet.source, packet.destination))
    one = Packets(source, destination, single(protocol_number(packet.protocol)),
                  in_interface=interface_names(packet.interface), state=single(STATES[state]),
                  out_interface=union(map(interface_names, out_interfaces)))
    if "icmp" in packet.protocol:
        return one._replace(icmp_type=single(packet.ports[0] * 256 + packet.ports[1]), source_port=single(0),
                            destination_port=single(0))
    return one._replace(source_port=single(packet.ports[0]), destination_port=single(packet.ports[1]))


# A merged branch has the steps of only one of its parts.
@patch.object(limits, "_MERGED_FROM", limits.MOST_BRANCHES)
def differences(rules: RuleSet, packets: Sequence[Packet], ways: Sequence[Way],
                states: Sequence[str] = (), out_interfaces: Sequence[str] = ("eth1",)) -> list[str]:
    """Return a description of each packet that the kernel treated in no predicted way.

    Arguments:
        states: the state of each packet's connection, if they are not all new
        out_interfaces: those that lead to other hosts
    """
    found = []
    for packet, way, state in zip_longest(packets, ways, states, fillvalue="NEW"):
        ends = trace(rules, packets_of(packet, state, out_interfaces), from_node=not packet.interface, record=True)
        problems = [_difference(rules, packet, way, end) for end in ends]
        if not ends or all(problems):
            # Show the most similar one.
            found.append(f"{packet}\n  " + max(problems, default=(0, "no end"))[1])
    return found


def _difference(rules: RuleSet, packet: Packet, way: Way, end: End) -> tuple[int, str] | None:
    """Return the number of equal steps and the first difference. None if all is equal."""
    # iptables-save prints all built-in chains of a table, but the kernel calls only those that exist.
    predicted, met = ([step for step in found if step[0] not in rules.iptables or rules.tables[step[0]].chains[step[1]]]
                      for found in (steps(end), way.steps))
    for index, (one, other) in enumerate(zip([*predicted, None], [*met, None])):
        if one != other:
            return index, "\n  ".join([
                f"{len(predicted)} {len(met)} steps", *(_text(rules, step) for step in met[:index]),
                f"predicted: {_text(rules, one)}", f"kernel: {_text(rules, other)}"])
    branch = end.branch
    same = {"verdict": (end.verdict != ACCEPT) == way.dropped,
            "mark": way.dropped or branch.mark == way.mark,
            "destination": contains(branch.packets.destination, _number(way.destination[0])),
            "port": "icmp" in packet.protocol or contains(branch.packets.destination_port, way.destination[1]),
            "source": not way.source or _is_source(rules, packet, branch.new_source, way.source)}
    wrong = [name for name, equal in same.items() if not equal]
    return (len(predicted), f"{', '.join(wrong)}: {end.verdict} {branch[2:]} {way}") if wrong else None


def _is_source(rules: RuleSet, packet: Packet, predicted: str, source: str) -> bool:
    if not predicted:
        return source == packet.source
    return source == predicted or contains(rules.local, _number(source))


def _number(text: str) -> int:
    return number(parse_address(text))


def steps(end: End) -> list[tuple[str, str, int]]:
    """Return table, chain and position of each rule that matched."""
    found = []
    pairs: Any = end.branch.steps
    while pairs:
        step, pairs = pairs
        if not step.mismatch:
            found.append((step.table, step.chain, step.position))
    return found[::-1]


def _text(rules: RuleSet, step: tuple[str, str, int] | None) -> str:
    if step is None:
        return "end"
    table, chain, position = step
    if table not in rules.iptables:
        return f"{table} {chain} {position}"
    return f"{table} {chain} {position} " + (rules.tables[table].chains[chain][position - 1] if position else "policy")
