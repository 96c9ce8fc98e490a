# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read addresses, ports and protocols as sets of numbers."""

from __future__ import annotations

import socket
from functools import lru_cache

from ...netfilter.model import IPV4, IPV6
from ...netfilter.rules.addresses import BITS, number, parse_address, parse_network
from .ranges import ANY, Ranges, single

_PROTOCOLS = {"icmp": 1, "igmp": 2, "tcp": 6, "udp": 17, "dccp": 33, "ipv6": 41, "gre": 47, "esp": 50, "ah": 51,
              "ipv6-icmp": 58, "icmpv6": 58,
              "ospf": 89, "ipip": 4, "ipencap": 4, "vrrp": 112, "sctp": 132, "udplite": 136}


# Several checks convert the networks of all nodes.
@lru_cache(maxsize=1 << 14)
def network_ranges(text: str) -> Ranges:
    """Return the addresses of a network or a single address. Raises ``ValueError``."""
    if "/" not in text:
        return single(number(parse_address(text)))
    found = parse_network(text)
    return (found.first, found.first + (1 << BITS[found.family] - found.length))


def address_number(address: str) -> int:
    """Return the number of an address in canonical form. This is faster than ``parse_address``."""
    return int.from_bytes(socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address), "big")


def protocol_number(name: str) -> int:
    """Return the number of a protocol. Raises ``ValueError``."""
    if name.isdigit():
        return int(name)
    try:
        return _PROTOCOLS[name] if name in _PROTOCOLS else socket.getprotobyname(name)
    except OSError:
        raise ValueError(f"the protocol {name} is unknown") from None


def port_range(text: str) -> Ranges:
    """Return the ports of a range such as ``80:90``, ``1024:`` or ``80``."""
    first, colon, last = text.partition(":")
    return (int(first or 0), (int(last or 65535) if colon else int(first)) + 1)


def address_range(text: str) -> Ranges:
    """Return the addresses of a network, or of a range such as ``192.0.2.1-192.0.2.9``. Raises ``ValueError``."""
    if text in ("0.0.0.0/0", "::/0"):
        return ANY
    first, _dash, last = text.partition("-")
    return (_in_rule(first)[0], _in_rule(last)[1]) if last else _in_rule(first)


def _in_rule(text: str) -> Ranges:
    """Like :func:`network_ranges`, but ``::ffff:192.0.2.1`` is an IPv6 address, as it is for the kernel."""
    first, end = network_ranges(text)
    mapped = 0xFFFF << 32 if text.startswith("::ffff:") and "." in text and end <= 1 << 32 else 0
    return first + mapped, end + mapped


def number_range(text: str) -> Ranges:
    """Return the numbers of a text such as ``80-90`` or ``0x10``; none for an empty text. Raises ``ValueError``."""
    first, _dash, last = text.partition("-")
    return (int(first, 0), int(last or first, 0) + 1) if first else ()


def ports_of(text: str) -> Ranges:
    """Return the ports of a text of nftables, such as ``80-90`` or ``ssh``. Raises ``ValueError``."""
    try:
        return number_range(text) if text[:1].isdigit() else single(socket.getservbyname(text.strip('"')))
    except OSError:
        raise ValueError(text) from None


def address_and_port(text: str) -> tuple[Ranges, Ranges]:
    """Return the values of a text such as ``192.0.2.1-192.0.2.5:80-90``; nothing for a missing part."""
    if text.startswith("["):
        address, _bracket, port = text[1:].replace("]-[", "-").partition("]")
    elif text.count(":") > 1:
        address, port = text, ""
    else:
        address, _colon, port = text.partition(":")
    # The number behind a slash decides which port of the range is used for which original port.
    return address_range(address) if address else (), number_range(port.lstrip(":").partition("/")[0])


LOOPBACK = {IPV4: network_ranges("127.0.0.0/8"), IPV6: network_ranges("::1")}
MULTICAST = {IPV4: network_ranges("224.0.0.0/4"), IPV6: network_ranges("ff00::/8")}
#: No client has or reaches such an address. Firewalls drop them against forged packets.
NO_CLIENTS = {IPV4: ("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"),
              IPV6: ("::/96", "::ffff:0:0/96", "fe80::/10", "ff00::/8")}
#: Linux takes the ports of clients from this range by default.
CLIENT_PORTS = (32768, 61000)
#: One of them. If a trace left the port open, each rule that closes a port could match the reply.
CLIENT_PORT = 47123
#: Stands for the internet. Nothing is sent there. Firewalls treat the networks for documentation as private.
INTERNET = {IPV4: "11.22.33.44", IPV6: "2a00:11:22::44"}
