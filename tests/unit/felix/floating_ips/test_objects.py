# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Floating IPs in mappings, WorkloadEndpoint objects and Pod objects."""

from __future__ import annotations

import json
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.felix.floating_ips.objects import (
    FLOATING_IPS_ANNOTATION,
    read_endpoints,
    read_mappings,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.iptables.rules import split_id
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import FloatingIPOptions
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, DesiredState
from support.samples.felix_iptables import floating_ips

Object = dict[str, Any]


def mapping(external: Any, internal: Any, **more: Any) -> Object:
    return {"external": external, "internal": internal, **more}


def rules(state: DesiredState, chain: str) -> list[str]:
    return [split_id(rule)[0] for rule in state.tables["nat"].chains[chain].rules]


def endpoint(name: str, *nats: tuple[str, str], **spec: Any) -> Object:
    return {
        "apiVersion": "projectcalico.org/v3",
        "kind": "WorkloadEndpoint",
        "metadata": {"name": name, "namespace": "web"},
        "spec": {
            "node": "node1",
            "orchestrator": "k8s",
            "ipNetworks": ["10.65.0.2/32"],
            "ipNATs": [{"externalIP": external, "internalIP": internal} for external, internal in nats],
            **spec,
        },
    }


def pod(name: str, floating: object, *ips: str, spec: Object | None = None, **status: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": "web",
            "annotations": {FLOATING_IPS_ANNOTATION: floating if isinstance(floating, str) else json.dumps(floating)},
        },
        "spec": {"nodeName": "node1", **(spec or {})},
        "status": {"phase": "Running", "podIPs": [{"ip": ip} for ip in ips], **status},
    }


def pairs(raws: list[Object], node_name: str = "node1") -> list[tuple[str, str]]:
    return [(one.external.text, one.internal.text) for one in read_endpoints(raws, node_name)[0]]


@pytest.mark.parametrize(
    ("raw", "words"),
    [
        (mapping("198.51.100.0/24", "10.65.0.2"), r"mappings\[0\]: external: '198.51.100.0/24' is not an IP address"),
        (mapping("198.51.100.1/24", "10.65.0.2"), "external: '198.51.100.1/24' .* without a prefix length"),
        (mapping("198.51.100.1/32", "10.65.0.2"), "external: '198.51.100.1/32' .* without a prefix length"),
        (mapping("2001:db8::1/128", "2001:db8:2::2"), "external: '2001:db8::1/128' .* without a prefix length"),
        (mapping("198.51.100.1", "10.65.0.2/32"), "internal: '10.65.0.2/32' .* without a prefix length"),
        (mapping("198.51.100.1", "2001:db8::2"), "external: '198.51.100.1' is not of the same family as 2001:db8::2"),
        (mapping("::ffff:198.51.100.1", "10.65.0.2"), "external: '::ffff:198.51.100.1' is an IPv4 address written"),
        (mapping("www.example.net", "10.65.0.2"), "external: 'www.example.net' is not an IP address"),
        (mapping(None, "10.65.0.2"), "external: None is not an IP address"),
        ({"external": "198.51.100.1"}, "internal: None is not an IP address"),
        (mapping("198.51.100.1", "10.65.0.2", endpoint=3), "endpoint: 3 is not a string"),
        (mapping("198.51.100.1", "10.65.0.2", pod="a"), "pod: 'a' is not allowed"),
    ],
)
def test_f098_invalid_mappings_are_refused(raw: Object, words: str) -> None:
    with pytest.raises(ObjectError, match=words):
        read_mappings([raw])


def test_leading_zeros_are_decimal_with_a_warning() -> None:
    found, warnings = read_mappings([mapping("198.051.100.001", "10.65.0.2")])
    assert found[0].external.text == "198.51.100.1"
    assert warnings == [
        "mappings[0]: external: '198.051.100.001' is read as 198.51.100.1: leading zeros are decimal"
    ]


def test_enabled_false_leaves_only_floating_ips_of_openstack() -> None:
    raws = [
        endpoint("k8s", ("198.51.100.1", "10.65.0.2")),
        endpoint("vm", ("198.51.100.2", "10.65.0.3"), orchestrator="openstack"),
        endpoint("odd", ("198.51.100.3", "10.65.0.4"), orchestrator="OpenStack"),
    ]
    found, _warnings = read_endpoints(raws, "node1")
    state, warnings = floating_ips.desired_state(found, FloatingIPOptions(enabled=False), IPV4)
    assert rules(state, "cali-fip-dnat") == ["-d 198.51.100.2/32 -j DNAT --to-destination 10.65.0.3"]
    assert warnings == ["enabled: False ignores 2 floating IPs of ipv4 (web/k8s, web/odd). To use them, set "
                        "floatingIPs: Enabled in the FelixConfiguration, or set enabled: true"]
    state, warnings = floating_ips.desired_state(found, FloatingIPOptions(), IPV4)
    assert (len(rules(state, "cali-fip-dnat")), warnings) == (3, [])


