# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``packet_trace`` and the command ``trace`` of the node agent."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import packet_trace
from support.harness.agent import Agent
from support.harness.node import LOCK, Node
from support.samples.builders import endpoint_slice, service

OPTIONS = {"node_name": "node-1", "layout": "1.36", "detect_local": {"cidrs": ["10.244.0.0/16"]}}
WEB = {"destination": "10.96.0.10", "destination_port": 80}
pytestmark = [pytest.mark.usefixtures("routing"), pytest.mark.slow]


def cluster(*pods: str, **spec: Any) -> dict[str, Any]:
    return {"services": [service(**spec)], "endpoint_slices": [endpoint_slice(*pods)], **OPTIONS}


def trace(one: Node, **arguments: Any) -> dict[str, Any]:
    return one.run_module(packet_trace, {**WEB, **arguments})


def summary(one: Node, **arguments: Any) -> list[str]:
    result = trace(one, **arguments)
    assert not result.get("failed"), result["msg"]
    return sorted(result["summary"])


def test_a_pod_connects_to_a_service(kube_node: Node) -> None:
    kube_node.module(**cluster("10.244.1.5", "10.244.2.7"), backend=kube_node.backend)
    before = kube_node.saves()
    assert summary(kube_node, source="10.244.3.3") == ["50 %: translated to 10.244.1.5:8080, source address kept",
                                                       "50 %: translated to 10.244.2.7:8080, source address kept"]
    assert summary(kube_node, source="198.51.100.1")[0].endswith("masqueraded as the address of this node")
    # Hairpin: a pod that is its own endpoint.
    assert [text.rpartition(", ")[2] for text in summary(kube_node, source="10.244.1.5")] == [
        "masqueraded as the address of this node", "source address kept"]
    assert kube_node.saves() == before


def test_each_rule_is_named_with_its_reason(kube_node: Node) -> None:
    kube_node.module(**cluster("10.244.1.5"), backend=kube_node.backend)
    kube_node.iptables("-I", "FORWARD", "-d", "10.244.1.5", "-m", "comment", "--comment", "maintenance", "-j", "DROP")
    result = trace(kube_node, source="10.244.3.3")
    assert result["summary"] == ["100 %: dropped"]
    steps = result["ends"][0]["steps"]
    last = steps[-1]
    assert (last["hook"], last["table"], last["position"], last["mismatch"]) == ("FORWARD", "filter", 1, "")
    assert "maintenance" in last["rule"]
    [mismatch] = [step["mismatch"] for step in steps if step["chain"].startswith("KUBE-SVC") and step["mismatch"]]
    assert mismatch == "! -s 10.244.0.0/16"
    assert "      KUBE-SVC" in "\n".join(result["tree"])


def test_a_condition_that_cannot_be_evaluated_has_two_branches(kube_node: Node) -> None:
    kube_node.iptables("-A", "OUTPUT", "-m", "owner", "--uid-owner", "33", "-j", "DROP")
    result = trace(kube_node, source="192.0.2.11", destination="198.51.100.1")
    assumed = {end["result"]: end["assumptions"] for end in result["ends"]}
    assert assumed == {
        "dropped": [{"condition": "-m owner --uid-owner 33", "matches": True}],
        "untranslated": [{"condition": "-m owner --uid-owner 33", "matches": False}]}
    assert "├─ if `-m owner --uid-owner 33` matches" in [line.strip("│ ") for line in result["tree"]]


def test_the_rules_of_both_backends_apply(nft_node: Node) -> None:
    nft_node.module(**cluster("10.244.1.5"), backend="nft")
    nft_node.exec("iptables-legacy", *LOCK, "-A", "FORWARD", "-d", "10.244.1.5", "-j", "DROP")
    result = trace(nft_node, source="10.244.3.3")
    assert result["summary"] == ["100 %: dropped"]
    assert result["ends"][0]["steps"][-1]["table"] == "filter (legacy)"


