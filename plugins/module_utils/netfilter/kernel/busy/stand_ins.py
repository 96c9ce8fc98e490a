# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Give a private copy the ipsets, packet counters and interfaces that its rules refer to. They stay empty."""

from __future__ import annotations

import socket
import struct
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from .. import nf_tables as nf
from ..netlink import NETLINK_ROUTE, Netlink, attribute, attributes, name_attribute
from ..nft_messages import (
    Fields,
    encode,
    expressions_of,
    fields_of,
    has_expression,
    number,
    number_of,
    sets_of,
    uses_extension,
)
from .raw_table import RawTable

# Constants of linux/netfilter/ipset/ip_set.h.
_CREATE_SET, _DESTROY_SET, _LIST_SETS = 0x602, 0x603, 0x607
_PROTOCOL, _NAME, _TYPE, _REVISION, _FAMILY, _FLAGS, _DATA, _INDEX = 1, 2, 3, 4, 5, 6, 7, 11
_ONLY_HEADERS, _HASH_SIZE, _BIG_ENDIAN = 4, 18, 0x4000
_SET_REQUEST = bytes([socket.AF_INET, 0, 0, 0]) + attribute(_PROTOCOL, b"\7")
# Constants of linux/netfilter/nfnetlink_acct.h.
_NEW_COUNTER, _GET_COUNTERS, _COUNTER_NAME = 0x700, 0x701, 1
# Constants of linux/rtnetlink.h, if_link.h and veth.h.
_NEW_LINK, _LINK_NAME, _LINK_INFO, _KIND, _KIND_DATA, _PEER = 16, 3, 18, 1, 2, 1
_LINK, _INDEX_VALUE = struct.Struct("=4xi8x"), struct.Struct("=I")
#: By expression, the values of the attribute ``_LOADED_VALUE`` that mean the index of an interface.
_LOADS_INDEX = {"meta": (4, 5), "fib": (1,)}
_LOADED_VALUE, _USES_INDEX = 2, ("dup", "fwd")


def read_ipsets(link: Netlink) -> dict[int, Fields]:
    """Return the headers of the node's ipsets, by the index that rules refer to. This loads a kernel module."""
    request = _SET_REQUEST + number(_FLAGS | _BIG_ENDIAN, _ONLY_HEADERS)
    return {int.from_bytes(fields[_INDEX], "big"): fields
            for fields in map(fields_of, link.dump(_LIST_SETS, request)) if _INDEX in fields}


class StandIns(NamedTuple):
    """The objects outside nftables that a copy needs."""

    #: See :func:`read_ipsets`.
    ipsets: Mapping[int, Fields]
    counters: Sequence[Fields]
    #: Index and name.
    interfaces: Sequence[tuple[int, str]]

    @classmethod
    def read(cls, link: Netlink, tables: Sequence[RawTable], text: str, ipsets: Mapping[int, Fields]) -> StandIns:
        """Return what these tables, and the input of a tool, may need. To ask for more would load kernel modules."""
        counters = []
        if "-m nfacct " in text or any(uses_extension(rule, b"nfacct\0") for table in tables for rule in table.rules()):
            counters = list(map(fields_of, link.dump(_GET_COUNTERS, bytes(4))))
        named = b"".join(part for table in tables for part in _parts_with_interfaces(table))
        interfaces = [(index, name) for index, name in (socket.if_nameindex() if named else ()) if index > 1 and (
            _INDEX_VALUE.pack(index) in named or name.encode("utf-8", "surrogateescape") + b"\0" in named)]
        return cls(ipsets, counters, interfaces)

    def create(self, link: Netlink) -> None:
        """Create them in the namespace of a socket and of this thread."""
        self._create_interfaces()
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

    def _create_interfaces(self) -> None:
        """Create them as veth pairs, because that is the one kind of virtual interface that each node has."""
        highest = max((index for index, _name in self.interfaces), default=0)
        with Netlink(NETLINK_ROUTE) as link:
            for peer_index, (index, name) in enumerate(self.interfaces, highest + 1):
                peer = attribute(_PEER, _LINK.pack(peer_index) + name_attribute(_LINK_NAME, f"nodenet{index:x}"))
                link.request(_NEW_LINK, _LINK.pack(index) + name_attribute(_LINK_NAME, name) + attribute(
                    _LINK_INFO, name_attribute(_KIND, "veth") + attribute(_KIND_DATA, peer)), nf.CREATE | nf.EXCLUSIVE)


def _parts_with_interfaces(table: RawTable) -> Iterator[bytes]:
    """Yield the bytes that have the name of each interface with a hook, and each index that nft prints as a name."""
    yield from (fields.get(nf.FLOWTABLE_HOOK, b"") for fields in table.flowtables)
    for chain in table.chains.values():
        hook = dict(attributes(chain.fields.get(nf.CHAIN_HOOK, b"")))
        yield from (value for kind, value in hook.items() if kind not in (nf.HOOK_NUMBER, nf.HOOK_PRIORITY))
        for rule in filter(_has_index, chain.rules):
            yield rule[nf.RULE_EXPRESSIONS]
            for name in sets_of(rule):
                yield from map(encode, (chain.sets.get(name) or table.sets[name]).elements.values())


def _has_index(rule: Fields) -> bool:
    """Return whether a rule names an interface by its index. Those of iptables never do."""
    if not has_expression(rule, *_LOADS_INDEX, *_USES_INDEX) or has_expression(rule, "match", "target"):
        return False
    return any(name in _USES_INDEX or number_of(data, _LOADED_VALUE) in _LOADS_INDEX.get(name, ())
               for name, data in expressions_of(rule))
