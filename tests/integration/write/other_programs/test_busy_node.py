# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Another program changes nftables all the time, so that the tools never finish with a large table."""

from __future__ import annotations

import itertools
import json
import re

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import ToolTimeoutError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import contention, private_copy
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.process import run_tool
from support.drivers.audits import alarms, audit_live
from support.fakes.busy import BANS, busy, own_chain
from support.fakes.foreign import foreign_part, load_foreign
from support.harness.fleet import TOP, cluster
from support.harness.follower import followed_cluster, follower
from support.harness.waiting import wait_until

MODES = pytest.mark.parametrize("mode", ["iptables", "nftables"])
SERVICES = 300
LISTING = {"iptables": ["iptables-nft-save"], "nftables": ["nft", "list", "table", "ip", "kube-proxy"]}


def objects(number):
    return cluster([f"10.244.{number}.{host}" for host in (1, 2, 3)], SERVICES)["items"]


def apply(agent, mode, number, **arguments):
    path = agent.folder.parent / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": objects(number)}))
    return agent.node.module(cluster=str(path), remote_src=True, node_name="node1", mode=mode, families=["ipv4"],
                             **agent.options, **arguments)


def succeeded(result):
    assert not result.get("failed"), result["msg"]
    return result


def rules(host, mode):
    return sorted(line.strip() for line in host.exec(*LISTING[mode]).splitlines() if line[:1] not in "#:")


def check_that_the_tool_starves(host, mode):
    def starves():
        try:
            run_tool(LISTING[mode], limit=2)
        except ToolTimeoutError:
            return True
        return False

    # A fast machine sometimes lists the rules between two changes.
    host.run_inside(lambda: wait_until(starves, "a listing that does not finish"))


@pytest.mark.seeded(cases=2)
@pytest.mark.guarantee(6)
@MODES
@pytest.mark.parametrize("where", ["another table", "the same table"])
def test_a_plan_an_apply_and_an_audit_finish(nft_agent, mode, where):
    host = nft_agent.node
    foreign = load_foreign(host)
    succeeded(apply(nft_agent, mode, 1))
    # A foreign chain in the table kube-proxy would be removed, so that mode gets one in a table of the same family.
    with busy(host, transactions=BANS if where == "another table" else own_chain("ip", "nat")):
        check_that_the_tool_starves(host, mode)
        planned = succeeded(apply(nft_agent, mode, 2, check=True))
        assert succeeded(apply(nft_agent, mode, 2, expect_plan=planned["plan_sha256"]))["changed"]
        audit = audit_live(host, objects(2), mode=mode, families=["ipv4"])
    assert not audit["changed"]
    assert not alarms(audit).keys() - {"forwarding-off"}
    assert not succeeded(apply(nft_agent, mode, 2, check=True))["changed"]
    assert foreign_part(host.save("ipv4")) == foreign["ipv4"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@MODES
def test_a_guard_rolls_back(nft_agent, mode):
    succeeded(apply(nft_agent, mode, 1))
    before = rules(nft_agent.node, mode)
    with busy(nft_agent.node):
        nft_agent.armed(timeout=3600)
        assert succeeded(apply(nft_agent, mode, 2, guard="run-1"))["changed"]
        nft_agent.ok("roll-back", "--run", "run-1")
    assert rules(nft_agent.node, mode) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@MODES
def test_the_agent_restores_flushed_rules(nft_agent, mode):
    succeeded(apply(nft_agent, mode, 1))
    before = rules(nft_agent.node, mode)
    nft_agent.node.exec("nft", "flush", "table", "ip", "nat" if mode == "iptables" else "kube-proxy")
    with busy(nft_agent.node):
        nft_agent.ok("heal")
    assert rules(nft_agent.node, mode) == before


@pytest.mark.slow
def test_follow_applies_a_change_with_the_rights_of_its_unit(nft_agent, monkeypatch):
    unit = dict(re.findall(r"(?m)^(\w+)=(.*)", (TOP / "roles/follow/templates/nodenet-follow.service.j2").read_text()))
    assert "net" in unit["RestrictNamespaces"].split()
    capabilities = ",".join(["-all", *(name.replace("CAP_", "+").lower()
                                       for name in unit["CapabilityBoundingSet"].split())])
    command = nft_agent.command()
    monkeypatch.setattr(nft_agent, "command", lambda *words: [
        *command[:4], "setpriv", f"--bounding-set={capabilities}", *command[4:], *words])
    with followed_cluster(nft_agent, objects(1)) as api, busy(nft_agent.node), follower(nft_agent) as program:
        program.wait_for_update()
        api.replace(objects(2))
        program.wait(lambda: "chains changed" in program.log, 120)
        program.wait(lambda: not nft_agent.status()["follow"]["errors"])
    assert "--to-destination 10.244.2.1:" in nft_agent.node.save("ipv4")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@MODES
def test_a_write_that_the_other_program_surprises_is_planned_again(nft_agent, mode, monkeypatch):
    # As if the changes began after the node was read.
    monkeypatch.setattr(contention, "_BUSY_CHANGES", 10**9)
    monkeypatch.setattr(contention, "_WRITE_PATIENCE", 2)
    monkeypatch.setattr(contention, "_RECENT", 3600)
    planned = succeeded(apply(nft_agent, mode, 1, check=True))
    with busy(nft_agent.node, per_second=1000):
        assert succeeded(apply(nft_agent, mode, 1, expect_plan=planned["plan_sha256"]))["changed"]
    assert not succeeded(apply(nft_agent, mode, 1, check=True))["changed"]


@pytest.mark.slow
@MODES
def test_without_a_copy_the_run_fails_with_the_cause_and_the_old_rules(nft_agent, mode, monkeypatch):
    def forbidden(_action):
        raise PermissionError(1, "Operation not permitted")

    def failed_run():
        before = rules(nft_agent.node, mode)
        with busy(nft_agent.node, per_second=1000):
            result = apply(nft_agent, mode, next(numbers))
        return (before, result) if result.get("failed") else None

    numbers = itertools.cycle((2, 1))
    succeeded(apply(nft_agent, mode, 1))
    monkeypatch.setattr(private_copy, "run_in_new_network", forbidden)
    monkeypatch.setattr(contention, "_LAST_PATIENCE", 5)
    # A fast machine sometimes finishes a run between two changes.
    before, result = wait_until(failed_run, "a run does not finish")
    assert "whenever another program changes nftables" in result["msg"]
    assert "Operation not permitted" in result["msg"]
    assert rules(nft_agent.node, mode) == before
