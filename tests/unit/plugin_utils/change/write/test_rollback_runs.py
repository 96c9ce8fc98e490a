# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which run the playbook rollback undoes, and on which nodes."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import (
    LAST_PER_NODE,
    FleetRuns,
    SelectionError,
)

FIRST, SECOND = "20261201T100000Z-000001", "20261202T100000Z-000002"


def entry(run_id, outcome="confirmed", has_snapshot=None, since=0, **more):
    return {"run_id": run_id, "outcome": outcome, "since": since, "wrote": ["rules"], "edited": ["floating_ip"],
            "has_snapshot": outcome != "rolled_back" and has_snapshot is not False, "later_edit": None,
            "was_confirmed": outcome == "rolled_back" and has_snapshot is None, "later_changes": [], **more}


def gathered(runs, clock=1000, **in_rollback):
    changes = [{"module": module, "at": 60, "in_rollback": flag} for module, flag in in_rollback.items()]
    return {"runs": [{**run, "later_changes": changes} if run["outcome"] == "confirmed" else run for run in runs],
            "clock": clock, "undoable": [run["run_id"] for run in runs if run["has_snapshot"]]}


def commands(error):
    """Return the run and the limit of each command in an error."""
    return [tuple(line.partition("nodenet_rollback_run=")[2].split(" --limit "))
            for line in error.value.lines if line.startswith("  ansible-playbook")]


def fleet(**runs):
    return FleetRuns({host: gathered(entries) for host, entries in runs.items()})


def undone(runs, selected=None):
    return {host: choice.run_id for host, choice in runs.choose(selected or runs.newest()).items() if choice.undo}


@pytest.mark.parametrize(("node1", "expected"), [
    ([entry(FIRST, has_snapshot=False), entry(SECOND)], {"node1": SECOND}),
    ([entry(FIRST), entry(SECOND, "armed")], {"node1": SECOND}),
    ([entry(FIRST), entry(SECOND, "rolled_back", False)], {}),
    ([entry(FIRST, has_snapshot=False), entry(SECOND, "rolled_back")], {}),
    ([entry(""), entry(SECOND, "rolled_back", False)], {}),
    ([entry(SECOND)], {"node1": SECOND}),
    ([], {"node2": FIRST})])
def test_only_the_newest_run_is_undone(node1, expected):
    assert undone(fleet(node1=node1, node2=[entry(FIRST, since=999)])) == expected


def test_the_order_on_a_node_counts_more_than_the_clock_of_a_controller():
    assert fleet(node1=[entry(SECOND, has_snapshot=False), entry(FIRST)], node2=[entry(SECOND)]).newest() == FIRST


def test_runs_with_names_of_their_own_are_ordered_by_their_age():
    assert FleetRuns({"ahead": gathered([entry("old", since=90000)], clock=99000),
                      "behind": gathered([entry("new", since=10)], clock=20)}).newest() == "new"


def test_a_variable_selects_another_run_or_the_last_of_each_node():
    runs = fleet(node1=[entry(FIRST), entry(SECOND, "rolled_back", False)], node2=[entry(FIRST)], node3=[entry("")])
    assert undone(runs, FIRST) == {"node1": FIRST, "node2": FIRST}
    assert undone(runs, LAST_PER_NODE) == {"node1": FIRST, "node2": FIRST, "node3": ""}
    assert runs.choose(SECOND)["node2"].details == f"keeps run {FIRST} of 2026-12-01 10:00:00 UTC"
    with pytest.raises(SelectionError, match=f"nodenet_rollback_run: .* 'typo'.*{SECOND}, {FIRST}"):
        runs.choose("typo")


@pytest.mark.parametrize(("node1", "reason"), [
    ([entry(FIRST, has_snapshot=False), entry(SECOND, "rolled_back")], f"On node1, the state before .* {SECOND}"),
    ([entry(FIRST), entry(SECOND, "armed")], f"On node1, the guard of run {SECOND} is armed")])
def test_a_run_is_undone_on_all_its_nodes_or_on_none(node1, reason):
    with pytest.raises(SelectionError, match=reason):
        fleet(node1=node1, node2=[entry(FIRST)]).choose(FIRST)


