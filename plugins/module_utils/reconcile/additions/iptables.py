# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds to a desired state in iptables what a newer kube-proxy or Felix may have added on the node."""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.model import INSERT, Chain, DesiredState, DesiredTable, Jump, Table, Tables
from ...netfilter.rules.compare import same_chain
from ...netfilter.rules.text import target_of
from .found import Additions, with_rules


def state_with_additions(desired: DesiredState, current: Tables, additions: Additions) -> DesiredState:
    """Return the desired state with the unknown rules in its chains, and with unknown jumps to these chains."""
    for table in current.values():
        additions.others.update((f"chain {name}", None) for name in table.chains
                                if additions.version.is_unknown_name(name))
    return desired._replace(tables={
        name: _table(table, current[name], desired.family, additions) if name in current else table
        for name, table in desired.tables.items()})


def _table(desired: DesiredTable, current: Table, family: str, additions: Additions) -> DesiredTable:
    jumps = list(desired.jumps)
    for parent in current.policies:
        known = [Chain(parent, [jump.rule]) for jump in desired.jumps if jump.parent == parent]
        for rule in dict.fromkeys(current.chains.get(parent, ())):
            if target_of(rule) in desired.jump_targets and target_of(rule) in desired.chains and not any(
                    same_chain([rule], jump, family) for jump in known):
                additions.add_rule(parent, rule)
                jumps.append(Jump(parent, rule, INSERT))
    return desired._replace(
        chains={name: _chain(chain, current.chains.get(name, ()), family, additions)
                for name, chain in desired.chains.items()},
        jumps=tuple(jumps), shared_chains=tuple(additions.shared_chain(shared, current.chains.get(shared.name, ()))
                                                for shared in desired.shared_chains))


def _chain(desired: Chain, current: Sequence[str], family: str, additions: Additions) -> Chain:
    if same_chain(current, desired, family):
        return desired
    indexes = additions.unknown_rules(desired.name, current, desired.rules, lambda rule, other: same_chain(
        [rule], desired._replace(rules=[other], ordered=True), family))
    if not indexes:
        return desired
    unknown = set(indexes)
    if same_chain([rule for index, rule in enumerate(current) if index not in unknown], desired, family):
        return desired._replace(rules=current)
    return desired._replace(rules=with_rules(desired.rules, current, indexes, desired.tail))
