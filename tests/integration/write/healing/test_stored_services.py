# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node that leaves its Services to a running kube-proxy forgets those of earlier runs."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.system.system_change import system_changes_in
from ansible_collections.metal.nodenet.plugins.modules import _persist_rules, calico_masq
from support.drivers.calico import MASQ
from support.fakes.programs import running
from support.harness.agent import Agent
from support.harness.follower import followed_cluster, follower
from support.networks.followed_site import EXPORT
from support.samples.guarded import NEW, OLD, run


def persist(agent: Agent, **arguments: Any) -> dict[str, Any]:
    result = agent.node.module(module=_persist_rules, state_dir=str(agent.folder), agent=str(agent.sent),
                               agent_sha256=agent.sha256, units="never", **{"leave_to_owner": True, **arguments})
    assert not result.get("failed"), result["msg"]
    return result


def test_the_services_are_forgotten_only_beside_kube_proxy(nft_agent: Agent, tmp_path: Path) -> None:
    agent = nft_agent
    run(agent, **OLD, guard=None)
    run(agent, calico_masq, **MASQ, guard=None)
    persist(agent)
    rules = agent.node.saves()
    with running("kube-proxy", agent.node, tmp_path):
        assert not persist(agent, leave_to_owner=False)["changed"]
        for check in (True, False):
            assert agent.state.exists("applied", "kube_nat_chains.json")
            result = persist(agent, check=check)
            assert result["changed"] and "forgets the Services" in str(result["warnings"])
            assert [change.title for change in system_changes_in(result)] == ["stored Services"]
        assert not persist(agent)["changed"]
    assert agent.node.saves() == rules
    agent.node.exec("nft", "flush", "ruleset")
    agent.ok("restore")
    assert "cali-nat-outgoing" in agent.node.save("ipv4") and "KUBE-SERVICES" not in agent.node.save("ipv4")


@pytest.mark.slow
def test_a_guard_keeps_them_and_a_rollback_knows_the_later_change(nft_agent: Agent, tmp_path: Path) -> None:
    agent = nft_agent
    run(agent, **OLD, guard=None)
    agent.armed()
    run(agent, **NEW)
    with running("kube-proxy", agent.node, tmp_path):
        result = persist(agent)
        assert not result["changed"] and "a rollback may need them" in str(result["warnings"])
        agent.guard("confirmed", "run-1")
        assert persist(agent)["changed"]
    [later] = agent.guard("gathered")["since_last_run"]["changes"]
    assert (later["module"], later["in_rollback"]) == ("kube_nat_chains", True)


@pytest.mark.slow
def test_a_check_without_persistence_does_not_say_that_they_stay(nft_agent: Agent, tmp_path: Path) -> None:
    run(nft_agent, **OLD, guard=None)
    with running("kube-proxy", nft_agent.node, tmp_path):
        result = persist(nft_agent, state="forgotten", modules=["calico_masq"], check=True)
    assert result["changed"] and not result["notes"]


@pytest.mark.slow
def test_the_follower_no_longer_takes_the_services_over(nft_agent: Agent, tmp_path: Path) -> None:
    with followed_cluster(nft_agent, EXPORT), follower(nft_agent) as program:
        program.wait(lambda: nft_agent.state.exists("follow", "followed.json"))
        with running("kube-proxy", nft_agent.node, tmp_path):
            program.wait_for_log("It gets the ports")
            assert "forgets the Services" in str(persist(nft_agent)["warnings"])
        program.wait_for_log("This node has no options for Services")
    nft_agent.node.exec("nft", "flush", "ruleset")
    nft_agent.ok("restore")
    assert "KUBE-SERVICES" not in nft_agent.node.save("ipv4")
