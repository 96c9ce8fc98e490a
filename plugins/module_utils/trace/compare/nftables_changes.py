# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the part of a changed nftables table that a comparison needs.

Without the elements for all other destinations, comparing a large table takes a tenth of the time.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable

from ...netfilter.nftables.model import EMPTY_TABLE, NftChain, NftTable
from ...netfilter.nftables.plan import TablePlan
from ..model.ranges import Ranges, contains
from ..model.values import address_number

_targets = re.compile(r"(?:jump|goto) ([^\s,]+)").findall
_named_sets = re.compile(r"@([\w./-]+)").findall


def changed_part(plan: TablePlan, local: Ranges) -> tuple[NftTable, NftTable]:
    """Return a table before and after a change, without elements for destinations that the change does not concern.

    ``local``: the addresses of this node. Their elements stay, because those of node ports have no address.
    """
    before, after = plan.before or EMPTY_TABLE, plan.after or EMPTY_TABLE
    chains = _leading_to([one.name for one in plan.chains], before, after)
    if plan.changes_flags or any(_is_base(one.chains.get(name)) for name in chains for one in (before, after)):
        # Packets to all destinations meet a changed chain.
        return before, after
    keys = {key for one in plan.sets for key in (*one.removed, *one.added)}
    keys.update(key for table in (before, after) for one in table.sets.values() for key, rest in one.elements.items()
                if rest and rest.rpartition(" ")[2] in chains)
    addresses = {key.partition(" ")[0] for key in keys}
    keys |= _node_ports_behind(keys, local)

    def is_needed(key: str) -> bool:
        address, _dot, others = key.partition(" . ")
        if not _is_address(address):
            return key in keys
        # Elements with two addresses are about endpoints.
        return address in addresses or others.count(" . ") > 1 or contains(local, address_number(address))

    whole = _looked_up_with_changed(plan, before, after)
    return _reduce(before, is_needed, whole), _reduce(after, is_needed, whole)


def _node_ports_behind(keys: Iterable[str], local: Ranges) -> set[str]:
    """Return the node ports that external IPs on the node come before: ``tcp . 80`` for ``192.0.2.11 . tcp . 80``."""
    return {others for address, _dot, others in (key.partition(" . ") for key in keys)
            if others.count(" . ") == 1 and _is_address(address) and contains(local, address_number(address))}


def _is_address(text: str) -> bool:
    return "." in text or ":" in text


def _looked_up_with_changed(plan: TablePlan, before: NftTable, after: NftTable) -> set[str]:
    """Return the sets that a rule uses together with a changed set.

    The change concerns all their elements: another address in ``nodeport-ips`` opens each node port.
    """
    changed = {one.name for one in plan.sets}
    names: set[str] = set()
    for rule in (rule for table in (before, after) for chain in table.chains.values() for rule in chain.rules):
        if rule.count("@") > 1:
            used = set(_named_sets(rule))
            names.update(name for name in used if not changed.isdisjoint(used - {name}))
    return names


def _leading_to(chains: Iterable[str], before: NftTable, after: NftTable) -> set[str]:
    """Return the chains, and all others with rules that lead to them. Elements of maps are ignored."""
    parents: dict[str, list[str]] = {}
    for table in (before, after):
        for name, chain in table.chains.items():
            for rule in chain.rules:
                if "goto " in rule or "jump " in rule:
                    for target in _targets(rule):
                        parents.setdefault(target, []).append(name)
    found: set[str] = set()
    waiting = list(chains)
    while waiting:
        name = waiting.pop()
        if name not in found:
            found.add(name)
            waiting += parents.get(name, ())
    return found


def _is_base(chain: NftChain | None) -> bool:
    return chain is not None and any(line.startswith("type ") for line in chain.declaration)


def _reduce(table: NftTable, is_needed: Callable[[str], bool], whole: set[str]) -> NftTable:
    return table._replace(sets={name: one if name in whole else one._replace(elements={
        key: rest for key, rest in one.elements.items() if is_needed(key)}) for name, one in table.sets.items()})
