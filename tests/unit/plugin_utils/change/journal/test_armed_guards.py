# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a result says about guards that stay armed, also those of an earlier command."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.stored.format import NewerFormatError
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal import records
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.entries import JournalEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.journal.result import result_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import armed_guards
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.result import own_result, save

FUTURE, PAST = "2999-01-01 00:00:00 UTC", "2001-01-01 00:00:00 UTC"
SAVED = {"host": "node1", "run_id": "run-1", "expires": FUTURE, "controller": "", "state_dir": "/srv/my state",
         "python": "/opt/bin/python"}
CONSOLE = "  /opt/bin/python '/srv/my state/agent/nodenet.pyz' --state-dir '/srv/my state' roll-back --run run-1"
LOST = JournalEntry(records.Left(is_unreachable=True), "node1")
ENDED = JournalEntry(records.CommandEnded(has_succeeded=False))
NO_GUARD = JournalEntry(records.GuardEnded(), "node1")


def rollback(folder: Path, saved: Any, host: str, *entries: JournalEntry) -> tuple[list[Any], str]:
    """Return the guards in result.json, and result.md."""
    if isinstance(saved, dict):
        saved = {"command": "role", "started": PAST, "ended": PAST, "complete": False, "run_ids": [], "hosts": {},
                 **saved}
    (folder / "result.json").write_text(json.dumps(saved))
    begun = records.CommandBegun("rollback", [host], time=1, folder=str(folder), result_id="rollback-1")
    result = result_of([JournalEntry(begun), *entries])
    save(result, own_result(result))
    return json.loads((folder / "result.json").read_text())["guards"], (folder / "result.md").read_text()


@pytest.mark.parametrize(("expires", "host", "entries", "is_kept"), [
    (FUTURE, "node1", [LOST, ENDED], True), (PAST, "node1", [LOST, ENDED], True), (None, "node1", [LOST, ENDED], True),
    (FUTURE, "node1", [], True), (FUTURE, "node2", [ENDED], True), (PAST, "node2", [ENDED], False),
    (None, "node2", [ENDED], False), (FUTURE, "node1", [NO_GUARD, LOST, ENDED], False)])
def test_an_earlier_guard_stays_until_its_node_answers(tmp_path: Path, expires: str | None, host: str,
                                                       entries: list[JournalEntry], is_kept: bool) -> None:
    guards = [{**SAVED, "expires": expires}]
    kept, text = rollback(tmp_path, {"result_format": 3, "guards": guards}, host, *entries)
    assert kept == (guards if is_kept else []) and (CONSOLE in text) == is_kept


def test_a_refusal_that_has_read_no_node_keeps_the_guard(tmp_path: Path) -> None:
    refused = JournalEntry(records.Refused("the input has changed", hosts=["node1"]))
    assert rollback(tmp_path, {"result_format": 3, "guards": [SAVED]}, "node1", refused, ENDED)[0] == [SAVED]


def test_a_guard_of_format_2_is_named_without_a_guess_at_its_state_directory(tmp_path: Path) -> None:
    saved = {"result_format": 2, "guards": [{"host": "node1", "run_id": "run-1", "expires": FUTURE}]}
    _guards, text = rollback(tmp_path, saved, "node1", LOST, ENDED)
    assert FUTURE in text and "nodenet_rollback_run=run-1" in text
    assert "console" not in text and "state_dir" not in text


@pytest.mark.parametrize("saved", [[], {}, {"result_format": 3, "guards": [1]}])
def test_a_result_without_readable_guards_stops_no_rollback(tmp_path: Path, saved: Any) -> None:
    assert rollback(tmp_path, saved, "node1", LOST, ENDED)[0] == []


def test_the_result_of_a_newer_release_stays(tmp_path: Path) -> None:
    with pytest.raises(NewerFormatError):
        rollback(tmp_path, {"result_format": 99}, "node1", LOST, ENDED)
    assert json.loads((tmp_path / "result.json").read_text())["result_format"] == 99


def test_a_node_whose_answer_is_lost_gets_the_interpreter_that_ansible_has_used(
        monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(armed_guards.STATE, "used_python", {"node1": SAVED["python"]})
    result = result_of([JournalEntry(records.GuardArmed("run-1", state_dir=SAVED["state_dir"]), "node1")])
    assert CONSOLE in armed_guards.describe_guards(armed_guards.own_guards(result), result)
