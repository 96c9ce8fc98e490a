# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module explains what differs on a node: by service port, and with its cause."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from support.fakes.programs import kube_proxy, running
from support.harness.node import Node
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, port_chain, service

pytestmark = pytest.mark.slow

OPTIONS = {"detect_local": {"cidrs": ["10.244.0.0/16"]}}


def cluster(**endpoints: list[str]) -> dict[str, Any]:
    """Return Services with these endpoints, and the options of kube-proxy."""
    return {"services": [service(name, clusterIP=f"10.96.0.{index}") for index, name in enumerate(endpoints, 10)],
            "endpoint_slices": [endpoint_slice(*addresses, name=f"{name}-a", service_name=name)
                                for name, addresses in endpoints.items()], **OPTIONS}


BEFORE = cluster(web=["10.244.1.5", "10.244.1.6"], api=["10.244.1.7"], old=["10.244.1.8"])
AFTER = cluster(web=["10.244.1.5", "10.244.2.6"], api=["10.244.1.7"], empty=[], new=["10.244.1.9"])


def differences(one: Node, **arguments: Any) -> dict[str, Any]:
    """Return the differences that check mode finds."""
    result = one.module(check=True, **arguments)
    assert not result.get("failed"), result["msg"]
    assert result["changed"] == ("differences" in result)
    found: dict[str, Any] = result.get("differences", {})
    return found


def kinds(found: dict[str, Any]) -> dict[str, list[str]]:
    return {kind: one["names"] for kind, one in found.items() if isinstance(one, dict)}


def test_a_deleted_rule_is_missing_for_its_service(kube_node: Node) -> None:
    kube_node.module(**BEFORE, backend=kube_node.backend)
    assert differences(kube_node, **BEFORE) == {}
    kube_node.iptables("-t", "nat", "-D", "KUBE-SERVICES", "1")
    assert differences(kube_node, **BEFORE) == {"missing": {"count": 1, "names": ["default/api:http"]}}


@pytest.mark.parametrize(("fault", "expected"), [
    (("-D", port_chain("SVC", "default/web:http"), "2"), {"missing": ["default/web:http"]}),
    (("-F", "KUBE-MARK-MASQ"), {"missing": ["KUBE-MARK-MASQ"]}),
    (("-D", "PREROUTING", "1"), {"missing": ["PREROUTING->KUBE-SERVICES"]}),
    (("-A", "KUBE-POSTROUTING", "-j", "RETURN"), {"left_over": ["KUBE-POSTROUTING"]}),
    (("-I", "KUBE-SERVICES", "-d", "10.96.0.99", "-m", "comment", "--comment", "default/web:http cluster IP", "-j",
      port_chain("SVC", "default/web:http")), {"left_over": ["default/web:http"]}),
])
def test_damage_is_not_an_older_state(nft_node: Node, fault: tuple[str, ...], expected: dict[str, list[str]]) -> None:
    nft_node.module(**BEFORE)
    nft_node.iptables("-t", "nat", *fault)
    assert kinds(differences(nft_node, **BEFORE)) == expected


def test_rules_of_an_older_state_are_stale(kube_node: Node, tmp_path: Path) -> None:
    kube_node.module(**BEFORE, backend=kube_node.backend)
    found = differences(kube_node, **AFTER)
    names = ["default/empty:http", "default/new:http", "default/old:http", "default/web:http"]
    assert found == {"stale": {"count": 4, "names": names}, "proxy": "kube-proxy does not run on this node"}
    with running("kube-proxy", kube_node, tmp_path):
        assert "does not answer" in differences(kube_node, **AFTER)["proxy"]
    (tmp_path / "kube-proxy").unlink()
    pages = {"/metrics": "kubeproxy_sync_proxy_rules_last_timestamp_seconds 1.7659728e+09\n"}
    with kube_proxy(kube_node, tmp_path, pages):
        assert differences(kube_node, **AFTER)["last_sync"] == "2025-12-17T12:00:00Z"
    # One damaged chain, and nothing else is certain.
    kube_node.iptables("-t", "nat", "-D", port_chain("SVC", "default/web:http"), "2")
    assert "stale" not in differences(kube_node, **AFTER)


