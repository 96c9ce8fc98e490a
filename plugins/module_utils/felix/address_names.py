# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what Calico's users call the addresses in its rules, to describe the effects of a change."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any

from ..netfilter.nftables.model import NFT_FAMILIES, NftChain, NftTable
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..netfilter.nftables.own_table import rules_of
from ..own_table.floating_rules import keys_in
from ..reconcile.outlook_fields import BLOCKED_RANGES, FLOATING_IPS, MASQUERADED, POOLS
from ..trace.compare.address_names import AddressName
from ..trace.compare.chosen_sources import own_table_in
from ..trace.compare.pools import ALL_HOSTS, ALL_POOLS, MASQUERADED_POOLS, by_addresses, calico_table, set_members
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import complement, union
from ..trace.model.values import network_ranges
from . import names
from .floating_ips.chains import mappings_in
from .ip_pools import Pool

_destinations = re.compile(r"^(?:-d|ip6? daddr) ([0-9a-f.:/]+) ").findall
_blocks = re.compile(r"^(?:-d|ip6? daddr) ([0-9a-f.:/]+) .*?\b(DROP|REJECT|drop|reject)\b").findall
_hairpins = re.compile(r"^(?:-s|ip6? daddr) ([0-9a-f.:]+)(?:/32|/128)? .* (?:--to-source|snat to) (\S+)").findall


def address_names(before: RuleSet, after: RuleSet, pools: Sequence[Pool] = ()) -> list[AddressName]:
    """Return the outside, pools, nodes, blocked ranges and floating IPs of both rule sets. Wider ones come first.

    A pool that is not among ``pools``, or has no name, is called by its CIDR.
    """
    both = (before, after)
    pool_names = {network_ranges(pool.network.text): pool.name for pool in pools if "[" not in pool.name}
    cidrs = set_members(both, ALL_POOLS)
    old, new = shown_entries(before), shown_entries(after)
    changed = {kind: {entry for entry, _value in old[kind].items() ^ new[kind].items()} for kind in new}
    changed[FLOATING_IPS].update(entry for entry, _keys in shown_keys(before).items() ^ shown_keys(after).items())

    def marked(name: AddressName, kind: str, entry: str) -> AddressName:
        return name._replace(changed_entry=entry if entry in changed[kind] else "")

    pods = [marked(AddressName(addresses, f"pods of the pool {pool_names.get(addresses, cidr)}", is_inside=True),
                   POOLS, cidr) for addresses, cidr in cidrs.items()]
    externals = dict(_in_chain(both, "nat", names.FIP_SNAT, _hairpins))
    others = [AddressName(union(set_members(both, ALL_HOSTS)), "the nodes", is_inside=True),
              *(marked(name._replace(is_service_range=True), BLOCKED_RANGES, name.text)
                for name in _of_chain(both, "filter", names.CIDR_BLOCK, "blocked range")),
              *(marked(name._replace(is_floating_ip=True), FLOATING_IPS, name.text)
                for name in _of_chain(both, "nat", names.FIP_DNAT, "floating IP")),
              *(marked(AddressName(addresses, pod, f"floating IP {externals[pod]}, pod"), FLOATING_IPS, externals[pod])
                for addresses, pod in by_addresses(externals).items())]
    outside = AddressName(complement(union(cidrs)), "the outside", optional=union(name.addresses for name in others))
    return [outside, *pods, *others] if pods else others


def shown_entries(rules: RuleSet) -> dict[str, dict[str, str]]:
    """Return what a node has, by kind: the pod of each floating IP, and what happens to each pool and blocked range."""
    masqueraded = set_members([rules], MASQUERADED_POOLS)
    pools = set_members([rules], ALL_POOLS)
    return {FLOATING_IPS: mappings_in(_in_chain([rules], "nat", names.FIP_DNAT, lambda rule: [rule])),
            POOLS: {cidr: MASQUERADED if addresses in masqueraded else "" for addresses, cidr in pools.items()},
            BLOCKED_RANGES: {_short(cidr): action.lower()
                             for cidr, action in _in_chain([rules], "filter", names.CIDR_BLOCK, _blocks)}}


def shown_keys(rules: RuleSet) -> dict[str, str]:
    """Return the result of ``MappingKeys.to_text`` for each floating IP that has any keys."""
    return {external: keys.to_text() for external, keys in keys_in(own_table_in(rules)).items()}


def range_blocked_by(rule: str) -> str:
    """Return the range of a rule in the chain of blocked ranges; an empty text for any other rule there."""
    return next((_short(cidr) for cidr, _action in _blocks(rule)), "")


def rules_of_chain(rules: RuleSet, table: str, chain: str) -> list[str]:
    """Return the rules of one of Calico's chains, in both backends of iptables, in nftables and in our table."""
    return [*(rule for name, content in rules.iptables.items() if name.partition(" ")[0] == table
              for rule in content.chains.get(chain, ())),
            *calico_table(rules).chains.get(names.nft_chain(table, chain), NftChain()).rules,
            *_in_own_table(rules, chain)]


def _in_own_table(rules: RuleSet, chain: str) -> Collection[str]:
    table = rules.tables.get(OWN_TABLE) or rules.tables.get(f"{NFT_FAMILIES[rules.family]} {OWN_TABLE}")
    if chain not in names.IN_OWN_TABLE or not isinstance(table, NftTable):
        return ()
    return rules_of(table, names.IN_OWN_TABLE[chain])


def _in_chain(rule_sets: Iterable[RuleSet], table: str, chain: str, find: Callable[[str], list[Any]]) -> list[Any]:
    """Return what a pattern finds in the rules of a chain."""
    return [match for rules in rule_sets for rule in rules_of_chain(rules, table, chain) for match in find(rule)]


def _of_chain(rule_sets: Iterable[RuleSet], table: str, chain: str, kind: str) -> list[AddressName]:
    """Return a name for the destination of each rule in a chain."""
    texts = _in_chain(rule_sets, table, chain, _destinations)
    return [AddressName(addresses, _short(text), kind) for addresses, text in by_addresses(texts).items()]


def _short(network: str) -> str:
    """Return a single address without its prefix length."""
    return network.removesuffix("/128" if ":" in network else "/32")
