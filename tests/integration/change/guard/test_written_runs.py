# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node records what each run has written, and a rollback restores no more than that."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import MASQ, everything
from support.fakes.programs import running
from support.samples.builders import endpoint_slice
from support.samples.guarded import NEW, OLD, OTHER_MASQ, run

#: No Service has this object, so it changes no rule.
UNUSED = endpoint_slice("10.244.1.7", name="x", service_name="x")
UNUSED["metadata"]["resourceVersion"] = "7"
NEWER = {**OLD, "endpoint_slices": [*OLD["endpoint_slices"], UNUSED], "masquerade_all": True}


def confirmed(agent, run_id, *module, **options):
    agent.armed(run_id)
    run(agent, *module, guard=run_id, **options)
    return agent.guard("confirmed", run_id)["wrote"]


@pytest.mark.parametrize("is_guarded", [True, False])
def test_newer_objects_do_not_displace_the_last_change(nft_agent, is_guarded):
    agent = nft_agent
    run(agent, **OLD, masquerade_all=False, guard=None)
    before = everything(agent.node)
    assert confirmed(agent, "window", **OLD, masquerade_all=True) == ["rules"]
    if is_guarded:
        assert confirmed(agent, "night", **NEWER) == ["objects"]
        assert not agent.guard("rolled_back", "night", undo_confirmed=True)["changed"]
    else:
        assert run(agent, **NEWER, guard=None)["remembered"]
    gathered = agent.guard("gathered")
    assert [(one["run_id"], one["has_snapshot"]) for one in gathered["runs"]] == [
        ("window", True), ("night", False)][:1 + is_guarded]
    assert not gathered["since_last_run"]["changes"]
    result = agent.guard("rolled_back")
    assert ("passes over the later run night" in str(result.get("warnings"))) == is_guarded
    assert everything(agent.node) == before


@pytest.mark.slow
@pytest.mark.parametrize("is_confirmed", [True, False])
def test_a_rollback_restores_no_rules_of_a_module_that_has_only_stored_options(nft_agent, tmp_path, is_confirmed):
    agent, other = nft_agent, {"state_dir": str(tmp_path / "other")}
    agent.node.module(**OLD, **other)
    run(agent, calico_masq, **MASQ, guard=None)
    agent.armed()
    run(agent, **OLD)
    run(agent, calico_masq, **OTHER_MASQ)
    if is_confirmed:
        assert agent.guard("confirmed", "run-1")["wrote"] == ["rules", "options"]
    # Their writer does not run any more, or is a program that the collection does not know.
    agent.node.module(**NEW, **other)
    agent.guard("rolled_back", "run-1", undo_confirmed=is_confirmed)
    assert not agent.node.module(**NEW, **other, check=True)["diff"]
    assert not run(agent, calico_masq, **MASQ, guard=None, check=True)["changed"]


@pytest.mark.slow
def test_the_configuration_of_a_later_change_stays_with_its_rules(nft_agent):
    agent = nft_agent
    agent.node.module(**OLD)
    assert confirmed(agent, "run-1", **OLD) == ["options"]
    run(agent, **NEW, guard=None)
    assert not agent.guard("gathered")["since_last_run"]["changes"][0]["in_rollback"]
    agent.guard("rolled_back", "run-1", undo_confirmed=True)
    assert not run(agent, **NEW, guard=None, check=True)["changed"]


@pytest.mark.slow
def test_a_reboot_under_a_guard_does_not_bring_back_the_old_rules_of_kube_proxy(nft_agent, tmp_path):
    agent = nft_agent
    agent.node.module(**OLD)
    with running("kube-proxy", agent.node, tmp_path):
        agent.armed()
        run(agent, calico_masq, **MASQ)
    agent.node.exec("nft", "flush", "ruleset")
    agent.ok("restore")
    assert "KUBE-SERVICES" not in everything(agent.node)["ipv4"]
