# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each playbook checks its variables before it reads a cluster or a node."""

from __future__ import annotations

import re

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster

pytestmark = pytest.mark.slow

TIMEOUT = {"nodenet_node_timeout": "soon"}
DEADLINE = {"nodenet_pod_deadline": 0}
#: A wrong value, and the task that must refuse it.
CASES = {
    "plan": ({"nodenet_refuse": ["loss"]}, "Read the cluster"),
    "apply": ({"nodenet_commit_confirm_timeout": 1}, "Check the variables"),
    **dict.fromkeys(("verify", "collect", "nftables_readiness"), (DEADLINE, "Read the cluster")),
    "explain": (DEADLINE, "Look up the source and the destination"),
    "merge_reports": ({"nodenet_fail_on": ["brokn"]}, "Merge the results"),
    **dict.fromkeys(("prepare", "ipvs_cleanup", "follow"), (TIMEOUT, "Check the variables")),
    "remove": (TIMEOUT, "Check the variables"), "rollback": (TIMEOUT, "Start the run"),
    "export": ({"nodenet_export_file": True}, "Write the export"),
    "molecule_init": ({"nodenet_refuse": ["loss"]}, "Add the files")}
BEFORE_THE_CHECK = {"Look for variables that use facts", "Gather facts", "Remove the report of the last run"}


@pytest.fixture
def fleet(tmp_path, nft_node):
    return DrivenFleet(tmp_path, {"node1": nft_node}, nodenet_cluster_file="cluster.json", node_prerequisites=False,
                       node_persistence=False, node_families=["ipv4"])


@pytest.mark.seeded(cases=5)
@pytest.mark.parametrize("playbook", CASES)
def test_the_first_task_refuses_a_wrong_value(fleet, playbook):
    variables, task = CASES[playbook]
    [name] = variables
    run = fleet.playbook(playbook, **variables).failed(f"{name}: ")
    assert re.search(rf"{name}: \S+ is not ", run.flat)
    assert {*re.findall(r"(?m)^TASK \[(.*)\]", run.text)} - BEFORE_THE_CHECK == {task}


def test_a_window_runs_with_null_in_its_variables_and_warns(fleet):
    fleet.write("cluster.json", cluster(["10.244.1.5"]))
    nulls = dict.fromkeys(("nodenet_dir", "nodenet_hosts", "nodenet_slice", "nodenet_refuse", "nodenet_serial",
                           "nodenet_fail_on", "nodenet_ignore", "nodenet_recheck_delay", "nodenet_select"))
    assert "nodenet_refuse is null" in fleet.playbook("plan", **nulls).ok().flat
    fleet.playbook("apply", nodenet_plan=".nodenet/plan.json", node_persistence=True).failed(
        "node_persistence was planned as false, and is now true")
    assert "nodenet_refuse is null" in fleet.playbook("apply", nodenet_plan=".nodenet/plan.json", **nulls).ok().flat
    fleet.playbook("verify", **nulls, nodenet_saves=None, nodenet_connect=None)
    assert "node1" in (fleet.folder / ".nodenet/verify.json").read_text()
