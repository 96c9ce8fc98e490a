# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The follower keeps working after the rollback of its handover, and after a restart during an outage of the API."""

from __future__ import annotations

import signal
import time
from contextlib import ExitStack

import pytest
from support.fakes.cluster_api import PATHS
from support.fakes.programs import running
from support.harness.follower import ask, follower, write_options
from support.harness.node import node
from support.networks.followed_site import OWN, Site

pytestmark = pytest.mark.slow


@pytest.fixture
def make_site(nft_agent):
    with ExitStack() as stack:
        yield lambda **options: Site(stack, nft_agent, **options)


def health(host, program):
    """Return the statuses of the Service and of the node, after the time in which a follower becomes late."""
    program.wait_for_update(time.time())
    program.wait_for_update(time.time() + 1)
    return [ask(host, port, "/healthz")[0] for port in (32100, 10256)]


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("mode", "is_killed"), [("iptables", False),
                                                 ("nftables", True)])
def test_the_follower_goes_on_after_the_rollback_of_its_handover(make_site, tmp_path, mode, is_killed):
    site = make_site(is_handover=True, mode=mode)
    with running("kube-proxy", site.node, tmp_path):
        site.confirmed_run("run-1", 10, mode=mode)
        planned = site.agent.guard("rolled_back", "run-1", check=True, undo_confirmed=True)
    site.move(12)
    if is_killed:
        site.program.process.kill()
        site.program.process.wait()
    assert not site.agent.guard("rolled_back", "run-1", undo_confirmed=True).get("warnings")
    assert site.agent.status()["applied"] == ["kube_nat_chains"]
    assert "Apply again before you stop kube-proxy" in str(planned["warnings"])
    if is_killed:
        site.program = site.stack.enter_context(follower(site.agent))
    site.move(13)
    site.program.wait(lambda: ask(site.node, 32100, "/", host=OWN)[0] == 200)
    assert site.pods_after_reboot() == [13]


def test_it_goes_on_with_the_old_options(make_site):
    site = make_site(is_handover=True)
    site.confirmed_run("run-1", 10, masquerade_bit=12)
    assert [site.agent.guard("rolled_back")["changed"] for _run in range(2)] == [True, False]
    assert site.agent.status()["applied"] == ["kube_nat_chains"]
    site.move(12)
    assert (site.pods_after_reboot(), site.mark()) == ([12], [14])


def test_a_rollback_to_a_node_without_rules_says_that_nothing_follows(make_site):
    site = make_site(is_handover=True)
    site.node.exec("nft", "flush", "ruleset")
    site.confirmed_run("run-1", 10)
    assert "Start kube-proxy, or apply again" in str(site.agent.guard("rolled_back").get("warnings"))
    assert site.pods() == []


def test_restarts_during_an_outage_keep_the_health_but_a_reboot_does_not(make_site, tmp_path):
    site = make_site(sync_period=0.5)
    site.api.errors = dict.fromkeys(PATHS, 503)
    site.lock_out()
    write_options(site.agent, tmp_path / "pki", sync_period=0.5, healthz_bind_address="0.0.0.0:10256")
    for number in (signal.SIGTERM, signal.SIGKILL):
        site.program.process.send_signal(number)
        site.program.process.wait()
        site.program = site.stack.enter_context(follower(site.agent))
        assert health(site.node, site.program) == [200, 200]
    site.stop()
    with node() as rebooted:
        agent = site.agent.on(rebooted)
        agent.ok("restore")
        for _start in range(2):
            with follower(agent) as program:
                assert health(rebooted, program) == [503, 503]
