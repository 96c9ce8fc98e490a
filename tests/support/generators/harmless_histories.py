# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Draws harmless histories of a dual-stack cluster. Each export, with the variables that fit it, is a pull request."""

from __future__ import annotations

import json
import random
from itertools import count
from typing import NamedTuple

from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service

POOLS = ["10.244.0.0/16", "fd00:244::/48"]
#: These follow a pod by its name, in each family.
NAMED = [{"external": address, "endpoint": "shop/mail-0"} for address in ("198.51.100.10", "2001:db8:f::10")]
#: The operator writes the address of the pod shop/vpn-0 into the variables of its node.
FIXED = "198.51.100.11"
#: Some clusters have the same floating IPs as annotations of their Pods, and no mappings.
_ANNOTATIONS = {"mail": [mapping["external"] for mapping in NAMED], "vpn": [FIXED]}
_STATEFUL = ("mail", "vpn", "db")
#: A node has so few addresses that another pod soon gets that of an ended one.
_ADDRESSES = range(10, 26)


class Pod(NamedTuple):
    workload: str
    node: int
    number: int

    @property
    def addresses(self):
        return [f"10.244.{self.node}.{self.number}", f"fd00:244:0:{self.node}::{self.number}"]


class Revision(NamedTuple):
    items: list
    #: The variables of each host.
    hosts: dict


class History:
    def __init__(self, seed):
        self._chance, self._numbers = random.Random(seed), count()
        self._has_pods, self._nodes, self._hosts = bool(seed % 2), 3, 3
        self._mode = ("iptables", "nftables")[seed // 2 % 2]
        self._has_annotations = seed % 6 == 3
        self._pods, self._services = {}, {}
        for name in _STATEFUL:
            self._services[name] = {}
            self._start(name, f"{name}-0")
        for _number in range(2):
            self._add_service()
        #: What has happened since the last revision.
        self.events = []

    def next(self):
        """Return the revision after a few events. Now and then, the export gains its Pods."""
        events = [self._restart, self._restart, self._move, self._scale, self._add_service, self._join]
        self.events = [event() for event in self._chance.choices(events, k=self._chance.randint(1, 4))]
        if not self._has_pods and self._chance.random() < 0.1:
            self._has_pods = True
            self.events.append("the export gains Pods")
        return self.revision()

    def _start(self, workload, name="", node=0):
        node = node or self._chance.randint(1, self._hosts)
        used = {pod.number for pod in self._pods.values() if pod.node == node}
        name = name or f"{workload}-{next(self._numbers):05x}"
        self._pods[name] = Pod(workload, node, self._chance.choice([at for at in _ADDRESSES if at not in used]))
        return name

    def _replace(self, stays):
        stateful = [f"{workload}-0" for workload in _STATEFUL]
        name = self._chance.choice([*self._pods, *stateful, *stateful])
        old = self._pods.pop(name)
        new = self._start(old.workload, name if name in stateful else "", old.node if stays else 0)
        return f"{name} at {old.addresses[0]} becomes {new} at {self._pods[new].addresses[0]}"

    def _restart(self):
        return self._replace(stays=True)

    def _move(self):
        return self._replace(stays=False)

    def _scale(self):
        workload = self._chance.choice([name for name in self._services if name not in _STATEFUL])
        names = [name for name, pod in self._pods.items() if pod.workload == workload]
        if len(names) > 1 and self._chance.random() < 0.6:
            name = self._chance.choice(names)
            return f"{name} at {self._pods.pop(name).addresses[0]} ends"
        return f"{self._start(workload)} starts"

    def _add_service(self):
        at = len(self._services)
        name, ports = f"web{at}", [{"name": "http", "port": 80, "nodePort": 30080 + at}]
        self._services[name] = self._chance.choice([
            {}, {"type": "NodePort", "ports": ports},
            {"lb": [f"203.0.113.{at}"], "ports": ports, "externalTrafficPolicy": "Local",
             "healthCheckNodePort": 31000 + at}])
        for _number in range(self._chance.randint(1, 3)):
            self._start(name)
        return f"the Service {name} comes"

    def _join(self):
        """The inventory gets a Node at once, or only together with the next one."""
        self._nodes += 1
        if self._chance.random() < 0.7:
            self._hosts = self._nodes
        return f"node{self._nodes} joins, and the inventory has {self._hosts} hosts"

    def revision(self):
        items = [{**kubernetes_node(f"node{at}", addresses=[{"type": "InternalIP", "address": address} for address in (
            f"192.0.2.{10 + at}", f"2001:db8::{10 + at}")]),
            "spec": {"podCIDRs": [f"10.244.{at}.0/24", f"fd00:244:0:{at}::/64"]}} for at in range(1, self._nodes + 1)]
        for at, (name, spec) in enumerate(self._services.items(), 30):
            items.append(service(name, "shop", clusterIP=f"10.96.0.{at}", ipFamilies=["IPv4", "IPv6"],
                                 clusterIPs=[f"10.96.0.{at}", f"fd00:96::{at}"], **spec))
            items += [self._slice(name, position, kind) for position, kind in enumerate(("IPv4", "IPv6"))]
        if self._has_pods:
            items += [self._pod(name, pod) for name, pod in self._pods.items()]
        return Revision(items, {f"node{at}": self._variables(at) for at in range(1, self._hosts + 1)})

    def _slice(self, workload, position, kind):
        endpoints = [{**endpoint(pod.addresses[position], node=f"node{pod.node}", ready=True),
                      "targetRef": {"kind": "Pod", "namespace": "shop", "name": name}}
                     for name, pod in self._pods.items() if pod.workload == workload]
        return endpoint_slice(*endpoints, name=f"{workload}-{kind.lower()}", service_name=workload, namespace="shop",
                              address_type=kind)

    def _pod(self, name, pod):
        item = running_pod(f"shop/{name}", f"node{pod.node}", *pod.addresses)
        if self._has_annotations and pod.workload in _ANNOTATIONS:
            item["metadata"]["annotations"] = {
                "cni.projectcalico.org/floatingIPs": json.dumps(_ANNOTATIONS[pod.workload])}
        return item

    def _variables(self, node):
        vpn = self._pods["vpn-0"]
        fixed = [{"external": FIXED, "internal": vpn.addresses[0]}] if vpn.node == node else []
        floating = ({"calico_nat_floating_ip_enabled": True} if self._has_annotations else
                    {"calico_nat_floating_ip_mappings": [*NAMED, *fixed]})
        return {"node_refuse": ["losses"], "node_calico_nat": True, "kube_nat_mode": self._mode,
                "kube_nat_detect_local": {"cidrs": POOLS}, "calico_nat_service_loop_block": False,
                "calico_nat_masq_pools": [{"cidr": cidr, "masquerade": True} for cidr in POOLS],
                **floating,
                "node_expect": [{"from": "pods", "to": "shop/web3"},
                                {"from": "outside", "to": "198.51.100.10:25", "reaches": "shop/mail-0"}]}


def pull_request(seed):
    """Return the base, the change and the events between them, after a part of a history."""
    history = History(seed)
    base = history.revision()
    for _number in range(seed % 5):
        base = history.next()
    return base, history.next(), history.events
