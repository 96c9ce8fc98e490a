# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads Calico's IP pools from the sets of a node, in ipset and in nftables."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...netfilter.errors import BackendError
from ...netfilter.model import IPV4
from ...netfilter.nftables.model import EMPTY_TABLE, NftTable
from ..evaluate.rule_set import RuleSet
from ..model.ranges import Ranges, union
from ..model.values import network_ranges

CALICO_TABLE = "calico"
MASQUERADED_POOLS = ("masq-ipam-pools",)
#: The ids of the sets with pools, in all versions of Calico.
ALL_POOLS = ("network-ip-pools", "all-ipam-pools", *MASQUERADED_POOLS)
ALL_HOSTS = ("all-hosts-net",)


class Pools(NamedTuple):
    """The addresses of a node's pools in one family."""

    all: Ranges = ()
    masqueraded: Ranges = ()

    @classmethod
    def of(cls, rules: RuleSet) -> Pools:
        """Return the pools in the sets of a node."""
        return cls(union(set_members([rules], ALL_POOLS)), union(set_members([rules], MASQUERADED_POOLS)))


def set_members(rule_sets: Iterable[RuleSet], set_ids: Sequence[str]) -> dict[Ranges, str]:
    """Return the members of some sets of Calico, as :func:`by_addresses` does."""
    members: set[str] = set()
    for rules in rule_sets:
        for name in (f"cali{4 if rules.family == IPV4 else 6}0{set_id}" for set_id in set_ids):
            in_table = calico_table(rules).sets.get(name)
            members.update(_ipset_members(rules, name), in_table.elements if in_table else ())
    return by_addresses(members)


def _ipset_members(rules: RuleSet, name: str) -> Iterable[str]:
    """Return the members of an ipset. Saved files can lack the ipsets, which is an error only if a rule uses it."""
    try:
        ipset = rules.find_set(name)
    except BackendError as error:
        if error.missing and not any(name in rule for table in rules.iptables.values()
                                     for chain in table.chains.values() for rule in chain):
            return ()
        raise
    return ipset.members if ipset else ()


def calico_table(rules: RuleSet) -> NftTable:
    """Return Calico's table in nftables; an empty one if the rules have none."""
    table = rules.tables.get(CALICO_TABLE)
    return table if isinstance(table, NftTable) else EMPTY_TABLE


def by_addresses(texts: Iterable[str]) -> dict[Ranges, str]:
    """Return the texts that are networks by their addresses, in ascending order and the wider one first."""
    networks = {}
    for text in sorted(texts):
        try:
            networks[network_ranges(text)] = text
        except ValueError:
            # Another program has made a set of another type with this name.
            continue
    return dict(sorted(networks.items(), key=lambda item: (item[0][0], -item[0][1])))
