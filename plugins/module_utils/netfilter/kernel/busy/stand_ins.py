# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Give a private copy the ipsets and packet counters that rules of iptables refer to. They stay empty."""

from __future__ import annotations

import socket
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .. import nf_tables as nf
from ..netlink import Netlink, attribute, name_attribute
from ..nft_messages import Fields, encode, expressions_of, fields_of, number

# Constants of linux/netfilter/ipset/ip_set.h.
_CREATE_SET, _DESTROY_SET, _LIST_SETS = 0x602, 0x603, 0x607
_PROTOCOL, _NAME, _TYPE, _REVISION, _FAMILY, _FLAGS, _DATA, _INDEX = 1, 2, 3, 4, 5, 6, 7, 11
_ONLY_HEADERS, _HASH_SIZE, _BIG_ENDIAN = 4, 18, 0x4000
_SET_REQUEST = bytes([socket.AF_INET, 0, 0, 0]) + attribute(_PROTOCOL, b"\7")
# Constants of linux/netfilter/nfnetlink_acct.h.
_NEW_COUNTER, _GET_COUNTERS, _COUNTER_NAME = 0x700, 0x701, 1


class StandIns(NamedTuple):
    """The objects outside nftables that a copy needs."""

    #: By the index that rules refer to.
    ipsets: Mapping[int, Fields]
    counters: Sequence[Fields]

    @classmethod
    def read(cls, link: Netlink, rules: Sequence[Fields], text: str) -> StandIns:
        """Return what these rules, and the input of a tool, may need. To ask for more would load kernel modules."""
        ipsets, counters = {}, []
        if "-m set " in text or any(_uses_extension(rule, b"set\0", b"SET\0") for rule in rules):
            request = _SET_REQUEST + number(_FLAGS | _BIG_ENDIAN, _ONLY_HEADERS)
            ipsets = {int.from_bytes(fields[_INDEX], "big"): fields
                      for fields in map(fields_of, link.dump(_LIST_SETS, request)) if _INDEX in fields}
        if "-m nfacct " in text or any(_uses_extension(rule, b"nfacct\0") for rule in rules):
            counters = list(map(fields_of, link.dump(_GET_COUNTERS, bytes(4))))
        return cls(ipsets, counters)

    def create(self, link: Netlink) -> None:
        """Create them in the namespace of a socket."""
        for counter in self.counters:
            link.request(_NEW_COUNTER, bytes(4) + encode(counter, _COUNTER_NAME), nf.CREATE)
        # A new set gets the lowest free index, so each gap needs a set until the others exist.
        gaps = []
        for index in range(max(self.ipsets, default=-1) + 1):
            fields = self.ipsets.get(index, {})
            name = encode(fields, _NAME)
            if not name:
                name = name_attribute(_NAME, f"nodenet-gap-{index}")
                gaps.append(name)
            family = socket.AF_INET6 if fields.get(_FAMILY) == bytes([socket.AF_INET6]) else socket.AF_INET
            link.request(_CREATE_SET, b"".join([
                _SET_REQUEST, name, name_attribute(_TYPE, "hash:net"), attribute(_REVISION, b"\0"),
                attribute(_FAMILY, bytes([family])),
                attribute(_DATA | nf.NESTED, number(_HASH_SIZE | _BIG_ENDIAN, 64))]), nf.CREATE)
        for name in gaps:
            link.request(_DESTROY_SET, _SET_REQUEST + name)


def _uses_extension(rule: Fields, *names: bytes) -> bool:
    """Return whether a rule has a match or target of iptables with one of these names."""
    encoded = rule.get(nf.RULE_EXPRESSIONS, b"")
    return any(name in encoded for name in names) and any(
        kind in ("match", "target") and data[1] in names for kind, data in expressions_of(rule))
