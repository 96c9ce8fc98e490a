# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans for random current and desired states, applied to the kernel model."""

from __future__ import annotations

from collections import Counter

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Chain, DesiredTable, Table, Tables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import FamilyPlan, plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.undo import undo
from fuzz.budget import sample_size
from hypothesis import given, reject, settings
from hypothesis import strategies as st
from support.fakes.kernel_model import BUILT_IN, Kernel, ModelError, reachable, target
from support.generators.random_states import JUMP_TARGETS, Case, cases, kernel, our_name, saved, steps

MANY = settings(max_examples=sample_size(100, 400))


def applied(case: Case) -> tuple[Tables, FamilyPlan]:
    """Apply the plan for a case. Return the new state and the plan."""
    node = kernel(case.current)
    plan = plan_family(case.current, case.desired)
    for block in steps(plan, case.batch_size):
        node.restore_block(block)
    return node.tables, plan


# --- the state after the plan ---

@MANY
@given(cases())
def test_second_plan_is_empty(case: Case) -> None:
    after, plan = applied(case)
    again = plan_family(after, case.desired)
    assert not again, again
    assert again.warnings == plan.warnings


@pytest.mark.slow
@MANY
@given(cases())
def test_all_desired_chains_exist(case: Case) -> None:
    after, _plan = applied(case)
    for name, table in case.desired.tables.items():
        for chain in table.chains.values():
            rules = after[name].chains[chain.name]
            if not chain.exists_only:
                assert _comparable(rules, chain) == _comparable(list(map(saved, chain.rules)), chain)


def _comparable(rules: list[str], chain: Chain) -> object:
    """Return the rules in a form that ignores their order if it does not matter."""
    if chain.ordered:
        return rules
    body = len(rules) - chain.tail
    return Counter(rules[:body]), Counter(rules[body:])


@pytest.mark.slow
@MANY
@given(cases())
def test_all_desired_jumps_exist_once_and_no_others(case: Case) -> None:
    after, _plan = applied(case)
    for name, table in case.desired.tables.items():
        for parent in {*BUILT_IN[name], *(jump.parent for jump in table.jumps)}:
            rules = [rule for rule in after[name].chains[parent] if target(rule) in JUMP_TARGETS]
            assert Counter(rules) == Counter(saved(jump.rule) for jump in table.jumps if jump.parent == parent)


@pytest.mark.slow
@MANY
@given(cases())
def test_stale_chains_remain_only_if_foreign_rules_use_them(case: Case) -> None:
    after, plan = applied(case)
    for name, desired in case.desired.tables.items():
        table = after[name]
        for chain in table.chains:
            if our_name(chain) and chain not in desired.chains:
                users = [user for user, rules in table.chains.items() if any(target(rule) == chain for rule in rules)]
                assert table.chains[chain] == []
                assert any(not our_name(user) for user in users)
                assert any(f"{name}: chain {chain} is no longer needed" in warning for warning in plan.warnings)


@MANY
@given(cases())
def test_f002_f041_foreign_rules_chains_and_policies_do_not_change(case: Case) -> None:
    after, _plan = applied(case)
    for name, before in case.current.items():
        assert after[name].policies == before.policies
        desired = case.desired.tables.get(name)
        assert _foreign_part(after[name], desired, after[name]) == _foreign_part(before, desired, after[name])


def _foreign_part(table: Table, desired: DesiredTable | None, after: Table) -> dict[str, list[str]]:
    """Return the foreign chains and rules of a table. ``desired`` is None if we do not manage the table."""
    if desired is None:
        return table.chains
    parents = {*table.policies, *(jump.parent for jump in desired.jumps)}
    created = {chain.name for chain in desired.chains.values() if chain.exists_only}
    foreign = {}
    for chain, rules in table.chains.items():
        if our_name(chain):
            continue
        foreign_rules = [rule for rule in rules if chain not in parents or not _is_ours(rule, after)]
        if foreign_rules or chain not in created:
            foreign[chain] = foreign_rules
    return foreign


