# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Every difference between two neighbouring kube-proxy versions appears in the rules from the right version on."""

from __future__ import annotations

from dataclasses import fields
from typing import Any, NamedTuple

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6
from support.samples.builders import VERSIONS, Object, endpoint, endpoint_slice, render, service

HEADLESS = {"service.kubernetes.io/headless": ""}
NODE_PORT = {"type": "NodePort", "ports": [{"name": "http", "port": 80, "nodePort": 30080}]}
RANGES = {"lb": ["198.51.100.5"], "loadBalancerSourceRanges": ["192.0.2.0/24"]}
TWO_ZONES = endpoint_slice(endpoint("10.0.1.1", zones=["a"]), endpoint("10.0.1.2", zones=["b"]))


def annotated(name: str, value: str) -> Object:
    return service(annotations={f"service.kubernetes.io/{name}": value})


def labelled_slice() -> Object:
    one = endpoint_slice("10.0.1.1")
    one["metadata"]["labels"]["service.kubernetes.io/service-proxy-name"] = "other"
    return one


class Change(NamedTuple):
    """A text that is in the rules of only one of two neighbouring versions."""

    text: str
    objects: list[Object]
    options: dict[str, Any] = {}
    family: str = IPV4
    #: The text appears with this change. Without this, it disappears.
    appears: bool = True
    #: The error of the earlier version, if it refuses the options.
    refusal: str = ""


CHANGES = {
    ("1.25", "uses_mark_drop"): Change("KUBE-MARK-DROP", [service(**RANGES), endpoint_slice("10.0.1.1")],
                                       appears=False),
    ("1.26", "proxy_terminating_endpoints"): Change(
        "to-destination", [service(), endpoint_slice(endpoint("10.0.1.1", ready=False, serving=True,
                                                              terminating=True))]),
    ("1.26", "localhost_nodeports_option"): Change("! -d ::1/128", [], family=IPV6),
    ("1.27", "hints_annotations"): Change("10.0.1.2", [annotated("topology-mode", "Auto"), TWO_ZONES], {"zone": "a"},
                                          appears=False),
    ("1.27", "hints_annotation_values"): Change("10.0.1.2", [annotated("topology-aware-hints", "on"), TWO_ZONES],
                                                {"zone": "a"}, appears=False),
    ("1.27", "owns_kube_firewall"): Change("block incoming localnet connections", []),
    ("1.27", "firewall_chains_end_with_comment"): Change("other traffic to default/web:http will be dropped",
                                                         [service(**RANGES), endpoint_slice("10.0.1.1")]),
    ("1.28", "detects_node_ip"): Change("-s 198.51.100.5/32", [service(**RANGES), endpoint_slice("10.0.1.1")],
                                        {"node_ips": {"ipv4": "192.0.2.11"}}),
    ("1.28", "nodeports_need_node_ip"): Change("--dport 30080", [service(**NODE_PORT), endpoint_slice("10.0.1.1")],
                                               {"nodeport_addresses": ["192.0.2.0/24"]}),
    ("1.29", "external_ips_follow_external_policy"): Change(
        "has no local endpoints", [service(externalIPs=["198.51.100.9"], externalTrafficPolicy="Local"),
                                   endpoint_slice(endpoint("10.0.1.1", node="node2"))]),
    ("1.29", "conntrack_tcp_liberal"): Change("--ctstate INVALID", [], {"tcp_be_liberal": True}, appears=False),
    ("1.30", "load_balancer_ip_mode"): Change(
        "198.51.100.5", [service(lb=[{"ip": "198.51.100.5", "ipMode": "Proxy"}]), endpoint_slice("10.0.1.1")],
        appears=False),
    ("1.31", "hints_annotations"): Change("10.0.1.2", [service(), TWO_ZONES], {"zone": "a"}, appears=False),
    ("1.31", "nodeport_addresses_primary"): Change("-d 192.0.2.11/32", [], {
        "nodeport_addresses": ["primary"], "node_ips": {"ipv4": "192.0.2.11"},
        "local_addresses": ["127.0.0.1", "192.0.2.11"]}, refusal="does not support 'primary'"),
    ("1.34", "zero_cidr_clears_source_ranges"): Change(
        "KUBE-FW-", [service(lb=["198.51.100.5"], loadBalancerSourceRanges=["0.0.0.0/0"]), endpoint_slice("10.0.1.1")],
        appears=False),
    ("1.34", "node_hints"): Change(
        "10.0.1.2", [service(), endpoint_slice(endpoint("10.0.1.1", nodes=["node1"]),
                                               endpoint("10.0.1.2", nodes=["node2"]))],
        {"node_name": "node1"}, appears=False),
    ("1.36", "excluded_service_labels"): Change("cluster IP", [service(labels=HEADLESS), endpoint_slice("10.0.1.1")]),
    ("1.36", "excluded_slice_labels"): Change("10.0.1.1", [service(), labelled_slice()]),
    ("1.36", "endpoint_ips_as_written"): Change(
        "FD00::5", [service(clusterIP="fd00:96::1"), endpoint_slice("FD00::5", address_type="IPv6")], family=IPV6,
        appears=False),
    ("1.36", "duplicates_prefer_local"): Change(
        "10.0.1.1", [service(internalTrafficPolicy="Local"),
                     endpoint_slice(endpoint("10.0.1.1", node="node1", ready=False, serving=True, terminating=True)),
                     endpoint_slice(endpoint("10.0.1.1", node="node2"), name="web-b")],
        {"node_name": "node1"}, appears=False),
    ("1.37", "nodeport_addresses_combined"): Change("-d 192.0.2.11/32", [], {
        "nodeport_addresses": ["primary", "127.0.0.0/8"], "node_ips": {"ipv4": "192.0.2.11"},
        "local_addresses": ["127.0.0.1", "192.0.2.11"]}, refusal="'primary' cannot be combined"),
    ("1.38", "localhost_nodeports_need_127_0_0_1"): Change(
        "block incoming localnet connections", [], {"nodeport_addresses": ["127.0.0.2/32"]}, appears=False),
}


def _rendered(change: Change, version: str) -> str:
    return "\n".join(render(change.objects, version, change.family, **change.options).rules())


@pytest.mark.parametrize(("version", "field"), CHANGES)
def test_change_is_visible_in_the_rules(version: str, field: str) -> None:
    change = CHANGES[version, field]
    previous = VERSIONS[VERSIONS.index(version) - 1]
    assert (change.text in _rendered(change, version)) is change.appears
    if change.refusal:
        with pytest.raises(ValueError, match=change.refusal):
            _rendered(change, previous)
    else:
        assert (change.text in _rendered(change, previous)) is not change.appears


def test_all_changes_are_tested() -> None:
    versions = list(PROXY_VERSIONS.values())
    changes = {(version.name, field.name) for previous, version in zip(versions, versions[1:])
               for field in fields(version) if field.name != "name" and not field.name.startswith("nftables_")
               and getattr(previous, field.name) != getattr(version, field.name)}
    assert changes == set(CHANGES)
