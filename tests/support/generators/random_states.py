# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random current and desired states of a node, for hypothesis.

Our chains are called ``OUR-…``. In the current state, they may be correct, incomplete, wrong or missing. There are also
foreign chains that use ours or that ours use, and built-in chains with our and foreign rules in any order.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    APPEND,
    HEAD,
    INSERT,
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Jump,
    Table,
    Tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import FamilyPlan
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from hypothesis import strategies as st

from support.fakes.kernel_model import BUILT_IN, EXTENSIONS, Kernel, blocks, target

OURS = tuple(f"OUR-{letter}" for letter in "ABCDEFGH")
#: The only owned chains that our jumps lead to.
JUMP_TARGETS = frozenset(OURS[:3])
FOREIGN = ("FGN-1", "FGN-2", "FGN-3", "TOL-1")
#: A foreign chain in which we have jumps.
SHARED = "SHARED"
#: A chain that must exist, whatever it contains.
COMMON = "COMMON"
TOLERATED_TARGETS = ("TOL-",)

#: Matches as ``iptables-save`` prints them, and another spelling of each.
MATCHES = {
    "": "-p all",
    "-s 192.0.2.1/32": "-s 192.0.2.1",
    "-p udp -m udp --dport 53": "-p UDP --dport 53:53",
    '-d 198.51.100.0/24 -p tcp -m comment --comment "say \\"hi\\" -j OUR-A"':
        '-m comment --comment "say \\"hi\\" -j OUR-A" -p 6 -d 198.51.100.7/24',
    "-m mark --mark 0x4000/0x4000": "-m mark --mark 16384/0x04000",
}
TARGETS = {
    "-j RETURN": "-j RETURN",
    "-j MARK --set-xmark 0x4000/0x4000": "-j MARK --or-mark 16384",
    "-j ACCEPT": "-j ACCEPT",
}
_SAVED = {other: saved for spellings in (MATCHES, TARGETS) for saved, other in spellings.items()}


class Case(NamedTuple):
    """A current and a desired state, and how many chains one restore input may contain."""

    current: Tables
    desired: DesiredState
    batch_size: int | None


def our_name(name: str) -> bool:
    """Return True if a chain is ours."""
    return name.startswith("OUR-")


def saved(rule: str) -> str:
    """Return a rule of this file as ``iptables-save`` prints it."""
    match, _option, jump = rule.rpartition("-j ")
    match, jump = match.strip(), "-j " + jump
    return " ".join(filter(None, (_SAVED.get(match, match), _SAVED.get(jump, jump))))


def kernel(current: Tables) -> Kernel:
    """Return a kernel model in the given state that spells rules like ``iptables-save``."""
    return Kernel(current, saved)


def steps(plan: FamilyPlan, batch_size: int | None) -> list[str]:
    """Return all transactions of a plan in order. Each contains one table."""
    # Test both values of create_chains_first.
    inputs = restore_inputs(plan, batch_size, create_chains_first=bool(batch_size and batch_size % 2))
    return [block for text in inputs for block in blocks(text)]


@st.composite
def cases(draw: st.DrawFn) -> Case:
    # Hypothesis only chooses the seed. So it cannot simplify a failing case, but it finds one faster.
    return random_case(Random(draw(st.integers(0, 2**32))))


def random_case(pick: Random) -> Case:
    """Return a random current state with a random desired state that can be written to it."""
    desired: dict[str, DesiredTable] = {}
    current: Tables = {}
    for name in pick.choice((("nat",), ("filter",), ("nat", "filter"))):
        desired[name] = _desired(pick, name)
        current[name] = _current(pick, name, desired[name])
    if "nat" not in current:
        # A table that we do not manage.
        current["nat"] = _current(pick, "nat", DesiredTable({}, (), our_name))
    return Case(current, DesiredState(IPV4, desired), pick.choice((None, 1, 2, 3)))


