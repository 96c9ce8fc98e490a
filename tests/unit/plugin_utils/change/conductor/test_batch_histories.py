# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All histories of up to three hosts: what the journal allows, and what its result says at each moment.

The model has the true state of each node. Unlike Ansible, it never gives up: each host asks for each step that it has
not failed before, also in later batches and plays. Only the journal can stop it.
"""

from __future__ import annotations

from dataclasses import dataclass

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import records
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import (
    OF_BATCH,
    OF_STOPS,
    JournalEntry,
    JournalStep,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.permission import (
    JournalBatch,
    is_rescued,
    why_not,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import is_milestone, result_of

PREPARE, WRITE, CHECK, CONFIRM = "prepare", JournalStep.WRITE, "check", JournalStep.CONFIRM
#: The host is lost before the node has taken the step, or before its answer has arrived.
SUCCEEDS, FAILS, IS_LOST, LOSES_ANSWER = "succeeds", "fails", "is lost", "loses its answer"
DEADLINE = "2027-01-01 00:02:00 UTC"


@dataclass
class TrueNode:
    #: The run whose rules it has, and the one that it has once its guard has ended.
    rules: str = ""
    kept: str = ""
    earlier: str = ""
    is_lost: bool = False

    @property
    def is_armed(self):
        return self.rules != self.kept


class History:
    """One command. ``choices``: what happens at its first steps. All later ones succeed."""

    def __init__(self, plays, partners, choices, checked):
        self.plays, self.partners, self.checked = plays, partners, checked
        self.choices, self.alternatives, self.position = list(choices), [], 0
        self.nodes = {host: TrueNode() for play in plays for batch in play for host in batch}
        self.entries, self.current, self.saved = [], [], None
        self.must_stop = self.was_refused = False
        self.failed = []

    def choose(self, *options):
        if self.position == len(self.choices):
            self.alternatives += [(*self.choices, option) for option in options[1:]]
            self.choices.append(options[0])
        self.position += 1
        return self.choices[self.position - 1]

    def enter(self, record, host=""):
        entry = JournalEntry(record, host)
        self.entries.append(entry)
        if isinstance(record, records.BatchBegun):
            self.current = [kept for kept in self.current if isinstance(kept.record, OF_STOPS)]
        if isinstance(record, (*OF_BATCH, *OF_STOPS)):
            self.current.append(entry)
        may_save = isinstance(record, (records.BatchBegun, records.Prepared, records.WriteEnded, records.CheckPassed,
                                       records.Confirmed))
        if isinstance(record, records.CommandBegun) or (may_save and is_milestone(self.current, record)):
            self.saved = list(self.entries)
        self.check_moment()

    def may(self, host, step):
        reason = why_not(self.current, host, step)
        assert reason == why_not(self.entries, host, step)
        return not reason

    def run(self):
        for number, play in enumerate(self.plays):
            self.enter(records.CommandBegun("role", list(self.nodes)))
            hosts = [host for batch in play for host in batch if not self.nodes[host].is_lost]
            for host in hosts:
                if is_rescued(self.current, host, self.failed):
                    self.enter(records.Resumed([host]))
                if self.may(host, JournalStep.LOOK):
                    self.enter(records.Looked(["kube_nat_chains"]), host)
            is_refused = not self.must_stop and self.choose(SUCCEEDS, FAILS) == FAILS
            if is_refused:
                self.refuse(hosts)
            for batch in play:
                assert self.may(batch[0], JournalStep.BATCH) != (self.must_stop or is_refused)
                if not (self.must_stop or is_refused):
                    self.run_batch(batch, f"run{number}")
        has_stopped = self.must_stop or self.was_refused
        assert self.may("another host", JournalStep.UNGUARDED) != has_stopped
        result = self.ended(has_succeeded=not self.must_stop)
        assert result.is_complete != has_stopped
        assert all(outcome.details for outcome in result.outcomes.values())

    def refuse(self, hosts):
        self.was_refused = True
        self.enter(records.Refused("losses are refused", hosts=hosts))
        for host in hosts:
            self.enter(records.Told(), host)
        # Unless the play rescues the failure, its hosts leave the run.
        if self.choose(SUCCEEDS, FAILS) == FAILS:
            self.must_stop = True
            self.failed += hosts

    def run_batch(self, hosts, run):
        partners = {host: self.partners for host in self.partners if {*self.partners} <= {*hosts}}
        self.enter(records.BatchBegun(hosts, run, partners))
        active = list(hosts)
        for step in (PREPARE, WRITE, CHECK, CONFIRM):
            has_all_passed = active == hosts
            for host in list(active):
                if step in (PREPARE, CHECK) or self.may(host, step):
                    assert has_all_passed or step in (PREPARE, CHECK), "a step has begun without all hosts"
                    has_passed = self.take(host, step, run)
                else:
                    assert not has_all_passed or active != hosts, "a step is refused without a reason"
                    has_passed = False
                if not has_passed:
                    active.remove(host)
        for host in hosts:
            if host not in active:
                self.undo(host, run)
        for host in hosts:
            if JournalBatch(self.current).stranded_partners(host):
                self.take_back(host, run)
        self.must_stop = active != hosts
        if self.must_stop:
            # The play may rescue this failure, too.
            self.enter(records.Stopped(why_not(self.current, hosts[0], JournalStep.BATCH)))
            self.enter(records.Told(), hosts[0])
        if partners and not any(self.nodes[host].is_lost for host in partners):
            assert len({self.nodes[host].kept == run for host in partners}) == 1, "the floating IP is on no node"

    def take(self, host, step, run):
        node, changes_node = self.nodes[host], step in (WRITE, CONFIRM)
        if step == WRITE:
            self.enter(records.WriteSent(), host)
            self.enter(records.GuardArmed(run), host)
        elif step == CONFIRM:
            self.enter(records.ConfirmSent(), host)
        event = self.choose(SUCCEEDS, FAILS, IS_LOST, *([LOSES_ANSWER] if changes_node else []))
        node.is_lost = event in (IS_LOST, LOSES_ANSWER)
        if step == WRITE and event != IS_LOST:
            node.rules = run
        elif step == CONFIRM and event in (SUCCEEDS, LOSES_ANSWER):
            node.earlier, node.kept = node.kept, run
        self.check_moment(event)
        self.answer(host, step, run, event)
        return event == SUCCEEDS

    def answer(self, host, step, run, event):
        if step == WRITE:
            if event in (SUCCEEDS, FAILS):
                self.enter(records.GuardArmed(run, DEADLINE), host)
            self.enter(records.WriteEnded(event != SUCCEEDS, may_be_armed=True, changes=["kube_nat_chains"]), host)
        elif step == CONFIRM and event == SUCCEEDS:
            self.enter(records.GuardEnded(run), host)
            self.enter(records.Confirmed(["rules"]), host)
        elif step == CONFIRM:
            self.enter(records.ConfirmFailed(is_answer_lost=event != FAILS), host)
        elif event == SUCCEEDS:
            self.enter(records.Prepared(has_probes=True) if step == PREPARE else records.CheckPassed("probe"), host)

    def undo(self, host, run):
        node, rollback = self.nodes[host], records.UndoEnded()
        may_be_armed = JournalBatch(self.current).members[host].may_be_armed
        assert may_be_armed or not node.is_armed
        self.enter(records.UndoSent("it has failed", "unreachable" if node.is_lost else "failed"), host)
        if may_be_armed:
            # A lost host can come back.
            node.is_lost = self.choose(SUCCEEDS, IS_LOST) == IS_LOST
            if node.is_lost:
                rollback = records.UndoEnded("no route")
            elif node.kept == run:
                rollback = records.UndoEnded("it is confirmed", is_confirmed=True)
            else:
                node.rules = node.kept
                self.enter(records.GuardEnded(run), host)
        self.enter(rollback, host)

    def take_back(self, host, run):
        node = self.nodes[host]
        self.enter(records.UndoSent("its partner is not confirmed", records.UndoCause.PARTNER), host)
        node.is_lost = self.choose(SUCCEEDS, IS_LOST) == IS_LOST
        if not node.is_lost:
            node.rules = node.kept = node.earlier
        self.enter(records.UndoEnded("no route" if node.is_lost else ""), host)

    def ended(self, has_succeeded=False):
        return result_of([*self.entries, JournalEntry(records.CommandEnded(has_succeeded))])

    def check_moment(self, event=""):
        """Check what a controller leaves that is killed now, and what one prints that is interrupted."""
        moment = (*self.choices[:self.position], len(self.entries), event)
        if moment not in self.checked:
            self.checked.add(moment)
            saved = result_of(self.saved)
            assert not saved.is_complete
            for result in (saved, self.ended()):
                for host, node in self.nodes.items():
                    check_outcome(result, host, node)


def check_outcome(result, host, node):
    outcome, details = result.outcomes[host]
    context = host, node, outcome, details
    if outcome in ("not reached", "refused", "unchanged"):
        assert not node.rules, context
    elif outcome == "changed":
        assert node.rules and not node.is_armed, context
    elif outcome == "rolled back":
        assert not node.is_armed and node.rules != result.hosts[host].turns[-1].run_id, context
    elif outcome == "unconfirmed" and "Unless" not in details:
        assert node.kept != result.hosts[host].turns[-1].run_id, context
    if node.is_armed:
        assert outcome in ("interrupted", "unconfirmed") and "guard" in details, context
        assert node.rules in result.hosts[host].guards or not result.is_ended, context
    assert not node.rules or node.rules in result.run_ids(), context
    for run, hosts in result.undoable().items() if result.is_ended else ():
        assert host not in hosts or node.kept == run or outcome != "changed", context
    if outcome == "changed" and result.is_ended:
        assert host in result.undoable()[node.kept], context


@pytest.mark.parametrize(("plays", "partners"), [
    ([[["a"]]], []), ([[["a"], ["b"], ["c"]]], []), ([[["a"], ["b", "c"]]], ["b", "c"]),
    ([[["a", "b", "c"]]], ["a", "c"]),
    ([[["a"], ["b"]], [["c"]]], []), ([[["a"]], [["b", "c"]]], []), ([[["a", "b"]], [["b"], ["c"]]], ["a", "b"]),
    ([[["a"], ["b"]], [["a", "b"]]], ["a", "b"])], ids=str)
def test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment(plays, partners):
    waiting, checked, count = [()], set(), 0
    while waiting:
        history = History(plays, partners, waiting.pop(), checked)
        history.run()
        waiting += history.alternatives
        count += 1
    assert count > 10 * len(history.nodes)


def test_the_saved_result_has_the_time_at_which_a_guard_expires():
    history = History([[["a"]]], [], [SUCCEEDS, SUCCEEDS, SUCCEEDS, FAILS], set())
    history.run()
    assert DEADLINE in result_of(history.saved).outcomes["a"].details


def test_the_entries_that_decide_do_not_grow_with_the_fleet():
    histories = [History([[[f"node{number}"] for number in range(size)]], [], [], set()) for size in (2, 20)]
    for history in histories:
        history.run()
    assert len({len(history.current) for history in histories}) == 1