def test_workload_endpoints_of_one_node() -> None:
    raws = [
        endpoint("a", ("198.51.100.1", "10.65.0.2"), ("2001:db8::1", "2001:db8:2::2")),
        endpoint("elsewhere", ("198.51.100.3", "10.65.0.2"), node="node2"),
        endpoint("bare", ("198.51.100.4", "10.65.0.2"), ipNetworks=[]),
        endpoint("bits", ("198.51.100.5/32", "10.65.0.2"), ("198.51.100.6", "10.65.0.2")),
        {"kind": "Service", "metadata": {}},
    ]
    found, warnings = read_endpoints([{"kind": "WorkloadEndpointList", "items": raws}], "node1")
    assert [(one.external.text, one.endpoint) for one in found] == [
        ("198.51.100.1", "web/a"),
        ("2001:db8::1", "web/a"),
        ("198.51.100.6", "web/bits"),
    ]
    assert warnings == [
        "WorkloadEndpoint web/bits: spec.ipNATs[0].externalIP: '198.51.100.5/32' is ignored, because it is "
        "not an IP address without prefix length"
    ]
    assert pairs(raws, "node2") == [("198.51.100.3", "10.65.0.2")]
    with pytest.raises(ValueError, match="node_name: ''"):
        read_endpoints(raws, "")
    with pytest.raises(ObjectError, match=r"^WorkloadEndpoint web/x: spec.ipNATs\[0\].externalIP: .* not of the same"):
        read_endpoints([endpoint("x", ("198.51.100.1", "2001:db8::2"))], "node1")
    with pytest.raises(ObjectError, match="WorkloadEndpoint web/x: spec.ipNATs: 3 is not a list"):
        read_endpoints([endpoint("x", ipNATs=3)], "node1")
    with pytest.raises(ObjectError, match=r"objects\[0\]: kind: None is not the kind"):
        read_endpoints([{}], "node1")


def test_pods_of_one_node() -> None:
    both = ["198.51.100.1", "2001:db8::1"]
    assert pairs([pod("a", both, "10.65.0.2", "2001:db8:2::2")]) == [
        ("198.51.100.1", "10.65.0.2"),
        ("2001:db8::1", "2001:db8:2::2"),
    ]
    assert pairs([pod("a", both, "10.65.0.2", "10.65.0.3", "2001:db8:2::2")])[0] == ("198.51.100.1", "10.65.0.3")
    assert pairs([pod("a", both[:1], podIP="10.65.0.9")]) == [("198.51.100.1", "10.65.0.9")]
    assert pairs([pod("host", both, "10.65.0.2", spec={"hostNetwork": True})]) == []
    assert pairs([pod("elsewhere", both, "10.65.0.2", spec={"nodeName": "node2"})]) == []
    assert pairs([pod("waiting", both, "10.65.0.2", spec={"nodeName": None})]) == []
    for phase in ("Failed", "Succeeded", "Completed"):
        assert pairs([pod("done", both, "10.65.0.2", phase=phase)]) == []


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("cni.projectcalico.org/podIPs", "10.65.0.4/32,2001:db8:2::4/128", "10.65.0.4"),
        ("cni.projectcalico.org/podIP", "10.65.0.5/32", "10.65.0.5"),
        ("vpc.amazonaws.com/pod-ips", "10.65.0.6", "10.65.0.6"),
    ],
)
def test_pod_addresses_from_annotations(key: str, value: str, expected: str) -> None:
    raw = pod("a", ["198.51.100.1"])
    raw["metadata"]["annotations"][key] = value
    assert pairs([raw]) == [("198.51.100.1", expected)]


def test_pod_that_released_its_address_has_no_floating_ip() -> None:
    raw = pod("a", ["198.51.100.1"], "10.65.0.2")
    raw["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert pairs([raw]) == [("198.51.100.1", "10.65.0.2")]
    raw["metadata"]["annotations"]["cni.projectcalico.org/podIP"] = ""
    assert pairs([raw]) == []


def test_ignored_floating_ips_of_a_pod_are_warnings() -> None:
    found, warnings = read_endpoints([pod("a", ["198.51.100.1/32", "2001:db8::1"], "10.65.0.2")], "node1")
    assert found == []
    place = f"Pod web/a: metadata.annotations[{FLOATING_IPS_ANNOTATION}]"
    assert warnings == [
        f"{place}[0]: '198.51.100.1/32' is ignored, because it is not an IP address without prefix length",
        f"{place}[1]: '2001:db8::1' is ignored, because the pod has no ipv6 address",
    ]


@pytest.mark.parametrize("text", ["198.51.100.1", "[198.51.100.1]", '"198.51.100.1"', "[1]", "{}"])
def test_annotation_that_is_not_a_list_affects_only_its_pod(text: str) -> None:
    [other], [warning] = read_endpoints([pod("a", text, "10.65.0.2"), pod("b", '["192.0.2.9"]', "10.65.0.3")], "node1")
    assert other.endpoint == "web/b" and warning.startswith("Pod web/a: metadata.annotations[")
    assert warning.endswith("is not a JSON list of strings, so this pod gets no floating IPs")
