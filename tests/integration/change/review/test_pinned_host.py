# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A pinned run repairs a sysctl that an earlier task resets."""

from __future__ import annotations

import json

import pytest
from support.drivers.role import DrivenFleet
from support.harness.fleet import cluster
from support.harness.node import node

pytestmark = pytest.mark.slow

PLAN = "reports/review.json"


class HardenedSite:
    """One node. Before the role, a task switches forwarding off. Check mode skips it, so no review shows that."""

    def __init__(self, folder, network):
        self.node, self.services = network, 0
        self.fleet = DrivenFleet(folder, {"node1": network}, node_cluster="cluster.json", nodenet_dir="reports",
                                 node_prerequisites=True, prerequisites_install=False, prerequisites_br_netfilter=False,
                                 prerequisites_sysctl_file=str(folder / "sysctl.conf"), persistence_units="never",
                                 prerequisites_modules_file=str(folder / "modules.conf"))
        self.fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"],
                                       "pre_tasks": [{"command": "sysctl -w net.ipv4.ip_forward=0"}]}])

    def add_service(self):
        self.services += 1
        self.fleet.write("cluster.json", cluster(["10.244.1.5"], self.services, ["node1"]))

    def write_first_service(self):
        """Write one Service, and add another to the export."""
        self.add_service()
        self.fleet.run("site.yml", nodenet_commit_confirm=False).ok()
        self.add_service()

    def has_services_and_forwards(self):
        return (f"default/web{self.services - 1}" in json.dumps(self.fleet.saves())
                and self.node.exec("sysctl", "-n", "net.ipv4.ip_forward").strip() == "1")


@pytest.fixture
def site(tmp_path):
    with node() as network:
        yield HardenedSite(tmp_path, network)


def test_a_pinned_run_repairs_what_a_hardening_task_has_reset(site):
    site.write_first_service()
    site.fleet.run("site.yml", "--check").ok()
    assert [group["host_changes"] for group in site.fleet.read(PLAN)["groups"]] == [[]]
    site.fleet.run("site.yml", nodenet_plan=PLAN, node_probe_expectations=True).ok()
    assert site.has_services_and_forwards()
    assert "net.ipv4.ip_forward" in (site.fleet.folder / "reports/result.md").read_text()
    assert any("ip_forward: 0" in line for line in site.fleet.read("reports/result.json")["host_changes"])
