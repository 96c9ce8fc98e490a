# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Modules, rollbacks and the node agent beside chains in the other backend, and beside rules that only nft can show."""

from __future__ import annotations

import re

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import MASQ
from support.harness.agent import Agent
from support.harness.follower import apply_cluster, followed_cluster, follower
from support.harness.node import LOCK, Node, node
from support.samples.builders import endpoint_slice, kubernetes_node, service

CLUSTER = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5")]
INLINE = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
MOVED = {**INLINE, "endpoint_slices": [endpoint_slice("10.244.9.9")]}
EMPTY_CHAINS = "*nat\n:KUBE-SERVICES - [0:0]\nCOMMIT\n*mangle\n:KUBE-IPTABLES-HINT - [0:0]\nCOMMIT\n"
KUBELET_CHAINS = "*filter\n:KUBE-FIREWALL - [0:0]\n-A INPUT -j KUBE-FIREWALL\nCOMMIT\n"
#: iptables-save leaves out a table with one of the first rules, and fails for the last one.
NATIVE_RULES = """
add chain ip filter vpn
add rule ip filter vpn oifname "vpn0" ct state != established,related drop comment native
add rule ip filter FORWARD jump vpn comment native
insert rule ip filter FORWARD ct state established accept comment native
add rule ip filter INPUT meta l4proto sctp ct state new jump vpn comment native
add rule ip nat POSTROUTING meta mark 0x40000 masquerade comment native
add rule ip6 filter OUTPUT meta skuid 5 accept comment native
"""
BACKEND_WARNING = "also has chains of Kubernetes or Calico"


def load_other_backend(one: Node, text: str) -> None:
    one.exec(f"iptables-{'legacy' if one.backend == 'nft' else 'nft'}-restore", *LOCK, "--noflush", text=text)


def ruleset(one: Node) -> str:
    return one.exec("nft", "--stateless", "list", "ruleset")


def native_rules(one: Node) -> list[str]:
    """Return the rules with their handles, which change if a rule is deleted and added again."""
    return re.findall(r'.*comment "native".*', one.exec("nft", "--handle", "list", "ruleset"))


def add_native_rules(one: Node) -> list[str]:
    one.exec("nft", "-f", "-", text=NATIVE_RULES)
    assert len(native_rules(one)) == 6
    return native_rules(one)


@pytest.mark.slow
def test_a_module_writes_and_removes_its_rules_beside_native_ones(nft_node: Node) -> None:
    nft_node.module(**INLINE)
    native = add_native_rules(nft_node)
    before = ruleset(nft_node)
    result = nft_node.module(**INLINE)
    assert not result.get("failed") and not result["changed"], result
    assert "only nft" not in str(result.get("warnings"))
    assert nft_node.module(**MOVED)["changed"] and "10.244.9.9" in ruleset(nft_node)
    assert nft_node.module(state="absent")["changed"] and "KUBE-" not in ruleset(nft_node)
    assert nft_node.module(**INLINE)["changed"]
    assert sorted(ruleset(nft_node).splitlines()) == sorted(before.splitlines())
    assert sorted(native_rules(nft_node)) == sorted(native)


def test_native_jumps_to_owned_chains_stay(nft_node: Node) -> None:
    nft_node.module(**INLINE)
    chain = re.findall(r"KUBE-SEP-\w+", nft_node.save("ipv4"))[0]
    nft_node.exec("nft", f"add chain ip nat vpn; add rule ip nat vpn ct state new jump {chain} comment native; "
                         "add rule ip nat OUTPUT ct state new jump KUBE-SERVICES comment native")
    native = native_rules(nft_node)
    result = nft_node.module(**MOVED)
    assert [text for text in result["warnings"] if f"{chain} is no longer needed" in text], result
    assert native_rules(nft_node) == native


#: Commands that make a native rule lead to KUBE-SERVICES, and the chain that has the rule.
NATIVE_JUMPS = {
    "with a condition": ("add rule ip nat OUTPUT ct state new jump KUBE-SERVICES", "OUTPUT"),
    "above our jump": ("insert rule ip nat OUTPUT meta skuid 5 goto KUBE-SERVICES", "OUTPUT"),
    "bare": ("add rule ip nat OUTPUT jump KUBE-SERVICES", "OUTPUT"),
    "misprinted": ("add rule ip nat PREROUTING tcp dport { 23, 25 } counter jump KUBE-SERVICES", "PREROUTING"),
    "in a map": ("add rule ip nat OUTPUT ip daddr vmap { 192.0.2.7 : jump KUBE-SERVICES, 192.0.2.8 : drop }", "OUTPUT"),
    "in a named map": ("add map ip nat ways { type ipv4_addr : verdict; elements = { 192.0.2.7 : goto KUBE-SERVICES }; "
                       "}; add chain ip nat vpn; add rule ip nat vpn ip daddr vmap @ways", "vpn"),
    "in a base chain": ("add chain ip nat early { type nat hook output priority -110; }; "
                        "add rule ip nat early ct state new jump KUBE-SERVICES", "early"),
}