def test_a_blocked_undo_says_which_nodes_can_go_on():
    replaced = [entry(FIRST, has_snapshot=False), entry(SECOND)]
    with pytest.raises(SelectionError, match="^No node can undo") as error:
        fleet(node1=replaced, node2=[]).choose(FIRST)
    assert not commands(error) and "git revert" in error.value.lines[1]
    with pytest.raises(SelectionError, match="^Not all nodes") as error:
        fleet(node1=replaced, node2=[entry(FIRST)], node3=[entry(FIRST), entry(SECOND, "armed")]).choose(FIRST)
    assert commands(error) == [(SECOND, "node3"), (FIRST, "node2")]


def test_a_later_edit_of_the_same_module_must_be_undone_first():
    with pytest.raises(SelectionError, match=f"On node1, run {SECOND} .* has edited the same modules") as error:
        fleet(node1=[entry(FIRST, later_edit=SECOND), entry(SECOND)]).choose(FIRST)
    assert commands(error) == [(SECOND,)]
    assert undone(fleet(node1=[entry(FIRST), entry(SECOND, edited=["calico_masq"])]), FIRST) == {"node1": FIRST}


def test_the_undo_of_an_edit_leaves_the_nodes_that_have_only_followed_the_cluster():
    followed = [entry(FIRST, has_snapshot=False, edited=[]), entry(SECOND, edited=[])]
    runs = fleet(node1=[entry(FIRST), entry(SECOND, edited=[])], node2=followed, node3=[entry(FIRST, edited=[])])
    assert undone(runs, FIRST) == {"node1": FIRST}
    assert undone(runs, SECOND) == {"node1": SECOND, "node2": SECOND}


def test_the_last_change_of_each_node_is_undone_only_once():
    assert undone(fleet(node1=[entry(FIRST), entry(SECOND, "rolled_back")]), LAST_PER_NODE) == {}


def test_a_run_with_left_rules_can_be_undone_again_also_after_a_later_run():
    runs = fleet(node1=[entry(FIRST, "rules_left")], node2=[entry(FIRST, "rules_left"), entry(SECOND)])
    assert undone(runs, FIRST) == {"node1": FIRST, "node2": FIRST}


@pytest.mark.parametrize(("runs", "arguments", "message", "advice"), [
    ([entry(FIRST)], {"unread": ["node1"]}, "node1 could not be read", FIRST),
    ([entry("")], {}, "do not know the name", LAST_PER_NODE),
    ([], {}, "no previous state", "")])
def test_an_unknown_newest_run_is_not_guessed(runs, arguments, message, advice):
    with pytest.raises(SelectionError, match=message) as error:
        fleet(node2=runs).newest(**arguments)
    assert commands(error) == ([(advice,)] if advice else [])


@pytest.mark.parametrize(("selected", "advice"), [
    (SECOND, [(SECOND,)]), (LAST_PER_NODE, [(SECOND, "node1,node2"), (FIRST, "node3"), (LAST_PER_NODE, "node4")])])
def test_a_later_change_on_one_node_stops_all(selected, advice):
    runs = FleetRuns({"node1": gathered([entry(SECOND)], floating_ip=True, calico_masq=False),
                      "node2": gathered([entry(SECOND)]), "node3": gathered([entry(FIRST)]),
                      "node4": gathered([entry("")])})
    with pytest.raises(SelectionError) as error:
        runs.check_later_changes(selected)
    assert commands(error) == advice
    assert error.value.lines[2:4] == ["  floating_ip on node1, last at 1970-01-01 00:01:00 UTC", "To undo them all:"]
    assert runs.choose(selected)["node1"].details.endswith(
        "UTC, and the later changes of floating_ip, but not the later changes of calico_masq")


@pytest.mark.parametrize("node1", [
    gathered([entry(SECOND)], floating_ip=False), gathered([entry(FIRST)], floating_ip=True),
    gathered([entry(FIRST), entry(SECOND, "armed")], floating_ip=True),
    gathered([entry(SECOND, "rolled_back")], floating_ip=True)],
    ids=["other module", "other run", "before the guard", "already undone"])
def test_a_change_that_the_rollback_keeps_does_not_stop_it(node1):
    runs = FleetRuns({"node1": node1, "node2": gathered([entry(SECOND)])})
    runs.check_later_changes(SECOND)
    assert len(runs.error("", SECOND).lines) == 3