def _is_ours(rule: str, after: Table) -> bool:
    """Return True if a rule in a chain with jumps is ours: it leads to a jump target or to a deleted chain."""
    name = target(rule)
    return name in JUMP_TARGETS or (our_name(name) and name not in after.chains)


# --- the states between the steps of the plan ---

@pytest.mark.slow
@MANY
@given(cases())
def test_packets_see_either_the_old_or_the_new_rules_of_a_table(case: Case) -> None:
    after, plan = applied(case)
    node = kernel(case.current)
    changed = set()
    for block in steps(plan, case.batch_size):
        node.restore_block(block)
        for name, table in node.tables.items():
            visible = reachable(table)
            if visible != reachable(case.current.get(name, Kernel().tables[name])):
                changed.add(name)
            if name in changed:
                assert visible == reachable(after[name])


@pytest.mark.slow
@MANY
@given(cases())
def test_f020_only_owned_chains_are_declared_and_only_once(case: Case) -> None:
    _after, plan = applied(case)
    created = {(name, chain.name) for name, table in case.desired.tables.items()
               for chain in table.chains.values() if chain.exists_only}
    for block in steps(plan, case.batch_size):
        table, *lines = block.splitlines()
        declared = [line[1:].split(" ")[0] for line in lines if line.startswith(":")]
        assert len(declared) == len(set(declared))
        for chain in declared:
            new = chain not in case.current.get(table[1:], Table({}, {})).chains
            assert our_name(chain) or (new and (table[1:], chain) in created)


# --- undo ---

@st.composite
def interrupted_runs(draw: st.DrawFn) -> tuple[Case, FamilyPlan, Kernel]:
    """Return a case, its plan, and a kernel on which some steps of the plan were applied."""
    case = draw(cases())
    plan = plan_family(case.current, case.desired)
    node = kernel(case.current)
    blocks = steps(plan, case.batch_size)
    for block in blocks[:draw(st.integers(0, len(blocks)))]:
        node.restore_block(block)
    return case, plan, node


@pytest.mark.slow
@MANY
@given(interrupted_runs())
def test_undo_restores_the_old_state_after_any_number_of_steps(run: tuple[Case, FamilyPlan, Kernel]) -> None:
    case, plan, node = run
    undo_plan = undo(plan, node.tables)
    for block in steps(undo_plan, case.batch_size):
        node.restore_block(block)
    assert {name: node.tables[name] for name in case.current} == case.current
    assert undo_plan.warnings == []
    assert not undo(plan, node.tables)


@pytest.mark.slow
@MANY
@given(interrupted_runs(), st.data())
def test_undo_keeps_new_foreign_rules(run: tuple[Case, FamilyPlan, Kernel], data: st.DataObject) -> None:
    case, plan, node = run
    name = data.draw(st.sampled_from(sorted(case.desired.tables)))
    chains = node.tables[name].chains
    # Another program adds a rule to any foreign chain. The rule may lead to any of our chains.
    parent = data.draw(st.sampled_from(sorted(chain for chain in chains if not our_name(chain))))
    to = data.draw(st.sampled_from(sorted(chain for chain in chains if our_name(chain)) + ["RETURN"]))
    added = f"-s 203.0.113.9/32 -j {to}"
    old = case.current[name].chains
    try:
        node.restore(f"*{name}\n-I {parent} {data.draw(st.integers(1, len(chains[parent]) + 1))} {added}\nCOMMIT\n")
        if parent in old and (to in old or not our_name(to)):
            kernel(case.current).restore(f"*{name}\n-A {parent} {added}\nCOMMIT\n")
    except ModelError:
        reject()  # the rule creates a loop, now or in the old state
    undo_plan = undo(plan, node.tables)
    for block in steps(undo_plan, case.batch_size):
        node.restore_block(block)
    after = node.tables[name].chains
    assert after[parent].count(added) == 1
    assert {chain: [rule for rule in rules if rule != added] for chain, rules in after.items()} == {
        **old, parent: old.get(parent, []), **({to: old.get(to, [])} if our_name(to) else {})}
    assert bool(undo_plan.warnings) == (our_name(to) and to not in old)
    assert not undo(plan, node.tables)
