# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Restores the usual spelling of values: ``nft -n`` prints numbers for names, and ``nft -S`` names for ports."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence
from functools import lru_cache

from ...files.content import IncompleteOutput
from ...messages import short_repr
from ..nftables.protocol_names import PROTOCOLS

#: In JSON, some versions swap the two bytes.
_ETHER_TYPES = {0x0800: "ip", 0x0008: "ip", 0x86DD: "ip6", 0xDD86: "ip6", 0x0806: "arp", 0x0608: "arp"}
_NAMES = {
    "meta l4proto": PROTOCOLS, "ip protocol": PROTOCOLS, "ip6 nexthdr": PROTOCOLS,
    "meta nfproto": {2: "ipv4", 10: "ipv6"}, "meta protocol": _ETHER_TYPES, "ether type": _ETHER_TYPES,
    "meta pkttype": {0: "host", 1: "broadcast", 2: "multicast", 3: "other"},
    "ct state": {1: "invalid", 2: "established", 4: "related", 8: "new", 0x40: "untracked"},
    "ct status": {2: "seen-reply", 4: "assured", 8: "confirmed", 0x10: "snat", 0x20: "dnat"},
    "ct direction": {0: "original", 1: "reply"},
    **{f"{key} type": {1: "unicast", 2: "local", 3: "broadcast", 4: "anycast", 5: "multicast"}
       for key in ("addr", "iif", "oif")},
}
_NUMERIC = re.compile(rf'"[^"]*"|({"|".join(_NAMES)})( (?:[!=]=? |vmap )?(?:\d[\w,]*|\{{[^{{}}]*\}}))')
_NUMBER = re.compile(r"(?<=[ ,])(?:0x[0-9a-f]{1,8}|0|[1-9][0-9]{0,9})(?=[ ,]|$)")

_PORT_KEYS = ("inet_service", " sport", " dport", " proto-src", " proto-dst")
#: Red Hat's names for ports that clusters often use.
_OTHER_SERVICES = {"webcache": 8080, "sun-sr-https": 6443, "pcsync-https": 8443}
#: Only JSON has it without quotes.
_SERVICE = r'(?:"[\w.+-]+"|[a-z][\w.+-]*)(?=[ ,]|$)'
#: After a key, after the address of NAT, and after an address in the value of a map.
_NAMED_PORT = re.compile(rf'"[^"]*"|( (?:[sd]port|proto-src|proto-dst) (?:[!=<>]=? )?| to (?:[\d.-]*|\[\S{{1,99}}\]):'
                         rf'(?!\w+ [sd]port)| : [0-9a-f.:]{{3,45}} \. )({_SERVICE})')
_is_service = re.compile(r'"[\w.+-]+"|[a-z][\w.+-]*').fullmatch
#: The key of an element.
_ELEMENT = re.compile(r'"[^"]*"|([{,] )((?:[^\s,]+ \. ){0,15}[^\s,]+)')
_ANONYMOUS_SET = re.compile(r'"[^"]*"|(?: (?:[!=]=|v?map))?( \{ [^{}]*\})')


def usual_rule(line: str) -> str:
    """Return a rule as nft prints it without options. Raises ``IncompleteOutput``."""
    if "{" in line:
        line = _ANONYMOUS_SET.sub(_anonymous_set, line)
    return _with_port_numbers(_NUMERIC.sub(_named, line))


def usual_elements(text: str, types: Sequence[str]) -> str:
    """Return the elements of a set. ``types`` ends with those of its key. Raises ``IncompleteOutput``."""
    def convert(match: re.Match[str]) -> str:
        values = match[2].split(" . ") if match[2] else []
        if not 0 < len(values) <= len(types):
            return match[0]
        return match[1] + " . ".join(map(_usual_value, values, types[-len(values):]))

    return _with_port_numbers(_ELEMENT.sub(convert, text))


def _anonymous_set(match: re.Match[str]) -> str:
    if not match[1]:
        return match[0]
    keys = match.string[max(match.start() - 500, 0):match.start()].split(" . ")
    return match[0].removesuffix(match[1]) + usual_elements(match[1], keys)


def _usual_value(value: str, kind: str) -> str:
    if kind.endswith(_PORT_KEYS) and _is_service(value):
        return _port_number(value.strip('"'))
    if kind.endswith(("inet_proto", "meta l4proto")) and value.isdecimal() and len(value) < 4:
        return PROTOCOLS.get(int(value), value)
    return value


def _named(match: re.Match[str]) -> str:
    if match[1] is None or " . " in match[2]:
        return match[0]
    return match[1] + _NUMBER.sub(lambda number: _NAMES[match[1]].get(int(number[0], 0), number[0]), match[2])


def _with_port_numbers(text: str) -> str:
    def convert(match: re.Match[str]) -> str:
        if not match[1]:
            return match[0]
        # A key can also be the last value of a statement, as in a hash. Then the next word is no port.
        if match[2][0] != '"' and match[1].endswith("port ") and not _look_up(match[2]):
            return match[0]
        return match[1] + _port_number(match[2].strip('"'))

    return _NAMED_PORT.sub(convert, text)


def _port_number(name: str) -> str:
    if not _look_up(name):
        raise IncompleteOutput(f"is output of nft -S with the port {short_repr(name)}, which is not in /etc/services "
                               "of this machine")
    return str(_look_up(name))


@lru_cache(maxsize=1024)
def _look_up(name: str) -> int:
    try:
        return socket.getservbyname(name)
    except (OSError, ValueError):
        return _OTHER_SERVICES.get(name, 0)
