# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A result is short, and says only what the nodes know about an undo and about earlier rollbacks."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import records
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import JournalEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import result_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.brief_end import brief_end, fitted
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.earlier_runs import (
    changes_of_node,
    rollback_warnings,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved.content import SavedResult
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved.markdown import result_markdown


@pytest.mark.parametrize(("topics", "lines"), [
    ([["a", "  b"], []], ["a", "  b"]), ([["a", "  b"], ["c.", "d."]], ["a. b", "c. d."]),
    ([[], ["a"], ["b"], ["c"]], ["a", "b"])])
def test_the_first_topics_fit_the_room(topics, lines):
    assert fitted(topics, 2) == lines


@pytest.mark.parametrize("has_new_rules", [False, True])
def test_only_a_module_with_its_first_rules_loses_them(has_new_rules):
    write = records.WriteEnded(False, True, ["calico_masq"], no_new_rules=[] if has_new_rules else ["calico_masq"])
    steps = [records.Prepared(), records.WriteSent(), write, records.ConfirmSent(),
             records.Confirmed(["rules"], ["kube_nat_chains"])]
    result = result_of([JournalEntry(records.CommandBegun("role", ["a"])), JournalEntry(records.BatchBegun(["a"], "r")),
                        *(JournalEntry(step, "a") for step in steps), JournalEntry(records.CommandEnded(True))])
    *others, undo = brief_end(result, [], [], 2)
    assert undo.startswith("To undo this run: ")
    assert others == ["Before this run, a had no rules of calico_masq. So none remain after the undo."] * has_new_rules


def test_the_node_remembers_a_change_until_it_is_confirmed():
    failed = {"run_id": "r", "since": 1, "time": 2, "reason": "it broke", "marks": ["edit"], "is_confirmed": False,
              "is_requested": False}

    def warnings(*runs):
        return rollback_warnings("", ["edit"], changes_of_node("a", runs))

    assert warnings(failed, {"is_confirmed": True, "marks": ["other"]}) == [
        "this change was rolled back at 1970-01-01 00:00:02 UTC, in run r. a: it broke"]
    assert not warnings(failed, {"is_confirmed": True, "marks": ["edit"]})
    assert not warnings({**failed, "is_requested": True})


def test_a_rollback_names_only_the_runs_that_it_has_undone():
    failed, write = SavedResult("2", "role", run_ids=["third"]), SavedResult("1", "role", run_ids=["first", "second"])
    rollback = SavedResult("3", "rollback", ended="now", run_ids=["third"], undone=["second"], earlier=[failed, write])
    text = result_markdown(rollback, [])
    assert "Run second." in text.splitlines()[2] and "third" not in text.splitlines()[2]
    assert "## Undone: run second\n" in text


@pytest.mark.parametrize(("steps", "is_named"), [
    ([], True), ([records.ConfirmSent(), records.CommandEnded(False)], True),
    ([records.CommandEnded(False)], False), ([records.ConfirmSent(), records.Confirmed(["rules"], None)], False)])
def test_swapped_addresses_are_named_while_a_confirmation_is_in_doubt(steps, is_named):
    written = [records.Prepared(), records.WriteSent(), records.WriteEnded(False, True)]
    result = result_of([JournalEntry(records.CommandBegun("role", ["a", "b"])),
                        JournalEntry(records.BatchBegun(["a", "b"], "r", swapped=["192.0.2.25"])),
                        *(JournalEntry(step, host) for step in (*written, *steps) for host in "ab")])
    assert list(result.swapped) == (["192.0.2.25"] if is_named else [])
