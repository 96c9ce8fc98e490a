# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A run stays undoable while it has rules that its rollback has left to kube-proxy or Felix."""

from __future__ import annotations

from unittest import mock

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.commit_confirm import runs
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip, kube_nat_chains
from support.drivers.calico import FLOATING, MASQ, everything
from support.fakes.programs import running
from support.samples.builders import endpoint_slice
from support.samples.guarded import NEW, OLD, OTHER_MASQ, run

PROGRAMS = {"kube-proxy": (kube_nat_chains, "mode", OLD, NEW),
            "calico-node": (calico_masq, "dataplane", MASQ, OTHER_MASQ)}
NEWEST = {**OLD, "endpoint_slices": [endpoint_slice("10.244.3.3")]}


def outcomes(agent):
    return {run["run_id"]: (run["outcome"], run["has_snapshot"]) for run in agent.guard("gathered")["runs"]}


def undo(agent, run_id="run-1", **options):
    result = agent.guard("rolled_back", run_id, undo_confirmed=True, **options)
    assert not result.get("failed"), result["msg"]
    return result


def has_rules(agent, state, module=kube_nat_chains):
    return not run(agent, module, **state, guard=None, check=True)["diff"]


def write(agent, run_id, state, module=kube_nat_chains, is_confirmed=True):
    agent.armed(run_id)
    run(agent, module, **state, guard=run_id)
    if is_confirmed:
        agent.guard("confirmed", run_id)


def leave(agent, folder, run_id, state, is_confirmed=False):
    """Write the rules of Services, and roll back beside kube-proxy."""
    write(agent, run_id, state, is_confirmed=is_confirmed)
    with running("kube-proxy", agent.node, folder):
        assert undo(agent, run_id)["not_restored"]


def after_confirmation(agent):
    agent.guard("confirmed", "run-1")
    undo(agent)


def by_controller(agent):
    agent.guard("rolled_back", "run-1")


def by_timer(agent):
    armed = agent.state.read_json("guard", "armed.json")
    agent.state.write_json({**armed, "deadline": armed["since"]}, "guard", "armed.json")
    agent.run_timer()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("first_rollback", [after_confirmation, by_controller, by_timer])
@pytest.mark.parametrize("takeover", [True, False])
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("program", PROGRAMS)
def test_a_second_rollback_restores_the_left_rules(nft_agent, tmp_path, program, dataplane, takeover, first_rollback):
    agent, (module, option, *states) = nft_agent, PROGRAMS[program]
    old, new = ({**state, option: dataplane} for state in states)
    run(agent, module, **old, guard=None)
    write(agent, "run-1", new, module, is_confirmed=False)
    with running(program, agent.node, tmp_path):
        first_rollback(agent)
        files = {**agent.files(), "guard/runs.json": mock.ANY}
        again = undo(agent)
        assert (again["changed"], again["restored"]) == (False, [])
        assert f"{program} is running" in again["not_restored"][0]
        assert undo(agent, takeover=True, check=True)["restored"]
        assert agent.files() == files
        assert outcomes(agent) == {"run-1": ("rules_left", True)}
        assert has_rules(agent, new, module)
        if takeover:
            result = undo(agent, takeover=True)
    if not takeover:
        result = undo(agent)
    assert result["changed"] and result["restored"] and not result["not_restored"]
    assert not run(agent, module, **old, guard=None, check=True)["changed"]
    assert outcomes(agent)["run-1"][0] == "rolled_back"
    assert not undo(agent)["changed"]
    assert not [name for name in agent.files() if name.startswith("previous/")]


@pytest.mark.slow
def test_a_late_controller_learns_that_the_timer_has_left_rules(nft_agent, tmp_path):
    write(nft_agent, "run-1", NEW, is_confirmed=False)
    with running("kube-proxy", nft_agent.node, tmp_path):
        by_timer(nft_agent)
        assert nft_agent.guard("rolled_back", "run-1")["not_restored"]


@pytest.mark.slow
def test_each_program_releases_its_own_rules(nft_agent, tmp_path):
    agent, before = nft_agent, everything(nft_agent.node)
    write(agent, "run-1", NEW, is_confirmed=False)
    run(agent, calico_masq, **MASQ)
    with running("kube-proxy", agent.node, tmp_path):
        with running("calico-node", agent.node, tmp_path):
            assert len(undo(agent)["not_restored"]) == 2
        assert len(undo(agent)["not_restored"]) == 1
        assert "cali" not in str(everything(agent.node))
        assert outcomes(agent) == {"run-1": ("rules_left", True)}
    undo(agent)
    assert everything(agent.node) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("order", [["run-2", "run-1"], ["run-1", "run-2"]])
