# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``connection_probe``: open one real connection from a node or from one of its pods."""

from __future__ import annotations

import socket
from dataclasses import dataclass
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.namespaces import socket_at
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import Address, parse_address
from ansible_collections.metal.nodenet.plugins.module_utils.option_table import OptionTable, option

CONNECTED, FAILED, SILENT = "connected", "failed", "silent"
_DNS_PORT = 53
#: Asks for the name servers of the root zone, without recursion.
_DNS_QUERY = bytes.fromhex("6e6e 0000 0001 0000 0000 0000 00 0002 0001")


@dataclass(frozen=True)
class ProbeOptions(OptionTable):
    """The options of the module."""

    destination: str = option("str", required=True)
    port: int = option("int", required=True)
    protocol: str = option("str", "tcp", choices=["tcp", "udp"])
    source: str | None = option("str")
    timeout: int = option("int", 3)


def probe_connection(options: ProbeOptions) -> dict[str, Any]:
    """Return the module's result. Raises ``NetfilterError`` if the connection cannot be tried."""
    destination = _address("destination", options.destination)
    source = _address("source", options.source) if options.source else None
    if source and source.family != destination.family:
        raise NetfilterError(f"source: {source.text} is not an {destination.family} address like the destination")
    for name, value, highest in (("port", options.port, 65535), ("timeout", options.timeout, 600)):
        if not 0 < value <= highest:
            raise NetfilterError(f"{name}: {value} is not a number from 1 to {highest}")
    family = socket.AF_INET if destination.family == IPV4 else socket.AF_INET6
    kind = socket.SOCK_STREAM if options.protocol == "tcp" else socket.SOCK_DGRAM
    try:
        with socket_at(source.text, family, kind) if source else socket.socket(family, kind) as client:
            if source:
                client.bind((source.text, 0))
            outcome, detail = _connect(client, destination.text, options.port, options.timeout)
    except OSError as error:
        raise NetfilterError(f"no socket could be opened at {options.source or 'this node'}: {error}") from None
    return {"changed": False, "outcome": outcome, "detail": detail}


def _address(name: str, text: str) -> Address:
    try:
        return parse_address(text)
    except ValueError:
        raise NetfilterError(f"{name}: {short_repr(text)} is not an address") from None


def _connect(client: socket.socket, address: str, port: int, seconds: int) -> tuple[str, str]:
    is_udp = client.type == socket.SOCK_DGRAM
    client.settimeout(seconds)
    try:
        client.connect((address, port))
        if is_udp:
            client.send(_DNS_QUERY if port == _DNS_PORT else b"\n")
            client.recv(1)
    except OSError as error:
        if error.strerror:
            return FAILED, error.strerror.lower()
        return SILENT if is_udp and port != _DNS_PORT else FAILED, f"no reply in {seconds} s"
    return CONNECTED, "got a reply" if is_udp else "connected"