def test_a_wrong_option_is_the_cause(nft_node: Node) -> None:
    nft_node.module(**{**BEFORE, "masquerade_bit": 20})
    found = differences(nft_node, **BEFORE, masquerade_bit=14)
    assert found["cause"] == "masquerade_bit: 14 is set, but the rules on the node use 20"
    assert kinds(found) == {"changed": ["KUBE-FORWARD", "KUBE-MARK-MASQ", "KUBE-POSTROUTING"]}
    found = differences(nft_node, **{**BEFORE, "masquerade_bit": 20, "detect_local": {"cidrs": ["10.0.0.0/8"]}})
    assert found["cause"] == "detect_local: 10.0.0.0/8 is set, but the rules on the node use 10.244.0.0/16"


def test_a_missing_primary_address_is_no_other_option(nft_node: Node, tmp_path) -> None:
    nft_node.ip("addr", "add", "192.0.2.11/24", "dev", "lo")
    items = [kubernetes_node("node1", addresses=[{"type": "InternalIP", "address": "192.0.2.11"}]),
             *BEFORE["services"], *BEFORE["endpoint_slices"]]
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    arguments = {"cluster": str(tmp_path / "cluster.json"), "node_name": "node1", "mode": "nftables"}
    result = nft_node.module(**arguments)
    assert result.get("changed"), result
    nft_node.exec("nft", "flush set ip kube-proxy nodeport-ips")
    assert differences(nft_node, **arguments) == {"missing": {"count": 1, "names": ["nodeport-ips"]}}
    # A running kube-proxy reports its primary addresses in this form.
    assert "cause" not in differences(nft_node, **arguments, nodeport_addresses=["192.0.2.11/32"])
    nft_node.exec("nft", "add element ip kube-proxy nodeport-ips { 192.0.2.99 }")
    arguments["nodeport_addresses"] = ["primary"]
    found = differences(nft_node, **arguments)
    assert "cause" not in found and "nodeport-ips" in str(found), found
    nft_node.ip("addr", "add", "192.0.2.99/24", "dev", "lo")
    assert differences(nft_node, **arguments)["cause"].startswith("nodeport_addresses: ")


def test_another_version_is_the_cause(nft_node: Node) -> None:
    nft_node.module(**BEFORE, layout="1.24")
    found = differences(nft_node, **BEFORE, layout="1.30")
    assert found["cause"] == "layout: 1.30 is set, but the rules on the node are those of kube-proxy 1.24"


def test_a_flushed_table_is_the_cause(nft_node: Node) -> None:
    assert differences(nft_node, **BEFORE)["cause"] == "there are no rules of kube-proxy on this node"
    nft_node.module(**BEFORE)
    nft_node.iptables("-t", "nat", "-F")
    found = differences(nft_node, **BEFORE)
    assert found["cause"] == "there are no rules of kube-proxy in ipv4 nat, as after a flush"
    assert "default/web:http" in found["missing"]["names"]


def test_rules_of_the_kubelet_are_not_those_of_kube_proxy(nft_node: Node) -> None:
    nft_node.load("ipv4", "*nat\n:KUBE-MARK-DROP - [0:0]\n-A KUBE-MARK-DROP -j MARK --or-mark 0x8000\nCOMMIT\n"
                          "*filter\n:KUBE-FIREWALL - [0:0]\n-A KUBE-FIREWALL -m mark --mark 0x8000 -j DROP\nCOMMIT\n")
    assert differences(nft_node, **BEFORE)["cause"] == "there are no rules of kube-proxy on this node"


def test_the_size_of_the_result_is_limited(nft_node: Node) -> None:
    many = cluster(**{f"web{index:02d}": ["10.244.1.5"] for index in range(30)})
    missing = differences(nft_node, **many)["missing"]
    assert missing["count"] > 30
    assert len(missing["names"]) == 20


def test_either_choice_of_a_running_kube_proxy_is_right(nft_node: Node, tmp_path: Path) -> None:
    slices = [endpoint_slice("10.244.1.5", endpoint("10.244.1.6", ready=False)),
              endpoint_slice("10.244.1.6", name="web-b")]
    both = {"services": [service()], "endpoint_slices": slices, **OPTIONS}
    nft_node.module(**{**both, "endpoint_slices": slices[:1]})
    assert kinds(differences(nft_node, **both)) == {"stale": ["default/web:http"]}
    with running("kube-proxy", nft_node, tmp_path):
        result = nft_node.module(check=True, **both)
        assert result["diff"] == []
        assert any("web-b and web-a contradict each other" in one for one in result["warnings"])
        assert nft_node.module(check=True, takeover=True, **both)["changed"]
