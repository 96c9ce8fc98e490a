# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""nftables_readiness: what it reports happens to packets when the mode changes, and nothing else."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import nftables_readiness
from support.fakes.programs import kube_proxy, running
from support.harness.node import Node, Result
from support.networks.pod_network import PodNetwork
from support.packets.traffic import replying_server, run_server
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow

NODE_PORT = 30080
OTHER_ADDRESS = "192.0.2.12"
OBJECTS = [
    service(type="NodePort", ports=[{"name": "http", "port": 80, "nodePort": NODE_PORT}]),
    endpoint_slice(endpoint("10.244.1.5", node="node1")),
    kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}]),
]


@pytest.fixture
def cluster(tmp_path: Path) -> str:
    """A cluster file with one service that has a node port."""
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": OBJECTS}))
    return str(path)


@pytest.fixture
def network(nft_node: Node) -> Iterator[PodNetwork]:
    """A node with a second address, a client, and a pod."""
    nft_node.ip("addr", "add", f"{OTHER_ADDRESS}/24", "dev", "eth0")
    with PodNetwork(nft_node, pods=1) as one, run_server(one.pod_nodes[0], "pod0", 8080):
        # kube-proxy sets this in iptables mode.
        nft_node.exec("sysctl", "-qw", "net.ipv4.conf.all.route_localnet=1")
        yield one


def program(one: Node, cluster: str, mode: str, **options: Any) -> None:
    """Give the node the rules of a mode, and only these."""
    other = "iptables" if mode == "nftables" else "nftables"
    for arguments in ({"state": "absent", "mode": other}, {
            "cluster": [cluster], "remote_src": True, "node_name": "node1", "mode": mode, "layout": "1.37",
            "detect_local": {"cidrs": ["10.244.0.0/16"]}, **options}):
        result = one.module(**arguments)
        assert not result.get("failed"), result["msg"]


def report(one: Node, cluster: str) -> Result:
    before = one.saves()
    result = one.module(module=nftables_readiness, cluster=[cluster], remote_src=True, node_name="node1")
    assert not result.get("failed"), result["msg"]
    assert not result["changed"]
    assert one.saves() == before
    return result


def found(result: Result) -> set[tuple[str, str, int, tuple[str, ...]]]:
    return {(one["kind"], one["service"], one["port"], tuple(one["addresses"])) for one in result["findings"]}


def test_node_ports_answer_on_fewer_addresses(network: PodNetwork, cluster: str) -> None:
    node = network.node

    def replies() -> list[str | None]:
        return [replying_server(network.client, "tcp", "192.0.2.11", NODE_PORT),
                replying_server(network.client, "tcp", OTHER_ADDRESS, NODE_PORT),
                replying_server(node, "tcp", "127.0.0.1", NODE_PORT)]

    program(node, cluster, "iptables")
    assert replies() == ["pod0", "pod0", "pod0"]
    result = report(node, cluster)
    assert found(result) == {("localhost_node_port", "default/web:http", NODE_PORT, ("127.0.0.1",)),
                             ("node_port_address", "default/web:http", NODE_PORT, (OTHER_ADDRESS,))}
    assert (result["ready"], result["mode"], result["not_checked"]) == (False, "iptables", [])
    program(node, cluster, "nftables")
    assert [reply or None for reply in replies()] == ["pod0", None, None]
    assert report(node, cluster)["ready"]


def test_a_firewall_drops_what_kube_proxy_accepted(network: PodNetwork, cluster: str) -> None:
    node, primary = network.node, {"nodeport_addresses": ["192.0.2.11/32"]}

    def reply() -> str | None:
        return replying_server(network.client, "tcp", "192.0.2.11", NODE_PORT)

    node.iptables("-P", "FORWARD", "DROP")
    program(node, cluster, "iptables", **primary)
    assert reply() == "pod0"
    assert found(report(node, cluster)) == {("firewall", "default/web:http", 80, ("10.96.0.10",)),
                                            ("firewall", "default/web:http", NODE_PORT, ("192.0.2.11",))}
    program(node, cluster, "nftables")
    assert reply() is None
    # This is what the finding proposes.
    node.iptables("-A", "FORWARD", "-m", "conntrack", "--ctstate", "DNAT", "-j", "ACCEPT")
    assert reply() == "pod0"
    program(node, cluster, "iptables", **primary)
    assert report(node, cluster)["ready"]


def test_a_firewall_drops_replies_that_kube_proxy_accepted(network: PodNetwork, cluster: str) -> None:
    node, primary = network.node, {"nodeport_addresses": ["192.0.2.11/32"]}
    node.iptables("-P", "FORWARD", "DROP")
    node.iptables("-A", "FORWARD", "-s", "10.244.0.0/16", "-j", "ACCEPT")
    with run_server(network.client, "client", 8000):
        program(node, cluster, "iptables", **primary)
        assert replying_server(network.pod_nodes[0], "tcp", "192.0.2.99", 8000) == "client"
        texts = [one["text"] for one in report(node, cluster)["findings"] if not one["service"]]
        assert len(texts) == 1
        assert "drops replies to pods" in texts[0]
        program(node, cluster, "nftables")
        assert replying_server(network.pod_nodes[0], "tcp", "192.0.2.99", 8000) is None


