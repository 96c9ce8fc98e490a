# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What snapshots keep of the pod network, and how it is read."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.reduce import reduce_item
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.networks.calico import Calico
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.networks.cni import Published
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.networks.flannel import Flannel
from support.samples.builders import kubernetes_node

FLANNEL = "flannel.alpha.coreos.com/"


def test_a_heartbeat_is_no_change_of_a_node():
    beats = [kubernetes_node("node1", ready="True") for _beat in range(2)]
    beats[1]["status"]["conditions"][0]["lastHeartbeatTime"] = "2026-01-01T00:00:10Z"
    assert reduce_item(beats[0]) == reduce_item(beats[1]) != reduce_item(kubernetes_node("node1", ready="Unknown"))


def read(family, annotations, cni=Flannel):
    item = kubernetes_node("node1")
    item["metadata"]["annotations"] = annotations
    return cni([reduce_item(item)], family).published("node1")


def test_each_family_has_its_own_annotations():
    annotations = {FLANNEL + "backend-type": "vxlan", FLANNEL + "public-ipv6": "2001:DB8:0::1",
                   FLANNEL + "backend-v6-data": '{"VNI": 2, "VtepMAC": "02:00:00:00:00:0A"}'}
    assert read("ipv6", annotations) == Published("2001:db8::1", 2, "02:00:00:00:00:0a")
    assert read("ipv4", annotations) == Published()


@pytest.mark.parametrize("data", ["null", "{", "[]", '{"VtepMAC": "x", "VNI": "many"}', 7])
def test_invalid_annotations_are_unknown(data):
    annotations = {FLANNEL + "public-ip": "192.0.2.1", FLANNEL + "backend-data": data,
                   "projectcalico.org/IPv4Address": "none"}
    assert (read("ipv4", annotations), read("ipv4", annotations, Calico)) == (Published("192.0.2.1"), Published())
