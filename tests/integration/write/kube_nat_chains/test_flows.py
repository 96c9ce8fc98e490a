# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stale UDP flows are deleted after a change. Tested with conntrack entries and with real packets."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import Nft
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables import apply
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import MASQ, changed
from support.harness.agent import Agent
from support.harness.node import Node
from support.networks.pod_network import PodNetwork
from support.packets.flows import listed_flows, make_flow
from support.packets.traffic import replying_server, run_server
from support.samples.builders import endpoint_slice, service

DNS = [{"name": "dns", "port": 53, "protocol": "UDP", "nodePort": 30053}]


def dns(*pods: str, terminating: Sequence[str] = (), **spec: Any) -> dict[str, Any]:
    """Return a UDP service with address 10.96.0.10, node port 30053 and the given pods."""
    spec.setdefault("externalIPs", ["203.0.113.9"])
    one = endpoint_slice(*pods, *terminating, name="dns-a", service_name="dns", port=5353, port_name="dns",
                         protocol="UDP")
    for endpoint in one["endpoints"]:
        if endpoint["addresses"][0] in terminating:
            endpoint["conditions"] = {"ready": False, "serving": True, "terminating": True}
    return {"services": [service(name="dns", type="NodePort", ports=DNS, **spec)], "endpoint_slices": [one]}


def flow(one: Node, destination: str, endpoint: str, port: int = 53, protocol: str = "udp") -> None:
    """Create a flow from a frontend to an endpoint (``pod:port``)."""
    pod, _colon, pod_port = endpoint.rpartition(":")
    make_flow(one, protocol, destination, pod, port, int(pod_port))


def flows(one: Node) -> list[str]:
    """Return all flows of both families as ``destination:port > pod``."""
    return sorted(f"{entry.destination}:{entry.port} > {entry.endpoint}" for entry in listed_flows(one))


@pytest.fixture
def dns_node(proxy_node: Node) -> Node:
    """A node with the rules of a UDP service with two pods."""
    proxy_node.four_ways(**dns("10.244.1.5", "10.244.2.5"), **proxy_node.options)
    return proxy_node


def test_f077_only_flows_to_a_removed_pod_are_deleted(dns_node: Node) -> None:
    for destination, port in (("10.96.0.10", 53), ("203.0.113.9", 53), ("192.0.2.11", 30053)):
        flow(dns_node, destination, "10.244.1.5:5353", port)
        flow(dns_node, destination, "10.244.2.5:5353", port)
    flow(dns_node, "10.96.0.10", "10.244.1.5:5353", protocol="tcp")
    predicted = dns_node.module(check=True, **dns("10.244.2.5", "10.244.3.5"))
    assert predicted["plan"]["flows"]["removed"] == 3
    assert {(tuple(one["destinations"]), one["port"]) for one in predicted["stale_flows"]} >= {
        (("10.96.0.10",), 53), (("203.0.113.9",), 53)}
    assert all("10.244.1.5" in one["reason"] for one in predicted["stale_flows"])
    assert len(flows(dns_node)) == 7
    applied = dns_node.module(**dns("10.244.2.5", "10.244.3.5"))
    assert applied["plan"] == predicted["plan"]
    assert applied["stale_flows"] == predicted["stale_flows"]
    assert flows(dns_node) == sorted(["10.96.0.10:53 > 10.244.2.5", "203.0.113.9:53 > 10.244.2.5",
                                      "192.0.2.11:30053 > 10.244.2.5", "10.96.0.10:53 > 10.244.1.5"])


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_f077_flows_without_an_endpoint_are_deleted_when_the_first_one_is_added(proxy_node: Node) -> None:
    proxy_node.four_ways(**dns(), **proxy_node.options)
    flow(proxy_node, "10.96.0.10", "10.96.0.10:53")
    flow(proxy_node, "203.0.113.9", "203.0.113.9:53")
    proxy_node.four_ways(**dns("10.244.1.5"))
    assert flows(proxy_node) == []


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("after", ["scaled to zero", "service deleted", "all removed"])
@pytest.mark.parametrize(("proxy_node", "layout"), [("nft", "1.24"), ("nft", "1.30"), ("nft", "1.36"),
                                                    ("legacy", "1.36"), ("nftables mode", "1.36")],
                         indirect=["proxy_node"])
