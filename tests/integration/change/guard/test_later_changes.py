# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node knows what tasks without a guard have changed since its last confirmed run."""

from __future__ import annotations

import json
import os
import time

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.harness.agent import read_only
from support.samples.guarded import NEW, OLD, OTHER_MASQ, run

SERVICES = {"kube_nat_chains": True}


def window(agent, run_id, state, end="confirmed"):
    agent.armed(run_id, timeout=3000)
    run(agent, **state, guard=run_id)
    assert not agent.guard(end, run_id).get("failed")


def later(agent):
    """Return for each changed module whether a rollback undoes its change."""
    return {change["module"]: change["in_rollback"] for change in agent.guard("gathered")["since_last_run"]["changes"]}


def reboot(agent):
    agent.node.close()
    agent.node.open()


def as_of_earlier_release(agent):
    """Replace the record by the files of a release that notes no later changes, and make all files a minute older."""
    [record] = agent.records()
    (agent.folder / "guard/runs.json").unlink()
    agent.folder.joinpath(*record["snapshot"]).rename(agent.folder / "previous/snapshot.json")
    agent.state.write_json({"modules": list(record["modules"])}, "previous", "written.json")
    agent.state.write_json({"runs": [{key: record[key] for key in ("run_id", "since", "outcome")}]}, "guard",
                           "history.json")
    for path in agent.folder.rglob("*"):
        os.utime(path, (time.time() - 60,) * 2)


@pytest.fixture
def agent(nft_agent):
    window(nft_agent, "first", OLD)
    return nft_agent


@pytest.mark.slow
@pytest.mark.parametrize("remember", [True, False])
def test_a_change_is_known_after_a_reboot_and_named_by_the_rollback(agent, remember):
    agent.options["remember"] = remember
    run(agent, **NEW, guard=None)
    run(agent, calico_masq, **OTHER_MASQ, guard=None)
    reboot(agent)
    assert later(agent) == {**SERVICES, "calico_masq": False}
    warnings = str(agent.guard("rolled_back", "first", undo_confirmed=True)["warnings"])
    assert "also undoes later changes without a guard: kube_nat_chains at 2" in warnings
    assert "calico_masq" not in warnings
    assert later(agent) == {"calico_masq": False}


@pytest.mark.slow
def test_a_task_with_another_state_directory_counts(agent, tmp_path):
    assert agent.node.module(**NEW, state_dir=str(tmp_path / "other"))["changed"]
    assert later(agent) == SERVICES


@pytest.mark.slow
def test_a_task_writes_and_counts_if_its_note_cannot_be_stored(agent):
    agent.options["remember"] = False
    with read_only(agent.folder / "guard"):
        assert run(agent, **NEW, guard=None)["changed"]
    assert later(agent) == SERVICES


@pytest.mark.slow
def test_check_mode_healing_and_a_task_without_changes_do_not_count(agent):
    assert run(agent, **NEW, guard=None, check=True)["changed"]
    assert not run(agent, **OLD, guard=None)["changed"]
    agent.node.iptables("-t", "nat", "-F")
    assert "restored" in agent.ok("heal")
    assert agent.guard("gathered")["since_last_run"] == {"changes": [], "is_complete": True}


@pytest.mark.slow
def test_a_task_that_fails_and_restores_the_rules_does_not_count(agent):
    with read_only(agent.folder / "applied"):
        assert agent.node.module(**NEW, **agent.options)["rolled_back"]
    assert later(agent) == {}


@pytest.mark.slow
def test_only_a_confirmed_run_with_changes_starts_anew(agent):
    run(agent, **NEW, guard=None)
    window(agent, "no-change", NEW)
    window(agent, "canary", OLD, end="rolled_back")
    assert later(agent) == SERVICES
    window(agent, "second", OLD)
    assert later(agent) == {}


@pytest.mark.slow
def test_a_guard_expires_after_a_later_change(agent):
    run(agent, **NEW, guard=None)
    before = agent.node.saves()
    agent.armed("second", timeout=3000)
    run(agent, **OLD, guard="second")
    agent.ok("roll-back", "--run", "second")
    assert agent.node.saves() == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("change", ["task", "stored by that release", "removed by that release"])
def test_a_change_after_the_run_of_an_earlier_release_is_known(agent, change):
    as_of_earlier_release(agent)
    assert agent.guard("gathered")["since_last_run"] == {"changes": [], "is_complete": False}
    configuration = agent.folder / "applied/kube_nat_chains.json"
    if change == "task":
        agent.options["remember"] = False
        run(agent, **NEW, guard=None)
        reboot(agent)
    elif change == "stored by that release":
        configuration.touch()
    else:
        configuration.unlink()
    assert later(agent) == SERVICES
    assert "an earlier release has confirmed this run" in str(agent.guard("rolled_back", check=True)["warnings"])


@pytest.mark.slow
def test_new_markers_after_the_run_of_an_earlier_release_do_not_count(agent):
    path = agent.folder / "applied/kube_nat_chains.json"
    stored = json.loads(path.read_text())
    path.write_text(json.dumps({**stored, "markers": {**stored["markers"], "rules": stored["markers"]["rules"][:1]}}))
    as_of_earlier_release(agent)
    (agent.folder / "agent/nodenet.pyz").unlink()
    agent.install()
    agent.ok("restore")
    assert json.loads(path.read_text()) == stored
    assert later(agent) == {}
