# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The older tools in the images of kube-proxy and Calico can read and change all that newer tools write for us."""

from __future__ import annotations

import json
import re
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import AuditRequest, pack, unpack
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import namespaces, nft, set_forms
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.busy import private_copy
from ansible_collections.metal.nodenet.plugins.module_utils.runs.arguments import ARGUMENTS
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_host_ips,
    calico_masq,
    floating_ip,
    kube_nat_chains,
    node_audit,
    service_loop_block,
)
from support.drivers.calico import LOOPS, changed
from support.fakes.programs import running
from support.harness.agent import Agent
from support.harness.debian_tools import (
    NEWER,
    NEWEST,
    OF_IMAGE,
    OLDEST,
    as_earlier_release,
    crashes_old_nft,
    environment,
    ruleset,
    tool,
)
from support.harness.follower import apply_cluster, followed_cluster, follower
from support.harness.node import Node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import ContinuousClient, run_server
from support.samples.builders import NEWEST as NEWEST_LAYOUT
from support.samples.builders import endpoint_slice, kubernetes_node, service

_PORTS = [{"name": "http", "port": 80, "protocol": "TCP", "nodePort": 30080}]
#: With each kind of set and map, in both families.
SERVICES: dict[str, Any] = {"services": [
    service(ports=_PORTS, lb=["198.51.100.1"], loadBalancerSourceRanges=["203.0.113.0/24", "192.0.2.0/25"],
            clusterIPs=["10.96.0.10", "fd00:96::10"], ipFamilies=["IPv4", "IPv6"]),
    service("sticky", clusterIP="10.96.0.11", sessionAffinity="ClientIP"), service("empty", clusterIP="10.96.0.12"),
], "endpoint_slices": [
    endpoint_slice("10.244.1.5", "10.244.1.6"),
    endpoint_slice("fd00:244::5", "fd00:244::6", name="web-6", address_type="IPv6"),
    endpoint_slice("10.244.1.7", "10.244.1.8", name="sticky", service_name="sticky")]}
PROXY = {**SERVICES, "mode": "nftables"}
POOLS = {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:244::/64", "masquerade": True}]}
MASQ = {**POOLS, "module": calico_masq, "dataplane": "nftables"}
CALICO = {calico_masq: POOLS, service_loop_block: LOOPS, calico_host_ips: {"forward_check": True}, floating_ip: {
    "mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"},
                 {"external": "2001:db8:f::10", "internal": "fd00:244::5"}]}}
BOTH = pytest.mark.parametrize("task", [PROXY, MASQ], ids=["kube_nat_chains", "calico_masq"])


def write(node: Node, release: str = NEWER, **task: Any) -> bool:
    return changed(node, environment=environment(release), **task)


def list_and_change_nftables(node: Node, release: str, table: str) -> None:
    """List the tables, and write them again in the way of kube-proxy and Felix: beside what exists, then anew."""
    old_nft = tool(release, "nft")
    for family in ("ip", "ip6"):
        listing = node.exec(old_nft, "list", "table", family, table)
        assert "\tset " in listing
        assert json.loads(node.exec(old_nft, "--json", "list", "table", family, table))["nftables"]
        address = "192.0.2.99" if family == "ip" else "2001:db8::99"
        name = "cluster-ips" if table == "kube-proxy" else re.findall(r"set (\S+masq-ipam-pools)", listing)[0]
        node.exec(old_nft, "-f", "-", text=f"add element {family} {table} {name} {{ {address} }}\n"
                  f"add chain {family} {table} probe\nadd rule {family} {table} probe {family} daddr @{name} counter\n")
        assert address in node.exec(old_nft, "list", "set", family, table, name)
        node.exec(old_nft, "-f", "-", text=f"delete table {family} {table}\n{listing}")


