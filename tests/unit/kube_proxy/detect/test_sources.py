# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Values from several sources: the first one wins, and contradictions give a warning."""

from __future__ import annotations

import json
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.cluster import read_clues
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.configuration import (
    options_in_configuration,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.decide import Clues, Evidence
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.node_ports import NodePorts
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.past_runs import past_runs
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import version_in_metrics
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.sources import (
    Source,
    decide_layout,
    supported_versions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import EarlierRuns
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.origin import Origin
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import LAST_APPLIED
from support.samples.builders import NEWEST, VERSIONS

NODE = {"kind": "Node", "metadata": {"name": "n1"}, "spec": {"podCIDRs": ["10.244.1.0/24", "fd00:0:0:1::/64"]},
        "status": {"nodeInfo": {"kubeProxyVersion": "", "kubeletVersion": "v1.33.4+k3s1"}}}


def config_map(text: str) -> dict[str, Any]:
    return {"kind": "ConfigMap", "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
            "data": {"config.conf": text}}


def cidrs(*values: str) -> dict[str, Any]:
    return {"mode": "cluster_cidr", "cidrs": list(values), "interface": None}


def decide(name, rules=None, objects=(), **others):
    """Return value, source and warning of an option."""
    shown = (rules or {}).get("nodeport_addresses")
    evidence = Evidence(rules or {}, node_ports=None if shown is None else NodePorts.of_value(shown))
    decision = Clues(evidence, read_clues(objects, "n1", []), **others).decide(name)
    return decision.known.value, decision.source, decision.warning


def test_the_rules_win_and_a_contradiction_gives_a_warning() -> None:
    rules, objects = {"masquerade_bit": 20}, [config_map('{"iptables": {"masqueradeAll": true}}')]
    value, source, warning = decide("masquerade_bit", rules, objects)
    assert (value, source) == (20, Origin.RULES)
    assert all(text in warning for text in ("masquerade_bit", "20", "rules on the node", "14", "ConfigMap kube-proxy"))
    assert decide("masquerade_all", rules, objects) == (True, Origin.PROXY_CONFIG, "")
    assert decide("localhost_nodeports", rules) == (True, Origin.DEFAULT, "")


@pytest.mark.parametrize(("stored", "explicit", "expected"), [
    # A default, and an address from the rules.
    ([], [], ["192.0.2.0/24"]), (["192.0.2.11/32"], [], ["192.0.2.0/24"]),
    (["198.51.100.0/24"], [], ["198.51.100.0/24"]), (["198.51.100.0/24"], ["nodeport_addresses"], ["192.0.2.0/24"])])
def test_a_guess_of_an_older_release_is_no_configuration(stored, explicit, expected) -> None:
    converted = LAST_APPLIED.read({"version": 5, "module": "kube_nat_chains", "explicit": explicit, "kept": {},
                                   "params": {"nodeport_addresses": stored}}, "applied")
    assert decide("nodeport_addresses", objects=[config_map('{"nodePortAddresses": ["192.0.2.0/24"]}')],
                  past=past_runs(EarlierRuns(converted["kept"])), addresses=["192.0.2.12"])[0] == expected


@pytest.mark.parametrize(("sources", "version", "origin", "warns"), [
    ([], NEWEST, Origin.DEFAULT, False),
    ([VERSIONS[4:7]], VERSIONS[6], Origin.RULES, False),
    ([VERSIONS[4:7], ["1.29"]], "1.29", Origin.NODE_OBJECT, False),
    ([VERSIONS[4:7], ["1.37"]], VERSIONS[6], Origin.RULES, True),
    ([[], ["1.29"]], "1.29", Origin.NODE_OBJECT, False),
])
def test_the_version_agrees_with_all_sources_if_possible(sources: list[list[str]], version: str, origin: str,
                                                         warns: bool) -> None:
    warnings: list[str] = []
    assert decide_layout(list(map(Source, (Origin.RULES, Origin.NODE_OBJECT), sources)), warnings) == (version, origin)
    assert bool(warnings) == warns


@pytest.mark.parametrize(("text", "versions", "warns"), [
    ("v1.37.2", ["1.37"], False), ("v1.30.4+k3s1", ["1.30"], False), ("1.23.1", [VERSIONS[0]], True),
    ("v1.99.0", [NEWEST], True), ("", [], False), ("v0.0.0-master", [], False),
])
def test_an_unsupported_version_becomes_the_nearest_one(text: str, versions: list[str], warns: bool) -> None:
    warnings: list[str] = []
    assert supported_versions(text, warnings) == versions
    assert bool(warnings) == warns


@pytest.mark.parametrize(("configuration", "expected"), [
    ({}, {"detect_local": None, "masquerade_all": False, "masquerade_bit": 14, "nodeport_addresses": [],
          "localhost_nodeports": True}),
    # As kube-proxy 1.24 to 1.3x serve it.
    ({"ClusterCIDR": "10.0.0.0/8,fd00::/48", "DetectLocalMode": "", "NodePortAddresses": ["192.0.2.0/24"],
      "IPTables": {"MasqueradeBit": 0, "MasqueradeAll": True, "LocalhostNodePorts": False}},
     {"detect_local": cidrs("10.0.0.0/8", "fd00::/48"), "masquerade_all": True, "masquerade_bit": 0,
      "nodeport_addresses": ["192.0.2.0/24"], "localhost_nodeports": False}),
    ({"DetectLocalMode": "ClusterCIDR", "DetectLocal": {"ClusterCIDRs": ["10.0.0.0/8"]},
      "Linux": {"MasqueradeAll": True}, "IPTables": {"MasqueradeBit": None}},
     {"detect_local": cidrs("10.0.0.0/8"), "masquerade_all": True, "masquerade_bit": 14}),
    # As newer versions and the ConfigMap have it.
    ({"clusterCIDR": "10.0.0.0/8", "detectLocalMode": "NodeCIDR", "nodePortAddresses": None,
      "iptables": {"masqueradeBit": 20, "localhostNodePorts": None}},
     {"detect_local": {"mode": "node_cidr", "cidrs": [], "interface": None}, "masquerade_bit": 20}),
    ({"nodePortAddresses": ["all"]}, {"nodeport_addresses": ["0.0.0.0/0", "::/0"]}),
    ({"nodePortAddresses": ["192.0.2.0/24", "localhost"]},
     {"nodeport_addresses": ["192.0.2.0/24", "127.0.0.0/8", "::1/128"]}),
    ({"detectLocalMode": "BridgeInterface", "detectLocal": {"bridgeInterface": "cni0", "interfaceNamePrefix": ""}},
     {"detect_local": {"mode": "bridge_interface", "cidrs": [], "interface": "cni0"}}),
    ({"detectLocalMode": "InterfaceNamePrefix", "detectLocal": {"interfaceNamePrefix": "veth"}},
     {"detect_local": {"mode": "interface_prefix", "cidrs": [], "interface": "veth"}}),
])
def test_conversion_of_a_configuration(configuration: dict[str, Any], expected: dict[str, Any]) -> None:
    options = options_in_configuration(configuration)
    assert {name: options[name] for name in expected} == expected


def test_version_in_the_metrics() -> None:
    metrics = 'a 1\nkubernetes_build_info{build_date="x",git_version="%s",major="1",minor="37"} 1\n'
    assert version_in_metrics(metrics % "v1.37.2") == "v1.37.2"
    assert version_in_metrics(metrics % "v0.0.0-master+$Format:%H$") == version_in_metrics("") == ""


def test_the_cluster_has_the_version_and_the_configuration() -> None:
    objects = [{"kind": "Node", "metadata": {"name": "n2"}}, "not an object", NODE,
               config_map(json.dumps({"clusterCIDR": "10.244.0.0/16", "iptables": {"masqueradeBit": 9}}))]
    assert decide_layout([read_clues(objects, "n1", []).version], []) == ("1.33", Origin.NODE_OBJECT)
    assert decide("detect_local", objects=objects) == (cidrs("10.244.0.0/16"), Origin.PROXY_CONFIG, "")
    assert decide("masquerade_bit", objects=objects) == (9, Origin.PROXY_CONFIG, "")


@pytest.mark.parametrize("text", ["clusterCIDR: 10.0.0.0/8", "{", '{"detectLocalMode": "N"}', '{"iptables": 1}', "1"])
def test_an_unreadable_configuration_is_ignored(text: str) -> None:
    assert decide("masquerade_bit", objects=[config_map(text)]) == (14, Origin.DEFAULT, "")


@pytest.mark.parametrize(("rules", "configuration", "expected"), [
    # The cluster has no IPv6 Service yet, so the rules have only one of the CIDRs.
    ({"detect_local": cidrs("10.244.1.0/24")}, {}, {"mode": "node_cidr", "cidrs": [], "interface": None}),
    ({"detect_local": cidrs("10.0.0.0/8")}, {"clusterCIDR": "10.0.0.0/8,fd00::/48"}, cidrs("10.0.0.0/8", "fd00::/48")),
    ({"detect_local": cidrs("10.0.0.0/8")}, {}, cidrs("10.0.0.0/8")),
    ({"nodeport_addresses": ["192.0.2.11/32"]}, {"nodePortAddresses": ["192.0.2.0/24"]}, ["192.0.2.0/24"]),
    ({"nodeport_addresses": ["192.0.2.11/32"]}, {"nodePortAddresses": ["primary"]}, ["primary"]),
    ({"nodeport_addresses": ["192.0.2.11/32"]}, {}, ["192.0.2.11/32"]),
])
def test_the_cluster_completes_what_the_rules_tell(rules: dict[str, Any], configuration: dict[str, Any],
                                                   expected: object) -> None:
    objects = [NODE, *([config_map(json.dumps(configuration))] if configuration else [])]
    [name] = rules
    assert decide(name, rules, objects) == (expected, Origin.RULES, "")
