# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read single chains of nftables. For a table with Felix's policies, that is much faster than ``nft list table``.

Jumps and translations of single addresses, of which a chain can have thousands, are recognised by their exact bytes in
the kernel's answer. A chain with any other rule is read with ``nft``.

A module without sets reads its own chains first, and lists the whole table only if something changes.
"""

from __future__ import annotations

import re
import socket
import struct
from collections.abc import Callable, Collection, Mapping
from functools import cache

from ..nftables.listing import parse_table
from ..nftables.model import DORMANT, NftChain, NftTable
from . import nf_tables as nf
from .netlink import attribute, attributes, is_dormant
from .nft import chain_attributes
from .nft_messages import read_rules

_HOOKS = ("prerouting", "input", "forward", "output", "postrouting")
# Constants of linux/netfilter/nf_tables.h and nf_nat.h.
_SNAT, _DNAT, _MAPS_ADDRESSES, _FULLY_RANDOM = 0, 1, 0x1, 0x10
#: For each family: its number, the bytes of an address, and the offset of the source address in the header.
_FAMILIES = {"ip": (socket.AF_INET, 4, 12), "ip6": (socket.AF_INET6, 16, 8)}

#: Stands for a byte of an address or of a counter in the templates. They have no other byte with this value.
_ANY = b"\xee"
_comment = re.compile(rb"\0(.)([ !#-~]*)\0", re.DOTALL).fullmatch
_chain_name = re.compile(rb"([A-Za-z][\w-]*)\0+\Z").search


def read_chains(family: str, table: str, names: Collection[str],
                list_chain: Callable[[str, str, str], str | None]) -> NftTable:
    """Return a table with only those of these chains that exist. Raises ``NetfilterError``.

    ``family``: ``ip`` or ``ip6``. ``list_chain``: see ``Nft.list_table``. Counters may lack their numbers.
    """
    chains = {}
    for name, fields in chain_attributes(family, table).items():
        if name in names:
            rules = [_rule_text(family, rule) for rule in read_rules(family, table, name)]
            if all(rules):
                chains[name] = NftChain(_declaration(fields), rules)
            elif text := list_chain(family, table, name):
                chains.update(parse_table(text).chains)
    return NftTable({}, chains, (DORMANT,) if is_dormant(family, table) else ())


def _declaration(fields: Mapping[int, bytes]) -> list[str]:
    if nf.CHAIN_HOOK not in fields:
        return []
    hook = dict(attributes(fields[nf.CHAIN_HOOK]))
    number, priority = (int.from_bytes(hook[key], "big", signed=True) for key in (nf.HOOK_NUMBER, nf.HOOK_PRIORITY))
    kind, policy = fields[nf.CHAIN_TYPE].rstrip(b"\0").decode(), "accept" if any(fields[nf.CHAIN_POLICY]) else "drop"
    return [f"type {kind} hook {_HOOKS[number]} priority {priority}; policy {policy};"]


def _rule_text(family: str, fields: Mapping[int, bytes]) -> str:
    """Return a rule as nft lists it; empty if it is not one of the known kinds."""
    expressions = fields.get(nf.RULE_EXPRESSIONS, b"")
    text = _translation(family, expressions) or _jump(expressions)
    if not text or nf.RULE_USER_DATA not in fields:
        return text
    comment = _comment(fields[nf.RULE_USER_DATA])
    return f'{text} comment "{comment[2].decode()}"' if comment and ord(comment[1]) == len(comment[2]) + 1 else ""


def _translation(family: str, expressions: bytes) -> str:
    number = _FAMILIES[family][0]
    for pattern, text in _translations(family):
        if match := pattern.fullmatch(expressions):
            return text.format(*[socket.inet_ntop(number, address) for address in match.groups()])
    return ""


@cache
def _translations(family: str) -> list[tuple[re.Pattern[bytes], str]]:
    """Return the bytes and the text of each kind of translation."""
    number, size, offset = _FAMILIES[family]
    address = attribute(1, _ANY * size)
    source, destination = (_expression("payload", 1, 1, start, size) + _expression("cmp", 1, 0, address)
                           for start in (offset, offset + size))
    dnat, snat = (_counter() + _expression("immediate", 1, address)
                  + _expression("nat", kind, number, 1, 1, None, None, _MAPS_ADDRESSES | flags)
                  for kind, flags in ((_DNAT, 0), (_SNAT, _FULLY_RANDOM)))
    return [(_pattern(destination + dnat, size), f"{family} daddr {{}} counter dnat to {{}}"),
            (_pattern(destination + source + snat, size),
             f"{family} daddr {{}} {family} saddr {{}} counter snat to {{}} fully-random")]


def _jump(expressions: bytes) -> str:
    name = _chain_name(expressions)
    if name is None:
        return ""
    verdict = attribute(2, attribute(1, struct.pack("!i", nf.JUMP)) + attribute(2, name[1] + b"\0"))
    counter = _pattern(_counter(), 0).match(expressions)
    is_jump = counter and expressions[counter.end():] == _expression("immediate", 0, verdict)
    return f"counter jump {name[1].decode()}" if is_jump else ""


def _counter() -> bytes:
    return _expression("counter", _ANY * 8, _ANY * 8)


def _expression(name: str, *values: int | bytes | None) -> bytes:
    """Return an expression as the kernel sends it. ``values``: its attributes from number 1 on; None for a gap."""
    data = b"".join(attribute(kind, struct.pack("!I", value) if isinstance(value, int) else value)
                    for kind, value in enumerate(values, 1) if value is not None)
    return attribute(1, attribute(1, name.encode() + b"\0") + attribute(2, data))


def _pattern(template: bytes, address_size: int) -> re.Pattern[bytes]:
    """Return a pattern with a group for each address."""
    def wildcard(run: re.Match[bytes]) -> bytes:
        return (b"(.{%d})" if len(run[0]) == address_size else b".{%d}") % len(run[0])

    return re.compile(re.sub(_ANY + b"+", wildcard, re.escape(template)), re.DOTALL)