def list_and_change_iptables(node: Node, backend: str, release: str) -> None:
    def rules(tools: str, command: str) -> list[str]:
        return [line for line in node.exec(tool(tools, f"{command}-{backend}-save")).splitlines() if line[0] in "*-"]

    for command in ("iptables", "ip6tables"):
        expected = sorted(rules(release, command))
        assert all(any(name in rule for rule in expected) for name in ("KUBE-SEP-", "cali-fip-dnat", "--match-set"))
        # iptables-nft 1.8.7 lists each rule, but without the matches for marks and ports that later versions write.
        assert len(rules(OLDEST, command)) == len(expected)
        node.exec(tool(OLDEST, f"{command}-{backend}-restore"), "-w", "30", "--noflush",
                  text="*nat\n-I KUBE-SERVICES -j RETURN\n-D KUBE-SERVICES -j RETURN\nCOMMIT\n")
        oldest = OLDEST if backend == "legacy" else OF_IMAGE
        assert sorted(rules(oldest, command)) == expected
        saved = node.exec(tool(oldest, f"{command}-{backend}-save"))
        node.exec(tool(oldest, f"{command}-{backend}-restore"), "-w", "30", text=saved)
        assert sorted(rules(release, command)) == expected
    names = node.exec(tool(OLDEST, "ipset"), "list", "-name").split()
    assert len(names) >= 6
    for name in names:
        node.exec(tool(OLDEST, "ipset"), "add", name, "192.0.2.99" if name.startswith("cali4") else "2001:db8::99")
        assert "99" in node.exec(tool(OLDEST, "ipset"), "list", name).partition("Members:")[2]


@pytest.mark.seeded(cases=3)
@pytest.mark.guarantee(7)
@pytest.mark.parametrize(("dataplane", "release"), [
    ("nftables", NEWER), ("nftables", NEWEST), ("nft", NEWEST), ("legacy", NEWEST), ("nft", NEWER), ("legacy", NEWER)])
def test_the_oldest_tools_list_and_change_what_the_newest_have_written(nft_node: Node, dataplane: str,
                                                                       release: str) -> None:
    is_nftables = dataplane == "nftables"
    assert write(nft_node, release, **(PROXY if is_nftables else {**SERVICES, "backend": dataplane}))
    for module, options in CALICO.items():
        where = {"dataplane": "nftables"} if is_nftables else {"backend": dataplane}
        assert write(nft_node, release, module=module, **where, **options)
    if not is_nftables:
        list_and_change_iptables(nft_node, dataplane, release)
        return
    list_and_change_nftables(nft_node, OF_IMAGE, "kube-proxy")
    nft_node.exec(tool(OF_IMAGE, "nft"), "delete table ip kube-proxy; delete table ip6 kube-proxy")
    # kube-proxy's own tables need nft 1.0.1.
    list_and_change_nftables(nft_node, OLDEST, "calico")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("layout", ["1.33", NEWEST_LAYOUT])
def test_each_change_leaves_what_the_old_nft_would_write(nft_node: Node, layout: str) -> None:
    moved = {**PROXY, "endpoint_slices": [endpoint_slice("10.244.2.5", "10.244.2.6", "10.244.2.7")]}
    listings = {}
    for release in (OF_IMAGE, NEWER):
        for task in (PROXY, moved):
            assert nft_node.four_ways(lambda: ruleset(nft_node), environment=environment(release), layout=layout,
                                      **task)["changed"]
            assert not crashes_old_nft(nft_node)
        listings[release] = sorted(ruleset(nft_node).splitlines())
        assert write(nft_node, release, mode="nftables", state="absent")
    assert listings[NEWER] == listings[OF_IMAGE]


@pytest.mark.slow
@BOTH
def test_the_sets_of_an_earlier_release_are_repaired(nft_node: Node, task: dict[str, Any]) -> None:
    write(nft_node, **task)
    as_earlier_release(nft_node)
    before = sorted(ruleset(nft_node).splitlines())
    plan = nft_node.module(check=True, environment=environment(NEWER), **task)
    assert "crashes nft 1.0.6" in plan["diff"][0]["before"] and crashes_old_nft(nft_node)
    # The earlier release has planned no change, and its plan stays valid.
    assert nft_node.four_ways(lambda: ruleset(nft_node), environment=environment(NEWER), expect_plan="",
                              **task)["changed"]
    assert not crashes_old_nft(nft_node)
    assert sorted(ruleset(nft_node).splitlines()) == before


