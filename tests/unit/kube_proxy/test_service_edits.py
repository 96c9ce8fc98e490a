# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Each field of a Service that a rule depends on is shown with its old and its new value."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_edits import service_edits
from support.samples.builders import endpoint, endpoint_slice, service

DUAL = {"clusterIPs": ["10.96.0.10", "fd00:96::10"], "ipFamilies": ["IPv4", "IPv6"]}
PROXY_NAME, MODE = "service.kubernetes.io/service-proxy-name", "service.kubernetes.io/topology-mode"
MANY = [f"198.51.100.{number}" for number in range(1, 5)]


def shown(old, new):
    ((_sign, fields),) = service_edits(old, new).values()
    return "; ".join(f"{name} {before} → {after}" for name, before, after in fields)


def ports(*values):
    return {"ports": [dict(zip(("name", "port", "nodePort"), port, strict=False)) for port in values]}


def affinity(seconds):
    return {"sessionAffinity": "ClientIP", "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": seconds}}}


@pytest.mark.parametrize(("old", "new", "text"), [
    ({}, {"clusterIP": "10.96.0.11"}, "clusterIP 10.96.0.10 → 10.96.0.11"),
    ({}, {"clusterIP": "None"}, "clusterIP 10.96.0.10 → None"),
    (DUAL, {}, "ipFamilies IPv4, IPv6 → IPv4"),
    (ports(("a", 80, 30080)), ports(("b", 80, 30081)), "port name a → b; nodePort 30080 → 30081"),
    (ports(("a", 80), ("b", 81)), ports(("b", 80), ("a", 81)), "port name a, b → b, a"),
    (ports(("a", 80)), ports(("a", 80), ("b", 81)), "ports 80 → 80, 81"),
    (affinity(None), affinity(60), "affinity timeout 10800 s → 60 s"),
    ({}, affinity(10800), "sessionAffinity None → ClientIP"),
    ({}, affinity(60), "sessionAffinity None → ClientIP; affinity timeout none → 60 s"),
    ({"healthCheckNodePort": 30001}, {"healthCheckNodePort": 30002}, "healthCheckNodePort 30001 → 30002"),
    ({"lb": MANY[:1]}, {"lb": MANY[3:]}, "load balancer address 198.51.100.1 → 198.51.100.4"),
    ({"lb": MANY[:1]}, {"lb": [{"ip": MANY[0], "ipMode": "Proxy"}]}, "ipMode VIP → Proxy"),
    ({}, {"trafficDistribution": "PreferClose"}, "trafficDistribution none → PreferClose"),
    ({}, {"annotations": {MODE: "Auto"}}, f"{MODE} none → Auto"),
    ({}, {"labels": {PROXY_NAME: ""}}, f'{PROXY_NAME} none → ""'),
    ({"externalIPs": MANY}, {"externalIPs": [*MANY[:3], "203.0.113.9"]},
     "externalIPs 198.51.100.4, 198.51.100.1, 198.51.100.2 and 1 more → "
     "203.0.113.9, 198.51.100.1, 198.51.100.2 and 1 more"),
    ({}, {"name": "www"}, "name default/web → default/www"),
    ({"lb": MANY}, {"lb": MANY, "name": "www", "clusterIP": "10.96.0.11"},
     "name default/web → default/www; clusterIP 10.96.0.10 → 10.96.0.11")])
def test_a_field_of_a_service(old, new, text):
    assert shown([service(**old)], [service(**new)]) == text


@pytest.mark.parametrize(("new", "text"), [
    (endpoint("10.244.1.5", node="b"), "nodes of endpoints a → b"),
    (endpoint("10.244.1.5", node="a", zones=["east"]), "topology hints none → east")])
def test_a_field_of_an_endpoint(new, text):
    old = endpoint("10.244.1.5", node="a")
    assert shown([service(), endpoint_slice(old)], [service(), endpoint_slice(new)]) == text


def test_the_name_of_a_port_in_a_slice():
    old, new = ([service(), endpoint_slice("10.244.1.5", port_name=name)] for name in ("http", "web"))
    assert shown(old, new) == "port names of endpoints http → web"


def test_the_endpoints_of_one_family_are_not_those_of_the_service():
    ipv4, ipv6 = endpoint_slice("10.244.1.5"), endpoint_slice("fd00:244::5", name="b", address_type="IPv6")
    old = [service(**DUAL), ipv4, ipv6]
    assert shown(old, [service(), ipv4]) == "ipFamilies IPv4, IPv6 → IPv4"
    assert shown(old, [service(**DUAL), ipv4]) == "IPv6 endpoints 1 → 0"
    assert shown(old, [service(**DUAL)]) == "endpoints 1 → 0"


@pytest.mark.parametrize("addresses", [("10.96.0.10", "10.96.0.11"), ("None", "None")])
def test_services_without_a_common_frontend_are_not_renamed(addresses):
    assert service_edits([service(clusterIP=addresses[0])], [service("www", clusterIP=addresses[1])]) == {
        "default/web": ("-", []), "default/www": ("+", [])}
