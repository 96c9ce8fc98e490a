# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Healing moves a jump of Calico only if an entry has lost its effect, and costs nothing more until rules change."""

from __future__ import annotations

import json
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, service_loop_block
from support.drivers.calico import rules
from support.fakes.programs import running
from support.fakes.shims import Shims
from support.harness.agent import Agent
from support.harness.follower import followed_cluster, follower
from support.harness.waiting import wait_until
from support.networks.cni_node import ADDRESSES, FIRST_NUMBER, FIRST_POD, CniNode, Request
from support.networks.followed_site import EXPORT

OWN = ADDRESSES["ipv4"]
BLOCKED, TO_SERVER = Request(FIRST_POD, OWN.unused["10.96.0.0/12"]), Request(FIRST_POD, OWN.outside)
MASQUERADING = {"pools": [{"cidr": OWN.pool, "masquerade": True}], "nat_outgoing_address": OWN.nat}
BACKENDS = ["nft", pytest.param("legacy", marks=pytest.mark.slow)]


@pytest.fixture
def start(tmp_path):
    """Return a function that builds a node with a CNI, a NAT address and a blocked range, and its agent."""
    with ExitStack() as stack:
        def build(cni, backend):
            site = CniNode(stack, tmp_path, cni, backend)
            site.cni.start()
            site.add_pod(FIRST_POD, FIRST_NUMBER)
            agent = Agent(site.node, tmp_path)
            for module, entries in ((calico_masq, MASQUERADING), (service_loop_block, {"cidrs": ["10.96.0.0/12"]})):
                result = site.node.module(module=module, backend=backend, **entries, **agent.options)
                assert not result.get("failed"), result["msg"]
            wait_until(lambda: source_of(site, TO_SERVER) == OWN.nat, "the server sees the NAT address", 30)
            return site, agent

        yield build


def source_of(site, request):
    """Return the source with which a request arrives; None if it is dropped."""
    [delivery] = site.send([request], 0.3)
    return delivery and delivery.source


def reads_all_rules(agent, tmp_path):
    """Run heal, which must change nothing, and return whether it has started more than listings of single chains."""
    shims = Shims(tmp_path / "shims")
    (shims.folder / "calls").write_text("")
    for tool in ("iptables", "ip6tables"):
        for name in (f"{tool}-save", f"{tool}-{agent.node.backend}-save"):
            shims.add(name, 'echo save >>$HERE/calls; exec $REAL "$@"')
    assert agent.ok("heal", environment=shims.environment) == ""
    return bool(shims.log("calls"))


@pytest.mark.parametrize("backend", BACKENDS)
def test_a_jump_returns_above_a_chain_that_accepts_a_blocked_range(start, tmp_path, backend):
    site, agent = start("kube-router", backend)
    assert not reads_all_rules(agent, tmp_path)
    for _sync in range(2):
        site.cni.start()
        assert source_of(site, BLOCKED)
        assert "service_loop_block: misplaced: ipv4" in agent.ok("heal")
        assert not source_of(site, BLOCKED)
        assert not reads_all_rules(agent, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["nft", "legacy"])
def test_a_jump_returns_above_the_masquerading_of_the_cni(start, backend):
    site, agent = start("flannel", backend)
    put_flannel_above_the_jump(site)
    assert source_of(site, TO_SERVER) == OWN.node
    assert "calico_masq: misplaced: " in agent.ok("heal")
    assert source_of(site, TO_SERVER) == OWN.nat
    assert agent.ok("heal") == ""


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["nft", "legacy"])
def test_a_rule_above_a_jump_stays_until_its_chain_overrules_an_entry(start, tmp_path, backend):
    site, agent = start("flannel", backend)
    site.node.load("ipv4", "*filter\n:OTHER - [0:0]\n-I FORWARD -j OTHER\nCOMMIT\n")
    before = rules(site.node, "filter")
    assert reads_all_rules(agent, tmp_path)
    assert not reads_all_rules(agent, tmp_path)
    assert rules(site.node, "filter") == before
    site.node.iptables("-A", "OTHER", "-j", "ACCEPT")
    assert source_of(site, BLOCKED)
    assert "misplaced: " in agent.ok("heal")
    assert not source_of(site, BLOCKED)


@pytest.mark.slow
def test_no_jump_moves_while_felix_runs_or_a_guard_is_armed(start, tmp_path):
    site, agent = start("kube-router", "nft")
    site.cni.start()
    with running("calico-node", site.node, tmp_path):
        assert not reads_all_rules(agent, tmp_path)
    agent.armed()
    try:
        assert not reads_all_rules(agent, tmp_path)
    finally:
        assert not agent.guard("confirmed", "run-1").get("failed")
    assert source_of(site, BLOCKED)
    assert "misplaced: " in agent.ok("heal")


