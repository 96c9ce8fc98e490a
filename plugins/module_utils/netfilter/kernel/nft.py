# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run ``nft``. It reads and writes only the tables that the caller names."""

from __future__ import annotations

import errno
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from ..errors import BackendError, NetfilterError, PlanError, SilentToolError, ToolError
from . import nf_tables as nf
from .busy import contention
from .busy.scope import CopyError, Scope
from .busy.set_renewal import renew_sets
from .busy.tool_input import parse_script
from .iptables import Iptables
from .namespaces import run_in_new_network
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
from .set_forms import may_create_sets, without_safe_form, writes_unportable_sets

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
        argv = [self._path, "list", *words]
        try:
            listing = contention.read(argv, None, [Scope(family, name, [chain] if chain else None)]).stdout
        except ToolError as error:
            if _NO_TABLE in error.stderr and error.rc != _NOT_LOADED:
                return None
            if error.rc is not None and error.rc < 0:
                message = (f"{error}. Old versions of nft crash if a newer version has written a table. Install the "
                           "version of nft that wrote it")
                raise ToolError(message, error.argv, error.rc, error.stderr) from None
            raise
        if not listing.strip():
            raise SilentToolError(argv, f"the {words[0]} or an error")
        return listing

    def run(self, script: str, warn: Callable[[str], None] | None = None) -> None:
        """Carry out a script as one transaction. Raises ``ToolError``. Unless nft was ended, nothing has changed.

        New sets get a form that older versions of nft can read. If that is impossible, it raises ``PlanError``. With
        ``warn``, for rules that must come back in any case, it calls that function instead, and writes.
        """
        if not script:
            return
        argv = [self._path, "-f", "-"]
        if may_create_sets(script) and writes_unportable_sets(self._path):
            try:
                self._count(contention.write_portably(argv, script, parse_script))
                return
            except CopyError as error:
                if warn is None:
                    raise PlanError(without_safe_form(error)) from None
                warn(without_safe_form(error))
        self._count(contention.write(argv, script, parse_script, 1))

    def obstacle(self) -> str:
        """Return why :meth:`run` would refuse to create sets; empty if nothing shows that it would."""
        try:
            run_in_new_network(lambda: None)
        except OSError as error:
            if writes_unportable_sets(self._path):
                return without_safe_form(f"no network namespace can be prepared: {error}")
        return ""

    def renew_sets(self, family: str, table: str, names: Collection[str] | None) -> None:
        """Give existing sets a form that older versions of nft can read. For the arguments, see ``set_renewal.py``."""
        def count() -> None:
            contention.note_transactions(1)
            self._count(1)

        renew_sets(family, table, names, count)

    def _count(self, transactions: int) -> None:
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


def has_elements(family: str, table: str, name: str) -> bool | None:
    """Return whether a set has elements; None if it does not exist. ``family``: as nft calls it."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            messages, _consistent = link.dump_once(nf.GET_ELEMENTS,
                                                   table_request(family, table) + name_attribute(nf.SET_NAME, name))
    except OSError:
        return None
    return any(fields_of(message).get(nf.SET_ELEMENTS) for message in messages)
