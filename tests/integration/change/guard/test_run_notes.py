# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node tells the next command why it has rolled back by itself."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import runs
from ansible_collections.metal.nodenet.plugins.module_utils.runs.noted_runs import note_run, read_noted_runs


def noted(agent, reports=False):
    return [(run["run_id"], run["marks"], "confirmed" if run["is_confirmed"] else run["reason"][:13], run["is_untold"])
            for run in read_noted_runs({"state_dir": agent.state.path, "reports": reports})]


def arm(agent, run_id, **options):
    assert agent.guard("armed", run_id, **options)["changed"]
    note_run(agent.state, run_id, {"marks": [f"edit of {run_id}"]})


@pytest.mark.usefixtures("real_timer")
def test_an_expired_guard_is_reported_once_and_its_change_is_remembered(nft_agent):
    agent = nft_agent
    arm(agent, "run-1", timeout=5)
    assert noted(agent) == []
    agent.wait_until_disarmed()
    expired = ("run-1", ["edit of run-1"], "not confirmed")
    assert [run["run_id"] for run in agent.guard("gathered")["own_rollbacks"]] == ["run-1"]
    assert noted(agent) == noted(agent, reports=True) == [(*expired, True)]
    assert agent.guard("gathered")["own_rollbacks"] == []
    arm(agent, "run-2")
    agent.guard("rolled_back", "run-2")
    note_run(agent.state, "run-2", {"cause": "a probe fails"})
    assert noted(agent) == [(*expired, False), ("run-2", ["edit of run-2"], "a probe fails", False)]


def test_a_requested_rollback_is_not_reported(nft_agent):
    agent = nft_agent
    for run_id in ("run-1", "run-2"):
        arm(agent, run_id)
        agent.guard("rolled_back", run_id)
    assert len(noted(agent)) == 2 and not runs.untold(agent.state)
