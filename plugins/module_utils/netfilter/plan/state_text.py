# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write the desired and the current state of our chains, jumps and ipsets in the same text format.

Modules return it for ``state: rendered`` and ``state: gathered``. Chains are sorted by name.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ..model import DesiredState, Tables
from ..rules.save_format import append_line, chain_lines
from ..rules.text import target_of
from .shared_chain import arrange_shared_chain


def render_desired(desired: DesiredState) -> dict[str, str]:
    """Return the desired state of one address family as one text per table."""
    texts = {}
    for name, table in desired.tables.items():
        chains: dict[str, Sequence[str]] = {chain.name: chain.rules for chain in table.chains.values()}
        jumps = list(table.jumps)
        for shared in table.shared_chains:
            chains[shared.name] = arrange_shared_chain((), shared, desired.family).rules
            jumps += shared.jumps
        texts[name] = _table_text(name, chains, [(jump.parent, jump.rule) for jump in jumps])
    return texts


def render_current(current: Tables, ownership: DesiredState) -> dict[str, str]:
    """Return our part of the current state of one address family as one text per table.

    ``ownership`` is any desired state of the module. It only shows which chains and rules are ours.
    """
    texts = {}
    for name, desired_table in ownership.tables.items():
        if name not in current:
            continue
        table = current[name]
        chains: dict[str, Sequence[str]] = {chain: rules for chain, rules in table.chains.items()
                                            if desired_table.owns(chain)}
        jump_targets = {chain for chain in desired_table.jump_targets if desired_table.owns(chain)}
        for shared in desired_table.shared_chains:
            rules = [rule for rule in table.chains.get(shared.name, ()) if shared.rank_of(rule) in shared.own_ranks]
            if rules:
                chains[shared.name] = rules
                jump_targets.add(shared.name)
        jumps = [(parent, rule) for parent in table.policies for rule in table.chains[parent]
                 if target_of(rule) in jump_targets]
        if chains or jumps:
            texts[name] = _table_text(name, chains, jumps)
    return texts


def render_set(name: str, set_type: str, family: str, maxelem: int, members: Iterable[str]) -> str:
    """Return an ipset as ``ipset save`` prints it, without options that the kernel chooses."""
    lines = [f"create {name} {set_type} family {family} maxelem {maxelem}",
             *(f"add {name} {member}" for member in sorted(members))]
    return "\n".join(lines) + "\n"


def _table_text(table: str, chains: Mapping[str, Sequence[str]], jumps: Sequence[tuple[str, str]]) -> str:
    lines = ["*" + table, *(f":{name} - [0:0]" for name in sorted(chains))]
    lines += [append_line(parent, rule) for parent, rule in sorted(jumps, key=lambda jump: jump[0])]
    return "".join(["\n".join(lines), "\n", *(chain_lines(name, chains[name]) for name in sorted(chains)), "COMMIT\n"])
