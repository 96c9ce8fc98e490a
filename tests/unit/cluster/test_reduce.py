# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduction and compression of a cluster's objects."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import parse_items
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import compress_items, reduce_items
from support.samples.builders import endpoint_slice, service

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "namespace": "shop"},
       "spec": {"nodeName": "node-1", "containers": [{"image": "secret"}]}, "status": {"podIPs": [{"ip": "10.0.0.1"}]}}
FLOATING = {"cni.projectcalico.org/floatingIPs": '["198.51.100.1"]'}


def pod(**annotations: Any) -> dict[str, Any]:
    return {**POD, "metadata": {**POD["metadata"], "annotations": annotations}}  # type: ignore[dict-item]


def test_kinds_and_fields_that_no_module_reads_are_removed() -> None:
    noisy = service()
    noisy["metadata"] |= {"managedFields": [{}], "annotations": {"kubectl.kubernetes.io/last-applied": "x"}}
    [kept] = reduce_items([{"kind": "Secret", "data": {"password": "x"}}, noisy])
    assert set(kept["metadata"]) == {"name", "namespace", "labels", "annotations"}
    assert kept["metadata"]["annotations"] == {}


def test_pods_without_floating_ips_are_removed() -> None:
    kept = reduce_items([POD, pod(other="x"), pod(**FLOATING, other="x")])
    assert kept == [{**POD, "metadata": {"name": "web", "namespace": "shop", "annotations": FLOATING},
                     "spec": {"nodeName": "node-1"}}]


def test_invalid_objects_stay_so_that_modules_report_them() -> None:
    broken = {**POD, "metadata": {"name": "web", "annotations": "x"}}
    kept = reduce_items([broken, "text", {"kind": "Node", "metadata": 3}])
    assert kept[:2] == ["text", {"kind": "Node", "metadata": 3}]
    assert kept[2]["metadata"]["annotations"] == "x"


def test_the_result_depends_neither_on_the_order_nor_on_an_earlier_reduction() -> None:
    items = [endpoint_slice("10.0.0.1"), service("b"), service("a"), service("a", namespace="other"), pod(**FLOATING)]
    data = compress_items(reduce_items(items))
    assert compress_items(reduce_items(reversed(items))) == data
    assert compress_items(reduce_items(parse_items("again", data))) == data
