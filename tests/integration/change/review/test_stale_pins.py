# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The refusal of a stale pin names the other run, and the way on that it names works."""

from __future__ import annotations

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

pytestmark = pytest.mark.slow


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("review", "write", "plan"), [
    (["site.yml", "--check"], "site.yml", "reports/review.json"),
    (["metal.nodenet.plan"], "metal.nodenet.apply", "reports/plan.json")], ids=["role", "apply"])
def test_the_run_that_has_written_since_the_review_is_named(tmp_path, review, write, plan):
    with node() as network:
        fleet = DrivenFleet(tmp_path, {"node1": network}, node_cluster="cluster.json", nodenet_dir="reports",
                            node_prerequisites=False, persistence_units="never")
        fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}])
        fleet.write("cluster.json", cluster(["10.244.1.5"], 1, ["node1"]))
        fleet.write("other.json", cluster(["10.244.1.5"], 2, ["node1"]))
        fleet.run(*review).ok()
        fleet.playbook("apply", node_cluster="other.json", nodenet_dir="other").ok()
        [run_id] = fleet.read("other/result.json")["run_ids"]
        fleet.run(write, nodenet_plan=plan).failed("the node's rules have changed since the plan", "default/web1",
                                                   f"run {run_id} has written", "make a new plan")
        fleet.run(*review).ok()
        fleet.run(write, nodenet_plan=plan).ok()
