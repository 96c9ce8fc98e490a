# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node on which nothing shows ``detect_local`` gets it from the addresses of endpoints."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.pod_networks import NODE_CIDR, PodNetworks

CALI = {"mode": "interface_prefix", "cidrs": [], "interface": "cali"}


def cidrs(*values):
    return {"mode": "cluster_cidr", "cidrs": list(values), "interface": None}


def nodes(count=2, **annotations):
    return [{"kind": "Node", "metadata": {"name": f"n{index}", "annotations": annotations},
             "spec": {"podCIDRs": [f"10.244.{index}.0/24", f"fd00:0:0:{index}::/64"]},
             "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{index}"}]}}
            for index in range(1, count + 1)]


def pool(cidr, **spec):
    return {"kind": "IPPool", "apiVersion": "crd.projectcalico.org/v1", "spec": {"cidr": cidr, **spec}}


def on(node, *addresses):
    return {"kind": "EndpointSlice", "endpoints": [{"addresses": [ip], "nodeName": node} for ip in addresses]}


def derive(objects, last=None, listed=(), interfaces=()):
    return PodNetworks(objects, "n1", listed, interfaces).detect_local(last)


@pytest.mark.parametrize(("objects", "more", "expected"), [
    ([*nodes(), on("n2", "10.244.2.5", "fd00:0:0:2::5")], {}, NODE_CIDR),
    # Endpoints in the network of their host, and external ones, do not vote.
    ([*nodes(), on("n2", "10.244.2.5", "192.0.2.2", "192.0.2.2"), on(None, "198.51.100.1", "198.51.100.2")], {},
     NODE_CIDR),
    ([*nodes(), on("n2", "192.0.2.2")], {}, None),
    ([*nodes(), pool("10.48.0.0/16"), pool("fd48::/48")], {}, cidrs("10.48.0.0/16", "fd48::/48")),
    ([*nodes(), pool("10.244.0.0/16"), on("n2", "10.244.2.5")], {}, cidrs("10.244.0.0/16")),
    ([pool("10.48.0.0/16"), pool("10.49.0.0/16"), pool("10.0.0.0/16", disabled=True),
      pool("203.0.113.0/24", allowedUses=["LoadBalancer"]), on("n1", "10.49.0.1")], {}, cidrs("10.48.0.0/15")),
    ([pool("10.48.0.0/16"), pool("10.244.0.0/16", disabled=True), on("n1", "10.244.0.1")], {}, CALI),
    # A pool that the CNI does not use.
    ([*nodes(), pool("10.48.0.0/16"), on("n2", "10.244.2.5")], {}, NODE_CIDR),
    # Calico's IPAM without its pools.
    ([*nodes(), on("n2", "10.244.1.5")], {}, None),
    ([*nodes(), on("n2", "10.244.1.5")], {"interfaces": ["cali12"]}, CALI),
    ([*nodes(**{"projectcalico.org/IPv4Address": ""}), on("n2", "10.244.1.5")], {}, CALI),
    ([*nodes(), on("n2", "10.48.1.5")], {"listed": ["10.48.0.0/16", "172.16.0.0/12"]}, cidrs("10.48.0.0/16")),
    ([*nodes(), on("n2", "10.244.2.5", "fd48::5")], {}, None),
    ([{"kind": "Node", "spec": 1, "status": {"addresses": [{}]}}, pool(None), on("n1", None), 7], {}, None),
])
def test_the_value_recognises_the_endpoints(objects, more, expected):
    known = derive(objects, **more)
    assert (known and known.value) == expected


def test_the_value_stays_until_it_misses_pods():
    first = derive([*nodes(), on("n2", "10.244.2.5")])
    for objects in (nodes(), [*nodes(9), on("n9", "10.244.9.5")], [*nodes(), pool("10.244.0.0/16")]):
        assert derive(objects, first) == first
    pooled = derive([*nodes(), pool("10.244.0.0/16"), on("n2", "10.244.77.5")], first)
    assert pooled.value == cidrs("10.244.0.0/16")
    assert derive([*nodes(), on("n2", "10.244.2.5")], pooled) == pooled
    assert derive([pool("10.244.0.0/16"), pool("10.245.0.0/16")], pooled).value == cidrs("10.244.0.0/15")