@pytest.mark.slow
def test_f078_no_flow_remains_if_the_last_pod_or_the_service_is_deleted(proxy_node: Node, after: str,
                                                                        layout: str) -> None:
    options = {**proxy_node.options, "layout": layout}
    assert changed(proxy_node, **dns("10.244.1.5"), **options)
    flow(proxy_node, "10.96.0.10", "10.244.1.5:5353")
    flow(proxy_node, "192.0.2.11", "10.244.1.5:5353", 30053)
    arguments = {"scaled to zero": dns(), "all removed": {"state": "absent"},
                 "service deleted": {"services": [service(name="other", clusterIP="10.96.0.77")]}}[after]
    result = proxy_node.four_ways(**arguments, **options)
    assert result["plan"]["flows"]["removed"] == 2
    assert flows(proxy_node) == []
    if after == "scaled to zero":
        assert re.search("-d 10.96.0.10/32 -p udp .* -j REJECT|10.96.0.10 . udp . 53 .* : goto reject-chain",
                         str(proxy_node.rules()))


@pytest.mark.slow
def test_f080_a_run_without_changes_deletes_no_flows(dns_node: Node) -> None:
    flow(dns_node, "10.96.0.10", "10.244.9.9:5353")
    result = dns_node.module(**dns("10.244.1.5", "10.244.2.5"))
    assert not result["changed"]
    assert result["stale_flows"] == []
    assert flows(dns_node) == ["10.96.0.10:53 > 10.244.9.9"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_f080_flows_of_foreign_frontends_are_not_deleted(dns_node: Node) -> None:
    """These have another address with the same port, or another port of the same address."""
    foreign = [("198.51.100.77", 53), ("198.51.100.77", 30053), ("10.96.0.10", 5300), ("192.0.2.11", 30123)]
    for destination, port in foreign:
        flow(dns_node, destination, "10.244.1.5:5353", port)
    dns_node.four_ways(services=[service(name="other", clusterIP="10.96.0.77")])
    assert len(flows(dns_node)) == len(foreign)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_f081_ipv6_flows_are_deleted(proxy_node: Node) -> None:
    def six(*pods: str) -> dict[str, Any]:
        return {"services": [service(name="dns", ports=DNS[:1], clusterIP="fd00:96::10", clusterIPs=["fd00:96::10"],
                                     ipFamilies=["IPv6"])],
                "endpoint_slices": [endpoint_slice(*pods, name="dns-a", service_name="dns", port=5353, port_name="dns",
                                                   protocol="UDP", address_type="IPv6")]}
    proxy_node.four_ways(**six("2001:db8:9::5", "2001:db8:9::6"), **proxy_node.options)
    flow(proxy_node, "fd00:96::10", "2001:db8:9::5:5353")
    flow(proxy_node, "fd00:96::10", "2001:db8:9::6:5353")
    proxy_node.four_ways(**six("2001:db8:9::6"))
    assert flows(proxy_node) == ["fd00:96::10:53 > 2001:db8:9::6"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_conntrack_cleanup_can_be_disabled(dns_node: Node) -> None:
    flow(dns_node, "10.96.0.10", "10.244.1.5:5353")
    result = dns_node.module(**dns("10.244.2.5"), conntrack_cleanup=False)
    assert result["stale_flows"] == []
    assert flows(dns_node) == ["10.96.0.10:53 > 10.244.1.5"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_flows_are_not_deleted_if_the_rules_cannot_be_written(dns_node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    flow(dns_node, "10.96.0.10", "10.244.1.5:5353")
    monkeypatch.setattr(apply, "restore_inputs", _fail)
    monkeypatch.setattr(Nft, "run", _fail)
    result = dns_node.module(**dns("10.244.2.5"), lock_timeout=1)
    assert result["failed"]
    assert flows(dns_node) == ["10.96.0.10:53 > 10.244.1.5"]


def _fail(*_arguments: object) -> list[Any]:
    raise NetfilterError("failed")


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_flows_to_a_terminating_pod_stay_until_it_is_gone(dns_node: Node) -> None:
    for destination, port in (("10.96.0.10", 53), ("192.0.2.11", 30053)):
        flow(dns_node, destination, "10.244.1.5:5353", port)
        flow(dns_node, destination, "10.244.2.5:5353", port)
    result = dns_node.four_ways(**dns("10.244.2.5", terminating=["10.244.1.5"]))
    assert result["plan"]["flows"]["removed"] == 0
    assert all("until they have terminated: 10.244.1.5 port 5353" in one["reason"] for one in result["stale_flows"])
    assert len(flows(dns_node)) == 4
    # The rules do not change any more, but the flows do.
    gone = dns("10.244.2.5")
    predicted = dns_node.module(check=True, **gone)
    applied = dns_node.module(**gone)
    for one in (predicted, applied):
        assert (one["changed"], one["diff"], one["plan"]["flows"]["removed"]) == (True, [], 2)
    assert flows(dns_node) == ["10.96.0.10:53 > 10.244.2.5", "192.0.2.11:30053 > 10.244.2.5"]
    again = dns_node.module(**gone)
    assert (again["changed"], again["stale_flows"]) == (False, [])


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("next_run", ["the same module", "another module", "heal", "rollback"])
@pytest.mark.slow
def test_the_next_run_deletes_the_flows_that_a_killed_run_has_left(agent: Agent, monkeypatch: pytest.MonkeyPatch,
                                                                   next_run: str) -> None:
    """The run is killed after it has written the rules."""
    node, new = agent.node, dns("10.244.2.5")
    node.module(**dns("10.244.1.5", "10.244.2.5"), **agent.options, backend=node.backend)
    for pod in ("10.244.1.5:5353", "10.244.2.5:5353"):
        flow(node, "10.96.0.10", pod)
    with monkeypatch.context() as patch:
        patch.setattr("ansible_collections.metal.nodenet.plugins.module_utils.reconcile.reconcile.finish_cleanup",
                      lambda *_selectors: os.kill(os.getpid(), signal.SIGKILL))
        with pytest.raises(AssertionError, match="the module said nothing"):
            node.module(**new, **agent.options)
    assert len(flows(node)) == 2
    if next_run == "the same module":
        predicted = node.module(check=True, **new, **agent.options)
        assert (predicted["changed"], predicted["diff"]) == (True, [])
        assert node.module(**new, **agent.options)["plan"]["flows"]["removed"] == 1
        assert not node.module(check=True, **new, **agent.options)["changed"]
    elif next_run == "another module":
        node.module(module=calico_masq, **MASQ, **agent.options)
    elif next_run == "heal":
        assert "deleted 1 stale flows" in agent.ok("heal")
        assert agent.ok("heal") == ""
    else:
        agent.armed()
        assert not agent.guard("rolled_back").get("failed")
    assert flows(node) == ["10.96.0.10:53 > 10.244.2.5"]


@pytest.fixture
def network(proxy_node: Node) -> Iterator[PodNetwork]:
    """A client and three pods around the node."""
    with PodNetwork(proxy_node, pods=3) as one:
        yield one


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_f077_a_client_with_a_fixed_port_reaches_the_new_pod(network: PodNetwork) -> None:
    first, second, _third = network.pods
    network.node.four_ways(**dns(first), **network.node.options)

    def replying_pod() -> str | None:
        return replying_server(network.client, "udp", "10.96.0.10", 53, source_port=4444)

    with ExitStack() as servers:
        for pod, address in zip(network.pod_nodes, network.pods):
            servers.enter_context(run_server(pod, address, 5353))
        assert replying_pod() == first
        network.node.four_ways(**dns(second), conntrack_cleanup=False)
        assert replying_pod() == first, "without cleanup, the old flow must be used"
        network.node.four_ways(**dns(first))
        network.node.four_ways(**dns(second))
        assert replying_pod() == second
        network.node.four_ways(**dns())
        assert replying_pod() is None
        network.node.four_ways(**dns(first))
        assert replying_pod() == first


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
def test_node_addresses_are_normalised(proxy_node: Node) -> None:
    arguments = {"node_addresses": ["192.000.002.011", "2001:0DB8::0011"]}
    proxy_node.four_ways(**dns("10.244.1.5", "10.244.2.5"), **arguments, **proxy_node.options)
    flow(proxy_node, "192.0.2.11", "10.244.1.5:5353", 30053)
    assert proxy_node.module(**dns("10.244.2.5"), **arguments)["plan"]["flows"]["removed"] == 1
    assert flows(proxy_node) == []
