# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random changes of IP pools, service addresses, floating IPs and node addresses."""

from __future__ import annotations

import json
import random
from typing import Any

from live.changes import NODE
from support.fakes.cluster_api import Cluster, Object
from support.harness.node import Node
from support.samples.builders import kubernetes_node

#: Felix reads no objects without a valid UID.
_UID = "00000000-0000-4000-8000-000000000000"
#: Some are in others. A pool cannot change its CIDR.
_POOLS = ("10.244.0.0/16", "10.244.8.0/21", "10.50.0.0/16", "10.50.7.7/32", "fd00:10:244::/48", "fd00:10:244:8::/64")
_SERVICE_NETWORKS = ("10.96.0.0/12", "198.51.100.0/24", "203.0.113.0/24", "203.0.113.77/32", "2001:db8:96::/112")
_FLOATING_IPS = ("172.16.1.3", "172.16.1.4", "172.18.1.4", "2001:db8:fe::3", "2001:db8:fe::4")
_OWN_ADDRESSES = ("192.0.2.21/24", "192.0.2.22/32", "198.51.100.1/24", "2001:db8::21/64")


def calico_object(kind: str, name: str, **spec: Any) -> Object:
    """Return an object of one of Calico's kinds."""
    return {"apiVersion": "crd.projectcalico.org/v1", "kind": kind, "metadata": {"name": name, "uid": _UID},
            "spec": spec}


def random_calico_change(pick: random.Random, api: Cluster, one: Node) -> None:
    """Create, change or delete an object, or an address of the node."""
    pick.choice([_change_pool, _change_service_networks, _change_pod, _change_other_node, _change_address])(
        pick, api, one)


def _deleted(pick: random.Random, api: Cluster, kind: str, namespace: str, name: str) -> bool:
    """Delete an object sometimes, if it exists, and return whether it was deleted."""
    if (kind, namespace, name) not in api.objects or pick.random() > 0.3:
        return False
    api.delete(kind, namespace, name)
    return True


def _change_pool(pick: random.Random, api: Cluster, _one: Node) -> None:
    number = pick.randrange(len(_POOLS))
    if not _deleted(pick, api, "IPPool", "", f"pool-{number}"):
        uses = pick.choice([["Workload", "Tunnel"], ["Workload"], ["Tunnel"], ["LoadBalancer"]])
        api.put(calico_object("IPPool", f"pool-{number}", cidr=_POOLS[number], natOutgoing=pick.random() < 0.6,
                              disabled=pick.random() < 0.2, allowedUses=uses, nodeSelector="all()"))


def _change_service_networks(pick: random.Random, api: Cluster, _one: Node) -> None:
    if not _deleted(pick, api, "BGPConfiguration", "", "default"):
        api.put(calico_object("BGPConfiguration", "default", **{
            field: [{"cidr": cidr} for cidr in pick.sample(_SERVICE_NETWORKS, pick.randint(0, 2))]
            for field in ("serviceClusterIPs", "serviceExternalIPs", "serviceLoadBalancerIPs")}))


def _change_pod(pick: random.Random, api: Cluster, _one: Node) -> None:
    number = pick.randint(1, 6)
    if not _deleted(pick, api, "Pod", "default", f"pod-{number}"):
        floating = pick.sample(_FLOATING_IPS, pick.randint(0, 3))
        api.put({"apiVersion": "v1", "kind": "Pod", "metadata": {
            "name": f"pod-{number}", "namespace": "default", "uid": _UID, "annotations": {
                "cni.projectcalico.org/podIP": f"10.244.1.{number}/32",
                "cni.projectcalico.org/podIPs": f"10.244.1.{number}/32,fd00:10:244::{number}/128",
                "cni.projectcalico.org/floatingIPs": json.dumps(floating)}},
            "spec": {"nodeName": NODE if number < 5 else "node-2", "containers": [{"name": "main", "image": "main"}]}})


def _change_other_node(pick: random.Random, api: Cluster, _one: Node) -> None:
    number = pick.randint(2, 4)
    if not _deleted(pick, api, "Node", "", f"node-{number}"):
        api.put(calico_node(f"node-{number}", pick.randint(12, 99)))


def _change_address(pick: random.Random, _api: Cluster, one: Node) -> None:
    address = pick.choice(_OWN_ADDRESSES)
    exists = address in one.ip("-o", "addr", "show", "dev", "eth0")
    one.ip("addr", "del" if exists else "add", address, "dev", "eth0", *(
        ["nodad"] if ":" in address and not exists else []))


def calico_node(name: str, number: int) -> Object:
    """Return a Node with its addresses in Calico's annotations. ``number``: the end of the addresses."""
    one = kubernetes_node(name)
    one["metadata"].update(uid=_UID, annotations={"projectcalico.org/IPv4Address": f"192.0.2.{number}/24",
                                                  "projectcalico.org/IPv6Address": f"2001:db8::{number}/64"})
    return one
