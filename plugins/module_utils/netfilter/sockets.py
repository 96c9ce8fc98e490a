# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sockets that wait for connections, as typed values."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple


class Listener(NamedTuple):
    """A TCP socket that listens, or a UDP socket that is bound and not connected."""

    protocol: str
    port: int
    #: ``0.0.0.0`` and ``::`` stand for all of a family.
    address: str
    #: The address is ``::``, and IPv4 is accepted too.
    is_dual_stack: bool = False

    @property
    def is_loopback(self) -> bool:
        """Whether only its own namespace can reach it."""
        return self.address.startswith("127.") or self.address == "::1"

    def accepts(self, address: str) -> bool:
        """Return whether it gets what is sent to its port at this address."""
        return self.is_dual_stack or self.address in (address, "::" if ":" in address else "0.0.0.0")


class PodSockets(NamedTuple):
    """The network namespace of a pod."""

    addresses: Sequence[str]
    #: None if they are unknown.
    listeners: Sequence[Listener] | None
    #: Packets may not go to these sockets, but to a sidecar, another host or a virtual machine.
    may_redirect: bool = False
    #: Only the process that holds the namespace runs.
    is_stopped: bool = False
    #: Seconds since the last start of a container; None if no container was found.
    age: float | None = None
    #: That of the Pod; empty if its cgroup does not tell.
    uid: str = ""
