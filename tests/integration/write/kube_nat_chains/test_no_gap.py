# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Connections to a service do not fail while other services change."""

from __future__ import annotations

from contextlib import ExitStack
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.restore.long_chains import MAX_RULES
from support.harness.node import Node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import ContinuousClient, run_server
from support.samples.builders import endpoint_slice, service

_OTHERS = 600


def _cluster(pods: list[str], others: int, generation: int = 1) -> dict[str, Any]:
    """Return the client's service and many others. ``generation`` changes the endpoints of the others."""
    services = [service()] + [service(name=f"s{number}", clusterIP=f"10.97.{number // 250}.{number % 250 + 1}")
                              for number in range(others)]
    slices = [endpoint_slice(*pods)] + [
        endpoint_slice(f"10.245.{number // 250}.{number % 250 + 1}", f"10.24{5 + generation}.250.9", name=f"s{number}",
                       service_name=f"s{number}") for number in range(others)]
    return {"services": services, "endpoint_slices": slices}


@pytest.mark.seeded(cases=2)
@pytest.mark.both_backends
@pytest.mark.guarantee(3)
def test_no_connection_fails_while_many_other_services_change(proxy_node: Node) -> None:
    one = proxy_node
    # In iptables mode, endpoints have chains of their own.
    chains = {"iptables": 2 * _OTHERS, "nftables": _OTHERS}[one.mode]
    with PodNetwork(one, pods=1) as network, run_server(network.pod_nodes[0], "pod", 8080):
        one.module(**_cluster(network.pods, 0), **one.options)
        with ContinuousClient(network.client, "10.96.0.10", 80) as connections:
            loaded = one.module(**_cluster(network.pods, _OTHERS))
            updated = one.module(**_cluster(network.pods, _OTHERS, generation=2))
            removed = one.module(**_cluster(network.pods, 0))
            good, bad, reasons = connections.stop()
    assert loaded["plan"]["chains"]["added"] >= chains
    assert updated["plan"]["chains"]["changed"] >= _OTHERS
    assert removed["plan"]["chains"]["removed"] >= chains
    assert good > 100
    assert bad == 0, reasons


@pytest.mark.slow
def test_no_connection_fails_while_a_very_long_chain_is_replaced(nft_node: Node) -> None:
    """KUBE-SERVICES has more rules than one input may contain. The client's service also gets another endpoint."""
    with PodNetwork(nft_node, pods=2) as network, ExitStack() as servers:
        for pod in network.pod_nodes:
            servers.enter_context(run_server(pod, "pod", 8080))
        nft_node.module(**_cluster(network.pods[:1], MAX_RULES + 200))
        with ContinuousClient(network.client, "10.96.0.10", 80) as connections:
            grown = nft_node.module(**_cluster(network.pods, MAX_RULES + 500))
            shrunk = nft_node.module(**_cluster(network.pods, MAX_RULES + 100))
            good, bad, reasons = connections.stop()
        assert not nft_node.module(check=True, **_cluster(network.pods, MAX_RULES + 100))["changed"]
    assert grown["plan"]["chains"]["added"] > 300
    assert shrunk["plan"]["chains"]["removed"] > 400
    assert good > 100
    assert bad == 0, reasons


@pytest.mark.slow
def test_the_client_leaves_no_sockets_that_could_reject_its_later_connections(nft_node: Node) -> None:
    with nft_node.listen("127.0.0.1", 8080) as server, ContinuousClient(nft_node, "127.0.0.1", 8080, seconds=30):
        server.settimeout(30)
        for _number in range(20):
            with server.accept()[0] as connection:
                connection.sendall(b"reply")
        assert nft_node.exec("ss", "-Htn", "state", "time-wait") == ""
