# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The Calico modules detect the options of Felix from its process and from the cluster."""

from __future__ import annotations

import json
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_host_ips, calico_masq, floating_ip
from support.drivers.calico import MASQ, MODULES, members, prepare, rules, sets
from support.fakes.programs import running
from support.harness.node import Node, Result

POOL = {"kind": "IPPool", "metadata": {"name": "pods"}, "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}


def cluster(folder: Path, *objects: dict[str, Any]) -> dict[str, Any]:
    """Write a cluster file with an IP pool and these objects, and return the options to read it."""
    path = folder / "cluster.json"
    items = [{"apiVersion": "crd.projectcalico.org/v1", **item} for item in (POOL, *objects)]
    path.write_text(json.dumps({"kind": "List", "items": items}), encoding="utf-8")
    return {"cluster": str(path), "remote_src": True}


def felix(name: str = "default", **spec: Any) -> dict[str, Any]:
    return {"kind": "FelixConfiguration", "metadata": {"name": name}, "spec": spec}


def detected(result: Result, option: str) -> tuple[Any, str]:
    assert not result.get("failed"), result["msg"]
    found = result["detected"][option]
    return found["value"], found["source"]


def test_the_environment_of_felix_comes_before_the_cluster(nft_node: Node, tmp_path: Path) -> None:
    options = cluster(tmp_path, felix(natPortRange="1000:2000", maxIpsetSize=100, chainInsertMode="Append"),
                      felix("node.n7", maxIpsetSize=200))
    environment = {"FELIX_NATPORTRANGE": "3000:4000", "FELIX_FelixHostname": "n7", "FELIX_IPV6SUPPORT": "false"}
    with running("calico-node", nft_node, tmp_path, environment):
        result = nft_node.module(check=True, module=calico_masq, **options)
        assert detected(result, "nat_port_range") == ("3000:4000", "environment of Felix")
        assert detected(result, "max_ipset_size") == (200, "FelixConfiguration node.n7")
        assert detected(result, "insert_mode") == ("append", "FelixConfiguration default")
        assert detected(result, "interface_filter") == ("", "default")
        assert detected(result, "families") == (["ipv4"], "environment of Felix")
        explicit = nft_node.module(check=True, module=calico_masq, **options, nat_port_range="", families=["ipv6"])
        assert not {"nat_port_range", "families"} & explicit["detected"].keys()


def test_without_ipv6_support_the_rules_of_ipv6_stay_as_they_are(nft_node: Node, tmp_path: Path) -> None:
    nft_node.module(module=calico_masq, **MASQ)
    before = nft_node.save("ipv6")
    options = cluster(tmp_path, felix(ipv6Support=False))
    for module in MODULES:
        result = nft_node.module(module=module, **options)
        assert not result.get("failed"), result["msg"]
        assert nft_node.save("ipv6") == before


def test_a_stored_configuration_has_the_detected_options(nft_node: Node, tmp_path: Path) -> None:
    options = {**cluster(tmp_path, felix(natPortRange="1000:2000", ipv6Support=False)), "remember": True,
               "state_dir": str(tmp_path / "state")}
    with running("calico-node", nft_node, tmp_path, {"FELIX_MAXIPSETSIZE": "77"}):
        nft_node.module(module=calico_masq, **options, takeover=True)
    stored = json.loads((tmp_path / "state/applied/calico_masq.json").read_text())["params"]
    assert (stored["nat_port_range"], stored["max_ipset_size"], stored["families"]) == ("1000:2000", 77, ["ipv4"])


def test_the_chains_for_ipvs_mode_exist_if_the_interface_of_kube_proxy_exists(nft_node: Node) -> None:
    assert detected(nft_node.module(module=calico_host_ips), "forward_check") == (False, "default")
    nft_node.add_interface("kube-ipvs0", [])
    assert detected(nft_node.module(module=calico_host_ips), "forward_check") == (True, "interface kube-ipvs0")
    assert rules(nft_node, "filter", "cali-forward-check")


def test_the_version_is_that_of_the_cluster(nft_node: Node, tmp_path: Path) -> None:
    for text, version, warning in (("v3.30.7", "3.30.7", None), ("3.30", "3.30", None),
                                   ("v3.99.1", "3.33", "'v3.99.1' is not supported"),
                                   ("master", "3.33", "'master' is not a version")):
        information = {"kind": "ClusterInformation", "metadata": {"name": "default"}, "spec": {"calicoVersion": text}}
        result = nft_node.module(module=calico_masq, state="rendered", **cluster(tmp_path, information))
        assert detected(result, "calico_version")[0] == version
        assert [warning in found for found in result["warnings"]] == ([True] if warning else [])


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("version", "field", "wireguard", "mark"), [
    ("3.33", "wireguardEnabled", True, "0x400000/0xffc00000"),
    ("3.33", "wireguardEnabledV6", True, "0x400000/0xffc00000"),
    ("3.23", "wireguardEnabled", True, "0x200000/0xffe00000"),
    ("3.23", "wireguardEnabledV6", False, "0x100000/0xfff00000")])
