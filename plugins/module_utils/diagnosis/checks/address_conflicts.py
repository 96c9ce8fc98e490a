# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds pods of other nodes whose address this node has, too."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import BROKEN, Code, Finding
from ...node_state.parts.network import NETWORK
from ...trace.model.ranges import contains, intersect, subtract
from ..cause import Cause
from ..check import Check, Hop
from ..view import Delivery, NodeView

ADDRESS_CONFLICT = Code(
    "address-conflict", BROKEN, "a bridge, such as one of Docker, or an address of the node overlaps the pods of "
    "other nodes", "Give the interface a network outside of that of the pods")


def _of_family(view: NodeView) -> Iterator[Finding]:
    services: dict[Cause, set[str]] = {}
    for delivery, cause in _conflicts(view):
        services.setdefault(cause, set()).add(delivery.port.name)
    return (cause.finding(sorted(names)) for cause, names in services.items())


def _of_hop(hop: Hop) -> Iterator[Cause]:
    destination = hop.exchange.request.branch.packets.destination
    return (cause for delivery, cause in _conflicts(hop.view) if contains(destination, delivery.values[2]))


def _conflicts(view: NodeView) -> Iterator[tuple[Delivery, Cause]]:
    taken = subtract(intersect(view.rules.local, view.assigned), view.node_addresses)
    for delivery in view.deliveries if taken else ():
        endpoint, address = delivery.endpoint, delivery.values[2]
        if contains(taken, address) and endpoint.node_name not in ("", view.node_name) and view.is_programmed(address):
            yield delivery, Cause(ADDRESS_CONFLICT,
                                  f"the node has the address {endpoint.ip} of a pod on {endpoint.node_name}")


CHECK = Check("addresses of the node", [NETWORK], of_family=_of_family, of_hop=_of_hop)
