# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The UDP flows that connection tracking knows."""

from __future__ import annotations

from typing import NamedTuple

from ...netfilter.kernel.conntrack import udp_destinations
from ...netfilter.model import FAMILIES
from ..part import Part


class UdpFlows(NamedTuple):
    """All flows that were sent to one address and port, and translated to the same target."""

    address: str
    port: int
    target: str
    target_port: int
    answered: bool


def _part(family: str) -> Part[list[UdpFlows]]:
    return Part(f"{family} flows", "UDP flows", read=lambda _node: udp_destinations(family),
                from_json=lambda rows: [UdpFlows(*row) for row in rows], unknown=[])


#: By family.
UDP_FLOWS = {family: _part(family) for family in FAMILIES}