def test_the_run_before_stays_undoable_and_its_rules_do_not_come_back(nft_agent, tmp_path, order):
    agent, before = nft_agent, everything(nft_agent.node)
    write(agent, "run-1", OLD)
    leave(agent, tmp_path, "run-2", NEW)
    assert outcomes(agent) == {"run-1": ("confirmed", True), "run-2": ("rules_left", True)}
    for run_id in order:
        undo(agent, run_id)
    assert (everything(agent.node), agent.status()["applied"]) == (before, [])
    assert {outcome for outcome, _has_snapshot in outcomes(agent).values()} == {"rolled_back"}


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("is_confirmed", [True, False])
def test_later_runs_of_other_modules_keep_the_run_undoable(nft_agent, tmp_path, is_confirmed):
    agent = nft_agent
    run(agent, **OLD, guard=None)
    leave(agent, tmp_path, "run-1", NEW, is_confirmed)
    write(agent, "run-2", MASQ, calico_masq)
    for number in range(25):
        runs.save(agent.state, [*runs.read(agent.state), runs.Run(f"failed-{number}", number, "rolled_back")])
    write(agent, "run-3", FLOATING, floating_ip, is_confirmed=False)
    assert "guarded by run run-3" in agent.guard("rolled_back", "run-1", undo_confirmed=True)["msg"]
    agent.guard("confirmed", "run-3")
    undo(agent)
    assert has_rules(agent, OLD) and has_rules(agent, MASQ, calico_masq) and has_rules(agent, FLOATING, floating_ip)
    assert outcomes(agent)["run-3"] == ("confirmed", True)


@pytest.mark.slow
@pytest.mark.parametrize("has_guard", [True, False])
def test_a_second_rollback_never_undoes_a_later_write(nft_agent, tmp_path, has_guard):
    agent = nft_agent
    run(agent, **OLD, guard=None)
    leave(agent, tmp_path, "run-1", NEW)
    if has_guard:
        write(agent, "run-2", NEWEST)
    else:
        run(agent, **NEWEST, guard=None)
    assert outcomes(agent)["run-1"] == ("rolled_back", False)
    assert not undo(agent)["changed"]
    assert has_rules(agent, NEWEST)
    if has_guard:
        undo(agent, "run-2")
        assert outcomes(agent)["run-1"] == ("rules_left", True)
        undo(agent)
        assert has_rules(agent, OLD)


@pytest.mark.slow
def test_healing_restores_the_old_configuration_and_the_run_can_still_be_ended(nft_agent, tmp_path):
    agent = nft_agent
    run(agent, **OLD, guard=None)
    leave(agent, tmp_path, "run-1", NEW)
    agent.ok("restore")
    assert has_rules(agent, OLD)
    assert not undo(agent)["restored"]
    assert outcomes(agent) == {"run-1": ("rolled_back", False)}


@pytest.mark.slow
def test_a_finished_rollback_stays_finished_beside_a_new_program(nft_agent, tmp_path):
    write(nft_agent, "run-1", NEW)
    undo(nft_agent)
    with running("kube-proxy", nft_agent.node, tmp_path):
        nft_agent.guard("rolled_back")
    assert outcomes(nft_agent)["run-1"][0] == "rolled_back"


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", '{"version": 1, "runs": [{"run_id": "run-1"}]}'])
def test_a_damaged_record_is_an_error_and_the_snapshot_stays(nft_agent, tmp_path, content):
    agent, record = nft_agent, nft_agent.folder / "guard/runs.json"
    run(agent, **OLD, guard=None)
    leave(agent, tmp_path, "run-1", NEW)
    whole = record.read_text()
    record.write_text(content)
    for result in (agent.guard("gathered"), agent.guard("rolled_back", "run-1", undo_confirmed=True),
                   agent.guard("armed", "run-2")):
        assert result.get("failed") and f"{record} is damaged" in result["msg"]
    record.write_text(whole)
    undo(agent)
    assert has_rules(agent, OLD)


@pytest.mark.slow
@pytest.mark.parametrize("content", ["", '{"runs": [{"run_id": "run-2", "since": 1, "modules": {"other": "rules"}}]}'])
def test_a_damaged_record_does_not_stop_the_guard(nft_agent, content):
    agent = nft_agent
    run(agent, **OLD, guard=None)
    before = everything(agent.node)
    write(agent, "run-2", MASQ, calico_masq, False)
    (agent.folder / "guard/runs.json").write_text(content)
    assert undo(agent, "run-2")["changed"]
    assert everything(agent.node) == before
