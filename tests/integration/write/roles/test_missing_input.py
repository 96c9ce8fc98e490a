# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Without entries on the node, an empty list is no error, and a role leaves out a module without input."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, floating_ip
from support.drivers.calico import FLOATING, MASQ
from support.harness.agent import Agent
from support.samples.builders import service
from support.samples.guarded import OLD, run

NO_INPUT = "any of the following are missing"


def look(agent: Agent, is_check: bool = False, **options: dict[str, Any]) -> dict[str, Any]:
    """Return the results of the look of a role, by module."""
    request = [{"name": name, "module": name, "options": {**agent.options, **own}} for name, own in options.items()]
    results: dict[str, Any] = agent.node.run_module(steps, {"steps": request}, is_check)["step_results"]
    return results


def test_an_empty_list_of_pools_is_an_error_only_where_it_removes_some(nft_agent: Agent) -> None:
    agent = nft_agent
    run(agent, calico_masq, pools=[], guard=None)
    assert not run(agent, calico_masq, pools=[], guard=None)["changed"]
    agent.ok("restore")
    run(agent, calico_masq, **MASQ, guard=None)
    assert "allow_empty" in agent.node.module(module=calico_masq, pools=[])["msg"]
    agent.node.exec("nft", "flush", "ruleset")
    assert "allow_empty" in agent.node.module(module=calico_masq, pools=[], **agent.options)["msg"]


@pytest.mark.slow
@pytest.mark.parametrize("is_check", [False, True])
def test_a_module_without_input_and_entries_is_left_out(nft_agent: Agent, is_check: bool) -> None:
    run(nft_agent, floating_ip, mappings=[], guard=None)
    before = nft_agent.node.saves()
    results = look(nft_agent, is_check, calico_masq={}, floating_ip={}, service_loop_block={})
    assert [bool(result["skip_reason"]) and not result["changed"] for result in results.values()] == [True] * 3
    assert nft_agent.node.saves() == before


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_rules_without_input_stop_the_role_before_it_writes(nft_agent: Agent, dataplane: str) -> None:
    assert nft_agent.node.module(module=floating_ip, **FLOATING, dataplane=dataplane)["changed"]
    result = look(nft_agent, calico_masq=MASQ, floating_ip={})["floating_ip"]
    assert result["failed"] and NO_INPUT in result["msg"]


@pytest.mark.slow
def test_stored_entries_without_input_stop_the_role_after_a_flush(nft_agent: Agent) -> None:
    run(nft_agent, floating_ip, **FLOATING, guard=None)
    nft_agent.node.exec("nft", "flush", "ruleset")
    result = look(nft_agent, calico_masq=MASQ, floating_ip={})["floating_ip"]
    assert result["failed"] and NO_INPUT in result["msg"]


@pytest.mark.slow
def test_a_null_stops_the_role(nft_agent: Agent) -> None:
    null = {"blanks": [{"name": "calico_nat_floating_ip_mappings", "path": ["mappings"], "is_null": True}]}
    result = look(nft_agent, calico_masq=MASQ, floating_ip=null)["floating_ip"]
    assert result["failed"] and NO_INPUT in result["msg"]


@pytest.mark.slow
def test_an_export_without_pools_stops_the_role_before_the_services(nft_agent: Agent, tmp_path: Path) -> None:
    (tmp_path / "cluster.json").write_text(json.dumps(service()))
    exported = {"cluster": [str(tmp_path / "cluster.json")], "remote_src": True}
    result = look(nft_agent, kube_nat_chains=OLD, calico_masq=exported)["calico_masq"]
    assert result["failed"] and "contains no IPPool" in result["msg"]
