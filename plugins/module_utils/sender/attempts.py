# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One real connection, and what became of it."""

from __future__ import annotations

from typing import NamedTuple

from ..netfilter.model import IPV4, IPV6
from ..text_enum import TextEnum

#: ``DNS`` is UDP with a query. ``ECHO`` is ICMP, and has no port.
TCP, UDP, DNS, ECHO = "tcp", "udp", "dns", "echo"


class AttemptOutcome(TextEnum):
    """What became of a connection that was tried."""

    ANSWERED = "answered"
    #: The destination has sent a TCP reset.
    REFUSED = "refused"
    SERVER_FAILURE = "server failure"
    NO_REPLY = "no reply"
    #: By an ICMP error, or by the source's own kernel.
    REJECTED = "rejected"
    #: A sidecar has accepted the connection.
    INTERCEPTED = "intercepted"
    #: A UDP server may ignore the datagram.
    IGNORED = "ignored"


def family_in(text: str) -> str:
    """Return the family of a valid address or network."""
    return IPV6 if ":" in text else IPV4


class Connection(NamedTuple):
    """The two ends of a connection."""

    #: Empty for any pod of the node.
    source: str
    address: str
    port: int
    protocol: str = TCP
    #: For a tagged echo request: its bytes, with the IP header.
    size: int = 0

    @property
    def target(self) -> str:
        """The address with the port."""
        host = f"[{self.address}]" if ":" in self.address else self.address
        return f"{host}:{self.port}" if self.port else self.address

    @property
    def echo(self) -> Connection:
        """The echo requests between the same addresses."""
        return self._replace(port=0, protocol=ECHO)


class Attempt(NamedTuple):
    """One connection that was tried."""

    connection: Connection
    outcome: AttemptOutcome
    #: For people.
    detail: str
    #: The size in bytes of the largest packet that this TCP connection would send; otherwise 0.
    tcp_bytes: int = 0
    #: When a tagged connection was opened, in seconds on the clock of its node.
    time: float = 0
