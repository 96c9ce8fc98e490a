# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Healing, the restore at boot and the removal of the collection's own table with its announcements."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import runtime_path
from ansible_collections.metal.nodenet.plugins.modules import egress_nat, floating_ip
from support.fakes.programs import running
from support.networks.addressed_node import BILLING, FLOATING, OWN, PARTNER, addressed_node

BOTH = {"floating_ip", "egress_nat"}


def modules_in(log):
    return {module for module in BOTH if f"{module}: restored" in log or f"{module}: nothing was missing" in log}


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.parametrize(("damage", "modules"), [
    ("nft flush ruleset", BOTH), ("nft delete table ip nodenet", BOTH), ("nft flush table ip nodenet", BOTH),
    ("ip link set up0 down; ip link set up0 up", {"floating_ip"}),
    ("nft flush chain ip nodenet egress", {"egress_nat"}), ("nft flush set ip nodenet fip-announced", {"floating_ip"}),
    ("nft add table ip nodenet '{ flags dormant; }'", BOTH)])
def test_healing_runs_the_modules_that_have_lost_something(agent, damage, modules):
    with addressed_node(agent) as site:
        site.write_all()
        assert agent.ok("heal") == ""
        agent.node.exec("sh", "-c", damage)
        site.masquerade()
        assert not site.is_open(8080)
        assert modules_in(agent.ok("heal")) == modules
        assert site.works()
        assert agent.ok("heal") == ""


def test_healing_ends_an_entry_whose_address_another_pod_has(nft_agent):
    with addressed_node(nft_agent) as site:
        site.write_all()
        site.end_pod("billing/api")
        site.start_pod("shop/web", BILLING)
        assert site.seen_as("shop/web") == PARTNER
        assert modules_in(nft_agent.ok("heal")) == {"egress_nat"}
        assert site.seen_as("shop/web") == OWN
        assert nft_agent.ok("heal") == ""


@pytest.mark.slow
def test_the_restore_needs_no_network_and_healing_completes_it(nft_agent):
    with addressed_node(nft_agent, shows_names=True) as site:
        site.write_all()
        site.run(egress_nat, entries=[{"from": "10.244.1.0/24", "address": PARTNER}])
        nft_agent.node.ip("link", "del", "up0")
        for name in ("mail/smtp-0", "billing/api"):
            site.end_pod(name)
        nft_agent.node.close()
        nft_agent.node.open()
        nft_agent.ok("restore")
        assert FLOATING not in site.tables()
        # The service would do the work, and healing would leave it to that.
        nft_agent.node.kill_pod_followers()
        site.connect()
        site.start_pod("mail/smtp-0", "10.244.1.25")
        site.start_pod("billing/api", BILLING)
        nft_agent.ok("heal")
        assert site.works()


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("has_felix", "is_flushed", "options"), [
    (True, False, {"leave_to_owner": True}), (True, True, {"leave_to_owner": True}), (True, False, {}),
    (False, False, {}), (False, True, {})])
def test_a_removal_leaves_nothing(nft_agent, tmp_path, has_felix, is_flushed, options):
    with addressed_node(nft_agent) as site:
        site.write_all()
        if is_flushed:
            nft_agent.node.exec("nft", "delete table ip nodenet")
        of_felix = nft_agent.node.save("ipv4")
        with running("calico-node" if has_felix else "other", nft_agent.node, tmp_path):
            for check in (True, False):
                assert site.run(floating_ip, state="absent", check=check, **options)["changed"]
                site.run(egress_nat, state="absent", check=check, **options)
        assert (site.tables(), site.announcements(), nft_agent.status()["applied"]) == ("", [], [])
        assert (nft_agent.node.save("ipv4") == of_felix) == has_felix

        def has_no_records():
            assert not [name for name in ("egress-pods", "announcement-sysctls") if Path(runtime_path(name)).exists()]

        nft_agent.node.run_inside(has_no_records)
