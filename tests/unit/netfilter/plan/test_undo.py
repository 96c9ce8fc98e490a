# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Undoing a plan, also after other programs changed their rules."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Jump,
    Table,
    Tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.undo import undo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.inputs import restore_inputs
from support.fakes.kernel_model import Kernel
from support.generators.random_states import our_name, saved

JUMP = "-p udp -m udp --dport 53 -j OUR-A"


def state(**chains: list[str]) -> Tables:
    """Return a table filter with INPUT and the given chains. Underscores in their names become dashes."""
    return {"filter": Table({"INPUT": [], **{name.replace("_", "-"): rules for name, rules in chains.items()}},
                            {"INPUT": "DROP"})}


def after_undo(current: Tables, foreign_change: str, *chains: Chain,
               jumps: tuple[Jump, ...] = ()) -> tuple[Tables, list[str]]:
    """Apply a plan for these chains, then a change of another program, then the undo of the plan.

    Return the resulting state and the warnings of the undo.
    """
    desired = DesiredState(IPV4, {"filter": DesiredTable({chain.name: chain for chain in chains}, jumps, our_name,
                                                         frozenset({"OUR-A"}))})
    plan = plan_family(current, desired)
    node = Kernel(current, saved)
    for text in restore_inputs(plan):
        node.restore(text)
    if foreign_change:
        node.restore(f"*filter\n{foreign_change}\nCOMMIT\n")
    undo_plan = undo(plan, node.tables)
    for text in restore_inputs(undo_plan):
        node.restore(text)
    assert not undo(plan, node.tables)
    return {"filter": node.tables["filter"]}, undo_plan.warnings


def test_a_jump_returns_to_its_place_between_foreign_rules() -> None:
    current = state(INPUT=["-j ACCEPT", JUMP, "-j RETURN"], OUR_A=[])
    result, _warnings = after_undo(current, "-I INPUT 1 -s 192.0.2.1/32 -j RETURN", Chain("OUR-A"),
                                   jumps=(Jump("INPUT", JUMP),))
    assert result["filter"].chains["INPUT"] == ["-s 192.0.2.1/32 -j RETURN", "-j ACCEPT", JUMP, "-j RETURN"]


def test_a_jump_returns_if_the_foreign_rule_above_it_was_removed() -> None:
    current = state(INPUT=["-j ACCEPT", JUMP, "-j RETURN"], OUR_A=[])
    result, _warnings = after_undo(current, "-D INPUT -j ACCEPT", Chain("OUR-A"), jumps=(Jump("INPUT", JUMP),))
    assert result["filter"].chains["INPUT"] == [JUMP, "-j RETURN"]


def test_a_jump_that_iptables_save_spells_differently_is_removed() -> None:
    current = state(INPUT=["-j ACCEPT"])
    result, _warnings = after_undo(current, "", Chain("OUR-A"), jumps=(Jump("INPUT", "-p UDP --dport 53:53 -j OUR-A"),))
    assert result == current


def test_a_new_chain_is_removed_with_its_jump() -> None:
    result, _warnings = after_undo(state(), "", Chain("OUR-A"), Chain("SHARED", (), exists_only=True),
                                   jumps=(Jump("SHARED", JUMP),))
    assert result == state()


def test_a_new_chain_stays_if_another_program_added_a_rule() -> None:
    result, _warnings = after_undo(state(), "-A SHARED -j DROP", Chain("OUR-A"), Chain("SHARED", (), exists_only=True),
                                   jumps=(Jump("SHARED", JUMP),))
    assert result == state(SHARED=["-j DROP"])


def test_a_new_chain_that_foreign_rules_use_is_emptied_with_a_warning() -> None:
    result, warnings = after_undo(state(FGN=[]), "-A FGN -j OUR-A", Chain("OUR-A", ["-j DROP"]),
                                  Chain("OUR-B", ["-j OUR-A"]), jumps=(Jump("INPUT", JUMP),))
    assert result == state(FGN=["-j OUR-A"], OUR_A=[])
    assert warnings == ["ipv4 filter: the new chain OUR-A is emptied and not deleted, because a foreign rule in chain "
                        "FGN leads to it"]


def test_removed_chains_and_jumps_are_restored() -> None:
    current = state(INPUT=["-j OUR-OLD", "-j ACCEPT"], OUR_OLD=["-j OUR-OLDER", "-j DROP"], OUR_OLDER=["-j RETURN"])
    result, _warnings = after_undo(current, "")
    assert result == current


def test_a_plan_that_was_not_applied_needs_no_undo() -> None:
    plan = plan_family(state(), DesiredState(IPV4, {"filter": DesiredTable({"OUR-A": Chain("OUR-A")}, (), our_name)}))
    assert plan
    assert not undo(plan, state())
