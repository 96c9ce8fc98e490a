# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The controller is killed between the confirmations of a run that moves announced addresses."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.modules import commit_guard
from support.drivers.role import KILLED
from support.harness.waiting import wait_until
from support.networks.own_pods import own_pods

pytestmark = pytest.mark.slow

FIRST, SECOND = "192.0.2.25", "192.0.2.26"


def lead_to(site, folder, first, second):
    """Return the fleet in which the two addresses lead to the pods of these nodes."""
    mappings = [{"external": address, "endpoint": f"mail/on-{number}", "announce": True}
                for address, number in ((FIRST, first), (SECOND, second))]
    return site.fleet(folder, calico_nat_floating_ip_mappings=mappings, node_egress=[],
                      node_probe_expectations=False, nodenet_dir=str(folder / "reports"))


def kill_after_first_confirmation(fleet):
    """Write, and then let the other guards roll back."""
    def armed():
        return [host for host in fleet.nodes if (fleet.state_dir(host) / "guard/snapshot.json").exists()]

    fleet.run("site.yml", after=lambda execution: KILLED if execution.guard == "confirmed" else None)
    assert len(armed()) == len(fleet.nodes) - 1
    for host in armed():
        fleet.nodes[host].module(module=commit_guard, state="rolled_back", state_dir=str(fleet.state_dir(host)))
    assert not armed()


def start(site, folder):
    for number in site.nodes:
        site.start(f"mail/on-{number}", number, 25)
    lead_to(site, folder, 1, 2).run("site.yml").ok()


def test_a_chain_of_moves_leaves_each_address_with_one_holder(tmp_path):
    with own_pods(3) as site:
        start(site, tmp_path)
        fleet = lead_to(site, tmp_path, 2, 3)
        kill_after_first_confirmation(fleet)
        wait_until(lambda: [site.reached(FIRST), site.reached(SECOND)] == ["mail/on-1", "mail/on-3"],
                   "both addresses lead to a pod", 30)
        assert [site.holders(FIRST), site.holders(SECOND)] == [[1], [3]]
        assert "on no node" not in (tmp_path / "reports/result.md").read_text()


def test_result_review_and_audit_name_the_address_that_a_swap_has_left_without_a_holder(tmp_path):
    with own_pods() as site:
        start(site, tmp_path)
        fleet = lead_to(site, tmp_path, 2, 1)
        kill_after_first_confirmation(fleet)
        assert [site.holders(FIRST), site.holders(SECOND)] == [[], [1]]
        result = (tmp_path / "reports/result.md").read_text()
        review, audit = fleet.run("site.yml", "--check"), fleet.playbook("verify")
        assert f"Floating IP {FIRST}, {SECOND}: the nodes swap these addresses" in result
        assert f"+ floating IP {FIRST}" in review.ok().flat
        audit.failed(f"traffic not delivered: floating IP {FIRST}")
        fleet.run("site.yml").ok()
        assert [site.reached(FIRST), site.reached(SECOND)] == ["mail/on-2", "mail/on-1"]
        assert [site.holders(FIRST), site.holders(SECOND)] == [[2], [1]]
