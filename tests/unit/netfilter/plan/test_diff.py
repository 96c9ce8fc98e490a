# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Showing a plan as a diff."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.diff_entry import DiffEntry
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import (
    IPV4,
    Chain,
    DesiredState,
    DesiredTable,
    Jump,
    Table,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.diff import rule_diffs
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.summary import count_changes
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.tables import FamilyPlan, plan_family
from support.generators.random_states import our_name


def plan(chains: dict[str, list[str]], desired: list[Chain], jumps: tuple[Jump, ...] = ()) -> FamilyPlan:
    """Return the plan for a table with INPUT and the given chains."""
    current = {"nat": Table({"INPUT": [], **chains}, {"INPUT": "ACCEPT"})}
    jump_targets = frozenset({"OUR-A", "OUR-B"})
    return plan_family(current, DesiredState(IPV4, {
        "nat": DesiredTable({chain.name: chain for chain in desired}, jumps, our_name, jump_targets)}))


def diff(*arguments: object, **options: dict[str, str]) -> tuple[str, str]:
    """Return both sides of the diff for a plan with one changed table."""
    typed, = rule_diffs(plan(*arguments), **options)  # type: ignore[arg-type]
    entry = typed.to_json()
    assert DiffEntry.from_json(entry, typed.index_json()) == typed
    assert entry["before_header"] == entry["after_header"] == "ipv4 nat"
    return entry["before"], entry["after"]


def test_an_empty_plan_has_no_diff() -> None:
    assert rule_diffs(plan({"OUR-A": ["-j RETURN"], "FGN": ["-j ACCEPT"]}, [Chain("OUR-A", ["-j RETURN"])])) == []


def test_a_new_chain_is_shown_with_its_title() -> None:
    before, after = diff({}, [Chain("OUR-A", ["-j RETURN"], title="default/web:http (tcp)")])
    assert before == "# OUR-A: default/web:http (tcp)\n"
    assert after == "# OUR-A: default/web:http (tcp)\n:OUR-A - [0:0]\n-A OUR-A -j RETURN\n"


def test_a_removed_chain_is_shown_with_the_given_title() -> None:
    before, after = diff({"OUR-A": ["-j RETURN", ""]}, [], titles={"OUR-A": "default/gone"})
    assert before == "# OUR-A: default/gone\n:OUR-A - [0:0]\n-A OUR-A -j RETURN\n-A OUR-A\n"
    assert after == "# OUR-A: default/gone\n"


def test_an_ordered_chain_is_shown_with_all_rules() -> None:
    before, after = diff({"OUR-A": ["-j B", "-j C"]}, [Chain("OUR-A", ["-j B", "-j D", "-j C"])])
    assert before == "# OUR-A\n-A OUR-A -j B\n-A OUR-A -j C\n"
    assert after == "# OUR-A\n-A OUR-A -j B\n-A OUR-A -j D\n-A OUR-A -j C\n"


def test_an_unordered_chain_is_shown_with_changed_rules_only() -> None:
    before, after = diff({"OUR-A": ["-j B", "-j C"]}, [Chain("OUR-A", ["-j D", "-j C"], ordered=False)])
    assert before == "# OUR-A (only the rules that differ)\n-A OUR-A -j B\n"
    assert after == "# OUR-A (only the rules that differ)\n-A OUR-A -j D\n"


def test_a_moved_tail_is_shown_with_all_rules() -> None:
    before, after = diff({"OUR-A": ["-j LAST", "-j C"]}, [Chain("OUR-A", ["-j C", "-j LAST"], ordered=False, tail=1)])
    assert before == "# OUR-A\n-A OUR-A -j LAST\n-A OUR-A -j C\n"
    assert after == "# OUR-A\n-A OUR-A -j C\n-A OUR-A -j LAST\n"


def test_only_changed_chains_are_shown_sorted_by_name() -> None:
    before, after = diff({"OUR-A": ["-j RETURN"], "OUR-C": ["-j RETURN"], "FGN": ["-j DROP"]},
                         [Chain("OUR-D", []), Chain("OUR-A", ["-j RETURN"]), Chain("OUR-B", [])])
    assert before == "# OUR-B\n# OUR-C\n:OUR-C - [0:0]\n-A OUR-C -j RETURN\n# OUR-D\n"
    assert after == "# OUR-B\n:OUR-B - [0:0]\n# OUR-C\n# OUR-D\n:OUR-D - [0:0]\n"


def test_jumps_are_shown_with_their_positions_and_without_foreign_rules() -> None:
    before, after = diff({"INPUT": ["-j FGN", "-j OUR-A", "-i eth0 -j OUR-A"], "FGN": [], "OUR-A": [], "OUR-B": []},
                         [Chain("OUR-A"), Chain("OUR-B")], (Jump("INPUT", "-j OUR-A"), Jump("INPUT", "-j OUR-B")))
    heading = "# INPUT (only the rules of this collection)\n"
    assert before == (heading + "-A INPUT -j OUR-A  # position 2\n"
                      "-A INPUT -i eth0 -j OUR-A  # position 3\n")
    assert after == heading + "-A INPUT -j OUR-A  # position 1\n-A INPUT -j OUR-B  # position 2\n"


def test_headers_contain_the_label() -> None:
    entry, = rule_diffs(plan({}, [Chain("OUR-A")]), label="ipv4 (legacy)")
    assert entry.header == "ipv4 (legacy) nat"


@pytest.mark.parametrize("is_ordered", [True, False])
def test_a_rule_that_is_only_spelled_differently_is_no_change(is_ordered: bool) -> None:
    listed = "-d 10.0.0.1/32 -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN"
    written = "-m conntrack --ctstate ESTABLISHED,RELATED -d 10.0.0.1 -j RETURN"
    arguments = {"OUR-A": [listed]}, [Chain("OUR-A", [written, "-j ACCEPT"], ordered=is_ordered)]
    before, after = (set(side.splitlines()) for side in diff(*arguments))
    assert before ^ after == {"-A OUR-A -j ACCEPT"}
    assert count_changes([plan(*arguments)])["rules"] == {"added": 1, "changed": 0, "removed": 0}
