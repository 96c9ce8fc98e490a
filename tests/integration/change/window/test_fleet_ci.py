# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The files and exit codes that a CI job gets from the playbooks."""

from __future__ import annotations

import pytest
from support.harness.fleet import cluster
from support.harness.node import node
from support.networks.small_fleet import SmallFleet
from support.samples.reports import junit_outcomes

pytestmark = pytest.mark.slow


@pytest.fixture
def fleet(tmp_path):
    """node1 has no rules yet, and node2 cannot be reached."""
    with node() as lost:
        pass
    with node() as empty:
        created = SmallFleet(tmp_path, {"node1": empty, "node2": lost}, nodenet_cluster_file="cluster.json",
                             node_calico_nat=False, node_name="{{ inventory_hostname }}")
        created.write("cluster.json", cluster(["10.244.1.5"]))
        yield created


def outcomes(fleet, name):
    return junit_outcomes((fleet.folder / ".nodenet" / f"{name}.xml").read_bytes())


def files(fleet):
    return {path.name for path in (fleet.folder / ".nodenet").iterdir() if path.is_file()} - {".gitignore"}


def test_plan_fails_on_changes_only_if_asked_and_leaves_no_old_result(fleet):
    fleet.playbook("plan", "--limit=node1", nodenet_fail_on=["broken", "differs", "failed", "not compared"]).ok()
    assert outcomes(fleet, "plan") == {"node1": "passed"}
    fleet.playbook("plan", nodenet_fail_on="changes").failed("node2: no plan", "Changes on: node1")
    assert outcomes(fleet, "plan") == {"node1": "failure", "node2": "error"}
    assert files(fleet) == {"plan.json", "plan.html", "plan.md", "plan.xml"}
    fleet.playbook("plan", nodenet_cluster_file="missing.json").failed("missing.json")
    assert outcomes(fleet, "plan") == {"node1": "error", "node2": "error"}
    plan = fleet.read(".nodenet/plan.json")
    assert sorted(plan["failed"]) == ["node1", "node2"] and plan["verdict"]["result"] == "unknown"


def test_verify_and_merge_reports(fleet):
    fleet.playbook("verify", nodenet_fail_on=["broken"]).ok()
    assert outcomes(fleet, "verify") == {"node1": "skipped", "node2": "skipped"}
    fleet.playbook("merge_reports", nodenet_reports=[".nodenet/verify.json"]).failed("Drift on: node1")
    assert outcomes(fleet, "verify") == {"node1": "failure", "node2": "error"}
    assert "| differs |  | node1 |" in (fleet.folder / ".nodenet/verify.md").read_text()
    fleet.playbook("verify", nodenet_cluster_file="missing.json").failed("missing.json")
    assert outcomes(fleet, "verify") == {"node1": "error", "node2": "error"}
    assert files(fleet) == {"verify.xml"}


def test_nftables_readiness(fleet):
    fleet.playbook("nftables_readiness").failed("Could not be checked: node2")
    cases = outcomes(fleet, "nftables_readiness")
    assert cases.pop("node2") == "error"
    assert cases.pop("node1") != "error"
    assert files(fleet) == {"nftables_readiness.xml"}
