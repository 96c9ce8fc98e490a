# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Placing our jumps in chains with foreign rules."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import APPEND, HEAD, INSERT, IPV4, Jump
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.jumps import Placement, place_jumps
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import target_of
from fuzz.budget import sample_size
from hypothesis import given, settings
from hypothesis import strategies as st

OURS = frozenset({"A", "B", "C"})
JUMP_A, JUMP_B, JUMP_C = (Jump("INPUT", f"-j {name}") for name in "ABC")


def placed(before: list[str], *jumps: Jump, tolerated_targets: tuple[str, ...] = ()) -> Placement:
    return place_jumps(before, jumps, OURS, tolerated_targets, IPV4)


def test_f032_a_jump_that_must_be_first_moves_to_the_top() -> None:
    before = ["-m addrtype --dst-type LOCAL -j KUBE-HOSTPORTS", "-j A"]
    assert placed(before, JUMP_A) == Placement(["-j A", before[0]], frozenset({"-j A"}))


def test_f032_other_jumps_do_not_move() -> None:
    for position in (INSERT, APPEND):
        jumps = [jump._replace(position=position) for jump in (JUMP_A, JUMP_B)]
        for before in (["-j A", "-j B", "-j FGN"], ["-j FGN", "-j B", "-j A"], ["-j B", "-j FGN", "-j A", "-j FGN"]):
            assert placed(before, *jumps)[:2] == (before, frozenset())


def test_f032_missing_jumps_are_inserted_at_their_end_of_the_chain() -> None:
    insert, append = JUMP_A._replace(position=INSERT), JUMP_A._replace(position=APPEND)
    before = ["-j cali-PREROUTING", "-j FGN"]
    assert placed(before, append).rules == [*before, "-j A"]
    assert placed(before, insert).rules == ["-j A", *before]
    assert placed(before, insert, tolerated_targets=("cali-",)).rules == ["-j cali-PREROUTING", "-j A", "-j FGN"]
    above = insert._replace(below_tolerated=False)
    assert placed(before, above, tolerated_targets=("cali-",)).rules == ["-j A", *before]


def test_foreign_rules_above_inserted_jumps_are_returned() -> None:
    jumps = [jump._replace(position=INSERT) for jump in (JUMP_A, JUMP_B)]
    assert placed(["-j ONE", "-j A", "-j TWO", "-j B", "-j THREE"], *jumps).in_front == ("-j ONE", "-j TWO")
    assert placed(["-j ONE"], *jumps).in_front == ()


def test_f008_a_jump_in_another_spelling_is_recognised() -> None:
    before = ['-i eth0 -m comment --comment "handle IPs; NOTE: keep first" -j A']
    jump = Jump("INPUT", '-m comment --comment "handle IPs; NOTE: keep first" --in-interface eth0 -j A')
    assert placed(before, jump) == Placement(before, frozenset())


def test_duplicates_of_a_jump_are_removed() -> None:
    assert placed(["-j A", "-j FGN", "-j A"], JUMP_A) == Placement(["-j A", "-j FGN"], frozenset({"-j A"}))


def test_jumps_with_other_conditions_are_removed() -> None:
    assert placed(["-i eth0 -j A"], JUMP_A) == Placement(["-j A"], frozenset({"-i eth0 -j A"}))
    assert placed(["-i eth0 -j A", "-j FGN"]) == Placement(["-j FGN"], frozenset({"-i eth0 -j A"}))


def test_a_missing_jump_is_inserted_below_its_predecessors() -> None:
    assert placed(["-j A", "-j C", "-j FGN"], JUMP_A, JUMP_B, JUMP_C).rules == ["-j A", "-j B", "-j C", "-j FGN"]


def test_a_missing_jump_is_inserted_above_foreign_rules_even_if_its_predecessor_is_not() -> None:
    jumps = [jump._replace(position=INSERT) for jump in (JUMP_A, JUMP_B)]
    assert placed(["-j FGN", "-j A"], *jumps).rules == ["-j B", "-j FGN", "-j A"]


# --- random chains ---

JUMP_TARGETS = frozenset({"OUR-A", "OUR-B", "OUR-C"})
JUMPS = tuple(f"{match}-j {name}" for name in sorted(JUMP_TARGETS) for match in ("", "-i eth0 "))
FOREIGN = ("-s 192.0.2.1/32 -j ACCEPT", "-s 192.0.2.2/32 -j FGN", "-j TOL-1", "-j TOL-2",
           '-m comment --comment "-j OUR-A"')

#: Current rules, desired jumps, and tolerated targets.
Case = tuple[list[str], list[Jump], tuple[str, ...]]


@st.composite
def cases(draw: st.DrawFn) -> Case:
    before = draw(st.lists(st.sampled_from((*FOREIGN, *JUMPS)), max_size=10))
    rules = draw(st.lists(st.sampled_from(JUMPS), unique=True, max_size=4))
    jumps = [Jump("INPUT", rule, draw(st.sampled_from((HEAD, INSERT, APPEND))), draw(st.booleans())) for rule in rules]
    return before, jumps, draw(st.sampled_from(((), ("TOL-",))))


@pytest.mark.slow
@settings(max_examples=sample_size(150, 500))
@given(cases())
def test_f032_placed_jumps_do_not_move_again(case: Case) -> None:
    before, jumps, tolerated = case
    once = place_jumps(before, jumps, JUMP_TARGETS, tolerated, IPV4)
    again = place_jumps(once.rules, jumps, JUMP_TARGETS, tolerated, IPV4)
    assert again.rules == once.rules
    assert again.deleted == frozenset()


@pytest.mark.slow
@settings(max_examples=sample_size(150, 500))
@given(cases())
def test_f041_foreign_rules_keep_their_order(case: Case) -> None:
    before, jumps, tolerated = case
    placement = place_jumps(before, jumps, JUMP_TARGETS, tolerated, IPV4)
    assert [rule for rule in placement.rules if rule in FOREIGN] == [rule for rule in before if rule in FOREIGN]
    assert not placement.deleted & set(FOREIGN)
    assert placement.deleted <= set(before)


@pytest.mark.slow
@settings(max_examples=sample_size(150, 500))
@given(cases())
def test_f032_every_jump_exists_once_and_in_its_place(case: Case) -> None:
    before, jumps, tolerated = case
    rules = place_jumps(before, jumps, JUMP_TARGETS, tolerated, IPV4).rules
    assert sorted(rule for rule in rules if rule not in FOREIGN) == sorted(jump.rule for jump in jumps)
    positions = {jump: rules.index(jump.rule) for jump in jumps}
    for jump in jumps:
        above, below = rules[:positions[jump]], rules[positions[jump] + 1:]
        if jump.position == HEAD:
            assert all(rule not in FOREIGN for rule in above)
        elif jump.rule in before:
            first = before.index(jump.rule)
            assert [rule for rule in above if rule in FOREIGN] == [rule for rule in before[:first] if rule in FOREIGN]
        elif jump.position == INSERT:
            assert all(rule not in FOREIGN or (tolerated and target_of(rule).startswith(tolerated)) for rule in above)
        else:
            assert all(rule not in FOREIGN for rule in below)
