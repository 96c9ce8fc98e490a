# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The expressions of nftables that rules compare with values, such as ``ip daddr`` or ``ct state``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import NamedTuple

from ...netfilter.model import IPV4
from ...netfilter.nftables.model import NFT_FAMILIES
from ..model import packets as field
from ..model.actions import ALL_BITS
from ..model.conditions import (
    address_types,
    in_original,
    in_reply,
    in_state,
    of_connection,
    with_history,
    with_packet_type,
    with_reverse_path,
    with_tcp_flags,
)
from ..model.host import Host
from ..model.packets import STATES, TCP_FLAGS, Branch
from ..model.ranges import (
    LOOPBACK_INTERFACE,
    Ranges,
    contains,
    interface_names,
    intersect,
    intervals,
    only_interface,
    single,
    union,
)
from ..model.rules import DNAT, SNAT
from ..model.splits import Parts, Split, always, assume, at_random, decided, in_field, negate, never
from ..model.values import address_range, number_range, ports_of, protocol_number

_ICMP_TYPES = {
    "icmp": {"echo-reply": 0, "destination-unreachable": 3, "source-quench": 4, "redirect": 5, "echo-request": 8,
             "router-advertisement": 9, "router-solicitation": 10, "time-exceeded": 11, "parameter-problem": 12},
    "icmpv6": {"destination-unreachable": 1, "packet-too-big": 2, "time-exceeded": 3, "parameter-problem": 4,
               "echo-request": 128, "echo-reply": 129, "mld-listener-query": 130, "mld-listener-report": 131,
               "mld-listener-done": 132, "nd-router-solicit": 133, "nd-router-advert": 134, "nd-neighbor-solicit": 135,
               "nd-neighbor-advert": 136, "nd-redirect": 137, "mld2-listener-report": 143}}
TRANSPORTS = ("tcp", "udp", "udplite", "sctp", "dccp", "icmp", "icmpv6", "igmp", "esp", "ah", "gre")
_FIELDS = {"saddr": field.SOURCE, "daddr": field.DESTINATION, "sport": field.SOURCE_PORT,
           "dport": field.DESTINATION_PORT, "proto-src": field.SOURCE_PORT, "proto-dst": field.DESTINATION_PORT}
_OPERATORS = {"&": int.__and__, "|": int.__or__, "^": int.__xor__, "<<": int.__lshift__, ">>": int.__rshift__,
              "and": int.__and__, "or": int.__or__, "xor": int.__xor__}
_OPERATIONS = r"((?: (?:[&|^]|<<|>>|and|x?or) \w+)*)"
#: For a rule of iptables, nft prints words as operators, and omits ``meta``.
MARK_EXPRESSION = rf"\(*(?:(meta|ct) )?mark{_OPERATIONS}"
_FLAG_LIST = r"(?:\([\w| ]+\)|\w+(?: \| \w+)*)"


class Key(NamedTuple):
    """An expression. Its functions raise ``ValueError`` or ``LookupError`` for values that they do not know."""

    text: str
    #: Converts a value to numbers. None if the expression cannot be evaluated, or is only compared by name.
    numbers: Callable[[str], Ranges] | None = None
    #: Returns the condition that the expression is one of these numbers.
    among: Callable[[Ranges], Split] | None = None
    #: The position in ``Packets``, if the expression is just a field.
    position: int | None = None
    #: Returns the condition for a value that is no number.
    named: Callable[[str], Split] | None = None
    #: The number of possible results of a random expression, and the first of them.
    random: tuple[int, int] | None = None

    def equals(self, value: str) -> Split:
        """Return the condition that the expression has a value. It is assumed if the value is not known."""
        with suppress(ValueError, LookupError):
            if self.named:
                return self.named(value)
            if self.numbers and self.among:
                return self.among(self.numbers(value))
        return assume(f"{self.text} {value}")


def read_key(text: str, start: int, host: Host, bridge: bool) -> Key | None:
    """Return the expression at a position of a rule; None if it is unknown.

    ``bridge``: the rule is in a table of that family. There, a trace does not know whether connections are tracked.
    """
    for pattern, build in _KEYS:
        found = _compiled(pattern).match(text, start)
        if found is not None:
            key = build(host, found[0], *found.groups())
            return Key(key.text) if bridge and key.text.startswith("ct ") else key
    return None


