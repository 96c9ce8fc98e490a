# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Planning changes of tables: validation, stale chains, counts."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import PlanError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Jump,
    Table,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.summary import count_changes
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from support.generators.random_states import our_name

JUMP_TARGETS = frozenset({"OUR-A", "OUR-B"})


def desired(*chains: Chain, jumps: tuple[Jump, ...] = ()) -> DesiredState:
    """Return the desired state of the table nat."""
    return DesiredState(
        IPV4, {"nat": DesiredTable({chain.name: chain for chain in chains}, jumps, our_name, JUMP_TARGETS)}
    )


def nat(**chains: list[str]) -> dict[str, Table]:
    """Return the current state: INPUT and the given chains. Underscores in their names become dashes."""
    return {"nat": Table({"INPUT": [], **{name.replace("_", "-"): rules for name, rules in chains.items()}},
                         {"INPUT": "ACCEPT"})}


@pytest.mark.parametrize("name", ["OUR-" + "x" * 25, "OUR-" + "é" * 13])
def test_f054_chain_names_of_more_than_28_bytes_are_rejected(name: str) -> None:
    with pytest.raises(PlanError, match="longer than 28 bytes"):
        plan_family(nat(), desired(Chain(name)))


@pytest.mark.parametrize("name", ["OUR-" + "x" * 24, "OUR-" + "é" * 12])
def test_f054_chain_names_of_28_bytes_are_accepted(name: str) -> None:
    assert plan_family(nat(), desired(Chain(name))).tables[0].writes[0].chain.name == name


def test_f022_targets_must_be_in_the_desired_state() -> None:
    current = nat(OUR_B=[])
    with pytest.raises(PlanError, match="a rule in chain OUR-A leads to OUR-B, which does not exist"):
        plan_family(current, desired(Chain("OUR-A", ["-j OUR-B"])))
    with pytest.raises(PlanError, match="a rule in chain OUR-A leads to OUR-B, which does not exist"):
        plan_family(current, desired(Chain("OUR-A", ["-g OUR-B"])))
    with pytest.raises(PlanError, match="a rule in chain INPUT leads to OUR-B, which does not exist"):
        plan_family(current, desired(jumps=(Jump("INPUT", "-j OUR-B"),)))
    plan_family(current, desired(Chain("OUR-A", ['-m comment --comment "-j OUR-B" -j FGN'])))


@pytest.mark.parametrize("rule", ['-m comment --comment "a\nb" -j RETURN', '-m comment --comment "a\0b" -j RETURN'])
def test_f013_rules_with_a_line_break_are_rejected(rule: str) -> None:
    with pytest.raises(PlanError, match="line break"):
        plan_family(nat(), desired(Chain("OUR-A", [rule])))
    with pytest.raises(PlanError, match="line break"):
        plan_family(nat(), desired(Chain("OUR-A"), jumps=(Jump("INPUT", rule.replace("RETURN", "OUR-A")),)))


def test_f028_stale_chains_are_removed_and_foreign_chains_stay() -> None:
    current = nat(INPUT=["-j OUR-OLD", "-j FGN", "-j OUR-B"], FGN=["-j RETURN"], OUR_OLD=["-j OUR-OLDER"], OUR_OLDER=[],
                  OUR_B=[])
    table, = plan_family(current, desired(Chain("OUR-B"))).tables
    assert dict(table.removals) == {"OUR-OLD": ["-j OUR-OLDER"], "OUR-OLDER": []}
    # OUR-B is a jump target, so the stale jump to it is removed, too.
    assert [(edit.parent, edit.after) for edit in table.edits] == [("INPUT", ["-j FGN"])]


def test_a_stale_chain_that_foreign_rules_use_is_emptied_with_a_warning() -> None:
    plan = plan_family(nat(FGN=["-j OUR-OLD"], OUR_OLD=["-j DROP"]), desired())
    table, = plan.tables
    assert not table.removals
    assert [(write.chain.name, write.chain.rules) for write in table.writes] == [("OUR-OLD", ())]
    assert plan.warnings == ["ipv4 nat: chain OUR-OLD is no longer needed. It is emptied and not deleted, because a "
                             "foreign rule in chain FGN leads to it"]


def test_our_own_jumps_do_not_keep_a_stale_chain() -> None:
    current = nat(SHARED=["-j OUR-OLD", "-j OUR-A"], OUR_OLD=[], OUR_A=[])
    plan = plan_family(current, desired(Chain("OUR-A"), jumps=(Jump("SHARED", "-j OUR-A"),)))
    table, = plan.tables
    assert dict(table.removals) == {"OUR-OLD": []}
    assert [edit.after for edit in table.edits] == [["-j OUR-A"]]
    assert plan.warnings == []


def test_a_missing_table_counts_as_empty() -> None:
    table, = plan_family({}, desired(Chain("OUR-A"), jumps=(Jump("INPUT", "-j OUR-A"),))).tables
    assert [write.before for write in table.writes] == [None]
    assert [(edit.before, edit.after) for edit in table.edits] == [([], ["-j OUR-A"])]


def test_count_changes() -> None:
    current = nat(INPUT=["-j FGN", "-j OUR-A"], FGN=[], OUR_A=["-j RETURN", "-j DROP"], OUR_OLD=["-j RETURN"])
    chains = (Chain("OUR-A", ["-j RETURN", "-j ACCEPT", "-j OUR-B"]), Chain("OUR-B", ["-j RETURN"]))
    plan = plan_family(current, desired(*chains, jumps=(Jump("INPUT", "-j OUR-A"),)))
    # OUR-A: DROP becomes ACCEPT, and a rule is added. OUR-B is new, OUR-OLD is removed. INPUT: a jump moves.
    assert count_changes([plan]) == {"chains": {"added": 1, "changed": 2, "removed": 1},
                                     "rules": {"added": 2, "changed": 2, "removed": 1}}
    zero = {"added": 0, "changed": 0, "removed": 0}
    assert count_changes([]) == {"chains": zero, "rules": zero}
