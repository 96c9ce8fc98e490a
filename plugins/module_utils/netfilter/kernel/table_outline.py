# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read what a small table of nftables has, in a time that depends neither on other tables nor on the size of its sets.

nft needs a second for a set of 50,000 networks. It also reads the chains of all tables, of which kube-proxy has many.
All functions raise ``NetfilterError``.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ..errors import NetfilterError
from . import nf_tables as nf
from .netlink import NETLINK_NETFILTER, Netlink, name_attribute, table_objects, table_request, text_of
from .nft_messages import Fields, fields_of, is_anonymous, number_of, sets_of


class TableOutline(NamedTuple):
    """A table as the kernel sends it, without the elements of its sets."""

    flags: int
    chains: Mapping[str, Fields]
    rules: Sequence[Fields]
    #: The sets that are a part of one rule are among them. Their elements cannot change.
    sets: Mapping[str, Fields]

    def part(self, prefix: str) -> TableOutline | None:
        """Return the chains and sets whose names have a prefix, with their rules; None if there are none."""
        chains = {name: fields for name, fields in self.chains.items() if name.startswith(prefix)}
        # The position is the handle of the previous rule, which can be in another chain.
        rules = [{**rule, nf.RULE_POSITION: b""} for rule in self.rules if text_of(rule[nf.RULE_CHAIN]) in chains]
        used = {name for rule in rules for name in sets_of(rule)}
        sets = {name: fields for name, fields in self.sets.items() if name.startswith(prefix) or name in used}
        return TableOutline(self.flags, chains, rules, sets) if chains or sets else None

    def named_sets(self) -> list[str]:
        """Return the sets whose elements can change."""
        return [name for name, fields in self.sets.items() if not is_anonymous(fields)]


def read_outline(family: str, table: str) -> TableOutline | None:
    """Return a table; None if it does not exist."""
    tables = table_objects(family, table, nf.GET_TABLE, is_single=True)
    if not tables:
        return None
    rules = table_objects(family, table, nf.GET_RULE)
    sets = {text_of(fields[nf.SET_NAME]): fields for fields in table_objects(family, table, nf.GET_SET)}
    chains = [fields for name in dict.fromkeys(text_of(rule[nf.RULE_CHAIN]) for rule in rules)
              for fields in table_objects(family, table, nf.GET_CHAIN, name_attribute(nf.CHAIN_NAME, name), True)]
    # The kernel does not count the sets that are a part of one rule.
    if len(chains) + sum(not is_anonymous(fields) for fields in sets.values()) != number_of(tables[0], nf.TABLE_USE):
        # Only the list of all chains of the node shows one without rules.
        chains = table_objects(family, table, nf.GET_CHAIN)
    return TableOutline(number_of(tables[0], nf.TABLE_FLAGS),
                        {text_of(fields[nf.CHAIN_NAME]): fields for fields in chains}, rules, sets)


def hash_elements(family: str, table: str, sets: Iterable[str]) -> bytes:
    """Return a value that differs if any of these sets has other elements."""
    digest = hashlib.sha256()
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            for name in sets:
                request = table_request(family, table) + name_attribute(nf.SET_NAME, name)
                for message in link.stream(nf.GET_ELEMENTS, request):
                    # The header has the generation of nftables.
                    digest.update(message[nf.FAMILY_HEADER_BYTES:])
    except FileNotFoundError:
        return b""
    except OSError as error:
        raise NetfilterError(f"the sets of table {family} {table} cannot be read from the kernel: {error}") from None
    return digest.digest()


def count_objects() -> int:
    """Return the number of chains and sets in all tables."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            tables = link.dump_once(nf.GET_TABLE, bytes(nf.FAMILY_HEADER_BYTES))[0]
    except OSError as error:
        raise NetfilterError(f"the tables of nftables cannot be listed: {error}") from None
    return sum(number_of(fields_of(message), nf.TABLE_USE) for message in tables)
