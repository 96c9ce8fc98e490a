# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which clients the entries of ``ingress_filter`` let in, in one family.

The chain only drops, and looks only at the two ends of a connection. So the order of the entries alone says which one
decides. The work grows with the number of entries, and not with that of Services.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from ...netfilter.nftables.ingress_rules import EVERYBODY, IngressRule
from ..model.ranges import ANY, Ranges, RangesIndex, contains, intersect, intervals, single, subtract, union
from ..model.values import address_range, number_range, protocol_number

#: Stands for the addresses that a node does not have yet. No host has the address 0.
FUTURE_ADDRESSES = single(0)
_PORT_BITS = 16
_ALL_KEYS = (0, 256 << _PORT_BITS)


class Gate(NamedTuple):
    """An entry as numbers."""

    name: str
    addresses: Ranges
    #: See :func:`port_key`.
    ports: Ranges
    clients: Ranges


#: Decides where no entry does.
_OPEN = Gate("", ANY, ANY, ANY)


def port_key(protocol: int, port: int) -> int:
    """Return one number for a protocol and a port."""
    return protocol << _PORT_BITS | port


def port_keys(protocol: str, ports: Ranges) -> Ranges:
    """Return these numbers for some ports of a protocol."""
    return tuple(port_key(protocol_number(protocol), 0) + border for border in ports)


def ports_by_protocol(keys: Ranges) -> Iterator[tuple[int, Ranges]]:
    """Yield the protocol and the ports of each interval of such numbers."""
    for first, end in intervals(keys):
        protocol = first >> _PORT_BITS
        yield protocol, (first - port_key(protocol, 0), end - port_key(protocol, 0))


class Admission:
    """The entries of a node. Raises ``ValueError`` for a rule that no run has written."""

    def __init__(self, rules: Sequence[IngressRule], local: Ranges, inside: Ranges = ()) -> None:
        """``local``: the node's addresses. ``inside``: those of pods and nodes, which always get in."""
        own = union([local, FUTURE_ADDRESSES])
        clients = lru_cache(maxsize=None)(lambda texts: ANY if EVERYBODY in texts else union(map(address_range, texts)))
        self.gates = [Gate(rule.name, address_range(rule.address) if rule.address else own, _keys(rule),
                           clients(rule.allow)) for rule in rules]
        self.inside = union([local, inside])
        self._index = RangesIndex(gate.ports for gate in self.gates)
        self._deciding: dict[int, list[tuple[Gate, Ranges]]] = {}

    def deciding(self, key: int) -> list[tuple[Gate, Ranges]]:
        """Return the entries that decide about a port, each with its addresses. The last one can have no name."""
        if key not in self._deciding:
            parts, rest = [], ANY
            for gate in (*(self.gates[position] for position in self._index.overlapping(single(key))), _OPEN):
                if addresses := intersect(rest, gate.addresses):
                    parts.append((gate, addresses))
                    rest = subtract(rest, addresses)
            self._deciding[key] = parts
        return self._deciding[key]

    def keeps_out(self, client: int, address: int, key: int) -> str:
        """Return the entry that drops a new connection; an empty text if none does."""
        if contains(self.inside, client):
            return ""
        gate = next(gate for gate, addresses in self.deciding(key) if contains(addresses, address))
        return "" if contains(gate.clients, client) else gate.name


class Region(NamedTuple):
    """Destinations about which one entry decides on each side of a change."""

    gates: tuple[Gate, ...]
    addresses: Ranges
    ports: Ranges


def regions(sides: Sequence[Admission]) -> list[Region]:
    """Divide all destinations by the entries that decide about them."""
    borders = sorted({*_ALL_KEYS, *(border for side in sides for gate in side.gates for border in gate.ports)})
    gates: dict[tuple[str, ...], tuple[Gate, ...]] = {}
    ports = defaultdict(list)
    for segment in zip(borders, borders[1:]):
        parts: list[tuple[tuple[Gate, ...], Ranges]] = [((), ANY)]
        for deciding in (side.deciding(segment[0]) for side in sides):
            index = RangesIndex(addresses for _gate, addresses in deciding)
            parts = [((*earlier, deciding[position][0]), intersect(addresses, deciding[position][1]))
                     for earlier, addresses in parts for position in index.overlapping(addresses)]
        for its_gates, addresses in parts:
            names = tuple(gate.name for gate in its_gates)
            gates[names] = its_gates
            ports[names, addresses].append(segment)
    return [Region(gates[names], addresses, union(segments)) for (names, addresses), segments in ports.items()]


def _keys(rule: IngressRule) -> Ranges:
    return union(port_keys(protocol, number_range(text)) for protocol, texts in rule.ports.items() for text in texts)
