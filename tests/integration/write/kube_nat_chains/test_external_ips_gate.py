# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""With the feature gate AllowServiceExternalIPs off, external IPs get no rules, and nothing expects any."""

from __future__ import annotations

import json

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import audit_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import format_answer
from support.drivers.audits import (
    alarms,
    audit_live,
    audit_request,
    audit_saved,
    changes_between,
    late_changes_explain,
    with_changes,
)
from support.drivers.explain import codes_of, explain, read_state
from support.fakes.programs import kube_proxy
from support.harness.follower import followed_cluster, follower
from support.samples.builders import endpoint_slice, kubernetes_node, service
from support.samples.gates import proxy_config

GATE, EXTERNAL = "AllowServiceExternalIPs", "203.0.113.9"
OFF = {GATE: False}
MODES = ("iptables", "nftables")


def objects(*pods, node_name="node1", protocol="TCP"):
    node = kubernetes_node(node_name, addresses=[{"type": "InternalIP", "address": "192.0.2.11"}], version="v1.36.2")
    return [node, service(externalIPs=[EXTERNAL], ports=[{"name": "http", "port": 80, "protocol": protocol}]),
            endpoint_slice(*pods or ["10.244.1.5"], protocol=protocol)]


def apply(node, folder, items, **options):
    (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    result = node.module(cluster=str(folder / "cluster.json"), remote_src=True, node_name="node1", **options)
    assert not result.get("failed"), result["msg"]
    return result


def rules(node, mode):
    return node.exec("nft", "list", "ruleset") if mode == "nftables" else node.save("ipv4")


def saved(node, mode, folder):
    (folder / ("node1.nft" if mode == "nftables" else "node1.iptables-save")).write_text(rules(node, mode))
    return folder / "node1"


@pytest.mark.slow
@pytest.mark.parametrize("mode", MODES)
def test_the_config_map_removes_the_rules_and_the_agent_does_not_bring_them_back(nft_agent, tmp_path, mode):
    node, items = nft_agent.node, objects(protocol="UDP")
    apply(node, tmp_path, [*items, proxy_config(mode=mode)], **nft_agent.options)
    assert EXTERNAL in rules(node, mode)
    items.append(proxy_config(mode=mode, featureGates=OFF))
    result = apply(node, tmp_path, items, **nft_agent.options)
    assert result["detected"]["feature_gates"] == {"value": OFF, "source": "ConfigMap kube-proxy"}
    assert "default/web" in str(result["warnings"])
    assert EXTERNAL in str(result["stale_flows"])
    assert EXTERNAL not in rules(node, mode)
    # kube-proxy still counts the Service as externally accessible.
    assert ("chain external-" if mode == "nftables" else ":KUBE-EXT-") in rules(node, mode)
    node.exec("nft", "flush", "ruleset")
    nft_agent.ok("heal")
    assert "10.96.0.10" in rules(node, mode)
    assert EXTERNAL not in rules(node, mode)
    assert not apply(node, tmp_path, items, **nft_agent.options)["changed"]


@pytest.mark.slow
@pytest.mark.parametrize(("metrics", "configured"), [
    (f'kubernetes_feature_enabled{{name="{GATE}",stage="DEPRECATED"}} 0\n', {}),
    pytest.param("", OFF, marks=pytest.mark.slow)], ids=["metrics", "configuration"])
def test_an_audit_asks_the_running_kube_proxy(nft_node, tmp_path, metrics, configured):
    pages = {"/configz": json.dumps({"kubeproxy.config.k8s.io": {"mode": "iptables", "featureGates": configured}}),
             "/proxyMode": "iptables", "/metrics": f'kubernetes_build_info{{git_version="v1.36.2"}} 1\n{metrics}'}
    apply(nft_node, tmp_path, objects())
    with kube_proxy(nft_node, tmp_path, pages):
        assert alarms(audit_live(nft_node, objects())) == {"left-over": ["default/web:http"]}
        apply(nft_node, tmp_path, objects(), takeover=True)
        result = audit_live(nft_node, objects())
        answer = explain(objects(), lambda _name: read_state(nft_node), "198.51.100.7", f"{EXTERNAL}:80", via="node1")
    assert alarms(result) == {}
    assert "external-ips-off" in {finding["code"] for finding in result["findings"]}
    assert "external-ips-off" in codes_of(answer, "node1")
    assert "No." in "".join(format_answer(answer, 1000))


@pytest.mark.slow
@pytest.mark.parametrize("mode", MODES)
def test_saved_rules(nft_node, tmp_path, mode):
    apply(nft_node, tmp_path, objects(), mode=mode, feature_gates=OFF)
    path, config = saved(nft_node, mode, tmp_path), proxy_config(mode=mode, featureGates=OFF)
    assert alarms(audit_saved([*objects(), config], path)) == {}
    assert "missing" in alarms(audit_saved([*objects(), proxy_config(mode=mode)], path))
    before = [*objects("10.244.1.6"), config]
    assert "stale" in alarms(audit_saved(before, path))
    response = audit_node(with_changes(audit_request(before, saves=str(path)), []))
    assert late_changes_explain(response, changes_between(before, [*objects(), config]))
    answer = explain([*objects(), config], lambda _name: read_state(nft_node), "198.51.100.7", f"{EXTERNAL}:80",
                     via="node1")
    assert "external-ips-off" in codes_of(answer, "node1")


@pytest.mark.parametrize("mode", MODES)
def test_a_lost_rule_is_not_taken_for_the_gate(nft_node, tmp_path, mode):
    # These are the rules of a node on which only that of the external IP was deleted.
    apply(nft_node, tmp_path, objects(), mode=mode, feature_gates=OFF)
    assert "missing" in alarms(audit_saved(objects(), saved(nft_node, mode, tmp_path)))
    assert apply(nft_node, tmp_path, objects())["changed"]
    assert EXTERNAL in rules(nft_node, mode)


@pytest.mark.slow
def test_follow_gives_a_new_external_ip_no_rule(nft_agent):
    with followed_cluster(nft_agent, [*objects(node_name="node-1"), proxy_config(featureGates=OFF)]) as api, follower(
            nft_agent) as program:
        api.put(service(externalIPs=["203.0.113.10"], ports=[{"name": "http", "port": 81}]))
        program.wait_for_log("rules changed")
        assert "--dport 81" in nft_agent.node.save("ipv4")
        assert "203.0.113." not in nft_agent.node.save("ipv4")
