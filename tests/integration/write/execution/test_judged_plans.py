# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a write compares before its first step, and what that and a look cost the node."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import lock_time
from ansible_collections.metal.nodenet.plugins.module_utils.commands import steps

OPTIONS = {"ingress_filter": {"entries": [{"ports": [9000], "allow": []}], "refuse": []},
           "calico_masq": {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]},
           "service_loop_block": {"cidrs": ["10.96.0.0/12"]}}


def run_steps(agent, check=False, environment=None, **arguments):
    request = [{"name": name, "module": name,
                "options": {**agent.options, "families": ["ipv4"], "remember": True, **own}}
               for name, own in OPTIONS.items()]
    return agent.node.run_module(steps, {"steps": request, **arguments}, check, environment)


def judged_plans(agent):
    return {name: result["plan_sha256"] for name, result in run_steps(agent)["step_results"].items()}


def test_no_step_runs_if_the_last_plan_differs_and_the_node_is_read_once_for_that(nft_agent, shims):
    plans, before = judged_plans(nft_agent), nft_agent.node.exec("nft", "list", "ruleset")
    nft_agent.node.exec("nft", "add table ip nodenet; add chain ip nodenet other")
    shims.add("nft", 'echo "$*" >>$HERE/calls; exec $REAL "$@"')
    result = run_steps(nft_agent, False, shims.environment, writes=True, plans={**plans, "service_loop_block": "0"})
    assert ("service_loop_block" in result["differing"], result["step_results"]) == (True, {})
    assert len(shims.log("calls")) == len(set(shims.log("calls")))
    nft_agent.node.exec("nft", "delete table ip nodenet")
    assert nft_agent.node.exec("nft", "list", "ruleset") == before


def test_the_judged_plans_are_written_and_a_run_without_changes_wakes_no_service(nft_agent):
    plans = judged_plans(nft_agent)
    looked = lock_time(nft_agent.state)
    result = run_steps(nft_agent, writes=True, plans=plans)
    assert [step["changed"] for step in result["step_results"].values()] == [True] * len(OPTIONS)
    written = lock_time(nft_agent.state)
    assert not run_steps(nft_agent)["checked"]
    run_steps(nft_agent, writes=True)
    assert looked != written == lock_time(nft_agent.state)
