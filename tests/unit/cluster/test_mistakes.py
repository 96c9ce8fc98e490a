# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Mistakes in objects that were written by hand get a warning, and real objects get none."""

from __future__ import annotations

import copy
import json
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import inline_mistakes
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.mistakes import find_mistakes
from support.samples.builders import endpoint_slice, service

LABEL = "kubernetes.io/service-name"
SLICE, WEB = "EndpointSlice default/web-a: ", "Service default/web: "
PORT = {"name": "http", "port": 80}


def pair(slice_fields=(), **spec):
    return [service(**spec), {**endpoint_slice("10.244.1.5"), **dict(slice_fields)}]


def labelled(labels):
    return pair({"metadata": {"name": "web-a", "labels": labels}})


def calico(kind, **spec):
    return [{"kind": kind, "metadata": {"name": "default"}, "spec": spec}]


MISTAKES = [
    (pair(externalIps=["198.51.100.7"]), WEB + "spec.externalIps is ignored", "spec.externalIPs?"),
    (pair(external_ip=["198.51.100.7"]), WEB + "spec.external_ip is ignored", "spec.externalIPs?"),
    (pair(sessionAfinity="ClientIP"), WEB + "spec.sessionAfinity is ignored", "spec.sessionAffinity?"),
    (pair(ports=[{**PORT, "nodeport": 30080}]), WEB + "spec.ports[].nodeport", "spec.ports[].nodePort?"),
    (pair(nodePort=30080), WEB + "spec.nodePort is ignored", "spec.ports[].nodePort?"),
    ([{**service(), "spec": {"clusterIp": "10.96.0.80"}}], WEB + "spec.clusterIp is ignored", "spec.clusterIP?"),
    (pair(ports=[{**PORT, "nodePort": 30080}]), WEB + "spec.type: 'ClusterIP'", "NodePort?"),
    (pair(ports=[]), WEB + "spec.ports: []", "no rules"),
    (pair(loadBalancerIP="203.0.113.1"), WEB + "spec.loadBalancerIP", "status.loadBalancer.ingress[].ip"),
    ([*pair(), service("other")], "Service default/other: spec.clusterIP: '10.96.0.10'", "Service default/web."),
    (labelled({}), SLICE + f"metadata.labels[{LABEL}]: None", "mean web?"),
    (labelled({LABEL: "wbe"}), SLICE + f"metadata.labels[{LABEL}]: 'wbe'", "mean web?"),
    (pair(namespace="shop"), SLICE + "metadata.namespace: 'default'", "mean shop?"),
    (pair({"ports": [{"name": "web", "port": 8080}]}), SLICE + "ports[0].name: 'web'", "mean 'http'?"),
    (pair(ports=[{"port": 80}]), SLICE + "ports[0].name: 'http'", "mean ''?"),
    (pair(ports=[{**PORT, "protocol": "UDP"}]), SLICE + "ports[0].protocol: 'TCP'", "mean 'UDP'?"),
    (pair({"ports": None}), SLICE + "ports: None", "rejects connections"),
    (pair({"ports": [{"name": "http"}]}), SLICE + "ports[0].port: None", "ignored"),
    (pair(ports=[{**PORT, "targetPort": 9090}]), SLICE + "ports[0].port: 8080", "mean 9090?"),
    (pair({"endpoints": [{"address": "10.244.1.5"}]}), SLICE + "endpoints[].address is", "endpoints[].addresses?"),
    (pair({"endpoints": [{"addresses": ["10.244.1.5"], "ready": False}]}), SLICE, "endpoints[].conditions.ready?"),
    (pair(clusterIP="fd00::1"), SLICE + "addressType: 'IPv4'", "spec.ipFamilies"),
    (pair(internalTrafficPolicy="Local"), SLICE + "endpoints[].nodeName", "internalTrafficPolicy"),
    ([service(), {"kind": "Endpoints", "metadata": {"name": "web"}}], "Endpoints default/web: kind", "EndpointSlice"),
    (calico("IPPool", masquerade=True), "IPPool default: spec.masquerade", "spec.natOutgoing?"),
    (calico("BGPConfiguration", serviceClusterIPs=[{"CIDR": ""}]), "BGPConfiguration default: ", "IPs[].cidr?"),
    (calico("FelixConfiguration", floatingIps="Enabled"), "FelixConfiguration default: ", "spec.floatingIPs?"),
    ([{"kind": "Pod", "metadata": {"name": "a", "annotations": {"cni.projectcalico.org/floatingIP": "[]"}}}],
     "Pod default/a: metadata.annotations.", "floatingIPs?"),
    ([{"kind": "IpPool"}], "objects: objects of the kind 'IpPool'", "IPPool?"),
]


@pytest.mark.parametrize(("items", "start", "advice"), MISTAKES, ids=[f"{row[1]}{row[2]}" for row in MISTAKES])
def test_a_mistake_is_named_with_its_correction(items, start, advice):
    [warning] = inline_mistakes("objects", [{"kind": "List", "items": items}])
    assert warning.startswith(start) and advice in warning


def test_unusual_objects_are_no_mistakes():
    assert not find_mistakes([
        *pair(ipFamilyPolicy="SingleStack", trafficDistribution="PreferClose", fieldOfTomorrow=1),
        service("idle", clusterIP="10.96.0.11"), endpoint_slice(name="gone-a", service_name="gone"),
        *calico("FelixConfiguration", nftablesMarkMask=1, ipipEnabled=True)])


def test_exported_objects_are_only_checked_for_keys_in_another_case():
    items = copy.deepcopy(pair({"ports": [{"name": "renamed", "port": 8080}]}, externalIP="", nodePort=1))
    for item in items:
        item["metadata"]["resourceVersion"] = "7"
    assert not find_mistakes(items)
    items[0]["spec"]["externalIps"] = []
    assert len(find_mistakes(items)) == 1


def test_warnings_are_limited_and_printable():
    warnings = find_mistakes([service(f"web\x1b{number}", externalIps=[]) for number in range(100)])
    assert len(warnings) == 21 and all(warning.isprintable() for warning in warnings)


def test_recordings_have_no_mistakes():
    paths = sorted((Path(__file__).parents[2] / "conformance").rglob("cluster*.json"))
    assert len(paths) > 50
    assert not {str(path): warnings for path in paths
                if (warnings := find_mistakes(json.loads(path.read_text())["items"]))}
