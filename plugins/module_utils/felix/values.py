# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parsers for the values of Felix's parameters and of the options that correspond to them.

Felix reads all parameters as text, wherever they come from. All parsers raise ``ValueError`` for an invalid text.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any

from ..messages import short_repr
from ..netfilter.model import IPV4
from ..netfilter.rules.addresses import parse_address, parse_network

DEFAULT_MARK_MASK = "0xffff0000"

plain_interface = re.compile(r"[A-Za-z0-9_-]{1,15}").fullmatch
_port_range = re.compile(r"([0-9]{1,5})(?::([0-9]{1,5}))?").fullmatch
_TRUE, _FALSE = ("true", "1", "yes", "y", "t"), ("false", "0", "no", "n", "f")


def port_range(option: str, value: int | str) -> tuple[int, int]:
    """Return the first and the last port of ``80``, ``"80"`` or ``"80:90"``. Port 0 is valid."""
    match = _port_range(str(value)) if isinstance(value, (int, str)) and not isinstance(value, bool) else None
    low = int(match.group(1)) if match else 1
    high = int(match.group(2) or low) if match else 0
    if not low <= high <= 65535:
        raise ValueError(f"{option}: {short_repr(value)} is not a port or a range MIN:MAX of ports from 0 to 65535")
    return low, high


def feature_overrides(text: str) -> dict[str, str]:
    """Return the entries of ``feature_detect_override`` by feature. Raises ``ValueError``."""
    values = {}
    for entry in filter(None, text.split(",")):
        feature, equals, value = entry.partition("=")
        if not equals:
            raise ValueError(f"feature_detect_override: {short_repr(entry)} is not NAME=true or NAME=false")
        values[feature] = value
    return values


def mark_mask(text: str) -> int:
    """Return the value of ``iptables_mark_mask``. Raises ``ValueError``."""
    try:
        value = int(text, 0)
    except ValueError:
        value = 0
    if not 0 < value <= 0xFFFFFFFF or value & (value - 1) == 0:
        raise ValueError(f"iptables_mark_mask: {short_repr(text)} is not a number of 32 bits such as "
                         f"{DEFAULT_MARK_MASK}, with at least two bits set")
    return value


def interface_pattern(text: str) -> re.Pattern[str]:
    """Return the pattern of an entry of ``exclude_interfaces``. Raises ``ValueError``."""
    if isinstance(text, str) and len(text) > 2 and text.startswith("/") and text.endswith("/"):
        try:
            return re.compile(text[1:-1])
        except re.error as error:
            raise ValueError(f"exclude_interfaces: {short_repr(text)} is not a regular expression: {error}") from None
    if not isinstance(text, str) or not plain_interface(text):
        raise ValueError(f"exclude_interfaces: {short_repr(text)} is neither an interface name nor a /regular "
                         "expression/")
    return re.compile(rf"\A{re.escape(text)}\Z")


def one_of(values: Mapping[str, Any]) -> Callable[[str], Any]:
    """Return a parser that looks up a text in lower case."""
    def parse(text: str) -> Any:
        if text.lower() not in values:
            raise ValueError
        return values[text.lower()]

    return parse


def flag(if_true: Any, if_false: Any) -> Callable[[str], Any]:
    """Return a parser for Felix's ways to write true and false."""
    return one_of({**dict.fromkeys(_TRUE, if_true), **dict.fromkeys(_FALSE, if_false)})


def matching(pattern: Callable[[str], object]) -> Callable[[str], str]:
    """Return a parser that accepts the texts that match."""
    def parse(text: str) -> str:
        if not pattern(text):
            raise ValueError
        return text

    return parse


def ipv4_address(text: str) -> str:
    """Return an IPv4 address in its canonical form."""
    address = parse_address(text)
    if address.family != IPV4:
        raise ValueError
    return address.text


def network_list(text: str) -> list[str]:
    """Return the addresses and networks between commas."""
    networks = [part.strip() for part in text.split(",") if part.strip()]
    for network in networks:
        parse_network(network) if "/" in network else parse_address(network)
    return networks


def ports_text(text: str) -> str:
    """Return a port or a range of ports as it is."""
    port_range("", text)
    return text


def port_number(text: str) -> int:
    """Return a single port."""
    low, high = port_range("", text)
    if low != high:
        raise ValueError
    return low


def interface_list(text: str) -> list[str]:
    """Return the names and patterns between commas."""
    names = text.split(",")
    for name in names:
        interface_pattern(name)
    return names


def overrides_text(text: str) -> str:
    """Return a list of features as it is."""
    feature_overrides(text)
    return text


def mask_text(text: str) -> str:
    """Return a mask of the packet mark in hexadecimal digits."""
    return f"{mark_mask(text):#x}"


def prefix_list(text: str) -> list[str]:
    """Return the prefixes of interface names between commas."""
    return list(map(matching(plain_interface), text.split(",")))


def port_list(text: str) -> list[str]:
    """Return the ports and ranges between commas."""
    return list(map(ports_text, text.split(",")))