def foreign_jumps(one: Node) -> list[str]:
    """Return the rules of ``NATIVE_JUMPS`` with their handles. Our jumps in this table have a match of iptables."""
    lines = one.exec("nft", "--handle", "--stateless", "list", "table", "ip", "nat").splitlines()
    return [line for line in lines if re.search("(jump|goto) KUBE-SERVICES|@ways", line) and "comment" not in line
            and not re.match(r"\s*counter jump", line)]


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize("name", NATIVE_JUMPS)
def test_removal_keeps_only_the_chain_that_a_native_rule_needs(nft_node: Node, name: str) -> None:
    commands, user = NATIVE_JUMPS[name]
    nft_node.module(**INLINE)
    nft_node.exec("nft", commands)
    native = foreign_jumps(nft_node)
    warning = ("ipv4 nat: chain KUBE-SERVICES is no longer needed. It is emptied and not deleted, because a foreign "
               f"rule in chain {user} leads to it")
    for check, changed in ((True, True), (False, True), (False, False)):
        result = nft_node.module(state="absent", check=check)
        assert not result.get("failed"), result["msg"]
        assert (result["changed"], result.get("warnings")) == (changed, [warning])
    assert native and foreign_jumps(nft_node) == native
    assert re.findall(r"KUBE-[\w-]+", ruleset(nft_node)) == ["KUBE-SERVICES"] * 2
    assert re.search(r"chain KUBE-SERVICES {\s*}", ruleset(nft_node))
    assert nft_node.module(**INLINE)["changed"] and not nft_node.module(**INLINE)["changed"]
    assert foreign_jumps(nft_node) == native


@pytest.mark.slow
@pytest.mark.parametrize("rule", ["POSTROUTING ct state new", "vpn counter"])
def test_removal_keeps_a_shared_chain_that_a_foreign_rule_needs(nft_node: Node, rule: str) -> None:
    nft_node.module(module=calico_masq, **MASQ)
    nft_node.exec("nft", f"add chain ip nat vpn; add rule ip nat {rule} jump cali-POSTROUTING")
    for changed in (True, False):
        result = nft_node.module(module=calico_masq, state="absent")
        assert not result.get("failed"), result["msg"]
        assert result["changed"] == changed and "cali-POSTROUTING is no longer needed" in str(result["warnings"])
    assert re.findall(r"cali-[\w-]+", ruleset(nft_node)) == ["cali-POSTROUTING"] * 2
    assert re.search(rf"{rule.partition(' ')[2]} jump cali-POSTROUTING", ruleset(nft_node))


@pytest.mark.slow
def test_a_rollback_keeps_a_new_chain_that_a_native_rule_needs(nft_agent: Agent) -> None:
    one = nft_agent.node
    nft_agent.armed()
    assert one.module(**INLINE, **nft_agent.options, guard="run-1")["changed"]
    one.exec("nft", NATIVE_JUMPS["with a condition"][0])
    native = foreign_jumps(one)
    result = nft_agent.guard("rolled_back", "run-1")
    assert not result.get("failed"), result["msg"]
    assert native and foreign_jumps(one) == native
    assert re.findall(r"KUBE-[\w-]+", ruleset(one)) == ["KUBE-SERVICES"] * 2


@pytest.mark.slow
def test_only_the_agent_replaces_an_owned_chain_that_cannot_be_restored(nft_agent: Agent) -> None:
    one = nft_agent.node
    apply_cluster(nft_agent, CLUSTER)
    before = one.saves()
    one.exec("nft", "add rule ip nat KUBE-SERVICES ct state new accept comment native")
    assert "cannot show chain KUBE-SERVICES" in one.module(**MOVED)["msg"]
    assert native_rules(one)
    nft_agent.ok("restore")
    assert one.saves() == before


@pytest.mark.slow
def test_a_jump_moves_past_native_rules_but_a_shared_chain_must_be_readable(nft_node: Node) -> None:
    pools = {"module": calico_masq, **MASQ}
    assert nft_node.module(**pools)["changed"]
    nft_node.exec("nft", "insert rule ip nat POSTROUTING ct state established accept comment native; "
                         "add rule ip nat POSTROUTING meta skuid 5 accept comment native")
    native = native_rules(nft_node)
    result = nft_node.module(**pools)
    assert result["changed"] and not result.get("failed"), result
    chain = nft_node.exec("nft", "list chain ip nat POSTROUTING")
    assert re.findall("established|skuid|cali-POSTROUTING", chain) == ["established", "skuid", "cali-POSTROUTING"]
    assert native_rules(nft_node) == native and not nft_node.module(**pools)["changed"]
    nft_node.exec("nft", "add rule ip nat cali-POSTROUTING ct state established accept")
    assert "cannot show chain cali-POSTROUTING" in nft_node.module(**pools)["msg"]


