# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds floating IPs whose address another node has, and those that the pods of another node cannot reach."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from ....module_utils.audit.floating_summary import TOPIC, FloatingSummary
from ....module_utils.felix.effects.warnings import WITHOUT_EFFECT
from ....module_utils.finding import BROKEN, Code, Finding
from ....module_utils.messages import first_names
from ....module_utils.netfilter.model import FAMILIES
from ....module_utils.trace.model.ranges import contains
from ....module_utils.trace.model.values import address_number
from .check import AcrossCheck, Summaries

FLOATING_IP_TAKEN = Code(
    "floating-ip-taken", BROKEN, "a floating IP is an address of a node that has no rule for it",
    "Remove the address from the other node, and set announce: true in its mapping or route it to the node of its pod")


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    for family in FAMILIES:
        nodes = summaries.facts(TOPIC, family, lambda fields: FloatingSummary(*fields))
        yield from _taken(nodes)
        yield from _stopped_pods(nodes)


def _taken(nodes: Mapping[str, FloatingSummary]) -> Iterator[tuple[str, Finding]]:
    holders: dict[str, list[str]] = defaultdict(list)
    served: set[str] = set()
    for node, summary in nodes.items():
        served.update({*summary.addresses}.intersection(summary.mapped))
        for address in {*summary.addresses}.difference(summary.mapped):
            holders[address].append(node)
    for node, summary in nodes.items():
        for address in filter(holders.__contains__, summary.mapped):
            text = f"the floating IP is an address of {first_names(holders[address])}, which has no rule for it"
            # Clients can still arrive on a node that has both the address and the rule.
            code = WITHOUT_EFFECT if address in served else FLOATING_IP_TAKEN
            yield node, code.finding(text, [address])


def _stopped_pods(nodes: Mapping[str, FloatingSummary]) -> Iterator[tuple[str, Finding]]:
    working = {address: address_number(address) for summary in nodes.values()
               for address in sorted({*summary.mapped}.difference(summary.failing))}
    for node, summary in nodes.items():
        own = set(summary.mapped)
        for reason, bounds in summary.stops:
            stopped = tuple(int(bound, 16) for bound in bounds)
            if names := [address for address, number in working.items()
                         if contains(stopped, number) and address not in own]:
                yield node, WITHOUT_EFFECT.finding(
                    f"the connections of its pods to these floating IPs of other nodes are {reason}", sorted(names))


CHECK = AcrossCheck("floating IPs", _run)
