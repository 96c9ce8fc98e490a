# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the rules which ports of a floating IP with the key ``ports`` are open."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache

from ...netfilter.nftables.model import EMPTY_TABLE
from ...netfilter.nftables.own_table import FIP_DNAT, TABLE
from ..evaluate.rule_set import RuleSet
from ..model.host import Addresses
from ..model.packets import Packets
from ..model.ranges import ANY, Ranges, intersect
from .affected import Destination, matching

#: Each protocol with its ports.
OpenPorts = tuple[tuple[Ranges, Ranges], ...]


def open_ports_in(rules: RuleSet) -> Mapping[Ranges, OpenPorts]:
    """Return the open ports by address. A floating IP that has all its ports open is missing."""
    model = rules.models.get(TABLE)
    texts = model.chains.get(FIP_DNAT) if model else None
    return _open_ports(rules.family, tuple(texts)) if texts else {}


@lru_cache(maxsize=4)
def _open_ports(family: str, texts: tuple[str, ...]) -> Mapping[Ranges, OpenPorts]:
    """A review has many rule sets with the same chain, which is that of one family before or after the run."""
    by_address: dict[Ranges, OpenPorts] = {}
    model = RuleSet(family, {TABLE: EMPTY_TABLE}, Addresses.of(family, {})).models[TABLE]
    for rule in filter(model.new_destinations, texts):
        for packets in (branch.entered for branch in matching(model, rule, Destination()) if branch.original):
            by_address[packets.destination] = (*by_address.get(packets.destination, ()),
                                               (packets.protocol, packets.destination_port))
    return {address: ports for address, ports in by_address.items() if ports[0][0] != ANY}


def has_open_port(packets: Packets, ports: OpenPorts) -> bool:
    """Return whether some of the packets go to one of these ports."""
    return any(intersect(packets.protocol, protocol) and intersect(packets.destination_port, numbers)
               for protocol, numbers in ports)