def requirements(key: Key, family: str) -> Iterator[Split]:
    """Yield the conditions under which a packet has an expression at all. They also hold with ``!=``."""
    words = key.text.split(" ")
    if not {"ip6" if family == IPV4 else "ip", "arp"}.isdisjoint(words[:1] + words[2:3]):
        yield never
    elif words[0] == "frag" or words[:2] in (["rt", "type"], ["rt", "seg-left"]):
        # Traced packets have no extension headers.
        yield never
    elif words[0] in TRANSPORTS:
        yield in_field(field.PROTOCOL, single(protocol_number(words[0])))
    elif words[0] == "ct" and words[1:2] != ["state"] and (key.among or key.named):
        yield lambda branch: decided(branch, branch.is_tracked)


def mark_value(kind: str, operations: str) -> Callable[[Branch], int]:
    """Return what computes a match of ``MARK_EXPRESSION``."""
    words = operations.split()
    steps = [(_OPERATORS[name], int(value, 0) & (31 if name in ("<<", ">>") else ALL_BITS))
             for name, value in zip(words[::2], words[1::2])]

    def value(branch: Branch) -> int:
        mark = branch.connection_mark if kind == "ct" else branch.mark
        for operator, operand in steps:
            mark = operator(mark, operand) & ALL_BITS
        return mark

    return value


@cache
def _compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(rf"(?:{pattern})(?= |$)")


def _field(text: str, position: int, numbers: Callable[[str], Ranges]) -> Key:
    return Key(text, numbers, partial(in_field, position), position)


def _interfaces(text: str) -> Ranges:
    name = text.strip('"')
    return interface_names(name[:-1] + "+" if name.endswith("*") else name)


def _incoming_kind(host: Host, text: str) -> Key:
    def has_kind(value: str) -> Split:
        if host.routing is None or value != '"bridge"':
            raise ValueError(value)
        return in_field(field.IN_INTERFACE, union(map(interface_names, filter(host.routing.is_bridge,
                                                                              host.routing.links))))

    return Key(text, named=has_kind)


def _icmp_type(_host: Host, text: str, protocol: str) -> Key:
    return _field(text, field.ICMP_TYPE, lambda value: tuple(256 * one for one in (
        number_range(value) if value[:1].isdigit() else single(_ICMP_TYPES[protocol][value]))))


def _names(value: str) -> list[str]:
    return re.findall(r"[\w-]+", value)


def _mark(_host: Host, text: str, kind: str, operations: str) -> Key:
    value = mark_value(kind, operations)

    def numbers(given: str) -> Ranges:
        first, slash, length = given.partition("/")
        return (int(first, 0), int(first, 0) + (1 << 32 - int(length))) if slash else number_range(given)

    def among(values: Ranges) -> Split:
        split = with_history(lambda branch: contains(values, value(branch)))
        return split if kind == "meta" else of_connection(split, f"{text} {values[0] if values else ''}")

    return Key(text, numbers, among)


def _status(text: str, value: str) -> Split:
    if value in ("confirmed", "seen-reply"):
        return of_connection(with_history(lambda branch: branch.packets.state != field.NEW or (
            value == "confirmed" and (branch.request or branch.packets.in_interface == LOOPBACK_INTERFACE))),
            f"{text} {value}")
    if not {DNAT, SNAT}.issuperset(_names(value)):
        raise ValueError(value)
    return in_state((), _names(value), f"{text} {value}")


def _tcp_flags(_host: Host, text: str, mask: str | None) -> Key:
    def bits(value: str) -> int:
        return sum(int(name, 0) if name[0].isdigit() else TCP_FLAGS[name.upper()] for name in _names(value))

    def named(value: str) -> Split:
        wanted, _slash, own_mask = value.partition(" / ")
        expected, examined = bits(wanted), bits(own_mask or mask or "0xff")
        # Without an operator and a mask, any of the flags is enough.
        any_flag = wanted.startswith("~") and not (own_mask or mask)
        return with_tcp_flags(lambda flags: flags & expected if any_flag else flags & examined == expected,
                              f"{text} {value.lstrip('~')}")

    def among(values: Ranges) -> Split:
        examined = bits(mask or "0xff")
        return with_tcp_flags(lambda flags: contains(values, flags & examined), f"{text} in {values}")

    return Key(text, lambda value: single(bits(value)), among, named=named)


