# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of kube-proxy's feature gates: in each version, each value in the ConfigMap gives the right rules."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.gates import GATES, LOCALHOST_GATE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.desired import desired_state
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import KUBE_NAT_CHAINS, options_for
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.desired import desired_for_node
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import EarlierRuns
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import LAST_APPLIED
from support.samples.gates import GATE_CASES, NODE, proxy_config


def detect(minor, objects, earlier=None, **options):
    params = ProxyParams.from_some({"state": "rendered", "layout": f"1.{minor}", "node_name": "node1", **options})
    context = RunContext(params, KUBE_NAT_CHAINS.tables, NodeState())
    return KUBE_NAT_CHAINS.detect(params, context, EarlierRuns(earlier or {}, frozenset()), objects), context


def is_on(name, minor, gates):
    """Return whether the rules are those with the gate on, in the newest mode that the version has."""
    case = GATE_CASES[name]
    objects = [NODE, *case.objects, proxy_config(featureGates=gates)]
    detection, context = detect(minor, objects)
    cluster = read_cluster(objects, detection.params.proxy_version)
    options = options_for(detection.params, cluster, context)
    rules = (desired_for_node(cluster, options, "ipv4", None, False) if cluster.version.nftables_mode
             else desired_state(cluster, options, "ipv4"))[0]
    return (case.text in repr(rules)) == case.appears_if_on


def test_the_table_has_all_gates():
    assert {*GATE_CASES, LOCALHOST_GATE} == set(GATES)


@pytest.mark.parametrize("name", GATE_CASES)
def test_a_gate_changes_the_rules_until_it_is_locked(name):
    defaults = GATE_CASES[name].defaults
    for minor, default in defaults.items():
        values = [is_on(name, minor, gates) for gates in ({}, {name: True}, {name: False})]
        assert values == [default, True, False], minor
    for minor in range(max(defaults) + 1, 39):
        assert is_on(name, minor, {name: False}), minor


@pytest.mark.parametrize(("name", "minor", "gates", "expected"), [
    ("LoadBalancerIPMode", 29, {"AllAlpha": True}, True), ("LoadBalancerIPMode", 28, {"AllAlpha": True}, False),
    ("LoadBalancerIPMode", 30, {"AllBeta": False}, False), ("LoadBalancerIPMode", 32, {"AllBeta": False}, True),
    ("LoadBalancerIPMode", 30, {"AllBeta": False, "LoadBalancerIPMode": True}, True),
    ("AllowServiceExternalIPs", 36, {"AllBeta": False}, True),
    # The version is that of a kubelet that is older than kube-proxy.
    ("AllowServiceExternalIPs", 35, {"AllowServiceExternalIPs": False}, False)])
def test_stages_and_versions(name, minor, gates, expected):
    assert is_on(name, minor, gates) == expected


@pytest.mark.parametrize(("configured", "applied", "source"), [
    ({"AllowServiceExternalIPs": False}, {}, "ConfigMap kube-proxy"),
    ({}, {"AllowServiceExternalIPs": False}, "last-applied configuration"),
    ({"AllowServiceExternalIPs": True}, {"AllowServiceExternalIPs": False}, None)])
def test_the_config_map_comes_before_the_last_applied_configuration(configured, applied, source):
    detection, _context = detect(36, [proxy_config(featureGates=configured)], {"feature_gates": applied})
    assert detection.detected.get("feature_gates", {}).get("source") == source
    assert detection.params.proxy_version.serves_external_ips == (source is None)


def test_the_option_replaces_detection():
    objects = [proxy_config(featureGates={"AllowServiceExternalIPs": False})]
    assert detect(36, objects, feature_gates={})[0].params.proxy_version.serves_external_ips
    detection = detect(36, [], feature_gates={"AllowServiceExternalIPs": "False", "LoadBalancerIPMode": False})[0]
    assert detection.params.feature_gates == {"AllowServiceExternalIPs": False, "LoadBalancerIPMode": False}
    assert "feature_gates" in detection.explicit
    assert "LoadBalancerIPMode: false is ignored" in str(detection.warnings)


@pytest.mark.parametrize(("gates", "message"), [
    ({"AllowServiceExternalIps": False}, "'AllowServiceExternalIps' is not a gate that changes rules"),
    ({"AllowServiceExternalIPs": "never"}, "feature_gates.AllowServiceExternalIPs: 'never' is neither true nor false")])
def test_an_invalid_option_is_refused(gates, message):
    with pytest.raises(ValueError, match=message):
        detect(36, [], feature_gates=gates)


def test_no_run_inherits_gates_from_a_configuration_of_format_4():
    old = {"version": 4, "module": "kube_nat_chains", "params": {"layout": "1.36"}, "explicit": ["layout"], "kept": {}}
    new = LAST_APPLIED.read(old, "applied")
    assert (new["params"]["feature_gates"], new["explicit"]) == ({}, ["feature_gates", "layout"])
