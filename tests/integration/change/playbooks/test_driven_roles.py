# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The driver that many tests use instead of a play."""

from __future__ import annotations

import pytest
from support.drivers.role import KILLED, UNREACHABLE, DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

pytestmark = pytest.mark.slow


@pytest.fixture
def fleet(tmp_path):
    with node() as first, node() as second:
        fleet = DrivenFleet(tmp_path, {"node1": first, "node2": second}, kube_nat_backend="nft",
                            node_cluster="cluster.json", node_name="{{ inventory_hostname }}", node_prerequisites=False,
                            persistence_units="never", ansible_become=False)
        fleet.write("cluster.json", cluster(["10.244.1.5"]))
        yield fleet


def test_hooks_act_between_the_steps_and_replace_answers(fleet):
    armed_rules = []

    def lose_the_answer(execution):
        if execution.guard == "armed":
            armed_rules.append(fleet.nodes["node1"].save("ipv4"))
            return UNREACHABLE
        return None

    run = fleet.role("node", after=lose_the_answer).failed("the test has cut the connection")
    assert run.batches == [["node1"]] and "KUBE-" in armed_rules[0] and "KUBE-" not in str(fleet.saves())
    fleet.role("node", "--check", before=lambda _execution: {"failed": True, "msg": "no luck"}).failed("no luck")
    assert fleet.role("node", "--check", before=lambda _execution: KILLED).code == -9
