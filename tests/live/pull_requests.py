# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Random pull requests: the manifests of an application before and after one or two edits.

Nothing here says whether an edit is harmful. Only the real cluster decides that.
"""

from __future__ import annotations

import copy
import random
from collections.abc import Callable
from typing import Any

from support.fakes.cluster_api import Object

_FAMILIES = [{}, {"ipFamilies": ["IPv6"]}, {"ipFamilyPolicy": "PreferDualStack"},
             {"ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv6", "IPv4"]}]


def _port(name: str, number: int, target: int | str, protocol: str = "TCP") -> Object:
    return {"name": name, "port": number, "targetPort": target, "protocol": protocol}


def _service(name: str, **spec: Any) -> Object:
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def _workload(kind: str, name: str, replicas: int) -> Object:
    ports = [{"name": "http", "containerPort": 8080}, {"name": "metrics", "containerPort": 9090}]
    spec = {"selector": {"matchLabels": {"app": name}}, "template": {
        "metadata": {"labels": {"app": name, "tier": "front", "track": "stable"}},
        "spec": {"terminationGracePeriodSeconds": 0,
                 "containers": [{"name": "main", "image": "app:1", "ports": ports}]}}}
    if kind != "DaemonSet":
        spec["replicas"] = replicas
    if kind == "StatefulSet":
        spec["serviceName"] = name
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


class Side:
    """The manifests of one side. The attributes are the parts that edits change."""

    def __init__(self, chance: random.Random) -> None:
        self.workload = _workload(chance.choice(["Deployment", "Deployment", "StatefulSet", "DaemonSet"]), "shop",
                                  chance.randint(1, 2))
        self.service = _service(
            "shop", selector={"app": "shop", "tier": "front"}, type=chance.choice(["ClusterIP", "NodePort"]),
            ports=[_port("http", 80, "http"), _port("metrics", 9090, chance.choice([9090, "metrics"]))],
            **copy.deepcopy(chance.choice(_FAMILIES)))
        self.database = _service("db", ports=[{"name": "sql", "port": 5432}], ipFamilyPolicy="PreferDualStack")
        self.subset = {"addresses": [{"ip": "203.0.113.5"}, {"ip": "2001:db8::5"}],
                       "ports": [{"name": "sql", "port": 5432}]}
        self.endpoints = {"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "db"}, "subsets": [self.subset]}
        self.manifests = [self.service, self.workload, self.database, self.endpoints]
        self.spec, template = self.service["spec"], self.workload["spec"]["template"]
        self.selector, self.ports = self.spec["selector"], self.spec["ports"]
        self.labels, self.container = template["metadata"]["labels"], template["spec"]["containers"][0]

    def remove(self, manifest: Object) -> None:
        """Leave a manifest out."""
        self.manifests = [other for other in self.manifests if other is not manifest]


class PullRequest:
    """A base, a head, and what another program has changed in the cluster since the base was applied."""

    def __init__(self, number: int, seed: str) -> None:
        self.number, self.chance = number, random.Random(f"{seed}/{number}")
        self.base = Side(self.chance)
        self.head = copy.deepcopy(self.base)
        #: Each function changes the spec of the Service shop.
        self.foreign_changes: list[Callable[[Object], object]] = []
        names = list(_EDITS)
        self.edits = [names[number % len(names)]]
        if number >= len(names) or self.chance.random() < 0.3:
            self.edits.append(self.chance.choice([name for name in names if name not in self.edits]))
        for name in self.edits:
            _EDITS[name](self)

    def set_in_base(self, **spec: Any) -> None:
        """Give the Service these fields on both sides."""
        for side in (self.base, self.head):
            side.spec.update(copy.deepcopy(spec))


def _rename_label(*parts: Object) -> None:
    for part in parts:
        part["layer"] = part.pop("tier", "front")


def _rename_target_port(pull: PullRequest, also_in_service: bool) -> None:
    pull.head.container["ports"][0]["name"] = "web"
    if also_in_service:
        pull.head.ports[0]["targetPort"] = "web"


def _rename_database_port(*ports: list[Object]) -> None:
    for (port,) in ports:
        port["name"] = "pg"


def _tcp_and_udp(pull: PullRequest, edit: Callable[[list[Object]], object]) -> None:
    ports = [_port("dns-tcp", 53, 5353), _port("dns-udp", 53, 5353, "UDP")]
    pull.chance.shuffle(ports)
    if not any(port["port"] == 53 for port in pull.base.ports):
        for side in (pull.base, pull.head):
            side.ports += copy.deepcopy(ports)
    edit(pull.head.ports)


def _drop_type(pull: PullRequest) -> None:
    pull.set_in_base(type="NodePort")
    del pull.head.spec["type"]


def _one_family(pull: PullRequest) -> None:
    pull.set_in_base(ipFamilyPolicy="PreferDualStack", ipFamilies=["IPv4", "IPv6"])
    pull.head.spec.update(ipFamilyPolicy="SingleStack", ipFamilies=["IPv4"])


def _empty_external_ips(pull: PullRequest) -> None:
    pull.set_in_base(externalIPs=[f"198.51.100.{pull.number + 1}"], ipFamilies=["IPv4"], ipFamilyPolicy="SingleStack")
    pull.head.spec["externalIPs"] = pull.chance.choice([None, []])


def _foreign_port(pull: PullRequest) -> None:
    pull.foreign_changes.append(lambda spec: spec["ports"].append(_port("mesh", 15020, 15020)))
    pull.head.ports.append(_port("admin", 81, "http"))


def _foreign_address(pull: PullRequest, **spec: Any) -> None:
    addresses = [f"198.51.100.{pull.number + 101}", f"2001:db8:1::{pull.number + 1}"]
    pull.foreign_changes.append(lambda live: live.update(externalIPs=addresses))
    pull.head.spec.update(spec)


def _foreign_selector(pull: PullRequest) -> None:
    pull.foreign_changes.append(lambda spec: spec["selector"].update(track="stable"))
    pull.head.labels["track"] = "next"
    pull.head.spec["sessionAffinity"] = "ClientIP"


def _scale(pull: PullRequest, replicas: int | None) -> None:
    for side in (pull.base, pull.head):
        if side.workload["kind"] == "DaemonSet":
            side.workload["kind"], side.workload["spec"]["replicas"] = "Deployment", 2
    pull.head.workload["spec"]["replicas"] = replicas
    if replicas is None:
        del pull.head.workload["spec"]["replicas"]


def _drop_replicas_of_local_service(pull: PullRequest) -> None:
    _scale(pull, None)
    pull.base.workload["spec"]["replicas"] = 2
    pull.set_in_base(internalTrafficPolicy="Local")


def _leave_selector(pull: PullRequest) -> None:
    pull.head.labels["app"] = pull.head.selector["app"] = "store"


def _replace_workload(pull: PullRequest) -> None:
    pull.head.remove(pull.head.workload)
    successor = _workload(pull.chance.choice(["Deployment", "StatefulSet", "DaemonSet"]), "shop-v2", 2)
    pull.head.manifests.append(successor)
    pull.head.selector["app"] = "shop-v2"


_EDITS: dict[str, Callable[[PullRequest], object]] = {
    "new image": lambda pull: pull.head.container.update(image="app:2"),
    "misspelt selector": lambda pull: pull.head.selector.update(app="shpo"),
    "wider selector": lambda pull: pull.head.selector.pop("tier", None),
    "empty value in the selector": lambda pull: pull.head.selector.update(track=None),
    "empty value of a label": lambda pull: pull.head.labels.update(tier=None),
    "label renamed in the pods": lambda pull: _rename_label(pull.head.labels),
    "label renamed in both": lambda pull: _rename_label(pull.head.labels, pull.head.selector),
    "new label": lambda pull: pull.head.labels.update(version="v2"),
    "other port": lambda pull: pull.head.ports[0].update(port=8000),
    "other name of a port": lambda pull: pull.head.ports[0].update(name="www"),
    "other number of a named port": lambda pull: pull.head.container["ports"][0].update(containerPort=8081),
    "target port renamed in the pods": lambda pull: _rename_target_port(pull, also_in_service=False),
    "target port renamed in both": lambda pull: _rename_target_port(pull, also_in_service=True),
    "target port that is not declared": lambda pull: pull.head.ports[0].update(targetPort=80),
    "TCP or UDP removed": lambda pull: _tcp_and_udp(pull, list.pop),
    "TCP or UDP gets another target": lambda pull: _tcp_and_udp(pull, lambda ports: ports[-1].update(targetPort=5354)),
    "port added beside TCP and UDP": lambda pull: _tcp_and_udp(
        pull, lambda ports: ports.append(_port("tls", 853, 853))),
    "UDP added beside TCP": lambda pull: pull.head.ports.append(_port("quic", 80, 8080, "UDP")),
    "UDP added before TCP": lambda pull: pull.head.ports.insert(0, _port("h3", 80, 8080, "UDP")),
    "TCP or UDP gets another name": lambda pull: _tcp_and_udp(pull, lambda ports: ports[-1].update(name="dns")),
    "TCP and UDP change places": lambda pull: _tcp_and_udp(pull, lambda ports: ports.insert(-1, ports.pop())),
    "selector left out": lambda pull: pull.head.spec.pop("selector", None),
    "type left out": _drop_type,
    "one family": _one_family,
    "both families": lambda pull: pull.head.spec.update(ipFamilyPolicy="RequireDualStack"),
    "empty external IPs": _empty_external_ips,
    "only local endpoints": lambda pull: pull.head.spec.update(internalTrafficPolicy="Local"),
    "port of another owner": _foreign_port,
    "address of another owner": lambda pull: _foreign_address(pull, sessionAffinity="ClientIP"),
    "address of another owner, and null": lambda pull: _foreign_address(pull, externalIPs=None),
    "selector of another owner": _foreign_selector,
    "no replicas": lambda pull: _scale(pull, 0),
    "replicas left out": lambda pull: _scale(pull, None),
    "replicas left out with the policy Local": _drop_replicas_of_local_service,
    "template leaves its selector": _leave_selector,
    "Service renamed": lambda pull: pull.head.service["metadata"].update(name="shop-web"),
    "workload renamed": lambda pull: pull.head.workload["metadata"].update(name="store"),
    "workload deleted": lambda pull: pull.head.remove(pull.head.workload),
    "workload replaced": _replace_workload,
    "new application": lambda pull: pull.head.manifests.extend([
        _service("cart", selector={"app": "cart"}, ports=[_port("http", 80, "http")]),
        _workload("Deployment", "cart", 1)]),
    "Endpoints deleted": lambda pull: pull.head.remove(pull.head.endpoints),
    "Endpoints moved": lambda pull: pull.head.subset["addresses"][0].update(ip="203.0.113.6"),
    "Endpoints lose a family": lambda pull: pull.head.subset["addresses"].pop(),
    "port renamed in the Endpoints": lambda pull: _rename_database_port(pull.head.subset["ports"]),
    "port renamed in the Endpoints and their Service": lambda pull: _rename_database_port(
        pull.head.subset["ports"], pull.head.database["spec"]["ports"]),
}