def _route(host: Host, text: str, side: str, flags: str, result: str) -> Key:
    def has_route(value: str) -> Split:
        exists = {"exists": True, "missing": False, "0": False}[value]
        split = with_reverse_path(host, "iif" in flags, "mark" in flags, text)
        return split if exists else negate(split)

    def has_type(value: str) -> Split:
        def split(branch: Branch) -> Parts:
            interface = branch.packets.in_interface if "iif" in flags else branch.packets.out_interface
            local = host.interface_addresses(only_interface(interface)) if "if" in flags else host.local
            addresses = None if local is None else {**address_types(host, local), "anycast": ()}.get(value)
            return assume(f"{text} {value}")(branch) if addresses is None else branch.split(_FIELDS[side], addresses)

        return split

    return Key(text, named=has_type if result == "type" else has_route if side == "saddr" else None)


def _random(_host: Host, text: str, count: str, offset: str | None) -> Key:
    first, size = int(offset or 0), max(int(count), 1)
    return Key(text, number_range, lambda values: at_random(
        sum(end - start for start, end in intervals(intersect(values, (first, first + size)))) / size),
        random=(size, first))


_KEYS: Sequence[tuple[str, Callable[..., Key]]] = [
    (r"ip6? ([sd]addr)(?! &)", lambda _host, text, name: _field(text, _FIELDS[name], address_range)),
    (r"(?:th|tcp|udp|udplite|sctp|dccp) ([sd]port)(?! &)",
     lambda _host, text, name: _field(text, _FIELDS[name], ports_of)),
    (r"meta l4proto|ip protocol|ip6 nexthdr|ct (?:original )?protocol",
     lambda _host, text: _field(text, field.PROTOCOL, lambda value: single(protocol_number(value)))),
    (r"ct state(?! &)", lambda _host, text: Key(
        text, lambda value: union(single(STATES[name.upper()]) for name in _names(value)),
        lambda states: in_state(states, (), text))),
    (MARK_EXPRESSION, _mark),
    (r"numgen (?:random|inc) mod (\d+)(?: offset (\d+))?", _random),
    (r"fib ([sd]addr)((?: \. (?:mark|iif|oif))*) (type|oif|oifname|check)", _route),
    (r"(?:meta )?([io])if(?:name)?", lambda _host, text, side: _field(
        text, field.IN_INTERFACE if side == "i" else field.OUT_INTERFACE, _interfaces)),
    (r"ct status(?! &)", lambda _host, text: Key(text, named=partial(_status, text))),
    (r"ct status & ([sd]nat)", lambda _host, text, name: Key(text, named=lambda value: (
        _status(text, name) if value == name else negate(_status(text, name))))),
    (r"ct (original|reply) (?:ip6? )?([sd]addr|proto-src|proto-dst)", lambda _host, text, side, name: Key(
        text, address_range if name.endswith("addr") else ports_of,
        lambda values: of_connection((in_reply if side == "reply" else in_original)(_FIELDS[name], values), text))),
    (r"ct direction", lambda _host, text: Key(text, named=lambda value: of_connection(
        with_history(lambda branch: branch.is_reply == (value == "reply")), f"{text} {value}"))),
    (r"(icmp|icmpv6) type", _icmp_type),
    (rf"tcp flags(?: & ({_FLAG_LIST}))?", _tcp_flags),
    (r"meta nfproto|meta protocol|ether type", lambda host, text: Key(
        text, named=lambda value: always if value in (host.family, NFT_FAMILIES[host.family]) else never)),
    (r"meta ([io])iftype", lambda _host, text, side: _field(
        text, field.IN_INTERFACE if side == "i" else field.OUT_INTERFACE,
        {"loopback": LOOPBACK_INTERFACE}.__getitem__)),
    (r"meta iifkind", _incoming_kind),
    # Traced packets are no fragments.
    (r"ip frag-off & (?:8191|16383|0x[13]fff)", lambda _host, text: Key(
        text, number_range, lambda values: always if contains(values, 0) else never)),
    (r"exthdr (?:frag|rt)", lambda _host, text: Key(text, named={"exists": never, "missing": always}.__getitem__)),
    (r"meta pkttype", lambda host, text: Key(text, named=partial(with_packet_type, host))),
]
