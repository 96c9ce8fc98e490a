# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A rollback that answers a failed attempt keeps the good run before it. test_failed_attempts.py has the wiring."""

from __future__ import annotations

import importlib.util
import time
from types import SimpleNamespace

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.run_selection import NEWEST
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write.runs import (
    FailedAttempt,
    note_attempt,
)
from support.harness.fleet import TOP

HOSTS = ["node1", "node2"]
#: The age of the last run, in seconds.
AGE = 100


@pytest.fixture(scope="module")
def plugin():
    spec = importlib.util.spec_from_file_location("select_run", TOP / "playbooks/action_plugins/nodenet_select_run.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


@pytest.fixture
def roll_back(plugin, monkeypatch, tmp_path):
    """A function that returns the hosts on which a rollback undoes the last run, and its notes."""
    now, notes = time.time(), []
    run_id = time.strftime("%Y%m%dT%H%M%SZ-000001", time.gmtime(now - AGE))
    status = {"runs": [{"run_id": run_id, "outcome": "confirmed", "has_snapshot": True, "since": 0}], "clock": AGE,
              "since_last_run": {"changes": []}}
    monkeypatch.setattr(plugin, "enter", lambda record, _host="": notes.extend(getattr(record, "lines", ())))
    monkeypatch.setattr(plugin, "save_running_result", lambda: None)
    monkeypatch.setattr(plugin, "rollback_command", lambda run: f"undo {'the last' if run == run_id else run}")

    def select(hosts=None, by_id=False):
        hosts = HOSTS if hosts is None else hosts
        values = {"hostvars": dict.fromkeys(hosts, {"status": status}), "groups": {"all": HOSTS},
                  "ansible_play_hosts_all": hosts, "ansible_play_hosts": hosts, "ansible_limit": hosts != HOSTS}
        action = object.__new__(plugin.ActionModule)
        action.variables = SimpleNamespace(get=values.get, raw=values)
        result = action.step(run=run_id if by_id else NEWEST, dir=str(tmp_path), status_variable="status",
                             reading_began=now)
        return [host for host, choice in result["choices"].items() if choice["undo"]], " ".join(notes)

    return select


def fail(folder, hosts, age):
    note_attempt(str(folder), hosts, FailedAttempt("apply", time.time() - age))


@pytest.mark.parametrize("limit", [HOSTS, ["node1"], ["node2"]], ids=" ".join)
def test_a_failure_on_one_host_keeps_the_good_run_on_all(roll_back, tmp_path, limit):
    fail(tmp_path, ["node2"], AGE / 2)
    # A success on other hosts says nothing about this failure.
    note_attempt(str(tmp_path), ["node1"], None)
    undone, notes = roll_back(limit)
    assert undone == []
    assert "The last apply on node2" in notes and "before it armed a guard" in notes and notes.endswith("undo the last")


def test_the_id_undoes_the_run_before_a_failure(roll_back, tmp_path):
    fail(tmp_path, HOSTS, AGE / 2)
    assert roll_back(by_id=True)[0] == HOSTS


def test_a_later_success_ends_a_failure(roll_back, tmp_path):
    fail(tmp_path, HOSTS, AGE / 2)
    note_attempt(str(tmp_path), HOSTS, None)
    assert roll_back()[0] == HOSTS


def test_a_later_run_of_another_controller_is_undone(roll_back, tmp_path):
    fail(tmp_path, HOSTS, AGE * 2)
    assert roll_back()[0] == HOSTS
