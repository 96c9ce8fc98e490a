# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The ways into a node, and the rows of their table."""

from __future__ import annotations

from typing import NamedTuple

from ..text_enum import TextEnum
from ..trace.model.ranges import Ranges, union

PROTOCOLS = ("tcp", "udp", "sctp")
ALL_PORTS: Ranges = (1, 1 << 16)


class WayKind(TextEnum):
    """What answers at an address and port."""

    LISTENER = "listener"
    NODE_PORT = "node-port"
    #: Also each other translation of a destination, such as a port that Docker publishes.
    HOST_PORT = "host-port"
    #: The address of a load balancer, or an external IP. Not all modes of kube-proxy tell them apart.
    EXTERNAL = "external"
    FLOATING_IP = "floating-ip"
    #: All cluster IPs and pods, for a neighbour that has its own route to them.
    ROUTED = "routed"
    #: Nothing answers at the moment.
    UNUSED = "unused"
    #: Stands for the ways in that the node does not show.
    UNKNOWN = "unknown"


SERVICE_KINDS = (WayKind.NODE_PORT, WayKind.EXTERNAL)


class Way(NamedTuple):
    """Addresses and ports to which clients can connect. A node's own ways nearly always have one address."""

    addresses: Ranges
    #: One of ``PROTOCOLS``. Empty for all, which only the kinds ``ROUTED`` and ``UNKNOWN`` have.
    protocol: str
    ports: Ranges
    kind: WayKind = WayKind.UNUSED
    #: Such as ``sshd``, ``Service shop/web`` or ``pod mail/smtp-0``. Empty if the node does not show it.
    leads_to: str = ""

    @property
    def place(self) -> tuple[Ranges, str, Ranges]:
        """What clients connect to."""
        return self.addresses, self.protocol, self.ports


class Row(NamedTuple):
    """Who reaches a way in."""

    family: str
    way: Way
    #: The clients that get in. None if that is unknown for some of them.
    open_to: Ranges | None
    #: Addresses and ports at which the clients arrive, if the rules translate their connections.
    endpoints: frozenset[tuple[Ranges, Ranges]] = frozenset()
    #: The clients that are stopped only because a Service has no endpoint for them.
    unserved: Ranges = ()
    #: Why ``open_to`` is None.
    doubt: str = ""
    #: If ``open_to`` is None: all clients except those that the rules certainly stop.
    possible: Ranges = ()

    @property
    def pods(self) -> Ranges:
        """The addresses of the endpoints."""
        return union(addresses for addresses, _ports in self.endpoints)
