# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces the connections that ingress entries must drop.

A drop is final, so a trace only has to show whether the connections come to their chain. One rule stands in for all
entries there, and the clients on a link share one trace.
"""

from __future__ import annotations

from collections.abc import Iterator

from ...netfilter.nftables.ingress_rules import rules_in
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.own_table import INGRESS
from ...trace.compare.admission import Admission, ports_by_protocol
from ...trace.model.ranges import intersect, union
from .intended import Aim, ClientKind, IntendedConnection
from .outcomes import GradedWay, graded_ways
from .records import EffectKind
from .traced_node import TracedNode


def traced_entries(traced: TracedNode, part: NftTable) -> Iterator[tuple[str, list[GradedWay]]]:
    """Yield each entry with the ways of connections to its ports. Raises ``NetfilterError`` and ``ValueError``."""
    gates = Admission([rule._replace(allow=()) for rule in rules_in(part)], traced.links.local).gates
    rules = traced.rules.after.with_filter(NftTable({}, {INGRESS: part.chains[INGRESS]._replace(rules=["drop"])}))
    rules, destinations = rules.filtered(), union(gate.addresses for gate in gates)
    ways = [way for link, clients in traced.links.to_hosts.items() for way in graded_ways(
        traced, rules, IntendedConnection(EffectKind.INGRESS, "", Aim.KEPT_OUT, ClientKind.OUTSIDE, link, clients,
                                          destinations))]
    for gate in gates:
        yield gate.name, [way for way in ways if intersect(way.packets.destination, gate.addresses) and any(
            intersect(way.packets.destination_port, ports) for _protocol, ports in ports_by_protocol(gate.ports))]
