# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parse IP addresses and networks and print them in canonical form, so that equal addresses are equal texts.

Like Kubernetes, the parser ignores leading zeros (``010.0.0.1`` is ``10.0.0.1``), surrounding blanks and the host bits
of a network, and reads an IPv4-mapped IPv6 address as IPv4. The canonical form is dotted decimal for IPv4 and RFC 5952
for IPv6.
"""

from __future__ import annotations

import re
import socket
from typing import NamedTuple

from ...messages import short_repr
from ..model import IPV4, IPV6

BITS = {IPV4: 32, IPV6: 128}

_MAPPED = b"\0" * 10 + b"\xff\xff"
_octets = re.compile(r"([0-9]+)\.([0-9]+)\.([0-9]+)\.([0-9]+)").fullmatch
_digits = re.compile(r"[0-9]{1,9}").fullmatch
#: Zeros that make a group of an IPv6 address longer than four digits.
_extra_zeros = re.compile(r"(?<![0-9A-Fa-f.])0+(?=[0-9A-Fa-f]{4})")


class Address(NamedTuple):
    """An IP address."""

    #: ``ipv4`` or ``ipv6``.
    family: str
    #: Canonical form.
    text: str
    #: True if the input had leading zeros. Other parsers read such numbers as octal, so callers warn about them.
    leading_zeros: bool = False


class Network(NamedTuple):
    """An IP network."""

    family: str
    #: Canonical form, such as ``10.0.0.0/8``.
    text: str
    #: The first address as a number.
    first: int
    #: The prefix length.
    length: int
    leading_zeros: bool = False

    def contains(self, address: Address) -> bool:
        """Return True if the address is in the network."""
        shift = BITS[self.family] - self.length
        return address.family == self.family and number(address) >> shift == self.first >> shift


def parse_address(text: str) -> Address:
    """Parse an address of either family. Raises ``ValueError``."""
    # Fast path: nearly all addresses are canonical IPv4.
    try:
        if socket.inet_ntoa(socket.inet_pton(socket.AF_INET, text)) == text:
            return Address(IPV4, text)
    except (OSError, ValueError):
        pass
    packed, leading_zeros = _pack(text.strip(" \t"))
    if packed[:12] == _MAPPED and len(packed) == 16:
        packed = packed[12:]
    return Address(IPV4 if len(packed) == 4 else IPV6, _canonical(packed), leading_zeros)


def parse_network(text: str) -> Network:
    """Parse a CIDR of either family and drop its host bits. Raises ``ValueError``."""
    address_text, slash, length_text = text.strip(" \t").partition("/")
    if not slash or not _digits(length_text) or address_text.strip() != address_text:
        raise ValueError(f"not a CIDR: {short_repr(text)}")
    try:
        packed, leading_zeros = _pack(address_text)
    except ValueError:
        raise ValueError(f"not a CIDR: {short_repr(text)}") from None
    length = int(length_text)
    if len(packed) == 16 and packed[:12] == _MAPPED and length >= 96:
        packed, length = packed[12:], length - 96
    bits = len(packed) * 8
    if length > bits:
        raise ValueError(f"not a CIDR: {short_repr(text)}")
    shift = bits - length
    first = int.from_bytes(packed, "big") >> shift << shift
    family = IPV4 if bits == 32 else IPV6
    return Network(family, f"{_canonical(first.to_bytes(bits // 8, 'big'))}/{length}", first, length, leading_zeros)


def number(address: Address) -> int:
    """Return the address as an integer."""
    return int.from_bytes(socket.inet_pton(socket.AF_INET if address.family == IPV4 else socket.AF_INET6, address.text),
                          "big")


def family_of(text: str) -> str | None:
    """Return ``ipv4`` or ``ipv6``, or None if the text is not an address."""
    try:
        return parse_address(text).family
    except ValueError:
        return None


def is_loopback(address: Address) -> bool:
    """Return True for ``127.0.0.0/8`` and ``::1``."""
    return address.text == "::1" if address.family == IPV6 else address.text.startswith("127.")


def host_cidr(address: Address) -> str:
    """Return the address with its full prefix length, as ``iptables-save`` prints it."""
    return f"{address.text}/{BITS[address.family]}"


def _pack(text: str) -> tuple[bytes, bool]:
    """Return the 4 or 16 bytes of an address, and whether a decimal number in it had leading zeros."""
    if ":" not in text:
        return _pack_ipv4(text)
    head, _colon, last = text.rpartition(":")
    leading_zeros = False
    if "." in last:
        four, leading_zeros = _pack_ipv4(last)
        text = f"{head}:{four[0]:x}{four[1]:02x}:{four[2]:x}{four[3]:02x}"
    try:
        return socket.inet_pton(socket.AF_INET6, _extra_zeros.sub("", text)), leading_zeros
    except (OSError, ValueError):
        raise ValueError(f"not an IP address: {short_repr(text)}") from None


def _pack_ipv4(text: str) -> tuple[bytes, bool]:
    match = _octets(text)
    if not match:
        raise ValueError(f"not an IP address: {short_repr(text)}")
    parts = match.groups()
    # Check the length before int(), which is slow for thousands of digits.
    stripped = [part.lstrip("0") or "0" for part in parts]
    if any(len(part) > 3 or int(part) > 255 for part in stripped):
        raise ValueError(f"not an IP address: {short_repr(text)}")
    return bytes(map(int, stripped)), any(part != short for part, short in zip(parts, stripped))


def _canonical(packed: bytes) -> str:
    if len(packed) == 4:
        return socket.inet_ntoa(packed)
    text = socket.inet_ntop(socket.AF_INET6, packed)
    if "." not in text:
        return text
    # The C library prints some small numbers as ::a.b.c.d. Go and RFC 5952 do not.
    if packed[:12] == _MAPPED:
        return f"::ffff:{packed[12] << 8 | packed[13]:x}:{packed[14] << 8 | packed[15]:x}"
    high, low = packed[12] << 8 | packed[13], packed[14] << 8 | packed[15]
    return f"::{high:x}:{low:x}"
