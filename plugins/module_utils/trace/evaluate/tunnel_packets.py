# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The outer packets of VXLAN, IP in IP and WireGuard, for diagnoses and for expectations."""

from __future__ import annotations

from ..model.packets import NEW, Packets
from ..model.ranges import Ranges, interface_names, single
from ..model.values import CLIENT_PORTS, network_ranges, protocol_number
from .connection import sender
from .rule_set import RuleSet


def leaving_packets(rules: RuleSet, local: str, peers: Ranges, port: int | None, own_port: int = 0) -> Packets:
    """Return what a tunnel sends. ``port``: None for IP in IP. ``local`` and ``own_port``: its source, if fixed."""
    return Packets(network_ranges(local) if local else sender(rules, peers), peers,
                   single(protocol_number("ipip" if port is None else "udp")),
                   single(own_port) if own_port else CLIENT_PORTS, single(port or 0), state=NEW)


def arriving_packets(leaving: Packets, uplink: str, is_one_flow: bool) -> Packets:
    """Return what the peers send. ``is_one_flow``: as in WireGuard. Other tunnels have a flow for each direction."""
    packets = leaving._replace(source=leaving.destination, destination=leaving.source,
                               in_interface=interface_names(uplink))
    if is_one_flow:
        return packets._replace(source_port=leaving.destination_port, destination_port=leaving.source_port)
    return packets
