# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module detects kube-proxy's options from the running kube-proxy, the node and the cluster."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import write_runtime_file
from support.fakes.programs import kube_proxy, running
from support.harness.node import Node, Result
from support.samples.builders import NEWEST, endpoint_slice, kubernetes_node, service

CLUSTER: dict[str, Any] = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
OPTIONS: dict[str, Any] = {
    "layout": "1.30", "detect_local": {"mode": "cluster_cidr", "cidrs": ["10.244.0.0/16"], "interface": None},
    "masquerade_all": False, "masquerade_bit": 20, "nodeport_addresses": ["192.0.2.0/24"], "localhost_nodeports": True}
CONFIGURATION = {"ClusterCIDR": "10.244.0.0/16", "IPTables": {"MasqueradeBit": 20, "LocalhostNodePorts": True},
                 "NodePortAddresses": ["192.0.2.0/24"]}


def pages(mode: str = "iptables") -> dict[str, str]:
    return {"/configz": json.dumps({"kubeproxy.config.k8s.io": CONFIGURATION}), "/proxyMode": mode,
            "/metrics": 'kubernetes_build_info{git_version="v1.30.5",minor="30"} 1\n'}


def values(result: Result) -> dict[str, Any]:
    assert not result.get("failed"), result["msg"]
    return {name: one["value"] for name, one in result["detected"].items()}


def sources(result: Result) -> set[str]:
    return {one["source"] for one in result["detected"].values()}


def test_the_running_kube_proxy_tells_all_options(nft_node: Node, tmp_path: Path) -> None:
    nft_node.module(**CLUSTER, **OPTIONS)
    with kube_proxy(nft_node, tmp_path, pages()):
        result = nft_node.module(check=True, **CLUSTER)
        assert values(result) == OPTIONS
        assert sources(result) == {"running kube-proxy"}
        assert not result["changed"]
        explicit = nft_node.module(check=True, **CLUSTER, masquerade_bit=14)
        assert explicit["changed"]
        assert "masquerade_bit" not in explicit["detected"]


@pytest.mark.slow
def test_replacing_kube_proxy_keeps_its_options(kube_node: Node, tmp_path: Path) -> None:
    node_of_cluster = {**CLUSTER, "backend": kube_node.backend}
    with kube_proxy(kube_node, tmp_path, pages()):
        kube_node.module(**node_of_cluster, takeover=True)
    rules = kube_node.saves()
    result = kube_node.four_ways(**node_of_cluster)
    assert not result["changed"]
    assert values(result) == {**OPTIONS, "layout": values(result)["layout"]}
    assert result["detected"]["masquerade_bit"]["source"] == "rules on the node"
    assert kube_node.saves() == rules


@pytest.mark.slow
def test_the_last_applied_configuration_keeps_the_options_after_a_reboot(nft_node: Node, tmp_path: Path) -> None:
    options = {**CLUSTER, "state_dir": str(tmp_path / "state"), "remember": True}
    with kube_proxy(nft_node, tmp_path, pages()):
        assert nft_node.module(**options, takeover=True)["remembered"]
    rules = nft_node.saves()
    nft_node.close()
    nft_node.open()
    nft_node.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
    result = nft_node.module(**options)
    assert values(result) == OPTIONS
    assert sources(result) == {"last-applied configuration"}
    assert nft_node.saves() == rules
    assert not nft_node.module(**options)["changed"]


@pytest.mark.parametrize(("running_mode", "mode"), [
    ("ipvs", "auto"), ("nftables", "iptables"), ("iptables", "nftables")])
@pytest.mark.slow
def test_nothing_is_compared_in_other_modes(nft_node: Node, tmp_path: Path, running_mode: str, mode: str) -> None:
    with kube_proxy(nft_node, tmp_path, pages(running_mode)):
        result = nft_node.module(check=True, **CLUSTER, mode=mode)
        assert (result["changed"], result["diff"]) == (False, [])
        assert f"{running_mode} mode" in result["not_compared"]
        refused = nft_node.module(**CLUSTER, mode=mode)
        assert refused["failed"]
        assert f"{running_mode} mode" in refused["msg"]
        assert nft_node.module(check=True, **CLUSTER, mode=mode, layout=NEWEST, takeover=True)["changed"]


