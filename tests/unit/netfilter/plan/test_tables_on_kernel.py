# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans for random states on real kernels of both backends, compared with the kernel model."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from random import Random

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import TablePlan, plan_family
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.undo import undo
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.expected_save import ExpectedSave
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from support.fakes.kernel_model import BUILT_IN, save_text
from support.generators.random_states import kernel, random_case, saved, steps
from support.harness.node import Node, node

EMPTY = "".join(f"*{name}\n" + "".join(f":{chain} ACCEPT [0:0]\n" for chain in chains) + "COMMIT\n"
                for name, chains in BUILT_IN.items())


@pytest.fixture(scope="module", params=["nft", "legacy"])
def real(request: pytest.FixtureRequest) -> Iterator[Node]:
    with node(request.param) as one:
        yield one


def _tables(real: Node) -> Tables:
    return parse(real.save("ipv4"))


@pytest.mark.parametrize("seed", range(12))
@pytest.mark.slow
def test_plan_and_undo_have_the_same_result_on_a_kernel_and_in_the_model(real: Node, seed: int) -> None:
    case = random_case(Random(seed))
    real.load("ipv4", EMPTY, flush=True)
    real.load("ipv4", save_text(case.current))
    before = _tables(real)
    model = kernel(before)
    plan = plan_family(before, case.desired)
    assert plan
    for block in steps(plan, case.batch_size):
        model.restore_block(block)
        real.load("ipv4", block)
        assert _tables(real) == model.tables
    after = _tables(real)
    assert not plan_family(after, case.desired)
    for block in steps(undo(plan, after), case.batch_size):
        real.load("ipv4", block)
    assert _tables(real) == before


def _is_exact(seed: int) -> bool:
    """Return True if iptables-save will print all rules of the plan as they are written. Most cases have others."""
    case = random_case(Random(seed))
    tables = plan_family(case.current, case.desired).tables
    return all(saved(rule) == rule for table in tables for rules in (
        *(write.chain.rules for write in table.writes), *(edit.after for edit in table.edits)) for rule in rules)


@pytest.mark.parametrize("seed", [*range(10), *islice(filter(_is_exact, range(1000)), 20)])
@pytest.mark.slow
def test_expected_save_matches_only_the_planned_state(real: Node, seed: int) -> None:
    pick = Random(seed)
    case = random_case(pick)
    real.load("ipv4", EMPTY, flush=True)
    real.load("ipv4", save_text(case.current))
    text = real.save("ipv4")
    before = parse(text)
    plan = plan_family(before, case.desired)
    assert not ExpectedSave(before, plan).matches(text)
    for block in steps(plan, case.batch_size):
        real.load("ipv4", block)
    text = real.save("ipv4")
    exact = all(_planned_chains(table, before) == parse(text)[table.table].chains for table in plan.tables)
    assert ExpectedSave(before, plan).matches(text) is exact
    assert exact or not _is_exact(seed)
    if not exact:
        return
    # Changed rules, chains and policies are detected.
    table = pick.choice([table.table for table in plan.tables if table])
    head, block, rest = _split_at_table(text, table)
    lines = block.splitlines(keepends=True)
    for index in pick.sample(range(len(lines)), min(8, len(lines))):
        one_less = [*lines[:index], *lines[index + 1:]]
        assert not ExpectedSave(before, plan).matches(head + "".join(one_less) + rest)
        if lines[index].startswith("-A"):
            one_more = [*lines[:index], lines[index], *lines[index:]]
            assert not ExpectedSave(before, plan).matches(head + "".join(one_more) + rest)
    assert not ExpectedSave(before, plan).matches(head + ":MORE - [0:0]\n" + block + rest)
    assert not ExpectedSave(before, plan).matches(head + block.replace(" ACCEPT [", " DROP [", 1) + rest)
    assert not ExpectedSave(before, plan).matches(head + block)


def _planned_chains(table: TablePlan, before: Tables) -> dict[str, list[str]]:
    chains = {name: rules for name, rules in before[table.table].chains.items() if name not in table.removals}
    chains |= {write.chain.name: list(write.chain.rules) for write in table.writes}
    return chains | {edit.parent: list(edit.after) for edit in table.edits}


def _split_at_table(text: str, table: str) -> tuple[str, str, str]:
    """Return the text before the chains and rules of a table, these, and the text after them."""
    head, header, rest = text.partition(f"*{table}\n")
    block, commit, tail = rest.partition("COMMIT\n")
    return head + header, block, commit + tail


def test_expected_save_accepts_the_built_in_chains_of_a_new_table() -> None:
    table = DesiredTable({"KUBE-A": Chain("KUBE-A", ("-j RETURN",))}, (), lambda name: name.startswith("KUBE-"))
    desired = DesiredState(IPV4, {"nat": table})
    plan = plan_family({}, desired)
    text = "*nat\n:INPUT ACCEPT [0:0]\n:KUBE-A - [0:0]\n-A KUBE-A -j RETURN\nCOMMIT\n"
    assert ExpectedSave({}, plan).matches(text)
    assert ExpectedSave({}, plan).matches("# a comment\n" + text)
    assert not ExpectedSave({}, plan).matches(text.replace("-j RETURN", "-j DROP"))
    assert not ExpectedSave({}, plan).matches(text.replace("-A KUBE-A -j RETURN\n", ""))
    assert not ExpectedSave({}, plan).matches(text.replace("-A KUBE-A", "-A INPUT"))
    assert not ExpectedSave({}, plan).matches(text.replace("*nat", "*filter"))