def test_a_firewall_in_nftables_drops_in_both_modes(network: PodNetwork, cluster: str) -> None:
    node = network.node
    node.exec("nft", "-f", "-", text="""table inet host { chain forward {
        type filter hook forward priority 0; policy accept; ct status dnat drop; }; }""")
    for mode in ("iptables", "nftables"):
        program(node, cluster, mode, nodeport_addresses=["192.0.2.11/32"])
        assert replying_server(network.client, "tcp", "192.0.2.11", NODE_PORT) is None
        assert report(node, cluster)["ready"]


@pytest.mark.parametrize(("packets", "kinds"), [
    ({"localhost_nodeports_accepted": 0}, {"node_port_address"}),
    ({"localhost_nodeports_accepted": 3}, {"node_port_address", "localhost_node_port"})])
def test_localhost_matters_only_if_it_is_used(nft_node: Node, cluster: str, tmp_path: Path, packets: dict[str, int],
                                              kinds: set[str]) -> None:
    nft_node.ip("addr", "add", f"{OTHER_ADDRESS}/24", "dev", "eth0")
    metrics = "".join(f"kubeproxy_iptables_{name}_packets_total {value}\n" for name, value in packets.items())
    pages = {"/configz": json.dumps({"kubeproxy.config.k8s.io": {"mode": "iptables"}}), "/proxyMode": "iptables",
             "/metrics": 'kubernetes_build_info{git_version="v1.37.2"} 1\n' + metrics}
    with kube_proxy(nft_node, tmp_path, pages):
        assert set(report(nft_node, cluster)["counts"]) == kinds


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("version", "environment", "finding", "not_checked"), [
    ("v3.31.5", {}, True, False), ("v3.32.1", {}, False, False), ("", {}, False, True),
    ("v3.32.1", {"FELIX_NFTABLESMODE": "Disabled"}, True, False), ("", {"FELIX_NFTABLESMODE": "Auto"}, False, False)])
def test_calico_must_follow_kube_proxy(nft_node: Node, tmp_path: Path, version: str, environment: dict[str, str],
                                       finding: bool, not_checked: bool) -> None:
    information = {"apiVersion": "crd.projectcalico.org/v1", "kind": "ClusterInformation",
                   "metadata": {"name": "default"}, "spec": {"calicoVersion": version}}
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": [*OBJECTS, information]}))
    with running("calico-felix", nft_node, tmp_path, environment):
        result = report(nft_node, str(path))
    assert ("calico_mode" in result["counts"]) == finding
    assert ("calico_mode" in [one["kind"] for one in result["not_checked"]]) == not_checked


def test_rules_of_both_modes(nft_node: Node, cluster: str, tmp_path: Path) -> None:
    program(nft_node, cluster, "nftables")
    assert report(nft_node, cluster)["mode"] == "nftables"
    # As if an old kube-proxy had left them.
    nft_node.iptables("-t", "nat", "-N", "KUBE-SERVICES")
    left = report(nft_node, cluster)
    assert (left["mode"], left["ready"], left["counts"]) == ("nftables", False, {"stale_rules": 1})
    pages = {"/configz": json.dumps({"kubeproxy.config.k8s.io": {}}), "/proxyMode": "iptables", "/metrics": ""}
    with kube_proxy(nft_node, tmp_path, pages):
        left = report(nft_node, cluster)
    assert (left["mode"], left["counts"]["stale_rules"]) == ("iptables", 1)


def test_versions_and_modes_without_a_comparison(nft_node: Node, cluster: str, tmp_path: Path) -> None:
    pages = {"/configz": json.dumps({"kubeproxy.config.k8s.io": {}}), "/proxyMode": "iptables",
             "/metrics": 'kubernetes_build_info{git_version="v1.30.5"} 1\n'}
    with kube_proxy(nft_node, tmp_path, pages):
        assert set(report(nft_node, cluster)["counts"]) == {"kube_proxy_version", "localhost_node_port"}
    with kube_proxy(nft_node, tmp_path, {**pages, "/proxyMode": "ipvs",
                                         "/metrics": pages["/metrics"].replace("1.30", "1.28")}):
        result = report(nft_node, cluster)
    assert (result["ready"], result["findings"]) == (False, [])
    assert [one["kind"] for one in result["not_checked"]] == ["mode"]


@pytest.mark.slow
def test_what_felix_cannot_write_to_nftables(nft_node: Node, tmp_path: Path) -> None:
    pools = [{"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": name},
              "spec": {"cidr": cidr, "natOutgoing": True}}
             for name, cidr in (("outer", "10.244.0.0/16"), ("inner", "10.244.1.0/24"))]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": [*OBJECTS, *pools]}))
    with running("calico-felix", nft_node, tmp_path, {"FELIX_IPTABLESNATOUTGOINGINTERFACEFILTER": "eth+"}):
        result = report(nft_node, str(path))
    assert {"calico_nested_pools", "calico_interface_filter"} <= set(result["counts"])
    assert not result["ready"]