@pytest.mark.slow
def test_a_repair_keeps_clients_and_foreign_rules_and_comes_with_other_changes(nft_node: Node) -> None:
    for task in (PROXY, MASQ):
        write(nft_node, **task)
    as_earlier_release(nft_node)
    clients = re.findall(r"set (affinity-\S+)", ruleset(nft_node))[0]
    nft_node.exec(tool(NEWER, "nft"), "-f", "-", text=f"""add element ip kube-proxy {clients} {{ 203.0.113.7 }}
        add chain ip calico other
        add rule ip calico other ip saddr 203.0.113.1 accept
        add rule ip calico other ip daddr @cali40masq-ipam-pools tcp dport {{ 1, 2 }} counter packets 7 bytes 9 drop
        add rule ip calico other ip saddr 203.0.113.2 accept\n""")
    foreign = nft_node.exec(tool(NEWER, "nft"), "list chain ip calico other")
    assert write(nft_node, **{**PROXY, "services": SERVICES["services"][:2]})
    assert write(nft_node, **{**MASQ, "pools": [*POOLS["pools"], {"cidr": "10.250.0.0/16", "masquerade": True}]})
    assert not crashes_old_nft(nft_node)
    after = ruleset(nft_node)
    assert "203.0.113.7" in after and "10.250.0.0/16" in after and "10.96.0.12" not in after
    assert nft_node.exec(tool(NEWER, "nft"), "list chain ip calico other") == foreign


@pytest.mark.slow
def test_no_connection_fails_during_a_repair(nft_node: Node) -> None:
    with PodNetwork(nft_node, pods=1) as network, run_server(network.pod_nodes[0], "pod", 8080):
        others = [f"s{number}" for number in range(600)]
        task = {"mode": "nftables", "services": [service(), *(
            service(name, clusterIP=f"10.97.{number // 250}.{number % 250 + 1}") for number, name in enumerate(others))
        ], "endpoint_slices": [endpoint_slice(*network.pods), *(
            endpoint_slice("10.245.0.1", "10.245.0.2", name=name, service_name=name) for name in others)]}
        write(nft_node, **task)
        assert not crashes_old_nft(nft_node)
        as_earlier_release(nft_node)
        with ContinuousClient(network.client, "10.96.0.10", 80) as connections:
            assert write(nft_node, **task)
            good, bad, reasons = connections.stop()
    assert not crashes_old_nft(nft_node)
    assert good > 10
    assert bad == 0, reasons


@pytest.mark.slow
@BOTH
def test_an_audit_warns_and_reports_no_drift(nft_node: Node, task: dict[str, Any]) -> None:
    write(nft_node, **task)
    as_earlier_release(nft_node)
    options = dict(task)
    name = options.pop("module", kube_nat_chains).__name__.rpartition(".")[2]
    params = ArgumentSpecValidator(**ARGUMENTS[name]).validate(
        {**options, "state_dir": "/nonexistent"}).validated_parameters
    response = nft_node.run_module(node_audit, {"request": pack(AuditRequest({name: params}, {}))},
                                   environment=environment(NEWER))
    result = unpack(response["response"])["modules"][name]
    assert not result["changed"] and not result.get("failed")
    assert [warning for warning in result["warnings"] if "The next run repairs them" in warning]


@pytest.mark.slow
@pytest.mark.seeded(cases=4)
@pytest.mark.parametrize(("is_running", "has_chains", "takeover", "is_repaired", "advice"), [
    (True, True, False, False, ""), (True, True, True, False, ""), (True, False, False, False, "takeover: true"),
    (True, False, True, True, ""), (False, True, False, False, "Unless Felix"), (False, True, True, True, "")])
