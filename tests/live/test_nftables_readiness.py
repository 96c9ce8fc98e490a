# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What ``nftables_readiness`` reports happens when the real kube-proxy changes its mode."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.modules import nftables_readiness
from live.kube_proxy import NFTABLES, PROXIES, Proxy, kube_proxy
from support.fakes.cluster_api import cluster_api
from support.harness.node import Node, Result, node
from support.networks.pod_network import PodNetwork
from support.packets.traffic import replying_server, run_server
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

NODE_PORT = 30080
OBJECTS = [
    service(type="NodePort", ports=[{"name": "http", "port": 80, "protocol": "TCP", "nodePort": NODE_PORT}]),
    endpoint_slice(endpoint("10.244.1.5", node="node1", ready=True)),
    kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}])]


def replies(network: PodNetwork) -> list[bool]:
    """Return whether the node port answers on the primary address, on another one, and on localhost."""
    return [replying_server(one, "tcp", address, NODE_PORT) == "pod0" for one, address in (
        (network.client, "192.0.2.11"), (network.client, "192.0.2.12"), (network.node, "127.0.0.1"))]


def report(one: Node, folder: Path) -> Result:
    result = one.module(module=nftables_readiness, cluster=[str(folder / "cluster.json")], remote_src=True,
                        node_name="node1")
    assert not result.get("failed"), result["msg"]
    return result


@pytest.mark.parametrize("proxy", [one for one in PROXIES if one.mode == NFTABLES], ids="-".join)
def test_the_real_kube_proxy_changes_as_reported(proxy: Proxy, tmp_path: Path) -> None:
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": OBJECTS}))
    with node("nft") as one:
        one.add_interface("eth0", ["192.0.2.11/24", "192.0.2.12/24"])
        with PodNetwork(one, pods=1) as network, run_server(network.pod_nodes[0], "pod0", 8080), \
                cluster_api(one, tmp_path / "pki") as api:
            api.replace(OBJECTS)
            with kube_proxy(one, proxy._replace(mode="iptables"), tmp_path, "node1", clusterCIDR="10.244.0.0/16"):
                # kube-proxy counts packets to node ports on localhost, and there were none.
                assert set(report(one, tmp_path)["counts"]) == {"node_port_address"}
                assert replies(network) == [True, True, True]
                assert set(report(one, tmp_path)["counts"]) == {"localhost_node_port", "node_port_address"}
            with kube_proxy(one, proxy, tmp_path, "node1", clusterCIDR="10.244.0.0/16"):
                assert replies(network) == [True, False, False]
                found = report(one, tmp_path)
                assert (found["mode"], found["findings"]) == (NFTABLES, [])
