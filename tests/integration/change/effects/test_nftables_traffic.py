# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""In nftables mode, check mode tells the same about connections as in iptables mode, and ``refuse`` has an effect."""

from __future__ import annotations

from typing import Any

import pytest
from support.harness.node import Node, Result
from support.samples.builders import endpoint, endpoint_slice, service

_OPTIONS: dict[str, Any] = {"node_name": "node1", "layout": "1.37", "detect_local": {"cidrs": ["10.244.0.0/16"]}}
_BOTH = ("10.244.1.5", "10.244.2.7")


def _run(machine: Node, *pods: Any, mode: str = "nftables", check: bool = False, refuse: tuple[str, ...] = (),
         **spec: Any) -> Result:
    """Run kube_nat_chains for a Service with these pods."""
    web = service("web", ports=[{"name": "http", "port": 80, "nodePort": 30080}], **{"type": "NodePort", **spec})
    return machine.module(mode=mode, services=[web], check=check, refuse=list(refuse), **_OPTIONS,
                          endpoint_slices=[endpoint_slice(*pods, name="web-a", service_name="web")])


def _traffic(result: Result) -> dict[str, Any]:
    """Return the field without the names of chains, which depend on the mode."""
    assert not result.get("failed"), result["msg"]
    traffic: dict[str, Any] = result["traffic"]
    for change in traffic["changes"]:
        for outcome in (*change["before"], *change["after"]):
            del outcome["chains"]
    return traffic


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("pods", "spec", "effects"), [
    (["10.244.2.7"], {}, {"endpoints": 2}),
    ([], {}, {"rejected": 2}),
    ([endpoint(_BOTH[0], node="node1"), endpoint(_BOTH[1], node="node2")], {"externalTrafficPolicy": "Local"},
     {"unmasqueraded": 2, "endpoints": 1}),
    (_BOTH, {"externalIPs": ["198.51.100.9"]}, {"delivered": 1}),
    (_BOTH, {"type": "LoadBalancer", "lb": ["198.51.100.5"], "loadBalancerSourceRanges": ["203.0.113.0/24"]},
     {"dropped": 1, "delivered": 1}),
], ids=["fewer-endpoints", "no-endpoints", "policy-local", "external-ip", "source-ranges"])
@pytest.mark.slow
def test_both_modes_tell_the_same(nft_node: Node, pods: list[Any], spec: dict[str, Any],
                                  effects: dict[str, int]) -> None:
    found = {}
    for mode in ("iptables", "nftables"):
        assert _run(nft_node, *_BOTH, mode=mode)["changed"]
        found[mode] = _traffic(_run(nft_node, *pods, mode=mode, check=True, **spec))
        nft_node.module(state="absent", mode=mode)
    assert found["nftables"] == found["iptables"]
    assert found["nftables"]["effects"] == effects


def test_refused_effects(nft_node: Node) -> None:
    _run(nft_node, *_BOTH)
    before = nft_node.exec("nft", "list", "ruleset")
    for check in (True, False):
        result = _run(nft_node, check=check, refuse=("rejected", "dropped"))
        assert "refuse: the plan has effects on connections that this option refuses (rejected 2)" in result["msg"]
        assert "10.244.1.5:8080 50 %, 10.244.2.7:8080 50 % → rejected" in result["msg"]
    assert nft_node.exec("nft", "list", "ruleset") == before
    assert _run(nft_node, refuse=("unmasqueraded",))["changed"]


@pytest.mark.slow
def test_a_new_service_is_no_reason_to_refuse(nft_node: Node) -> None:
    # Connections to the other ports of its cluster IP are rejected, but they did not arrive before either.
    all_but_delivered = ("dropped", "rejected", "untranslated", "unmasqueraded", "masqueraded", "endpoints")
    assert _run(nft_node, *_BOTH, refuse=all_but_delivered)["changed"]


@pytest.mark.slow
def test_an_iptables_rule_of_another_program_counts(nft_node: Node) -> None:
    _run(nft_node, "10.244.1.5")
    nft_node.iptables("-I", "FORWARD", "-d", "10.244.2.7", "-j", "DROP")
    assert _traffic(_run(nft_node, "10.244.2.7", check=True))["effects"] == {"dropped": 2, "endpoints": 2}


@pytest.mark.slow
def test_a_foreign_rule_in_the_table_that_cannot_be_evaluated(nft_node: Node) -> None:
    _run(nft_node, "10.244.1.5")
    nft_node.exec("nft", "add rule ip kube-proxy cluster-ips-check meta l4proto tcp tcp dport set 81")
    traffic = _traffic(_run(nft_node, "10.244.1.5", check=True))
    assert list(traffic["effects"]) == ["delivered"]
    assert {one["before"][0]["result"] for one in traffic["changes"]} == {"unknown"}
