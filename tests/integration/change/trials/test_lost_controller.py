# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With real sshd and systemd, a node of the role comes back by itself if the controller cannot confirm it."""

from __future__ import annotations

import shutil
import signal
from contextlib import ExitStack

import pytest
from support.drivers.role import KILLED
from support.harness.waiting import wait_until
from support.networks.driven_site import DrivenSite
from support.networks.path_network import INTERNAL
from support.networks.remote_node import SSH_PORT, start_sshd
from support.networks.tried_site import CLUSTER_IP, DEAD, SPARE, SiteService, pods
from support.packets.servers import working

pytestmark = pytest.mark.slow

SSH = {("router", INTERNAL[4].format(2), SSH_PORT)}


@pytest.fixture
def site(tmp_path):
    """A site whose node2, the first after the canary, is reached over SSH. Its guard is a unit of systemd."""
    with ExitStack() as stack:
        created = DrivenSite(stack, tmp_path)
        created.over_ssh = start_sshd(stack, created, 2)
        yield created


def prepare(site, seconds=30, **variables):
    site.set([{"from": "pods", "to": "shop/db"}], {"node2": {**site.over_ssh, **variables}}, ansible_pipelining=True,
             nodenet_commit_confirm_timeout=seconds, nodenet_accept=["shop/git"])


def wait_for_guard(site, rules):
    """Check that only the canary keeps its new rules."""
    assert site.fleet.saves()["node2"] != rules["node2"]
    wait_until(lambda: site.fleet.saves()["node2"] == rules["node2"] and not site.has_guards(),
               "the guard has rolled back", 90)
    assert [name for name, now in site.fleet.saves().items() if now != rules[name]] == ["node1"]
    # Without systemd, the guard has this log.
    assert not (site.fleet.state_dir("node2") / "guard.log").exists()


def test_after_a_lockout_in_the_second_batch(site):
    """A node port takes Ansible's port, and the operator accepts that by mistake."""
    rules = site.fleet.saves()
    site.services["git"] = SiteService(22, 8080, pods(3), node_port=SSH_PORT)
    prepare(site)
    site.run("role").failed("changed node1", "unconfirmed node2", "not reached node3", "rolls back by itself",
                            "To roll back now", "To take node1 back, too")
    assert not working(site.hosts, SSH, 1)
    wait_for_guard(site, rules)
    assert working(site.hosts, SSH, 1)


def test_after_the_controller_is_killed(site):
    rules = site.fleet.saves()
    site.services["db"].endpoints = list(SPARE.values())
    prepare(site)
    run = site.run("role", "--limit", "node1,node2", before=lambda execution: KILLED if (
        execution.host, execution.guard) == ("node2", "confirmed") else None)
    assert run.code == -signal.SIGKILL, run.text
    wait_for_guard(site, rules)
    assert working(site.hosts, {("pod2", CLUSTER_IP[4].format(11), 5432)})
    # Its connections have worked, so it has waited for the timer.
    assert site.fleet.read("state/node2/guard/runs.json")["runs"][-1]["reason"].startswith("not confirmed until")


def test_a_broken_connection_does_not_wait_for_the_timer(site):
    rules = site.fleet.saves()
    site.services["db"].endpoints = list(DEAD.values())
    prepare(site, 600)
    run = site.run("role", "--limit", "node2", after=lambda execution: KILLED if execution.guard == "armed" else None)
    assert run.code == -signal.SIGKILL, run.text
    wait_until(lambda: not site.has_guards(), "the node has rolled back", 90)
    assert site.fleet.saves() == rules and not (site.fleet.state_dir("node2") / "guard.log").exists()
    reason = "to shop/db at 10.96.0.11:5432 worked before the write"
    assert reason in site.run("rollback", "--limit", "node2").ok().flat
    shutil.rmtree(site.fleet.folder / "reports")
    review = site.run("role", "--check", "--limit", "node2").ok().flat
    assert "this change was rolled back at" in review and reason in review
