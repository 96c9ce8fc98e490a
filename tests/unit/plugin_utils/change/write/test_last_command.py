# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which run the plain rollback takes from the log. test_command_histories.py has whole histories."""

from __future__ import annotations

import json
import os

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.last_command import (
    NothingWrittenError,
    RollbackHosts,
    _is_last_run,
    run_to_undo,
    select_run,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import FleetRuns, SelectionError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.saved.log import read_log
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables


class Controller:
    def __init__(self, folder):
        self.path, self.folder, self.running = folder / "log.json", str(folder), ""

    def command(self, name, *run_ids, kind="role", hosts=("a",)):
        self.running = name
        runs.enter_command(self.folder, kind)
        for run_id in run_ids:
            runs.enter_run(self.folder, run_id, hosts)

    def undoes(self, left_out=(), **nodes):
        """``nodes``: the runs of each, as their ids and the times of their guards."""
        self.command("the rollback", kind="rollback")
        return run_to_undo(FleetRuns({host: {"clock": 100, "undoable": [*known][-1:], "runs": [
            {"run_id": run_id, "since": since, "outcome": "confirmed", "has_snapshot": run_id == [*known][-1],
             "later_changes": []}
            for run_id, since in known.items()]} for host, known in nodes.items()}), self.folder,
            RollbackHosts(left_out=left_out))


@pytest.fixture
def controller(tmp_path, monkeypatch):
    created = Controller(tmp_path)
    monkeypatch.setattr(runs, "_own_id", lambda _command: created.running)
    return created


def test_without_a_write_in_the_log_the_nodes_decide(controller):
    assert controller.undoes(a={"old": 1}, b={"new": 2}) == "new"


def test_the_log_counts_more_than_the_clocks_of_the_nodes(controller):
    controller.command("1", "old")
    controller.command("2", "new")
    assert controller.undoes(a={"new": 1}, b={"old": 2}) == "new"


@pytest.mark.parametrize("nodes", [{"a": {"own": 2, "other": 1}}, {"a": {"own": 1}, "b": {"other": 2}}])
def test_a_later_run_from_elsewhere_stops_the_rollback(controller, nodes):
    controller.command("1", "own")
    with pytest.raises(SelectionError, match="from elsewhere has followed with run other"):
        controller.undoes(**nodes)
    assert controller.undoes(a={"other": 2, "own": 1}) == "own"


def test_a_run_that_no_node_knows_is_not_replaced_by_an_older_one(controller):
    controller.command("1", "new", hosts=["b"])
    with pytest.raises(NothingWrittenError, match="has changed none of these nodes"):
        controller.undoes(a={"old": 1}, b={})
    with pytest.raises(SelectionError, match="--limit leaves out"):
        controller.undoes(left_out=["b"], a={"old": 1})
    assert _is_last_run("new", controller.folder, ["b"]) and not _is_last_run("new", controller.folder, ["a"])


def test_a_command_that_fails_after_another_has_succeeded_is_the_newest(controller):
    controller.command("slow job")
    controller.command("window", "good")
    controller.running = "slow job"
    runs.enter_failure(controller.folder, "role")
    with pytest.raises(NothingWrittenError, match="before it armed a guard"):
        controller.undoes(a={"good": 1})


def confirmed(run_id, since, wrote="rules", has_snapshot=True):
    return {"run_id": run_id, "since": since, "outcome": "confirmed", "has_snapshot": has_snapshot, "wrote": [wrote],
            "was_confirmed": False, "edited": [], "later_edit": None, "later_changes": []}


@pytest.mark.parametrize(("run_ids", "later"), [
    ([], []), (["unchanged"], []), (["stored"], [confirmed("stored", 2, "objects", has_snapshot=False)])])
def test_after_a_success_without_changes_the_rollback_fails_with_the_last_change(controller, run_ids, later):
    fleet = FleetRuns({"a": {"clock": 100, "undoable": ["good"], "runs": [confirmed("good", 1), *later]}})
    controller.command("1", "good")
    controller.command("2", *run_ids)
    runs.enter_success(controller.folder, "role", has_runs=False)
    with pytest.raises(SelectionError, match="has succeeded, and has changed nothing") as error:
        select_run(fleet, "newest", controller.folder, RollbackHosts(["a"]), is_check=False)
    assert error.value.lines[-1].endswith("nodenet_rollback_run=good") and fleet.choose("good")["a"].undo
    # A later playbook of the same command fails.
    runs.enter_failure(controller.folder, "role")
    assert not select_run(fleet, "newest", controller.folder, RollbackHosts(["a"]), is_check=False)[0]["a"].undo


def test_the_command_for_the_last_change_leaves_out_the_nodes_that_would_refuse_it():
    fleet = FleetRuns({"a": {"clock": 100, "undoable": ["good"], "runs": [confirmed("good", 1)]},
                       "b": {"clock": 100, "undoable": [], "runs": [confirmed("good", 1, has_snapshot=False)]}})
    assert fleet.earlier_undo()[-1].endswith("nodenet_rollback_run=good --limit a")


def test_the_log_stays_small_and_keeps_the_last_write(controller):
    for number in range(100):
        controller.command(str(number), *[f"run-{number}"][:number % 3 == 0])
    for number in range(30):
        controller.command(f"rollback {number}", kind="rollback")
    assert controller.undoes(a={"run-99": 1}) == "run-99"
    assert len(read_log(controller.folder).commands) == 40


@pytest.mark.parametrize("content", ["", '{"version": 1, "commands": [{"id', '{"commands": 1}', "[]"])
def test_a_damaged_log_stops_the_plain_rollback_until_the_next_write(controller, content):
    controller.path.write_text(content)
    for _repeated in range(2):
        with pytest.raises(SelectionError, match="last command is unknown") as error:
            controller.undoes(a={"old": 1})
        assert error.value.lines[-1].endswith("nodenet_rollback_run=old")
    controller.command("1", "new")
    assert controller.undoes(a={"old": 1, "new": 2}) == "new"


def test_the_log_of_a_newer_release_is_neither_used_nor_changed(controller):
    controller.path.write_text('{"version": 99}')
    controller.command("1", "new")
    with pytest.raises(SelectionError, match="a newer release"):
        controller.undoes(a={"new": 1})
    assert json.loads(controller.path.read_text()) == {"version": 99}


def test_a_directory_that_cannot_be_written_is_not_trusted(controller, monkeypatch):
    controller.command("1", "old")
    # Root may write each directory.
    monkeypatch.setattr(os, "access", lambda _path, _mode: False)
    with pytest.raises(SelectionError, match="nodenet_dir cannot be written"):
        controller.undoes(a={"old": 1})


@pytest.mark.parametrize(("values", "folder"), [
    ({"inventory_dir": "/site"}, "/site/.nodenet"), ({"inventory_dir": "None"}, "/home/user/.nodenet"),
    ({"inventory_dir": "/site", "nodenet_dir": "/own"}, "/own"),
    ({"inventory_dir": "/site", "nodenet_dir": ["a", "b"]}, "/site/.nodenet")])
def test_the_log_is_in_the_named_directory_or_else_in_the_default_one(monkeypatch, values, folder):
    monkeypatch.setenv("HOME", "/home/user")
    assert runs.log_directory(Variables(values, Templar(loader=DataLoader(), variables=values))) == folder
