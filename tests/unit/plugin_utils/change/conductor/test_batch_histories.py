# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All histories of up to three hosts with up to two faults: what the conductor does, and what the result says.

The nodes are fakes, and the model has the true state of each. It runs the tasks of the role in their order, but unlike
Ansible it never gives up: each host runs each task, also in later batches and plays. Only the journal can stop it.
"""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.conductor import rounds
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.conductor.transaction import next_round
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
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.records import BatchStep
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import is_milestone, result_of

#: The host is lost before the node has taken the step, or before its answer has arrived. One that leaves the play runs
#: no further task, and enters nothing.
SUCCEEDS, FAILS, IS_LOST, LOSES_ANSWER, LEAVES = "succeeds", "fails", "is lost", "loses its answer", "leaves"
MOST_FAULTS = 2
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

    def __init__(self, plays, move, choices, checked):
        """``move``: the old and the new host of a floating IP."""
        self.plays, self.move, self.checked = plays, move, checked
        self.choices, self.alternatives, self.position = list(choices), [], 0
        self.nodes = {host: TrueNode() for play in plays for batch in play for host in batch}
        self.entries, self.current, self.saved = [], [], None
        self.must_stop = self.was_refused = False
        self.failed = []

    def choose(self, *options):
        if self.position == len(self.choices):
            if sum(choice != SUCCEEDS for choice in self.choices) < MOST_FAULTS:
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

    def run(self, monkeypatch):
        monkeypatch.setattr(rounds, "enter", self.enter)
        monkeypatch.setattr(rounds, "current_entries", lambda: self.current)
        monkeypatch.setattr(rounds, "round_lock", nullcontext)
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
                    self.must_stop = not FakeBatch(self, batch, f"run{number}").run()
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


class FakeBatch:
    """The tasks of batch.yml and finish.yml, on nodes that check each request against what has really happened."""

    def __init__(self, history, hosts, run):
        self.history, self.hosts, self.run_id, self.enter = history, hosts, run, history.enter
        self.move = history.move if {*history.move} <= {*hosts} else []
        self.present, self.asked, self.passed, self.has_fault = list(hosts), [], set(), False

    def run(self):
        """Return whether the batch has succeeded."""
        order = [[host for host in self.hosts if host != self.move[0]], self.move[:1]] if self.move else []
        self.enter(records.BatchBegun(self.hosts, self.run_id, dict.fromkeys(self.move, self.move),
                                      confirmations=order))
        self.enter(records.RoundBegun(BatchStep.PREPARE, self.hosts))
        for host in self.hosts:
            self.check(host, BatchStep.PREPARE)
        self.loop_task(BatchStep.TRY_BEFORE, BatchStep.CHOOSE_SENDERS)
        self.task("write", BatchStep.ALLOW_WRITE, BatchStep.WRITE)
        self.loop_task(BatchStep.PROBE)
        self.loop_task(BatchStep.TRY_AFTER)
        self.task("confirm", BatchStep.ALLOW_CONFIRM, BatchStep.CONFIRM)
        finishing = [host for host in self.present if self.move or rounds.why_held_back(host)
                     or JournalBatch(self.history.current).members[host].failure]
        assert finishing or not self.has_fault or not any(map(self.is_open, self.present))
        for number in range(4):
            if finishing and next_round(self.history.current):
                self.task(f"finish {number}", *set(BatchStep) - {BatchStep.TRY_AGAIN}, hosts=finishing)
                self.loop_task(BatchStep.TRY_AGAIN)
        self.check_end()
        return not self.has_fault

    def task(self, name, *steps, hosts=None):
        for host in hosts or list(self.present):
            node = SimpleNamespace(host=host, decide=self.decide, **{
                step: partial(getattr(self, step), host) for step in ("write", "confirm", "undo", "take_back")})
            if host in self.present:
                rounds.take_step(node, name, steps)

    def loop_task(self, step, *decisions):
        for host in list(self.present):
            begun = rounds.begin_round(step, [*decisions, step], self.decide)
            for sender in rounds.share_senders(begun.hosts, self.hosts, self.present).get(host, ()) if begun else ():
                if sender in self.hosts and step != BatchStep.TRY_AGAIN:
                    self.check(sender, step)
                else:
                    self.passed.add((sender, step))

    def ask(self, host, step, *after, faults=(FAILS, LEAVES)):
        """Return what happens at a step, which all hosts may only take ``after`` some others."""
        assert (host, step) not in self.asked, "a step is repeated"
        assert self.passed >= {(other, earlier) for other in self.hosts for earlier in after}, f"{step} is too early"
        self.asked.append((host, step))
        event = self.history.choose(SUCCEEDS, *faults)
        if event == SUCCEEDS:
            self.passed.add((host, step))
        elif event == LEAVES:
            self.present.remove(host)
        self.history.nodes[host].is_lost = event not in (SUCCEEDS, FAILS)
        self.has_fault |= event != SUCCEEDS
        return event

    def check(self, host, step):
        after = {BatchStep.PREPARE: (), BatchStep.TRY_BEFORE: [BatchStep.PREPARE], BatchStep.PROBE: [BatchStep.WRITE],
                 BatchStep.TRY_AFTER: [BatchStep.WRITE, BatchStep.PROBE]}[step]
        event = self.ask(host, step, *after)
        if event == SUCCEEDS:
            self.enter(records.Prepared(has_trials=True, has_probes=True) if step == BatchStep.PREPARE
                       else records.CheckPassed(step), host)
        elif event == FAILS:
            self.enter(records.StepFailed("it has failed"), host)

    def decide(self, step):
        if step == BatchStep.CHOOSE_SENDERS:
            self.enter(records.SendersChosen(["witness"]))
            return
        trials = BatchStep.TRY_BEFORE if step == BatchStep.ALLOW_WRITE else BatchStep.TRY_AFTER
        assert self.passed >= {(sender, trials) for sender in (*self.hosts, "witness")}, "a sender has not tried"
        if self.history.choose(SUCCEEDS, FAILS) == SUCCEEDS:
            self.passed |= {(host, step) for host in self.hosts}
            return
        self.has_fault = True
        for host in self.hosts:
            self.enter(records.StepFailed("a connection is broken"), host)

    def write(self, host):
        assert self.has_fault or self.history.may(host, JournalStep.WRITE)
        self.enter(records.WriteSent(), host)
        self.enter(records.GuardArmed(self.run_id), host)
        event = self.ask(host, BatchStep.WRITE, BatchStep.ALLOW_WRITE, faults=(FAILS, IS_LOST, LOSES_ANSWER))
        if event != IS_LOST:
            self.history.nodes[host].rules = self.run_id
        self.history.check_moment(event)
        if event in (SUCCEEDS, FAILS):
            self.enter(records.GuardArmed(self.run_id, DEADLINE), host)
        self.enter(records.WriteEnded(event != SUCCEEDS, may_be_armed=True, changes=["kube_nat_chains"]), host)
        if event != SUCCEEDS:
            self.enter(records.StepFailed("it has failed"), host)
            assert not any(self.history.may(other, JournalStep.WRITE) for other in self.hosts)

    def confirm(self, host):
        node = self.history.nodes[host]
        assert self.has_fault or self.history.may(host, JournalStep.CONFIRM)
        assert [host] != self.move[:1] or (self.move[1], BatchStep.CONFIRM) in self.passed, "the old node is first"
        self.enter(records.ConfirmSent(), host)
        event = self.ask(host, BatchStep.CONFIRM, BatchStep.PROBE, BatchStep.ALLOW_CONFIRM,
                         faults=(FAILS, IS_LOST, LOSES_ANSWER))
        if event in (SUCCEEDS, LOSES_ANSWER):
            node.earlier, node.kept = node.kept, self.run_id
        self.history.check_moment(event)
        if event == SUCCEEDS:
            self.enter(records.GuardEnded(self.run_id), host)
            self.enter(records.Confirmed(["rules"]), host)
        else:
            self.enter(records.ConfirmFailed(is_answer_lost=event != FAILS), host)
            assert not any(self.history.may(other, JournalStep.CONFIRM) for other in self.hosts)
            self.enter(records.StepFailed("it has failed"), host)

    def undo(self, host, failure):
        node, rollback = self.history.nodes[host], records.UndoEnded()
        may_be_armed = JournalBatch(self.history.current).members[host].may_be_armed
        assert self.has_fault and self.is_open(host) and (may_be_armed or not node.is_armed)
        self.asked.append((host, BatchStep.UNDO))
        self.enter(records.UndoSent(failure.error, failure.cause), host)
        if may_be_armed:
            # A lost host can come back.
            node.is_lost = self.history.choose(SUCCEEDS, IS_LOST) == IS_LOST
            if node.is_lost:
                rollback = records.UndoEnded("no route")
            elif node.kept == self.run_id:
                rollback = records.UndoEnded("it is confirmed", is_confirmed=True)
            else:
                node.rules = node.kept
                self.enter(records.GuardEnded(self.run_id), host)
        self.enter(rollback, host)

    def take_back(self, host):
        node = self.history.nodes[host]
        assert host in self.move and node.kept == self.run_id
        self.enter(records.UndoSent("its partner is not confirmed", records.UndoCause.PARTNER), host)
        node.is_lost = self.history.choose(SUCCEEDS, IS_LOST) == IS_LOST
        if not node.is_lost:
            node.rules = node.kept = node.earlier
        self.enter(records.UndoEnded("no route" if node.is_lost else ""), host)

    def is_open(self, host):
        return (host, BatchStep.CONFIRM) not in self.passed and (host, BatchStep.UNDO) not in self.asked

    def check_end(self):
        nodes = self.history.nodes
        assert not any(map(self.is_open, self.present)), "a host is neither confirmed nor rolled back"
        if self.move and not any(nodes[host].is_lost for host in self.move):
            assert len({nodes[host].kept == self.run_id for host in self.move}) == 1, "the floating IP is on no node"
        if any({(host, BatchStep.WRITE), (host, BatchStep.UNDO)} <= {*self.asked} for host in self.hosts):
            assert ("witness", BatchStep.TRY_AGAIN) in self.passed, "the effect of the rollback is unknown"
        if self.has_fault:
            # The play may rescue this failure, too.
            self.enter(records.Stopped(why_not(self.history.current, self.hosts[0], JournalStep.BATCH)))
            self.enter(records.Told(), self.hosts[0])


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


@pytest.mark.parametrize(("plays", "move"), [
    pytest.param([[["a"]]], [], id="one node"),
    pytest.param([[["a"], ["b", "c"]]], [], id="canary and batch"),
    pytest.param([[["a", "b", "c"]]], ["a", "c"], id="move"),
    pytest.param([[["a"], ["b"]], [["c"]]], [], id="serial"),
    pytest.param([[["a"]], [["b", "a"]]], ["a", "b"], id="move in a later play")])
def test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment(plays, move, monkeypatch):
    waiting, checked, count = [()], set(), 0
    while waiting:
        history = History(plays, move, waiting.pop(), checked)
        history.run(monkeypatch)
        waiting += history.alternatives
        count += 1
    assert count > 10 * len(history.nodes)


def test_the_saved_result_has_the_time_at_which_a_guard_expires(monkeypatch):
    history = History([[["a"]]], [], [*[SUCCEEDS] * 5, FAILS], set())
    history.run(monkeypatch)
    assert DEADLINE in result_of(history.saved).outcomes["a"].details


def test_the_entries_that_decide_do_not_grow_with_the_fleet(monkeypatch):
    histories = [History([[[f"node{number}"] for number in range(size)]], [], [], set()) for size in (2, 10)]
    for history in histories:
        history.run(monkeypatch)
    assert len({len(history.current) for history in histories}) == 1


def test_a_stop_of_the_command_takes_a_written_batch_back():
    entries = [JournalEntry(records.BatchBegun(["a"])), JournalEntry(records.RoundBegun(BatchStep.PREPARE, ["a"])),
               JournalEntry(records.Prepared(), "a"), JournalEntry(records.RoundBegun(BatchStep.WRITE, ["a"])),
               JournalEntry(records.WriteEnded(has_failed=False, may_be_armed=True), "a")]
    assert next_round(entries) == (BatchStep.CONFIRM, ["a"])
    assert next_round([*entries, JournalEntry(records.Stopped("a helper has failed"))]) == (BatchStep.UNDO, ["a"])


def test_a_host_takes_only_the_steps_that_it_needs():
    turns = {"a": records.Prepared(), "unguarded": records.Prepared(is_guarded=False),
             "idle": records.Prepared(writes=False, is_guarded=False)}
    entries = [JournalEntry(records.BatchBegun(list(turns))),
               JournalEntry(records.RoundBegun(BatchStep.PREPARE, list(turns))),
               *(JournalEntry(turn, host) for host, turn in turns.items())]
    assert next_round(entries) == (BatchStep.WRITE, ["a", "unguarded"])
    entries += [JournalEntry(records.RoundBegun(*next_round(entries))),
                *(JournalEntry(records.WriteEnded(False, host == "a"), host) for host in ("a", "unguarded"))]
    assert next_round(entries) == (BatchStep.CONFIRM, ["a"])


def test_senders_get_processes_of_their_own_as_far_as_there_are_any():
    assert rounds.share_senders(["a", "lost", "b", "far", ""], ["a", "lost"], ["a", "b", "c"]) == {
        "a": ["a", ""], "b": ["b"], "c": ["far"]}