def test_rules_that_a_module_would_write(kube_node: Node) -> None:
    kube_node.module(**cluster("10.244.1.5"), backend=kube_node.backend)
    rendered = kube_node.module(state="rendered", **cluster("10.244.2.7"))["rendered"]
    assert summary(kube_node, source="10.244.3.3", rendered=rendered) == [
        "100 %: translated to 10.244.2.7:8080, source address kept"]
    kube_node.module(state="absent", backend=kube_node.backend)
    assert summary(kube_node, source="10.244.3.3", rendered=rendered) == [
        "100 %: translated to 10.244.2.7:8080, source address kept"]


def test_saved_rules(kube_node: Node, nft_node: Node, tmp_path: Path) -> None:
    ports = [{"name": "http", "port": 80, "nodePort": 30080}]
    kube_node.module(**cluster("10.244.1.5", type="NodePort", ports=ports), backend=kube_node.backend)
    (tmp_path / "n.iptables-save").write_text(kube_node.exec(kube_node.tool("ipv4", "-save")))
    found = summary(nft_node, saves=str(tmp_path / "n"), destination="192.0.2.50", destination_port=30080,
                    node_addresses=["192.0.2.50"])
    assert found == ["100 %: translated to 10.244.1.5:8080, masqueraded as the address of this node"]


@pytest.mark.parametrize("table", ["inet filter", "ip filter", "ip own"])
def test_all_nftables_tables_are_evaluated(nft_node: Node, table: str) -> None:
    assert summary(nft_node) == ["100 %: not translated, sent on to 10.96.0.10:80 via 192.0.2.1, source address kept"]
    nft_node.exec("nft", f"add table {table}; add chain {table} c {{ type filter hook forward priority 5; }};"
                         f"add rule {table} c tcp sport 80 reject")
    (end,) = trace(nft_node, source="10.244.3.3", source_port=40000)["ends"]
    name = "filter" if table == "ip filter" else table
    assert end["cause"]["text"] == f"replies are rejected by the rule `tcp sport 80 reject` in chain c of table {name}"


def test_only_a_certain_drop_gets_the_advice_to_accept(nft_node: Node) -> None:
    for rule, advice in ((("-m", "limit", "--limit", "9/s"), "Check what the named rule does"), ((), "Accept this")):
        nft_node.iptables("-I", "FORWARD", *rule, "-j", "DROP")
        [cause] = filter(None, (end["cause"] for end in trace(nft_node, source="10.244.3.3")["ends"]))
        assert cause["fix"].startswith(advice)


def test_nftables_mode(nft_agent: Agent) -> None:
    one = nft_agent.node
    nft = {"mode": "nftables", "layout": "1.37"}
    one.module(**{**cluster("10.244.1.5", "10.244.2.7"), **nft})
    result = trace(one, source="203.0.113.5")
    assert sorted(result["summary"]) == [f"50 %: translated to {pod}:8080, masqueraded as the address of this node"
                                         for pod in ("10.244.1.5", "10.244.2.7")]
    # The rules are spelled as nft prints them, with the elements that match.
    tree = "\n".join(result["tree"])
    assert """nat-prerouting, table kube-proxy
  nat-prerouting 1: jump services
    services 1: ip daddr @cluster-ips { 10.96.0.10 } ip saddr != 10.244.0.0/16 meta mark set""" in tree
    assert "{ 10.96.0.10 . tcp . 80 : goto service-SUSTUHLJ-default/web/tcp/http }\n├─ 50 %" in tree
    assert "dnat ip to numgen random mod 2 map { 1 : 10.244.2.7 . 8080 }" in tree
    assert "iptables" not in str(result["ends"])
    rendered = one.module(state="rendered", **{**cluster("10.244.3.9"), **nft})["rendered"]
    assert summary(one, rendered=rendered, source="10.244.9.9") == [
        "100 %: translated to 10.244.3.9:8080, source address kept"]