@pytest.mark.slow
def test_a_stored_takeover_moves_the_jump_beside_felix(start, tmp_path):
    site, agent = start("kube-router", "nft")
    site.node.module(module=service_loop_block, backend="nft", cidrs=["10.96.0.0/12"], takeover=True, **agent.options)
    site.cni.start()
    with running("calico-node", site.node, tmp_path):
        assert "service_loop_block: misplaced: " in agent.ok("heal")
    assert not source_of(site, BLOCKED)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("backend", ["legacy", "nft"])
def test_the_follower_restores_the_place(start, backend):
    site, agent = start("kube-router", backend)
    # Without sets, the follower trusts a fingerprint of the rules.
    assert site.node.module(module=calico_masq, state="absent", **agent.options)["changed"]
    with followed_cluster(agent, EXPORT, sync_period=1), follower(agent) as program:
        def updated():
            return (agent.status()["follow"] or {}).get("updated")

        for _sync in range(2):
            for _check in range(3):
                last = updated()
                program.wait(lambda last=last: updated() != last, 30)
            site.cni.start()
            program.wait(lambda: not source_of(site, BLOCKED), 30)


def put_flannel_above_the_jump(site):
    # The first rule masquerades for host ports.
    site.node.load("ipv4", "*nat\n-D POSTROUTING -j FLANNEL-POSTRTG\n-I POSTROUTING 2 -j FLANNEL-POSTRTG\nCOMMIT\n")


def delete_jump(site, table, chain):
    [jump] = [line for line in site.node.iptables("-t", table, "-S", chain).splitlines() if f"-j cali-{chain}" in line]
    site.node.load("ipv4", f"*{table}\n{jump.replace('-A', '-D', 1)}\nCOMMIT\n")


def write_and_roll_back(site, agent, module, entries, has_its_effect):
    agent.armed()
    assert site.node.module(module=module, backend="nft", guard="run-1", **entries, **agent.options)["changed"]
    assert has_its_effect()
    assert agent.guard("rolled_back", "run-1")["changed"]
    agent.wait_until_disarmed()


def test_no_command_of_the_agent_repeats_a_move_that_a_rollback_has_taken_back(start):
    site, agent = start("flannel", "nft")
    put_flannel_above_the_jump(site)
    write_and_roll_back(site, agent, calico_masq, MASQUERADING, lambda: source_of(site, TO_SERVER) == OWN.nat)
    before = rules(site.node, "nat")
    assert agent.ok("heal") == ""
    for command in ("heal", "restore"):
        delete_jump(site, "nat", "POSTROUTING")
        agent.ok(command)
        assert rules(site.node, "nat") == before
    # After a boot, the CNI appends its rule below the jump.
    site.node.load("ipv4", "*nat\n-D POSTROUTING -j FLANNEL-POSTRTG\n-A POSTROUTING -j FLANNEL-POSTRTG\nCOMMIT\n")
    wait_until(lambda: "calico_masq: misplaced: " in agent.ok("heal"), "the pause of healing has ended", 60)
    assert source_of(site, TO_SERVER) == OWN.node
    # A run that stays confirms the move.
    assert site.node.module(module=calico_masq, backend="nft", **MASQUERADING, **agent.options)["changed"]
    put_flannel_above_the_jump(site)
    agent.ok("heal")
    assert source_of(site, TO_SERVER) == OWN.nat


@pytest.mark.slow
def test_a_jump_that_a_rollback_has_put_below_the_cni_does_not_return_to_the_top(start):
    site, agent = start("kube-router", "nft")
    site.cni.start()
    write_and_roll_back(site, agent, service_loop_block, {"cidrs": ["10.96.0.0/12"]},
                        lambda: not source_of(site, BLOCKED))
    assert agent.ok("heal") == ""
    delete_jump(site, "filter", "FORWARD")
    assert "service_loop_block: restored" in agent.ok("heal")
    assert source_of(site, BLOCKED)
    with followed_cluster(agent, EXPORT, sync_period=1), follower(agent) as program:
        program.wait(lambda: (agent.status()["follow"] or {}).get("updated"), 30)
    assert source_of(site, BLOCKED)


@pytest.mark.slow
@pytest.mark.parametrize(("was_overruled", "source"), [(True, OWN.node), (False, OWN.nat)])
def test_a_new_agent_keeps_the_place_that_an_earlier_release_has_written(start, was_overruled, source):
    site, agent = start("flannel", "nft")
    if was_overruled:
        put_flannel_above_the_jump(site)
    (agent.folder / "guard/places.json").unlink(missing_ok=True)
    for path in (agent.folder / "applied").iterdir():
        path.write_text(json.dumps({**json.loads(path.read_text()), "version": 9}))
    assert agent.install()["changed"]
    put_flannel_above_the_jump(site)
    agent.ok("heal")
    assert source_of(site, TO_SERVER) == source
    delete_jump(site, "nat", "POSTROUTING")
    assert "calico_masq: restored" in agent.ok("heal")
    assert source_of(site, TO_SERVER) == source
