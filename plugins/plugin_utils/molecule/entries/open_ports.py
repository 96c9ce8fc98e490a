# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the ports at which a floating IP is tested."""

from __future__ import annotations

from ansible.module_utils.common.validation import check_type_list

from ..network import PORT

PROTOCOLS = ("tcp", "udp")


def tested_ports(given: object) -> dict[tuple[str, int], bool]:
    """Return protocols and ports, and whether each must be open. ``given``: the key ``ports`` of a mapping, or None.

    These are both ends of each range, the ports next to them, and the same numbers in the other protocol.
    """
    if given is None:
        return {(protocol, PORT): True for protocol in PROTOCOLS}
    ranges = list(map(port_range, check_type_list(given)))
    ends = {number for _protocol, ports in ranges for number in (ports.start, ports.stop - 1)}
    beside = {(protocol, number) for protocol, ports in ranges for number in (ports.start - 1, ports.stop)
              if protocol in PROTOCOLS and 0 < number < 65536}
    return {(protocol, number): any(protocol == its_protocol and number in ports for its_protocol, ports in ranges)
            for protocol, number in sorted({*beside, *((name, end) for name in PROTOCOLS for end in {*ends, PORT})})}


def port_range(given: object) -> tuple[str, range]:
    """Return the protocol and the ports of a value such as ``25`` or ``6000-6009/udp``."""
    numbers, _slash, protocol = str(given).strip().lower().partition("/")
    first, _dash, last = numbers.partition("-")
    return protocol or "tcp", range(int(first), int(last or first) + 1)
