# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random changes of the Services and endpoints in a cluster."""

from __future__ import annotations

import random

from support.fakes.cluster_api import Cluster, Object
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

#: The node whose rules are tested, and the beginnings of the addresses of pods.
NODE = "node-1"
POD_CIDRS = ("10.244.0.0/16", "fd00:244::/48")
NODE_ADDRESSES = ("192.0.2.11", "2001:db8::11")
_SERVICES = 20
#: Services cannot change their first family.
_FAMILIES = (["IPv4"], ["IPv4", "IPv6"], ["IPv6"], ["IPv6", "IPv4"])
_CLUSTER_IPS = {"IPv4": "10.96.1.{}", "IPv6": "fd00:96::{}"}
_EXTERNAL_IPS = {"IPv4": "198.51.100.{}", "IPv6": "2001:db8:98::{}"}
_LOAD_BALANCER_IPS = {"IPv4": "203.0.113.{}", "IPv6": "2001:db8:99::{}"}
_PODS = {"IPv4": "10.244.{}.{}", "IPv6": "fd00:244:{}::{}"}
#: Conditions of an endpoint, most often those of a running pod.
_CONDITIONS = (*[{"ready": True, "serving": True, "terminating": False}] * 5,
               {"ready": False, "serving": False, "terminating": False},
               {"ready": False, "serving": True, "terminating": True},
               {"ready": False, "serving": False, "terminating": True})


def own_node(version: str = "") -> Object:
    """Return the Node that is tested."""
    return kubernetes_node(NODE, version=version, addresses=[
        {"type": "InternalIP", "address": address} for address in NODE_ADDRESSES])


def random_change(pick: random.Random, api: Cluster) -> None:
    """Create, change or delete a Service or its endpoints."""
    number = pick.randrange(_SERVICES)
    if pick.random() < 0.1 and ("Service", "default", f"s{number}") in api.objects:
        api.delete("Service", "default", f"s{number}")
    else:
        api.put(_random_service(pick, number) if pick.random() < 0.3 else _random_slice(pick, number))


def _random_service(pick: random.Random, number: int) -> Object:
    families = _FAMILIES[number % len(_FAMILIES)]
    kind = pick.choice(["ClusterIP", "NodePort", "LoadBalancer"])
    ports = [{"name": "http", "port": 80, "protocol": "TCP"}, {"name": "dns", "port": 53, "protocol": "UDP"}]
    spec: Object = {"internalTrafficPolicy": pick.choice(["Cluster", "Cluster", "Local"])}
    if kind != "ClusterIP":
        spec["externalTrafficPolicy"] = pick.choice(["Cluster", "Local"])
        ports = [{**port, "nodePort": 30000 + number + 100 * index} for index, port in enumerate(ports)]
    if kind == "LoadBalancer":
        spec["loadBalancerSourceRanges"] = pick.choice([[], ["192.0.2.0/24", "2001:db8:8::/48"]])
    if pick.random() < 0.3:
        # A real API server always adds the time, and kube-proxy relies on it.
        spec.update(sessionAffinity="ClientIP", sessionAffinityConfig={"clientIP": {"timeoutSeconds": 600}})
    if pick.random() < 0.3:
        spec["externalIPs"] = [_EXTERNAL_IPS[family].format(number + 1) for family in families]
    addresses = [_CLUSTER_IPS[family].format(number + 1) for family in families]
    return service(name=f"s{number}", type=kind, clusterIP=addresses[0], clusterIPs=addresses, ipFamilies=families,
                   ports=ports[:pick.randint(1, 2)], **spec,
                   lb=[_LOAD_BALANCER_IPS[family].format(number + 1) for family in families]
                   if kind == "LoadBalancer" else [])


def _random_slice(pick: random.Random, number: int) -> Object:
    family = pick.choice(_FAMILIES[number % len(_FAMILIES)])
    pods = [endpoint(_PODS[family].format(pick.randint(1, 2), pod), node=pick.choice([NODE, "node-2"]),
                     **pick.choice(_CONDITIONS)) for pod in pick.sample(range(1, 9), pick.randint(0, 4))]
    one = endpoint_slice(*pods, name=f"s{number}-{family.lower()}", service_name=f"s{number}", address_type=family)
    one["ports"].append({"name": "dns", "port": 5353, "protocol": "UDP"})
    return one
