# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""All histories of two commands in one directory, and a sample of three: what its files say after each command.

Commands are also cancelled at each step, the disk fills up at each step, and the clock goes back. The model has the
true state of two nodes. ``test_batch_histories.py`` has all histories within one command.
"""

from __future__ import annotations

import errno
import json
import random
import re
import shlex
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count
from math import prod
from pathlib import Path
from types import SimpleNamespace

import ansible.constants as C
import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import records
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import JournalEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import is_milestone, result_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import result as results
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import runs as logged
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.last_command import (
    NothingWrittenError,
    RollbackHosts,
    run_to_undo,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import FleetRuns, SelectionError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved import files, log
from fuzz.budget import sample_size

HOSTS, DEADLINE = ["a", "b"], "2999-01-01 00:00:00 UTC"
#: The controller is killed after the node has armed its guard, after it has answered, or after it has confirmed.
KILLS = ARMED, WRITTEN, CONFIRMED = "killed while armed", "killed when written", "killed when confirmed"
BROKEN, LOST, UNANSWERED = "breaks a connection", "is lost", "loses the answer to its confirmation"


class KilledError(Exception):
    pass


@dataclass
class TrueNode:
    """Like a real node whose runs have no edits, it keeps only the state before the last confirmed one."""

    outcomes: dict = field(default_factory=dict)
    armed: str = ""
    last_change: str = ""

    def arm(self, run):
        self.armed, self.outcomes[run] = run, "armed"

    def confirm(self):
        self.last_change, self.outcomes[self.armed], self.armed = self.armed, "confirmed", ""

    def roll_back(self, run):
        assert run == self.armed or (run == self.last_change and not self.armed)
        self.armed, self.outcomes[run] = "", "rolled_back"

    def undoable(self):
        return [run for run in (self.armed, self.last_change) if run and self.outcomes[run] != "rolled_back"]

    def gathered(self):
        runs = [{"run_id": run, "outcome": outcome, "since": 0, "has_snapshot": run in self.undoable(),
                 "was_confirmed": run == self.last_change, "edited": [], "later_edit": None, "later_changes": []}
                for run, outcome in self.outcomes.items()]
        return {"runs": runs, "clock": 0, "undoable": self.undoable()}


def fleet_of(nodes):
    return FleetRuns({host: node.gathered() for host, node in nodes.items()})


#: The directory whose command is running.
RUNNING = SimpleNamespace(directory=None)


class Directory:
    """The nodes, and the commands that have run so far."""

    def __init__(self, folder):
        self.folder, self.nodes, self.names, self.entries = folder, {host: TrueNode() for host in HOSTS}, [], []
        #: The cause for which the last write has failed, if it has.
        self.failure = ""
        #: The run that the last write has named, or would have.
        self.last_run = ""
        #: The days that pass between two commands.
        self.clock_step = 1
        #: The steps of the running command so far, the one before which it is cancelled, and the first without space.
        self.steps, self.cancelled_at, self.full_at = 0, None, None

    def day(self):
        return 50 + self.clock_step * len(self.names)

    def id_of(self, kind):
        return f"20{self.day()}0101T000000Z-{kind}"

    def step(self):
        self.steps += 1
        if self.steps == self.cancelled_at:
            raise KilledError

    @property
    def is_full(self):
        return self.full_at is not None and self.steps >= self.full_at

    def enter(self, record, host=""):
        self.step()
        self.entries.append(JournalEntry(record, host))
        may_save = isinstance(record, (records.BatchBegun, records.WriteEnded, records.Confirmed))
        if isinstance(record, (records.CommandBegun, records.CommandEnded)) or (
                may_save and is_milestone(self.entries, record)):
            self.save()

    def save(self):
        result = result_of(self.entries)
        with suppress(OSError):
            results.save(result, results.own_result(result))

    def begin(self, command, hosts=tuple(HOSTS)):
        RUNNING.directory, self.entries, self.steps = self, [], 0
        if command != "rollback":
            self.last_run = self.id_of("1")
        logged.enter_command(str(self.folder), command)
        self.enter(replace(results.command_begun(command, list(hosts), str(self.folder), HOSTS), is_wanted=True,
                           result_id=self.id_of("0"), inventory=()))

    def end(self, failure=""):
        self.failure = failure
        if failure:
            logged.enter_failure(str(self.folder), "role")
        self.enter(records.CommandEnded(has_succeeded=not failure))

    def look(self, hosts, work=("kube_nat_chains",)):
        """Return whether no node has a guard. Otherwise the write is refused."""
        for host in hosts:
            if run := self.nodes[host].armed:
                self.enter(records.GuardArmed(run, DEADLINE), host)
            self.enter(records.Looked(work, "it has a guard" if run else "", has_other_guard=bool(run)), host)
        if any(self.nodes[host].armed for host in hosts):
            self.enter(records.Refused("another run has a guard", hosts=hosts))
            self.end("it has a guard")
            return False
        return True

    def write(self, hosts, victim="", fault=""):
        self.begin("role", hosts)
        if not self.look(hosts):
            return
        try:
            self.step()
            logged.enter_run(str(self.folder), self.id_of("1"), hosts)
            for host in hosts:
                if not self.write_host(host, fault if host == victim else ""):
                    return self.end(fault)
            self.end()
        except KilledError:
            self.failure = "Incomplete"

    def write_host(self, host, fault):
        node, run = self.nodes[host], self.id_of("1")

        def may_kill(moment):
            if fault == moment:
                raise KilledError

        self.enter(records.BatchBegun([host], run))
        for record in (records.Prepared(), records.WriteSent(), records.GuardArmed(run)):
            self.enter(record, host)
        node.arm(run)
        may_kill(ARMED)
        self.enter(records.GuardArmed(run, DEADLINE), host)
        self.enter(records.WriteEnded(False, True, ["kube_nat_chains"]), host)
        may_kill(WRITTEN)
        if fault not in (BROKEN, LOST):
            self.enter(records.ConfirmSent(), host)
            node.confirm()
            may_kill(CONFIRMED)
            if not fault:
                self.enter(records.GuardEnded(run), host)
                self.enter(records.RunsRead(node.undoable()), host)
                self.enter(records.Confirmed(["rules"]), host)
                return True
            self.enter(records.ConfirmFailed(is_answer_lost=True), host)
        self.enter(records.UndoSent(fault), host)
        if fault == BROKEN:
            node.roll_back(run)
            self.enter(records.GuardEnded(run), host)
        self.enter(records.UndoEnded("" if fault == BROKEN else "no route"), host)
        return False

    def unchanged_write(self, hosts):
        self.begin("role", hosts)
        if self.look(hosts, work=()):
            self.end()

    def refused_write(self):
        self.begin("apply")
        for host in HOSTS:
            self.enter(records.Looked([], "the input has changed", is_refused=True), host)
        self.enter(records.Refused("the input has changed", hosts=HOSTS))
        self.end("the input has changed")

    def mistyped_write(self):
        self.begin("role")
        for host in HOSTS:
            self.enter(records.Looked([], "a variable is mistyped"), host)
        self.end("a variable is mistyped")

    def rollback(self):
        self.begin("rollback")
        for host, node in self.nodes.items():
            self.enter(records.GuardArmed(node.armed, DEADLINE) if node.armed else records.GuardEnded(), host)
            self.enter(records.RunsRead(node.undoable()), host)
        try:
            fleet = fleet_of(self.nodes)
            choices = fleet.choose(run_to_undo(fleet, str(self.folder), RollbackHosts()))
        except NothingWrittenError:
            choices = fleet.keep_all()
        except SelectionError as error:
            self.enter(records.Stopped(str(error)))
            choices = {}
        for host, choice in choices.items():
            if choice.undo:
                assert choice.run_id == self.last_run, self.names
                self.nodes[host].roll_back(choice.run_id)
                self.enter(records.GuardEnded(choice.run_id), host)
                self.enter(records.RunUndone(choice.run_id), host)
            self.enter(records.Done(("rolled back" if choice.undo else "unchanged", choice.details)), host)
        self.enter(records.CommandEnded(has_succeeded=bool(choices)))
        if self.full_at is None:
            assert not any(self.last_run in node.undoable() for node in self.nodes.values()), self.names
            text = (self.folder / "result.md").read_text()
            for choice in choices.values():
                assert not choice.undo or f"## Undone: run {choice.run_id}" in text, self.names

    def expire_guards(self):
        for node in self.nodes.values():
            if node.armed:
                node.roll_back(node.armed)

    def check(self):
        saved, text = json.loads((self.folder / "result.json").read_text()), (self.folder / "result.md").read_text()
        context = self.names, text
        assert not (self.failure and saved["complete"]) and self.failure in text, context
        assert saved["complete"] or self.failure or saved["command"] == "rollback", context
        listed = {(undo["run_id"], host) for result in (saved, *saved["earlier"]) for undo in result["undo"]
                  for host in undo["hosts"]}
        commands = [(*_run_and_hosts(command), unless) for unless, command in re.findall(
            r"(?:unless run (.+) was confirmed there: )?(ansible-playbook .*)", text)]
        for host, node in self.nodes.items():
            for run in node.undoable():
                assert (run, host) in listed and (self.folder / f"runs/result-{run}.md").exists(), context
                assert any(named == run and host in hosts for named, hosts, _unless in commands), context
            # A controller that is killed before the node has answered cannot know whether it has a guard.
            if node.armed and (node.armed, host) not in {(guard["run_id"], guard["host"]) for guard in saved["guards"]}:
                assert f"Unless run {node.armed} confirms them, its guard" in text, context
        self.check_commands(commands, context)

    def check_commands(self, commands, context):
        """In their order, the commands undo all that can be undone, and none is refused."""
        nodes = deepcopy(self.nodes)
        for run, hosts, unless in commands:
            if any(nodes[host].last_change in unless.split() for host in hosts):
                continue
            choices = fleet_of({host: nodes[host] for host in hosts}).choose(run)
            for host, choice in choices.items():
                if choice.undo:
                    nodes[host].roll_back(run)
        assert not any(node.undoable() for node in nodes.values()), context


def _run_and_hosts(command):
    words = shlex.split(command)
    run = next(word for word in words if word.startswith("nodenet_rollback_run=")).partition("=")[2]
    return run, words[words.index("--limit") + 1].split(",") if "--limit" in words else HOSTS


COMMANDS = {
    "write": partial(Directory.write, hosts=HOSTS), "write of b": partial(Directory.write, hosts=["b"]),
    **{f"{victim} {fault}": partial(Directory.write, hosts=HOSTS, victim=victim, fault=fault)
       for victim, faults in (("a", (BROKEN, WRITTEN)), ("b", (BROKEN, LOST, UNANSWERED, *KILLS))) for fault in faults},
    "write of a without a change": partial(Directory.unchanged_write, hosts=["a"]),
    "refused write": Directory.refused_write, "mistyped write": Directory.mistyped_write,
    "rollback": Directory.rollback}


def copies(directory):
    """Yield copies of the model without end. The folder gets its present files back before each."""
    contents = {path: path.read_bytes() for path in directory.folder.rglob("*.*")}
    while True:
        for path in directory.folder.rglob("*.*"):
            path.unlink()
        for path, content in contents.items():
            path.write_bytes(content)
        yield deepcopy(directory)


def run_histories(directory, names, widths):
    """Run each of these commands, and some that can follow it. Return the number of histories.

    ``widths``: how many of all commands are tried in the next place, in the one after it, and so on.
    """
    total, has_guards = 0, any(node.armed for node in directory.nodes.values())
    cases = [(name, waits) for name in names for waits in sorted({False, has_guards})]
    for (name, waits), later in zip(cases, copies(directory)):
        later.names.append(f"{'guards expire, ' if waits else ''}{name}")
        if waits:
            later.expire_guards()
        COMMANDS[name](later)
        later.check()
        total += 1
        if widths:
            total += run_histories(later, random.Random(str(later.names)).sample([*COMMANDS], widths[0]), widths[1:])
    return total


@pytest.fixture
def directory(tmp_path, monkeypatch):
    # Files below this folder are written without fsync.
    monkeypatch.setattr(C, "DEFAULT_LOCAL_TMP", str(tmp_path))
    (tmp_path / "reports").mkdir()
    write_private = files.write_private

    def write_unless_full(path, data):
        if RUNNING.directory.is_full:
            raise OSError(errno.ENOSPC, "No space left on device")
        write_private(path, data)

    for module in (files, log):
        monkeypatch.setattr(module, "write_private", write_unless_full)
    for module in (results, logged):
        monkeypatch.setattr(module, "time", SimpleNamespace(time=lambda: RUNNING.directory.day() * 86400.0))
    monkeypatch.setattr(logged, "_own_id", lambda _command: RUNNING.directory.id_of("0"))
    return Directory(Path(tmp_path, "reports"))


@pytest.mark.seeded
@pytest.mark.parametrize(("clock_step", "widths"), [
    pytest.param(1, [len(COMMANDS)], id="two"), pytest.param(-1, [len(COMMANDS)], id="two, clock goes back"),
    pytest.param(-1, [sample_size(3, len(COMMANDS))] * 2, id="three, clock goes back", marks=pytest.mark.slow)])
@pytest.mark.parametrize("first", COMMANDS)
def test_the_files_name_each_guard_and_each_run_that_can_be_undone(directory, first, clock_step, widths):
    directory.clock_step = clock_step
    assert run_histories(directory, [first], widths) > prod(widths)


def troubled(directory, name, trouble):
    """Yield the model after a command that has this trouble at its first step, at its second, and so on."""
    # A command that is cancelled before it has entered itself has not begun.
    for step, later in zip(count(trouble == "cancelled_at"), copies(directory)):
        later.names.append(f"{name}, {trouble} {step}")
        setattr(later, trouble, step)
        with suppress(KilledError):
            COMMANDS[name](later)
        if later.steps < step:
            return
        later.cancelled_at = None
        yield later


def after(directory, first, clock_step=-1):
    directory.clock_step = clock_step
    for name in ("write", first):
        directory.names.append(name)
        COMMANDS[name](directory)
    return directory


FIRSTS = ["write of b", pytest.param("b killed when written", marks=pytest.mark.slow)]


@pytest.mark.parametrize("first", FIRSTS)
@pytest.mark.parametrize("name", COMMANDS)
def test_a_rollback_undoes_only_a_command_that_was_cancelled(directory, first, name):
    for later in troubled(after(directory, first), name, "cancelled_at"):
        later.names.append("rollback")
        later.rollback()
    assert later.steps > 1


@pytest.mark.parametrize("stays_full", [False, True])
@pytest.mark.parametrize("first", FIRSTS)
@pytest.mark.parametrize("name", ["write", "b breaks a connection", "write of a without a change", "refused write"])
def test_a_full_disk_leaves_no_old_success_and_no_wrong_rollback(directory, first, name, stays_full):
    for later in troubled(after(directory, first), name, "full_at"):
        assert not list(later.folder.glob("result.*")), later.names
        later.names.append("rollback")
        later.full_at = 0 if stays_full else 1000
        later.rollback()
        assert stays_full or not json.loads((later.folder / "result.json").read_text())["complete"], later.names
    assert later.steps > 1


def test_the_next_command_still_knows_what_a_removed_result_could_undo(directory):
    run = after(directory, "write of b").last_run
    for full_at in (0, None):
        directory.names.append("job")
        directory.full_at = full_at
        directory.mistyped_write()
    directory.check()
    assert run in (directory.folder / "result.md").read_text() and not list(directory.folder.glob(".outdated-*"))


def test_an_own_result_refers_to_the_others_which_replace_a_damaged_result(directory):
    newer = after(directory, "write of b").last_run
    own = json.loads((directory.folder / f"runs/result-{newer}.json").read_text())
    [older] = own["refers_to"]
    assert not own["earlier"]
    assert f"runs/result-{older}.md" in (directory.folder / f"runs/result-{newer}.md").read_text()
    (directory.folder / "result.json").write_text("{")
    directory.names.append("job")
    directory.unchanged_write(["a"])
    saved = json.loads((directory.folder / "result.json").read_text())
    assert [earlier["run_ids"] for earlier in saved["earlier"]] == [[newer], [older]]


def test_a_job_whose_later_task_fails_is_not_complete(directory):
    directory.begin("role")
    directory.look(HOSTS, work=())
    directory.end("a task of the user has failed")
    assert not json.loads((directory.folder / "result.json").read_text())["complete"]


def test_a_job_that_is_refused_during_a_window_and_that_window_keep_each_other(directory):
    directory.names = ["window"]
    directory.write(HOSTS, "b", WRITTEN)
    window, run = directory.entries, directory.id_of("1")
    directory.names.append("job")
    directory.begin("role")
    directory.enter(records.Looked([], has_other_guard=False), "b")
    job, directory.entries = directory.entries, window
    directory.save()
    directory.entries = job
    directory.end("a task has failed")
    saved = json.loads((directory.folder / "result.json").read_text())
    assert [(guard["host"], guard["run_id"]) for guard in saved["guards"]] == [("b", run)]
    assert [(earlier["run_ids"], earlier["unfinished"]) for earlier in saved["earlier"]] == [([run], ["b"])]


@pytest.mark.parametrize("clock_step", [1, -1])
def test_an_own_result_stays_while_its_run_can_be_undone(directory, clock_step):
    directory.clock_step = clock_step
    for day in range(25):
        directory.names.append("write")
        directory.write(["b"] if day else HOSTS)
    days = sorted(abs(int(path.name[9:11]) - 50) for path in directory.folder.glob("runs/*.md"))
    assert days == [1, *range(6, 26)]


@pytest.mark.parametrize("version", [1, 3])
def test_the_unfinished_window_of_an_older_release_stays(directory, version):
    hosts = {"a": {"result": "changed", "details": ""}, "b": {"result": "rolled back", "details": "a probe has failed"}}
    old = {"result_format": version, "ended": DEADLINE, "complete": False, "run_ids": ["old"], "hosts": hosts,
           "expectations": [], "trials": [], "advice": []}
    if version > 1:
        old |= {"command": "role", "started": DEADLINE, "guards": [], "notes": []}
    (directory.folder / "result.json").write_text(json.dumps(old))
    for _repeated in range(2):
        directory.names.append("job")
        directory.mistyped_write()
        text = (directory.folder / "result.md").read_text()
        assert "a probe has failed" in text and "nodenet_rollback_run=old --limit a" in text
