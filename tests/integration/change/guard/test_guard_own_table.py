# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The rollback of the collection's own table."""

from __future__ import annotations

import json
import os
import signal

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import locked
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from support.fakes.programs import running
from support.networks.addressed_node import BILLING, ENTRY, MAIL, MAPPING, OWN, PARTNER, addressed_node

OPEN = {key: value for key, value in MAPPING.items() if key != "ports"}


@pytest.fixture
def site(nft_agent):
    with addressed_node(nft_agent) as addressed:
        yield addressed


def roll_back(site):
    predicted = site.agent.guard("rolled_back", "run-1", check=True)
    result = site.agent.guard("rolled_back", "run-1")
    assert not result.get("failed"), result["msg"]
    assert result["restored"] == predicted["restored"] and "nodenet" in str(predicted["diff"])
    return result


def test_a_removed_entry_comes_back_but_not_for_another_pod(site):
    site.start_pod("billing/job", "10.244.1.8")
    site.write_all()
    site.agent.armed()
    site.run(floating_ip, mappings=[], allow_empty=True, guard="run-1")
    site.run(egress_nat, entries=[], guard="run-1")
    assert (site.tables(), site.announcements()) == ("", [])
    site.end_pod("billing/job")
    site.start_pod("shop/web", "10.244.1.8")
    assert "options of floating_ip with the present pods" in roll_back(site)["restored"]
    assert site.works() and site.seen_as("shop/web") == OWN
    assert site.agent.ok("heal") == ""
    # Healing knows the restored pods.
    site.end_pod("billing/api")
    site.start_pod("shop/api", BILLING)
    site.agent.ok("heal")
    assert site.seen_as("shop/api") == OWN


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("has_felix", [False, True])
def test_the_first_entries_leave_nothing_also_beside_a_felix_that_has_started(site, tmp_path, has_felix):
    site.agent.armed()
    site.write_all(guard="run-1")
    with running("calico-node" if has_felix else "other", site.node, tmp_path):
        assert bool(roll_back(site)["not_restored"]) == has_felix
    assert (site.tables(), site.announcements()) == ("", [])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new", "order"), [(MAPPING, OPEN, ["ipv4 nodenet", "ipv4 nat"]),
                                                   (OPEN, MAPPING, ["ipv4 nat", "ipv4 nodenet"])])
def test_the_place_that_gets_a_floating_ip_back_is_written_first(site, old, new, order):
    site.run(floating_ip, mappings=[{**old, "internal": MAIL}])
    site.agent.armed()
    site.run(floating_ip, mappings=[{**new, "internal": MAIL}], guard="run-1")
    assert roll_back(site)["restored"] == order
    assert site.is_open(25) and site.is_open(8080) == (old is OPEN)


@pytest.mark.slow
def test_the_part_of_a_module_that_did_not_write_stays(site):
    site.write_all()
    site.agent.armed()
    site.run(egress_nat, entries=[{**ENTRY, "to": ["203.0.113.0/24"]}], guard="run-1")
    # The service would restore the chain, and the rollback would start one that was killed.
    with locked(site.agent.state, None):
        os.kill(*site.node.pod_followers(), signal.SIGSTOP)
    site.node.exec("nft", "flush chain ip nodenet fip-outgoing")
    roll_back(site)
    assert (site.seen_as("billing/api"), site.seen_as("mail/smtp-0")) == (PARTNER, OWN)


@pytest.mark.slow
def test_a_reboot_under_the_guard_restores_the_parts_that_no_configuration_has(site):
    site.write_all(remember=False)
    site.agent.armed()
    site.node.exec("nft", "flush ruleset")
    site.masquerade()
    site.agent.ok("restore")
    assert site.works()


@pytest.mark.slow
def test_the_snapshot_of_an_earlier_release_had_no_table(site):
    site.agent.armed()
    site.write_all(guard="run-1")
    path = site.agent.folder / "guard/snapshot.json"
    old = {key: value for key, value in json.loads(path.read_text()).items() if key not in ("nodenet", "pods")}
    path.write_text(json.dumps({**old, "version": 7}))
    roll_back(site)
    assert (site.tables(), site.announcements()) == ("", [])