def test_saved_rules_in_nftables_mode_are_compared(nft_agent: Agent) -> None:
    one = nft_agent.node
    paths = [nft_agent.folder.parent / name for name in ("node-1", "node-2")]
    for path, pod in zip(paths, ("10.244.1.5", "10.244.2.7")):
        one.module(**{**cluster(pod), "mode": "nftables", "layout": "1.37"})
        path.with_suffix(".nft").write_text(one.exec("nft", "list", "ruleset"))
    assert nft_agent.run("compare", *map(str, paths)).stdout == (
        "default/web:http 10.96.0.10:80 from anywhere: 10.244.1.5:8080 100 % → 10.244.2.7:8080 100 %\n")
    traced = nft_agent.run("trace", "10.96.0.10", "80", "--saves", str(paths[0]), "--source", "10.244.3.3").stdout
    assert traced.startswith("100 %: translated to 10.244.1.5:8080, source address kept\n")


def test_invalid_input(nft_node: Node) -> None:
    for arguments, message in (({"destination": "web"}, "destination: 'web' is not an address"),
                               ({"source": "2001:db8::1"}, "source: '2001:db8::1' is not an ipv4 address"),
                               ({"destination_port": 70000}, "destination_port: 70000 is not a port"),
                               ({"protocol": "tpc"}, "the protocol tpc is unknown")):
        result = trace(nft_node, **arguments)
        assert result["failed"]
        assert message in result["msg"]


def test_the_command_of_the_node_agent(agent: Agent) -> None:
    agent.node.module(**cluster("10.244.1.5"), backend=agent.node.backend)
    lines = agent.run("trace", "10.96.0.10", "80", "--source", "10.244.3.3").stdout.splitlines()
    assert lines[0] == "100 %: translated to 10.244.1.5:8080, source address kept"
    assert lines[-1].startswith("=> translated to 10.244.1.5:8080")


def test_saved_rules_of_two_nodes_are_compared(nft_agent: Agent, kube_node: Node) -> None:
    paths = [nft_agent.folder.parent / name for name in ("node-1", "node-2")]
    for path, pods in zip(paths, (["10.244.1.5", "10.244.2.7"], ["10.244.2.7"])):
        kube_node.module(**cluster(*pods), backend=kube_node.backend)
        path.with_suffix(".iptables-save").write_text(kube_node.exec(kube_node.tool("ipv4", "-save")))
    change = "10.244.1.5:8080 50 %, 10.244.2.7:8080 50 % → 10.244.2.7:8080 100 %"
    one, other = map(str, paths)
    assert nft_agent.run("compare", one, other).stdout == f"default/web:http 10.96.0.10:80 from anywhere: {change}\n"
    assert nft_agent.run("compare", one, one).stdout == "no difference for connections\n"
    assert "does not exist" in nft_agent.run("compare", one, "/nonexistent/node").stderr


def test_a_set_with_exceptions(nft_node: Node) -> None:
    nft_node.exec("ipset", "restore", text="create clients hash:net\nadd clients 10.0.0.0/8\n"
                                           "add clients 10.9.0.0/16 nomatch\ncreate all hash:net\nadd all 10.0.0.0/8\n")
    for name, works in (("clients", True), ("all", False)):
        nft_node.iptables("-I", "FORWARD", "-m", "set", "--match-set", name, "src", "-j", "DROP")
        assert [end["works"] for end in trace(nft_node, source="10.9.1.1", destination="192.0.2.7")["ends"]] == [works]
        nft_node.iptables("-F", "FORWARD")


def test_replies_meet_no_rules_for_the_ports_of_servers(nft_node: Node) -> None:
    nft_node.iptables("-A", "INPUT", "-p", "tcp", "--dport", "22", "-j", "DROP")
    assert summary(nft_node, source="node", destination="192.0.2.7") == [
        "100 %: delivered to 192.0.2.7:80, source address kept"]