def test_the_mode_of_a_running_kube_proxy_is_used(nft_node: Node, tmp_path: Path) -> None:
    with kube_proxy(nft_node, tmp_path, pages("nftables")):
        result = nft_node.module(**CLUSTER, layout=NEWEST, takeover=True)
        assert result["detected"]["mode"] == {"value": "nftables", "source": "running kube-proxy"}
        assert not nft_node.module(check=True, **CLUSTER, layout=NEWEST)["changed"]
    assert "default/web/tcp/http" in nft_node.exec("nft", "list", "table", "ip", "kube-proxy")
    assert "KUBE-" not in nft_node.save("ipv4")


@pytest.mark.slow
def test_the_mode_comes_from_the_configmap_or_the_rules(nft_node: Node, tmp_path: Path) -> None:
    configuration = {"kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
                     "data": {"config.conf": '{"mode": "nftables"}'}}
    cluster = tmp_path / "cluster.json"
    cluster.write_text(json.dumps({"kind": "List", "items": [configuration, service(), endpoint_slice("10.244.1.5")]}))
    found = nft_node.module(cluster=str(cluster), remote_src=True)["detected"]["mode"]
    assert found == {"value": "nftables", "source": "ConfigMap kube-proxy"}
    again = nft_node.module(**CLUSTER)
    assert not again["changed"]
    assert again["detected"]["mode"] == {"value": "nftables", "source": "rules on the node"}
    # kube-proxy's default is iptables.
    cluster.write_text(cluster.read_text().replace('\\"mode\\": \\"nftables\\"', '\\"mode\\": \\"\\"'))
    assert nft_node.module(cluster=str(cluster), remote_src=True)["changed"]
    assert "kube-proxy" not in nft_node.exec("nft", "list", "tables")


@pytest.mark.slow
@pytest.mark.parametrize("place", ["flag", "file"])
def test_another_metrics_address_is_found(nft_node: Node, tmp_path: Path, place: str) -> None:
    address = "192.0.2.11:10333"
    config = tmp_path / "config.conf"
    config.write_text(f'kind: KubeProxyConfiguration\nmetricsBindAddress: "{address}"\nmode: ""\n')
    arguments = [f"--metrics-bind-address={address}"] if place == "flag" else ["--config", str(config)]
    with kube_proxy(nft_node, tmp_path, pages(), address, arguments):
        assert values(nft_node.module(check=True, **CLUSTER)) == OPTIONS


@pytest.mark.slow
def test_the_rules_are_used_if_kube_proxy_does_not_answer(nft_node: Node, tmp_path: Path) -> None:
    nft_node.module(**CLUSTER, **OPTIONS)
    with running("kube-proxy", nft_node, tmp_path):
        result = nft_node.module(check=True, **CLUSTER)
    assert not result["changed"]
    assert values(result)["masquerade_bit"] == 20
    assert any("does not answer" in warning for warning in result["warnings"])


@pytest.mark.slow
def test_a_new_node_gets_the_version_of_the_node_object(nft_node: Node, tmp_path: Path) -> None:
    cluster = tmp_path / "cluster.json"
    one = {"kind": "Node", "metadata": {"name": "n1"}, "status": {"nodeInfo": {"kubeletVersion": "v1.31.2"}}}
    cluster.write_text(json.dumps({"kind": "List", "items": [one, service(), endpoint_slice("10.244.1.5")]}))
    options = {"cluster": str(cluster), "remote_src": True, "node_name": "n1"}
    for state in ("rendered", "present"):
        result = nft_node.module(state=state, **options)
        assert result["detected"]["layout"] == {"value": "1.31", "source": "Node object"}
    assert not nft_node.module(**options)["changed"]


@pytest.mark.slow
def test_a_flushed_table_does_not_change_the_version(nft_node: Node) -> None:
    nft_node.module(**CLUSTER)
    nft_node.iptables("-t", "filter", "-F")
    nft_node.iptables("-t", "filter", "-X")
    assert values(nft_node.module(**CLUSTER))["layout"] == NEWEST