def test_wireguard_moves_the_marks_of_endpoints(nft_node: Node, tmp_path: Path, version: str, field: str,
                                                wireguard: bool, mark: str) -> None:
    result = nft_node.module(module=calico_host_ips, **cluster(tmp_path, felix(**{field: True})), forward_check=True,
                             calico_version=version)
    assert detected(result, "wireguard")[0] == wireguard
    assert rules(nft_node, "filter", "cali-set-endpoint-mark")[-1].endswith(f"--set-xmark {mark}")


@pytest.mark.slow
def test_with_the_ebpf_dataplane_there_are_only_rules_for_marked_packets(nft_node: Node, tmp_path: Path) -> None:
    loops = {"kind": "BGPConfiguration", "metadata": {"name": "default"},
             "spec": {"serviceClusterIPs": [{"cidr": "10.96.0.0/12"}]}}
    nft_node.add_interface("kube-ipvs0", [])
    for module in MODULES:
        prepare(nft_node, module, **MODULES[module])
    for module in MODULES:
        nft_node.module(module=module, **cluster(tmp_path, loops, felix(bpfEnabled=True)))
    assert {line.split()[1] for line in rules(nft_node, "nat") if line.startswith("-A cali-")} == {
        "cali-POSTROUTING", "cali-nat-outgoing"}
    assert (rules(nft_node, "filter"), sets(nft_node)) == ([], [])


def test_felix_uses_external_nodes_only_for_ipv4(nft_node: Node, tmp_path: Path) -> None:
    six = {"kind": "IPPool", "metadata": {"name": "six"}, "spec": {"cidr": "fd00:10::/48", "natOutgoing": True}}
    configuration = felix(natOutgoingExclusions="IPPoolsAndHostIPs", externalNodesList=["192.0.2.9", "2001:db8::9"])
    nft_node.module(module=calico_masq, **cluster(tmp_path, six, configuration))
    assert members(nft_node, "cali40all-hosts-net") == ["192.0.2.9"]
    assert members(nft_node, "cali60all-hosts-net") == []


def test_felix_ignores_exclusions_before_3_31(nft_node: Node, tmp_path: Path) -> None:
    options = cluster(tmp_path, felix(natOutgoingExclusions="IPPoolsAndHostIPs"))
    for version, value in (("3.30", "pools"), ("3.31", "pools_and_hosts")):
        result = nft_node.module(module=calico_masq, state="rendered", **options, calico_version=version)
        assert detected(result, "exclusions")[0] == value


@pytest.mark.parametrize("module", MODULES)
def test_an_invalid_configuration_is_refused(nft_node: Node, tmp_path: Path, module: ModuleType) -> None:
    result = nft_node.module(module=module, **cluster(tmp_path, felix(chainInsertMode="Prepend")))
    assert result["failed"]
    assert "FelixConfiguration default: spec.chainInsertMode: 'Prepend' is not valid" in result["msg"]
    assert "cali-" not in nft_node.save("ipv4")


def test_openstack_has_a_rule_for_its_metadata_server(nft_node: Node, tmp_path: Path) -> None:
    information = {"kind": "ClusterInformation", "metadata": {"name": "default"},
                   "spec": {"clusterType": "openstack,bgp"}}
    for objects, value in (([felix(metadataPort=8775)], ""), ([information], "127.0.0.1:8775"),
                           ([felix(metadataAddr="192.0.2.9")], "192.0.2.9:8775"),
                           ([information, felix(metadataAddr="None")], "")):
        result = nft_node.module(module=floating_ip, state="rendered", **cluster(tmp_path, *objects))
        assert detected(result, "metadata_address")[0] == value


@pytest.mark.slow
def test_a_table_beside_a_running_felix_shows_that_it_uses_nftables(nft_node: Node, tmp_path: Path) -> None:
    nft_node.exec("nft", "add", "table", "ip", "calico")
    with running("calico-node", nft_node, tmp_path):
        result = nft_node.module(check=True, module=calico_masq, **MASQ)
        assert detected(result, "dataplane") == ("nftables", "rules on the node")
        assert "takeover: true" in nft_node.module(module=calico_masq, **MASQ)["msg"]
    assert nft_node.module(check=True, module=calico_masq, **MASQ)["changed"]
