# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run ``nft``. It reads and writes only the tables that the caller names."""

from __future__ import annotations

import errno
import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from ..errors import BackendError, NetfilterError, ToolError
from . import nf_tables as nf
from .busy import contention
from .busy.scope import Scope
from .busy.tool_input import parse_script
from .iptables import Iptables
from .netlink import (
    NETLINK_NETFILTER,
    NFT_FAMILY_NUMBERS,
    Netlink,
    name_attribute,
    printable_name,
    table_objects,
    table_request,
)
from .nft_messages import fields_of, number_of, read_rules
from .process import find_tool

#: What nft stores with a set: the entries for keys and values, and the kind of a constant expression.
_TYPE_EXPRESSIONS, _CONSTANT = (3, 4), struct.pack("=I", 4)
_FAMILY_NAMES = {number: name for name, number in NFT_FAMILY_NUMBERS.items()}
#: The kernel has no nftables, or this process may not use it.
_UNAVAILABLE = (errno.EPROTONOSUPPORT, errno.EAFNOSUPPORT, errno.EOPNOTSUPP, errno.EINVAL, errno.EPERM)
_NFGENMSG = bytes(nf.FAMILY_HEADER_BYTES)
_NO_TABLE = "No such file or directory"
#: The exit code of a program that lacks a library. Its message is the same as for a missing table.
_NOT_LOADED = 127
#: Older versions of nft cannot read the tables that kube-proxy writes.
OLDEST_NFT = (1, 0, 1)


class Nft:
    """The command ``nft``. Its methods raise ``BackendError`` if the node does not have it."""

    def __init__(self, path: str = "") -> None:
        self._given_path = path
        #: The number of transactions that this object has carried out.
        self.transactions = 0

    @cached_property
    def _path(self) -> str:
        path = self._given_path or find_tool("nft")
        if path is None:
            raise BackendError("no nft on this node: install the nftables package", missing=True)
        return path

    def list_table(self, family: str, name: str, chain: str = "") -> str | None:
        """Return the text of a table, None if it does not exist. ``family``: as nft calls it, such as ``ip6``.

        ``chain``: list only this chain of it.
        """
        words = ["chain", family, name, chain] if chain else ["table", family, name]
        try:
            return contention.read([self._path, "list", *words], None,
                                   [Scope(family, name, [chain] if chain else None)]).stdout
        except ToolError as error:
            if _NO_TABLE in error.stderr and error.rc != _NOT_LOADED:
                return None
            if error.rc is not None and error.rc < 0:
                message = (f"{error}. Old versions of nft crash if a newer version has written a table. Install the "
                           "version of nft that wrote it")
                raise ToolError(message, error.argv, error.rc, error.stderr) from None
            raise

    def run(self, script: str) -> None:
        """Carry out a script as one transaction. Raises ``ToolError``. Unless nft was ended, nothing has changed."""
        if script:
            transactions = contention.write([self._path, "-f", "-"], script, parse_script, 1)
            self.transactions += transactions
            Iptables.transactions += transactions


def has_rules(family: str, table: str, chain: str) -> bool:
    """Return whether a chain exists and has a rule, without running ``nft``, which reads the whole table for that."""
    try:
        return bool(read_rules(family, table, chain))
    except NetfilterError:
        return False


def chain_attributes(family: str, table: str) -> dict[str, dict[int, bytes]]:
    """Return what the kernel has of each chain in a table, by name. Raises ``NetfilterError``."""
    return {printable_name(fields[nf.CHAIN_NAME]): fields for fields in table_objects(family, table, nf.GET_CHAIN)}


def chains_and_sets(family: str, table: str) -> list[str]:
    """Return the names of the chains and sets of a table, without running ``nft``. Raises ``NetfilterError``."""
    return [*chain_attributes(family, table),
            *(printable_name(fields[nf.SET_NAME]) for fields in table_objects(family, table, nf.GET_SET))]


class TableHandles(NamedTuple):
    """The numbers by which the kernel knows a table and its rules. A new table uses those of rules again."""

    table: int
    #: The number of chains, sets and other objects in the table.
    objects: int
    #: By chain, from top to bottom. A chain that does not exist has none.
    rules: Mapping[str, Sequence[int]]


def read_handles(family: str, table: str, chains: Iterable[str]) -> TableHandles | None:
    """Return the handles of a table and of the rules in some chains; None if the table does not exist."""
    rules = {chain: [number_of(rule, nf.RULE_HANDLE) for rule in read_rules(family, table, chain)]
             for chain in chains}
    for fields in table_objects(family, table, nf.GET_TABLE):
        return TableHandles(number_of(fields, nf.TABLE_HANDLE), number_of(fields, nf.TABLE_USE), rules)
    return None


def nft_tables() -> list[str]:
    """Return family and name of each table, such as ``inet firewalld``; none if the kernel has no nftables.

    Raises ``NetfilterError``.
    """
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages = link.dump(nf.GET_TABLE, _NFGENMSG)
    except OSError as error:
        if error.errno in _UNAVAILABLE:
            return []
        raise NetfilterError(f"the tables of nftables cannot be listed: {error}") from None
    return [f"{_FAMILY_NAMES.get(message[0])} {printable_name(fields_of(message)[nf.TABLE_NAME])}"
            for message in messages]


def tables_of_newer_nft() -> list[str]:
    """Return the tables with a set that crashes nft before 1.1.2, whichever table that nft works on.

    Since 1.1.2, nft stores the type of keys and values as a kind of expression for which older versions have no code.
    """
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            # A list of thousands of sets is never consistent on a busy node, and it still has nearly all of them.
            messages, _consistent = link.dump_once(nf.GET_SET, _NFGENMSG)
        sets = [(message[0], fields_of(message)) for message in messages]
    except OSError:
        return []
    return sorted({f"{_FAMILY_NAMES.get(family)} {printable_name(fields[nf.TABLE_NAME])}" for family, fields in sets
                   for kind, value in _user_data(fields.get(nf.SET_USER_DATA, b""))
                   if kind in _TYPE_EXPRESSIONS and dict(_user_data(value)).get(0) == _CONSTANT})


def _user_data(data: bytes) -> Iterator[tuple[int, bytes]]:
    while len(data) >= 2:
        yield data[0], data[2:2 + data[1]]
        data = data[2 + data[1]:]


def has_elements(family: str, table: str, name: str) -> bool | None:
    """Return whether a set has elements; None if it does not exist. ``family``: as nft calls it."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages, _consistent = link.dump_once(nf.GET_ELEMENTS,
                                                   table_request(family, table) + name_attribute(nf.SET_NAME, name))
    except OSError:
        return None
    return any(fields_of(message).get(nf.SET_ELEMENTS) for message in messages)