def rule(pick: Random, targets: Sequence[str], spelled: bool = False) -> str:
    """Return a rule that may lead to one of ``targets``. With ``spelled``, the spelling may be unusual."""
    match = pick.choice(list(MATCHES))
    jump = "-j " + pick.choice(targets) if targets and pick.random() < 0.7 else pick.choice(list(TARGETS))
    if spelled and pick.random() < 0.3:
        match, jump = MATCHES[match], TARGETS.get(jump, jump)
    return f"{match} {jump}".strip()


def _desired(pick: Random, table: str) -> DesiredTable:
    names = [name for name in OURS if pick.random() < 0.6]
    chains = {}
    common = pick.random() < 0.3
    if common:
        chains[COMMON] = Chain(COMMON, (), exists_only=True)
    shared = pick.random() < 0.3
    if shared:
        chains[SHARED] = Chain(SHARED, (), exists_only=True)
    for index, name in enumerate(names):
        # Rules lead to later chains only, so that there are no loops.
        below = [*names[index + 1:], *([COMMON] if common else [])]
        rules = [rule(pick, below, spelled=True) for _one in range(pick.randint(0, 4))]
        ordered = pick.random() < 0.6
        chains[name] = Chain(name, rules, ordered=ordered, tail=0 if ordered else pick.randint(0, min(2, len(rules))))
    jump_targets = [name for name in names if name in JUMP_TARGETS]
    jumps: dict[tuple[str, str], Jump] = {}
    for _one in range(pick.randint(0, 5) if jump_targets else 0):
        parent = pick.choice((*BUILT_IN[table][:2], *([SHARED] if shared else [])))
        match = pick.choice(list(MATCHES))
        text = f"{match} -j {pick.choice(jump_targets)}".strip()
        spelling = text if pick.random() < 0.7 else f"{MATCHES[match]} -j {target(text)}".strip()
        jumps[parent, text] = Jump(parent, spelling, pick.choice((HEAD, INSERT, INSERT, APPEND)), pick.random() < 0.8)
    return DesiredTable(chains, tuple(jumps.values()), our_name, JUMP_TARGETS, pick.choice(((), TOLERATED_TARGETS)))


def _current(pick: Random, table: str, desired: DesiredTable) -> Table:
    ours = [name for name in OURS if pick.random() < 0.6]
    foreign = [name for name in FOREIGN if pick.random() < 0.6]
    # Rules lead to later chains only, so that there are no loops.
    order = ours[::-1] if pick.random() < 0.3 else list(ours)
    order = order + foreign if pick.random() < 0.3 else foreign + order
    order = [*BUILT_IN[table], *([SHARED] if pick.random() < 0.6 else []), *order]
    order += [COMMON] if pick.random() < 0.6 else []
    chains: dict[str, list[str]] = {}
    for index, name in enumerate(order):
        below = [other for other in order[index + 1:] if other not in BUILT_IN[table]]
        rules = [rule(pick, below) for _one in range(pick.randint(0, 4))]
        if name in desired.chains and our_name(name) and pick.random() < 0.6:
            rules = _similar(pick, desired.chains[name], below, rules)
        elif name in BUILT_IN[table] or name == SHARED:
            for jump in desired.jumps:
                if jump.parent == name and target(jump.rule) in below:
                    rules += [saved(jump.rule)] * pick.choice((0, 1, 1, 1, 2))
            if pick.random() < 0.5:
                pick.shuffle(rules)
        chains[name] = rules
    policies = {chain: pick.choice(("ACCEPT", "DROP")) if table == "filter" else "ACCEPT" for chain in BUILT_IN[table]}
    return Table(chains, policies)


def _similar(pick: Random, desired: Chain, below: Sequence[str], other_rules: Sequence[str]) -> list[str]:
    """Return the desired rules whose targets exist, sometimes in another order or with an additional rule."""
    rules = [text for text in map(saved, desired.rules) if target(text) in EXTENSIONS or target(text) in below]
    difference = pick.randrange(4)
    if difference == 1:
        pick.shuffle(rules)
    elif difference == 2 and rules:
        rules.insert(pick.randrange(len(rules)), pick.choice([*rules, *other_rules]))
    return rules