@pytest.mark.slow
@pytest.mark.parametrize(("written", "differs"), [([], False), (["198.51.100.0/24"], True)])
def test_the_default_node_port_address_of_a_stopped_proxy_in_nftables_mode_is_no_warning(
    nft_node: Node, tmp_path: Path, written: list[str], differs: bool
) -> None:
    nft_node.add_interface("eth1", ["198.51.100.11/24"])
    configuration = {"kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
                     "data": {"config.conf": '{"mode": "nftables", "nodePortAddresses": null}'}}
    cluster = tmp_path / "cluster.json"
    cluster.write_text(json.dumps({"kind": "List", "items": [
        configuration, kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}]),
        service(), endpoint_slice("10.244.1.5")]}))
    options: dict[str, Any] = {"cluster": str(cluster), "remote_src": True, "node_name": "node1"}
    assert nft_node.module(nodeport_addresses=written, **options)["changed"]
    result = nft_node.module(check=True, **options)
    assert result["changed"] == differs
    assert differs or not [text for text in result["warnings"] if "nodeport_addresses" in text]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("mode", "configured", "follows"), [
    ("nftables", [], True), ("nftables", ["198.51.100.0/24"], True), ("iptables", ["198.51.100.0/24"], True),
    ("nftables", None, False), ("iptables", None, False),
    # This ConfigMap would open node ports on all addresses, so the node keeps its networks.
    ("iptables", [], False)])
def test_a_former_address_in_the_rules_does_not_overrule_the_cluster(
    nft_node: Node, tmp_path: Path, mode: str, configured: list[str] | None, follows: bool
) -> None:
    cluster = tmp_path / "cluster.json"

    def export(address, networks):
        items = [kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": address}]),
                 service(), endpoint_slice("10.244.1.5")]
        if networks is not None:
            items.append({"kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
                          "data": {"config.conf": json.dumps({"mode": mode, "nodePortAddresses": networks})}})
        cluster.write_text(json.dumps({"kind": "List", "items": items}))

    options: dict[str, Any] = {"cluster": str(cluster), "remote_src": True, "node_name": "node1", "mode": mode}
    export("192.0.2.11", ["192.0.2.0/24"])
    assert nft_node.module(**options)["changed"]
    assert "no longer has" not in str(nft_node.module(check=True, **options)["warnings"])
    export("198.51.100.11", configured)
    nft_node.ip("addr", "del", "192.0.2.11/24", "dev", "eth0")
    nft_node.ip("addr", "add", "198.51.100.11/24", "dev", "eth0")
    result = nft_node.module(**options)
    assert values(result)["nodeport_addresses"] == (configured if follows else ["192.0.2.0/24"])
    assert ("198.51.100.11" in nft_node.exec("nft", "list ruleset")) == follows
    assert ("but the ConfigMap kube-proxy has []" in str(result["warnings"])) == (configured == [] and not follows)
    assert not nft_node.module(**options)["changed"]


def export_with_pod_cidrs(path: Path, *addresses: str, has_node: bool = True) -> dict[str, Any]:
    """Return the options for a cluster whose endpoints are on the node."""
    node = {**kubernetes_node("n1"), "spec": {"podCIDRs": ["10.244.1.0/24"]}}
    endpoints = {**endpoint_slice(), "endpoints": [{"addresses": [ip], "nodeName": "n1"} for ip in addresses]}
    path.write_text(json.dumps({"kind": "List", "items": [service(), endpoints, *([node] if has_node else [])]}))
    return {"cluster": str(path), "remote_src": True, "node_name": "n1"}


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_pods_are_recognised_as_soon_as_endpoints_show_their_network(nft_node: Node, tmp_path: Path, mode: str) -> None:
    path = tmp_path / "cluster.json"
    assert values(nft_node.module(**export_with_pod_cidrs(path), mode=mode))["detect_local"] is None
    result = nft_node.module(**export_with_pod_cidrs(path, "10.244.1.5"), mode=mode)
    assert result["detected"]["detect_local"]["source"] == "podCIDRs of the Nodes"
    assert "10.244.1.0/24" in nft_node.exec("nft", "list", "ruleset")
    for has_node in (True, False, True):
        result = nft_node.module(**export_with_pod_cidrs(path, "10.244.1.5", has_node=has_node), mode=mode)
        assert values(result)["detect_local"]
        assert not result["changed"]


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "masquerade_all"), [("iptables", False), ("iptables", True), ("nftables", False)])
def test_rules_of_kube_proxy_without_a_network_of_pods_stay(nft_node: Node, tmp_path: Path, mode: str,
                                                            masquerade_all: bool) -> None:
    options = export_with_pod_cidrs(tmp_path / "cluster.json", "10.244.1.5")
    nft_node.module(**options, mode=mode, masquerade_all=masquerade_all, detect_local={"cidrs": []})
    nft_node.run_inside(lambda: write_runtime_file("origins-kube_nat_chains", {}))
    for _run in range(2):
        result = nft_node.module(**options)
        assert values(result)["detect_local"] is None
        assert not result["changed"]