@pytest.mark.slow
def test_a_module_warns_about_empty_chains_in_the_other_backend_and_refuses_used_ones(nft_node: Node) -> None:
    nft_node.module(**INLINE)
    load_other_backend(nft_node, EMPTY_CHAINS)
    result = nft_node.module(**MOVED)
    assert result["changed"] and [text for text in result["warnings"] if "legacy " + BACKEND_WARNING in text]
    load_other_backend(nft_node, KUBELET_CHAINS)
    assert "both iptables backends" in nft_node.module(**INLINE)["msg"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("appear", ["before", "during"])
def test_a_guard_rolls_back(nft_agent: Agent, appear: str) -> None:
    def add_neighbours() -> list[str]:
        load_other_backend(one, "*mangle\n:KUBE-IPTABLES-HINT - [0:0]\nCOMMIT\n")
        return add_native_rules(one)

    one = nft_agent.node
    one.module(**INLINE)
    native = add_neighbours() if appear == "before" else []
    nft_agent.armed()
    assert one.module(**MOVED, **nft_agent.options, guard="run-1")["changed"]
    native = native or add_neighbours()
    result = nft_agent.guard("rolled_back", "run-1")
    assert not result.get("failed"), result["msg"]
    result = one.module(check=True, **INLINE)
    assert not result.get("failed") and not result["changed"], result
    assert native_rules(one) == native and "KUBE-IPTABLES-HINT" in one.exec("iptables-legacy-save")


@pytest.mark.slow
def test_the_healer_repairs_a_flush_and_nothing_else(nft_agent: Agent) -> None:
    one = nft_agent.node
    apply_cluster(nft_agent, CLUSTER)
    native = add_native_rules(one)
    load_other_backend(one, KUBELET_CHAINS)
    before = ruleset(one)
    assert nft_agent.ok("heal") == ""
    one.exec("nft", "flush chain ip nat KUBE-SERVICES")
    log = nft_agent.ok("heal")
    assert BACKEND_WARNING in log
    assert ruleset(one) == before and native_rules(one) == native


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["nft", "legacy"])
def test_after_a_reboot_the_rules_return_to_their_backend(tmp_path, backend: str) -> None:
    with node(backend) as one, node(backend) as rebooted:
        agent = Agent(one, tmp_path)
        apply_cluster(agent, CLUSTER)
        rebooted.exec("nft", "add table ip filter; add chain ip filter input { type filter hook input priority 0; }; "
                             "add rule ip filter input ct state established accept comment native")
        load_other_backend(rebooted, EMPTY_CHAINS)
        assert BACKEND_WARNING in agent.on(rebooted).ok("restore")
        for table, chain in (("nat", "KUBE-SERVICES"), ("filter", "FORWARD")):
            assert rebooted.iptables("-t", table, "-S", chain) == one.iptables("-t", table, "-S", chain)
        assert native_rules(rebooted)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("backend", "neighbour"), [("nft", "native"), ("nft", "chains"), ("legacy", "chains")])
def test_follow_warns_and_goes_on_also_after_a_restart(tmp_path, backend: str, neighbour: str) -> None:
    def move_endpoint(address: str) -> None:
        api.put(endpoint_slice(address))
        program.wait(lambda: address in (ruleset(one) if backend == "nft" else one.save("ipv4")))

    # Native rules are no reason for a warning.
    warning, count = ("only nft", 0) if neighbour == "native" else (BACKEND_WARNING, 1)
    with node(backend) as one, followed_cluster(agent := Agent(one, tmp_path), CLUSTER, sync_period=0.2) as api:
        with follower(agent) as program:
            move_endpoint("10.244.9.1")
            native = add_native_rules(one) if neighbour == "native" else load_other_backend(one, EMPTY_CHAINS) or []
            if count:
                program.wait_for_log(warning)
            move_endpoint("10.244.9.2")
        with follower(agent) as program:
            move_endpoint("10.244.9.3")
            if count:
                program.wait_for_log(warning, 2)
            move_endpoint("10.244.9.4")
        assert "NOT updated" not in program.log and "missing" not in program.log
        assert program.log.count(warning) == 2 * count and native_rules(one) == native
