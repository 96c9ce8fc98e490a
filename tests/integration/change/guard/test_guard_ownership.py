# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A rollback owns what a run owns: no rules of other programs, and none that kube-proxy or Felix has taken over."""

from __future__ import annotations

import time

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, calico_masq, floating_ip, kube_nat_chains
from support.drivers.calico import FLOATING, MASQ, MODULES, everything
from support.fakes.programs import running
from support.samples.guarded import NEW, OLD, OTHER_FLOATING, OTHER_MASQ, run

FAMILIES = ("ipv4", "ipv6")
BOTH = {"families": list(FAMILIES)}


def call(node, verb, owner, target="KUBE-MARK-MASQ"):
    """Add or delete a rule of another program in both families."""
    for family in FAMILIES:
        node.iptables("-t", "nat", verb, "PREROUTING", "-i", owner, "-j", target, family=family)


def callers(node):
    """Return the owners of these rules in IPv4, which must be those in IPv6."""
    ipv4, ipv6 = ([line.split()[3] for line in everything(node)[family].splitlines() if " -i vpn" in line]
                  for family in FAMILIES)
    assert ipv4 == ipv6
    return ipv4


def roll_back(agent, **arguments):
    result = agent.guard("rolled_back", "run-1", **arguments)
    assert not result.get("failed"), result["msg"]
    return result


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.both_backends
@pytest.mark.parametrize("is_confirmed", [False, True])
@pytest.mark.parametrize(("module", "old", "new", "target"), [
    (kube_nat_chains, OLD, NEW, "KUBE-MARK-MASQ"), (floating_ip, FLOATING, OTHER_FLOATING, "cali-PREROUTING")])
def test_foreign_jumps_are_neither_deleted_nor_revived(agent, module, old, new, target, is_confirmed):
    run(agent, module, **old, **BOTH, guard=None)
    before = everything(agent.node)
    call(agent.node, "-A", "vpn-old", target)
    agent.armed()
    run(agent, module, **new, **BOTH)
    assert callers(agent.node) == ["vpn-old"]
    if is_confirmed:
        agent.guard("confirmed", "run-1")
    call(agent.node, "-D", "vpn-old", target)
    call(agent.node, "-A", "vpn-new", target)
    roll_back(agent, undo_confirmed=is_confirmed)
    assert callers(agent.node) == ["vpn-new"]
    call(agent.node, "-D", "vpn-new", target)
    assert everything(agent.node) == before


@pytest.mark.slow
def test_a_foreign_jump_survives_the_rollback_of_the_first_run(nft_agent):
    nft_agent.armed()
    run(nft_agent, **OLD, **BOTH)
    call(nft_agent.node, "-A", "vpn")
    assert "KUBE-MARK-MASQ is emptied and not deleted" in str(roll_back(nft_agent)["messages"])
    assert callers(nft_agent.node) == ["vpn"]


@pytest.mark.slow
@pytest.mark.parametrize("removal", [{"state": "absent"}, {**OLD, "mode": "nftables"}], ids=["absent", "switch"])
def test_a_foreign_jump_survives_a_removal_and_its_rollback(nft_agent, removal):
    run(nft_agent, **OLD, **BOTH, guard=None)
    call(nft_agent.node, "-A", "vpn")
    before = everything(nft_agent.node)
    nft_agent.armed()
    assert "KUBE-MARK-MASQ is no longer needed" in str(run(nft_agent, **removal, **BOTH)["warnings"])
    assert callers(nft_agent.node) == ["vpn"]
    assert not run(nft_agent, **removal, **BOTH)["changed"]
    roll_back(nft_agent)
    assert everything(nft_agent.node) == before


@pytest.mark.slow
def test_a_shared_chain_keeps_its_jump_for_the_rules_of_others(nft_agent):
    nft_agent.armed()
    run(nft_agent, floating_ip, **FLOATING)
    nft_agent.node.iptables("-t", "nat", "-A", "cali-PREROUTING", "-i", "vpn", "-j", "ACCEPT")
    roll_back(nft_agent)
    saved = everything(nft_agent.node)["ipv4"]
    assert ("-j cali-PREROUTING" in saved, "-i vpn" in saved, "cali-fip-dnat" in saved) == (True, True, False)


@pytest.mark.slow
def test_a_kubelet_that_has_started_since_keeps_its_chain(nft_agent):
    nft_agent.armed()
    run(nft_agent, **OLD)
    nft_agent.node.iptables("-t", "mangle", "-N", "KUBE-KUBELET-CANARY")
    roll_back(nft_agent)
    saved = everything(nft_agent.node)["ipv4"]
    assert ("-A INPUT -j KUBE-FIREWALL" in saved, "KUBE-SERVICES" in saved) == (True, False)


@pytest.mark.slow
def test_the_rules_of_felix_in_a_chain_that_a_run_only_creates_stay(nft_agent):
    arguments = {**MODULES[calico_host_ips], "forward_check": True}
    run(nft_agent, calico_host_ips, **arguments, guard=None)
    nft_agent.armed()
    run(nft_agent, calico_host_ips, **{**arguments, "addresses": [{"address": "192.0.2.99", "interface": "eth0"}]})
    nft_agent.node.iptables("-I", "cali-set-endpoint-mark", "-i", "calinew", "-j", "RETURN")
    assert roll_back(nft_agent)["restored"]
    assert "-i calinew" in everything(nft_agent.node)["ipv4"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("how", ["timer", "restore", "module"])
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
@pytest.mark.parametrize("program", ["calico-node", "kube-proxy"])
def test_a_guard_leaves_the_rules_of_a_program_that_has_started(nft_agent, tmp_path, program, dataplane, how):
    agent = nft_agent
    modules = {"kube-proxy": (kube_nat_chains, {**OLD, "mode": dataplane}, {**NEW, "mode": dataplane}),
               "calico-node": (calico_masq, {**MASQ, "dataplane": dataplane}, {**OTHER_MASQ, "dataplane": dataplane})}
    for module, old, _new in modules.values():
        run(agent, module, **old, guard=None)
    agent.armed()
    for module, _old, new in modules.values():
        run(agent, module, **new)
    with running(program, agent.node, tmp_path):
        if how == "module":
            result = roll_back(agent)
            said = str(result["warnings"])
            assert result["not_restored"][0] in said
        elif how == "timer":
            armed = agent.state.read_json("guard", "armed.json")
            agent.state.write_json({**armed, "deadline": armed["since"]}, "guard", "armed.json")
            said = agent.run_timer()
        else:
            said = agent.run("restore").stderr
    status = agent.status()
    assert (status["guard"], status["pending"]) == (None, [])
    for text in (said, status["last"]["reason"], agent.guard("confirmed", "run-1")["msg"]):
        assert f"{program} is running" in text
        assert f"the rules of {modules[program][0].__name__.rpartition('.')[2]} are left to it" in text
    for name, (module, old, new) in modules.items():
        assert not run(agent, module, **(new if name == program else old), guard=None, check=True)["diff"], name


@pytest.mark.slow
def test_a_guard_restores_what_a_run_has_taken_over(nft_agent, tmp_path):
    run(nft_agent, calico_masq, **MASQ, guard=None)
    before = everything(nft_agent.node)
    with running("calico-node", nft_agent.node, tmp_path):
        # The start of a process is known to a hundredth of a second.
        time.sleep(0.02)
        nft_agent.armed()
        run(nft_agent, calico_masq, **OTHER_MASQ, takeover=True)
        nft_agent.ok("roll-back", "--run", "run-1")
    assert everything(nft_agent.node) == before