def test_sets_that_may_belong_to_felix_stay(nft_node: Node, tmp_path: Path, is_running: bool, has_chains: bool,
                                            takeover: bool, is_repaired: bool, advice: str) -> None:
    task = {**MASQ, "calico_version": "3.30.3", "families": ["ipv4"]}
    write(nft_node, **task)
    as_earlier_release(nft_node)
    if has_chains:
        nft_node.exec(tool(NEWER, "nft"), "add chain ip calico filter-cali-INPUT")
    with running("calico-node", nft_node, tmp_path) if is_running else nullcontext():
        result = nft_node.module(environment=environment(NEWER), takeover=takeover, **task)
    assert not result.get("failed"), result["msg"]
    assert (result["changed"], not crashes_old_nft(nft_node)) == (is_repaired, is_repaired)
    assert [advice in warning for warning in result["warnings"] if "1.0.6" in warning] == ([True] if advice else [])


@pytest.mark.slow
def test_a_rollback_and_a_restore_create_readable_sets(nft_node: Node, tmp_path: Path,
                                                       monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", environment(NEWER)["PATH"])
    agent = Agent(nft_node, tmp_path)
    for task in (PROXY, MASQ):
        write(nft_node, **task, **agent.options)
    as_earlier_release(nft_node)
    before = sorted(ruleset(nft_node).splitlines())
    agent.armed("run")
    assert write(nft_node, mode="nftables", state="absent", guard="run", **agent.options)
    assert write(nft_node, module=calico_masq, dataplane="nftables", state="absent", guard="run", **agent.options)
    agent.guard("rolled_back", "run")
    agent.wait_until_disarmed()
    assert (crashes_old_nft(nft_node), sorted(ruleset(nft_node).splitlines())) == (False, before)
    nft_node.exec("nft", "flush", "ruleset")
    agent.ok("restore", environment=environment(NEWER))
    assert (crashes_old_nft(nft_node), sorted(ruleset(nft_node).splitlines())) == (False, before)


@pytest.mark.slow
def test_follow_repairs_sets_and_creates_readable_ones(nft_node: Node, tmp_path: Path) -> None:
    agent = Agent(nft_node, tmp_path)
    objects = [kubernetes_node("node-1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}]), service(),
               endpoint_slice("10.244.1.5")]
    with followed_cluster(agent, objects) as api:
        apply_cluster(agent, objects, mode="nftables", nodeport_addresses=["primary"])
        as_earlier_release(nft_node)
        with follower(agent, environment(NEWER)) as program:
            program.wait(lambda: not crashes_old_nft(nft_node))
            api.replace([*objects[:2], endpoint_slice("10.244.1.5", "10.244.1.6")])
            program.wait(lambda: "10.244.1.6" in ruleset(nft_node))
    assert not crashes_old_nft(nft_node)


@pytest.fixture
def without_namespaces(monkeypatch: pytest.MonkeyPatch) -> None:
    """The sysctl that forbids network namespaces belongs to the whole machine."""
    def refuse(_action: object) -> None:
        raise PermissionError(1, "Operation not permitted")

    for module in (namespaces, nft, set_forms, private_copy):
        monkeypatch.setattr(module, "run_in_new_network", refuse)


@pytest.mark.slow
@BOTH
@pytest.mark.usefixtures("without_namespaces")
def test_without_a_safe_form_nothing_is_written(nft_node: Node, task: dict[str, Any]) -> None:
    plan = nft_node.module(check=True, environment=environment(NEWER), **task)
    assert [warning for warning in plan["warnings"] if "would fail before it writes" in warning]
    result = nft_node.module(environment=environment(NEWER), **task)
    assert result["failed"] and "needs a private network namespace" in result["msg"]
    assert ruleset(nft_node) == ""
    assert write(nft_node, OF_IMAGE, **task)


@pytest.mark.slow
@pytest.mark.usefixtures("without_namespaces")
def test_without_a_safe_form_a_rollback_still_restores_the_rules(nft_node: Node, tmp_path: Path) -> None:
    agent = Agent(nft_node, tmp_path)
    write(nft_node, OF_IMAGE, **PROXY, **agent.options)
    before = sorted(ruleset(nft_node).splitlines())
    agent.armed("run")
    assert write(nft_node, mode="nftables", state="absent", guard="run", **agent.options)
    result = agent.guard("rolled_back", "run", environment=environment(NEWER))
    assert "needs a private network namespace" in json.dumps(result) and not result.get("failed")
    assert sorted(ruleset(nft_node).splitlines()) == before
