# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Errors, warnings and defaults when reading Kubernetes objects."""

from __future__ import annotations

import copy
from typing import Any, Callable

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import ObjectError
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import (
    Cluster,
    read_cluster,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4, IPV6
from support.samples.builders import NEWEST, endpoint, endpoint_slice, service


def read(*objects: object) -> Cluster:
    return read_cluster(objects, PROXY_VERSIONS[NEWEST])


def with_value(source: Any, path: str, value: object) -> Any:
    """Return a copy with one field changed. ``path``: keys and indexes, separated by dots."""
    changed = copy.deepcopy(source)
    at = changed
    *parents, last = [int(step) if step.isdigit() else step for step in path.split(".")]
    for step in parents:
        at = at[step]
    at[last] = value
    return changed


@pytest.mark.parametrize(
    ("path", "value", "field"),
    [
        ("metadata", None, "metadata.name"),
        ("metadata", [], "metadata"),
        ("metadata.name", 'we"b', "metadata.name"),
        ("metadata.name", "web\n", "metadata.name"),
        ("metadata.name", "we b", "metadata.name"),
        ("metadata.name", "n" * 254, "metadata.name"),
        ("metadata.namespace", "a/b", "metadata.namespace"),
        ("metadata.labels", "x", "metadata.labels"),
        ("spec", "x", "spec"),
        ("spec.type", "Loadbalancer", "spec.type"),
        ("spec.clusterIP", 10, "spec.clusterIP"),
        ("spec.ports", {}, "spec.ports"),
        ("spec.ports.0", "80", "spec.ports[0]"),
        ("spec.ports.0.port", 0, "spec.ports[0].port"),
        ("spec.ports.0.port", 65536, "spec.ports[0].port"),
        ("spec.ports.0.port", "http", "spec.ports[0].port"),
        ("spec.ports.0.port", True, "spec.ports[0].port"),
        ("spec.ports.0.port", None, "spec.ports[0].port"),
        ("spec.ports.0.nodePort", -1, "spec.ports[0].nodePort"),
        ("spec.ports.0.protocol", "ICMP", "spec.ports[0].protocol"),
        ("spec.ports.0.name", "a'b", "spec.ports[0].name"),
        ("spec.externalIPs", "", "spec.externalIPs"),
        ("spec.externalIPs", [1], "spec.externalIPs[0]"),
        ("spec.ipFamilies", ["IPv5"], "spec.ipFamilies[0]"),
        ("spec.sessionAffinity", "Cookie", "spec.sessionAffinity"),
        ("spec.externalTrafficPolicy", "local", "spec.externalTrafficPolicy"),
        ("spec.healthCheckNodePort", 70000, "spec.healthCheckNodePort"),
        ("status.loadBalancer.ingress", ["1.2.3.4"], "status.loadBalancer.ingress[0]"),
    ],
)
def test_invalid_services_are_reported(path: str, value: object, field: str) -> None:
    with pytest.raises(ObjectError) as caught:
        read(with_value(service(), path, value))
    assert caught.value.field == field
    assert caught.value.kind == "Service"
    assert repr(caught.value.value) in str(caught.value)
    if not field.startswith("metadata"):
        assert str(caught.value).startswith(f"Service default/web: {field}: ")


@pytest.mark.parametrize(
    ("path", "value", "field"),
    [
        ("addressType", "IPv5", "addressType"),
        ("addressType", None, "addressType"),
        ("ports.0.port", 70000, "ports[0].port"),
        ("ports.0.protocol", "tcp", "ports[0].protocol"),
        ("ports.0.name", "a b", "ports[0].name"),
        ("endpoints.0", "10.0.0.1", "endpoints[0]"),
        ("endpoints.0.addresses", "[10.0.0.1]", "endpoints[0].addresses"),
        ("endpoints.0.addresses.0", 1, "endpoints[0].addresses[0]"),
        ("endpoints.0.conditions", {"ready": "maybe"}, "endpoints[0].conditions.ready"),
        ("endpoints.0.nodeName", 1, "endpoints[0].nodeName"),
        ("endpoints.0.hints", {"forZones": [{"name": 1}]}, "endpoints[0].hints.forZones[].name"),
    ],
)
def test_invalid_slices_are_reported(path: str, value: object, field: str) -> None:
    with pytest.raises(ObjectError) as caught:
        read(with_value(endpoint_slice("10.0.0.1"), path, value))
    assert str(caught.value).startswith(f"EndpointSlice default/web-a: {field}: ")


@pytest.mark.parametrize("item", [None, "Service", [], {}, {"kind": 1}])
def test_items_must_be_objects(item: object) -> None:
    with pytest.raises(ObjectError, match=r"items\[0\]"):
        read(item)


def test_other_kinds_are_ignored() -> None:
    assert read({"kind": "Pod"}, {"kind": "Endpoints", "metadata": 1}).ports == {IPV4: (), IPV6: ()}


def test_an_object_can_appear_twice_with_equal_content_only() -> None:
    assert len(read(service(), service()).ports[IPV4]) == 1
    with pytest.raises(ObjectError, match="Service default/web: .* appears twice, with different content"):
        read(service(), service(clusterIP="10.96.0.11"))


def test_port_names_must_be_unique_per_protocol() -> None:
    with pytest.raises(ObjectError, match=r"spec.ports\[1\].name: 'http' is the name of two tcp ports"):
        read(service(ports=[{"name": "http", "port": 80}, {"name": "http", "port": 81}]))
    assert len(read(service(ports=[{"port": 53}, {"port": 53, "protocol": "UDP"}])).ports[IPV4]) == 2


def test_defaults() -> None:
    cluster = read(
        {
            "kind": "Service",
            "metadata": {"name": "web"},
            "spec": {"clusterIP": "10.96.0.10", "ports": [{"port": 80}], "sessionAffinity": "ClientIP"},
        },
        {
            "kind": "EndpointSlice",
            "addressType": "IPv4",
            "ports": [{"name": "", "port": 80}],
            "metadata": {"name": "web-a", "labels": {"kubernetes.io/service-name": "web"}},
            "endpoints": [{"addresses": ["10.0.0.1"]}],
        },
    )
    (port,) = cluster.ports[IPV4]
    assert (port.key, port.name, port.sticky_max_age_seconds) == (("default", "web", "", "tcp"), "default/web", 10800)
    (one,) = cluster.endpoints[IPV4][port.key]
    assert (one.ready, one.serving, one.terminating, one.node_name) == (True, True, False, "")
    assert cluster.warnings == ()


def test_objects_get_the_defaults_of_the_api_server() -> None:
    assert read(endpoint_slice("10.0.0.1", port_name=None)) == read(endpoint_slice("10.0.0.1", port_name=""))
    addresses = ["10.96.0.10", "fd00::10"]
    assert read(service(clusterIPs=addresses, ipFamilies=None)) == read(
        service(clusterIPs=addresses, ipFamilies=["IPv4", "IPv6"]))


@pytest.mark.parametrize(("item", "path", "given", "typed"), [
    (service(), "spec.ports.0.port", "80", 80),
    (service(), "spec.ports.0.name", 80, "80"),
    (service(), "metadata.name", 7, "7"),
    (service(), "spec.externalIPs", "192.0.2.1, 192.0.2.2", ["192.0.2.1", "192.0.2.2"]),
    (endpoint_slice("10.0.0.1"), "ports.0.port", 8080.0, 8080),
    (endpoint_slice("10.0.0.1"), "endpoints.0.addresses", "10.0.0.2", ["10.0.0.2"]),
    (endpoint_slice("10.0.0.1"), "endpoints.0.conditions", {"ready": "No"}, {"ready": False})])
def test_values_get_the_conversions_of_ansible(item: Any, path: str, given: object, typed: object) -> None:
    assert read(with_value(item, path, given)) == read(with_value(item, path, typed))


@pytest.mark.parametrize(
    "change",
    [
        lambda raw: raw["metadata"]["labels"].clear(),
        lambda raw: raw["metadata"]["labels"].update({"kubernetes.io/service-name": ""}),
        lambda raw: raw["metadata"]["labels"].update({"service.kubernetes.io/headless": ""}),
        lambda raw: raw.update(addressType="FQDN"),
        lambda raw: raw.update(ports=None),
        lambda raw: raw.update(endpoints=None),
        lambda raw: raw["ports"][0].update(port=None),
        lambda raw: raw["endpoints"][0].update(addresses=[]),
    ],
)
def test_slices_without_endpoints(change: Callable[[Any], None]) -> None:
    raw = endpoint_slice("10.0.0.1")
    change(raw)
    assert not any(read(raw).endpoints[IPV4].values())


def test_addresses_of_the_other_family_are_ignored_and_reported() -> None:
    cluster = read(endpoint_slice("fd00::1", "10.0.0.1"))
    assert [one.ip for group in cluster.endpoints[IPV4].values() for one in group] == ["10.0.0.1"]
    assert "fd00::1" in cluster.warnings[0]


def test_cluster_ips_by_family() -> None:
    dual = service(clusterIP="fd00::1", clusterIPs=["fd00::1", "10.96.0.1"], ipFamilies=["IPv6", "IPv4"])
    assert {family: [one.cluster_ip for one in ports] for family, ports in read(dual).ports.items()} == {
        IPV4: ["10.96.0.1"],
        IPV6: ["fd00::1"],
    }
    crossed = read(service(clusterIPs=["fd00::1"], ipFamilies=["IPv4"]))
    assert crossed.ports[IPV4] == ()
    assert "spec.clusterIPs[0]" in crossed.warnings[0]
    assert "spec.clusterIP" in read(service(clusterIP="")).warnings[0]
    assert "spec.clusterIP" in read(service(clusterIP="ten")).warnings[0]


def test_nodes() -> None:
    cluster = read(
        {
            "kind": "Node",
            "metadata": {"name": "n1", "labels": {"topology.kubernetes.io/zone": "a"}},
            "spec": {"podCIDRs": ["10.0.0.0/24"]},
            "status": {
                "addresses": [
                    {"type": "Hostname", "address": "n1"},
                    {"type": "ExternalIP", "address": "198.51.100.1"},
                    {"type": "InternalIP", "address": "192.0.2.1"},
                    {"type": "InternalIP", "address": "192.0.2.2"},
                    {"type": "ExternalIP", "address": "2001:DB8::1"},
                ]
            },
        }
    )
    node = cluster.nodes["n1"]
    assert (node.zone, node.pod_cidrs) == ("a", ("10.0.0.0/24",))
    assert node.node_ips == {IPV4: "192.0.2.1", IPV6: "2001:db8::1"}
    assert node.addresses == ("192.0.2.1", "192.0.2.2", "198.51.100.1", "2001:db8::1")


def test_endpoint_nodes() -> None:
    assert read(endpoint_slice(endpoint("10.0.0.1", node="n1"), "10.0.0.2")).endpoint_nodes == {"n1"}
