# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The virtual servers of IPVS, and their text as ``ipvsadm -S -n`` prints it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

#: The options that name a virtual server, by protocol. A server for marked packets has none.
SERVER_OPTIONS = {"tcp": "-t", "udp": "-u", "sctp": "--sctp-service", "mark": "-f"}
#: The ways to forward packets, by their number in the kernel.
METHODS = {0: "-m", 1: "-g", 2: "-i", 3: "-g"}
#: A real server with NAT and weight 1.
ACTIVE = "-m -w 1"


class VirtualServer(NamedTuple):
    """A virtual server. Its key is a text such as ``-t 10.96.0.1:443``."""

    #: Such as ``-s rr -p 10800``.
    options: str
    #: Method and weight, such as ``-m -w 1``, by address and port.
    real_servers: dict[str, str]

    @property
    def scheduler(self) -> str:
        """The name of the scheduler."""
        return self.options.split(" ")[1]


Servers = Mapping[str, VirtualServer]


def server_key(protocol: str, address: str, port: object) -> str:
    """Return the key of a virtual server."""
    return f"{SERVER_OPTIONS[protocol]} {join_port(address, port)}"


def split_key(key: str) -> tuple[str, str, int]:
    """Return protocol, address and port; for a server for marked packets ``mark``, an empty text and the mark."""
    option, target = key.split(" ")[:2]
    return next(name for name, one in SERVER_OPTIONS.items() if one == option), *split_port(target)


def is_ipv6_server(key: str) -> bool:
    """Return whether a virtual server is one of IPv6."""
    return "[" in key or key.endswith(" -6")


def join_port(address: str, port: object) -> str:
    """Return ``10.0.0.1:80`` or ``[fd00::1]:80``."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"


def split_port(text: str) -> tuple[str, int]:
    """Convert a result of :func:`join_port`. Raises ``ValueError``."""
    address, _colon, port = text.rpartition(":")
    return address.strip("[]"), int(port)


def weight_of(real_server: str) -> int:
    """Return the weight in a value of ``real_servers``."""
    return int(real_server.split(" ")[2])


def server_lines(key: str, server: VirtualServer) -> Iterator[str]:
    """Yield the lines that create a virtual server and its real servers."""
    yield f"-A {key} {server.options}"
    yield from (f"-a {key} -r {target} {text}" for target, text in server.real_servers.items())
