# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Check mode tells what a plan changes for connections, and the option ``refuse`` prevents such plans."""

from __future__ import annotations

from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.harness.node import Node
from support.samples.builders import endpoint_slice, service

OPTIONS = {"node_name": "node-1", "layout": "1.36", "detect_local": {"cidrs": ["10.244.0.0/16"]}}
WEB = service(name="web", type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": 30080}])


def run(machine: Node, *pods: str, **options: Any) -> dict[str, Any]:
    """Run kube_nat_chains for a Service with these pods."""
    return machine.module(backend=machine.backend, services=[WEB], **OPTIONS, **options,
                          endpoint_slices=[endpoint_slice(*pods, name="web-a", service_name="web")])


def texts(result: dict[str, Any]) -> list[str]:
    assert not result.get("failed"), result["msg"]
    return [change["text"] for change in result["traffic"]["changes"]]


@pytest.mark.slow
def test_a_removed_endpoint(kube_node: Node) -> None:
    run(kube_node, "10.244.1.5", "10.244.2.7")
    result = run(kube_node, "10.244.2.7", check=True)
    cluster_ip = WEB["spec"]["clusterIP"]
    change = "from anywhere: 10.244.1.5:8080 50 %, 10.244.2.7:8080 50 % → 10.244.2.7:8080 100 %"
    assert texts(result) == [f"default/web:http {cluster_ip}:80 {change}", f"default/web:http this node:30080 {change}"]
    assert result["traffic"]["effects"] == {"endpoints": 2}
    chains = [one["chains"] for one in result["traffic"]["changes"][0]["before"]]
    assert [[name[:8] for name in names] for names in chains] == [["PREROUTI", "KUBE-SER", "KUBE-SVC", "KUBE-SEP"]] * 2


def test_a_service_without_endpoints_is_refused(kube_node: Node) -> None:
    run(kube_node, "10.244.1.5")
    before = kube_node.saves()
    assert run(kube_node, check=True)["traffic"]["effects"] == {"rejected": 2}
    for check in (True, False):
        result = run(kube_node, check=check, refuse=["rejected", "dropped"])
        assert result["failed"]
        assert "refuse: the plan has effects on connections that this option refuses (rejected 2)" in result["msg"]
        assert "10.244.1.5:8080 100 % → rejected" in result["msg"]
    assert kube_node.saves() == before
    assert run(kube_node, refuse=["unmasqueraded"])["changed"]


@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_saved_rules_need_no_ipsets_unless_they_use_one(kube_node: Node, tmp_path, mode: str) -> None:
    def effects() -> dict[str, Any]:
        for suffix, *command in (("iptables-save", kube_node.tool("ipv4", "-save")),
                                 ("nft", "nft", "list", "ruleset")):
            (tmp_path / f"node-1.{suffix}").write_text(kube_node.exec(*command))
        return run(kube_node, check=True, saves=str(tmp_path / "node-1"), **options)["traffic"]

    options = {"mode": mode, "families": ["ipv4"], "node_addresses": ["192.0.2.11"]}
    assert run(kube_node, "10.244.1.5", **options)["changed"]
    traffic = effects()
    assert traffic["complete"] and traffic["losses"], traffic
    kube_node.exec("ipset", "create", "cali40masq-ipam-pools", "hash:net")
    kube_node.iptables("-t", "nat", "-A", "POSTROUTING", "-m", "set", "--match-set", "cali40masq-ipam-pools", "src",
                       "-j", "MASQUERADE")
    traffic = effects()
    assert not traffic["complete"] and "ipset save" in traffic["unfinished"], traffic


@pytest.mark.slow
def test_only_the_form_of_the_rules_changes(kube_node: Node) -> None:
    run(kube_node, "10.244.1.5")
    kube_node.iptables("-t", "nat", "-A", "KUBE-MARK-MASQ", "-j", "RETURN")
    result = run(kube_node, "10.244.1.5", check=True)
    assert result["changed"]
    assert (result["traffic"]["count"], result["traffic"]["changes"]) == (0, [])


@pytest.mark.slow
def test_a_rule_of_another_program_counts(kube_node: Node) -> None:
    run(kube_node, "10.244.1.5")
    kube_node.iptables("-I", "FORWARD", "-d", "10.244.2.7", "-j", "DROP")
    result = run(kube_node, "10.244.2.7", check=True)
    assert result["traffic"]["effects"] == {"dropped": 2, "endpoints": 2}


@pytest.mark.slow
def test_pools_that_are_no_longer_masqueraded(kube_node: Node) -> None:
    def pools(masqueraded: bool) -> dict[str, Any]:
        return {"module": calico_masq, "backend": kube_node.backend, "pools": [
            {"apiVersion": "projectcalico.org/v3", "kind": "IPPool", "metadata": {"name": name},
             "spec": {"cidr": cidr, "natOutgoing": nat}}
            for name, cidr, nat in (("a", "10.244.0.0/16", masqueraded), ("b", "10.245.0.0/16", True))]}

    kube_node.module(**pools(True))
    result = kube_node.module(check=True, **pools(False))
    assert result["traffic"]["effects"] == {"unmasqueraded": 1}
    assert texts(result) == ["pods of the pool a to the outside: masqueraded → source kept"]
    assert kube_node.module(**pools(False), refuse=["unmasqueraded"])["failed"]


@pytest.mark.slow
def test_too_many_conditions_that_cannot_be_evaluated(nft_node: Node) -> None:
    run(nft_node, "10.244.1.5")
    rules = "".join(f"-A FORWARD -m length --length {length} -j MARK --set-xmark 0x{length:x}/0xff\n"
                    for length in range(100, 109))
    nft_node.load("ipv4", f"*filter\n{rules}COMMIT\n")
    result = run(nft_node, "10.244.2.7", check=True)
    assert not result["traffic"]["complete"]
    assert "not all connections were compared (packets meet more than 8 conditions" in "".join(result["notes"])
    # The option cannot be obeyed.
    assert run(nft_node, "10.244.2.7", refuse=["dropped"])["failed"]
    assert run(nft_node, "10.244.2.7")["changed"]
