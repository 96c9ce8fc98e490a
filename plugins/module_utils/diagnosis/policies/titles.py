# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The words for the addresses, ports and pods that a policy sees."""

from __future__ import annotations

from ...trace.model.packets import Packets
from ...trace.model.ranges import Ranges, only
from ...trace.model.values import protocol_number
from ..view import NodeView

_WITH_PORTS: dict[int | None, str] = {protocol_number(name): name for name in ("tcp", "udp", "sctp")}


def address_in(view: NodeView, addresses: Ranges) -> str:
    """Return the only address of a set; empty if it has several."""
    return "" if only(addresses) is None else view.rules.address_text(addresses[0])


def pod_title(view: NodeView, address: str, interface: str = "") -> str:
    """Return the words for an address on this node, such as ``the pod shop/db-3``."""
    pod = next((pod for pod in view.workloads.pods if address in pod.addresses and not pod.is_host_network), None)
    return f"the pod {pod.title if pod else address or f'on {interface}'}"


def destination_in(view: NodeView, packets: Packets) -> str:
    """Return a text such as ``10.244.3.10:5432/tcp``, without the port if there are several."""
    address = address_in(view, packets.destination)
    port, protocol = only(packets.destination_port), _WITH_PORTS.get(only(packets.protocol))
    if not (address and port and protocol):
        return address
    return f"[{address}]:{port}/{protocol}" if ":" in address else f"{address}:{port}/{protocol}"
