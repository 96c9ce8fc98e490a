# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds load balancer IPs that no node may announce. The rules are right then, but no request arrives."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ...felix.service_loops.objects import read_service_ranges
from ...finding import WARNING, Code, Finding
from ...kube_proxy.objects.services import ServicePort
from ...trace.model.ranges import Ranges, intersect, subtract, union
from ..cause import Cause, Status
from ..check import Check, Hop
from ..frontends import LOAD_BALANCER_IP
from ..intent import usable_endpoints
from ..view import NodeView

_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers"
NOT_ANNOUNCED = Code(
    "not-announced", WARNING, f"each node that could announce a load balancer IP has the label `{_LABEL}`, is not "
    "ready, or has no network. With `externalTrafficPolicy: Local`, only nodes with an endpoint count. If your load "
    "balancer is set to ignore the label, ignore this code", "Remove the label from a node, or repair the node")

_EXCLUDED, _UNREADY, _NO_NETWORK = f"has the label {_LABEL}", "is not ready", "has the condition NetworkUnavailable"
_FIXES = {_EXCLUDED: f"Run `kubectl label node NODE {_LABEL}-`, unless your load balancer ignores this label",
          _UNREADY: "Find out with `kubectl describe node` why the node is not ready",
          _NO_NETWORK: "Check the CNI on the node"}


class _Announcers:
    """Tells which nodes may announce the addresses of load balancers."""

    def __init__(self, view: NodeView) -> None:
        self._view = view
        self._nodes: dict[str, Mapping[str, Any]] = {
            item["metadata"]["name"]: item for item in view.objects if item.get("kind") == "Node"}
        # The input may lack some Nodes.
        self._all_names = {*self._nodes, *view.cluster.endpoint_nodes} - {""}
        configurations = [item for item in view.objects if item.get("kind") == "BGPConfiguration"]
        self._advertised = view.addresses(cidr.network.text for cidr in read_service_ranges(configurations)[0].cidrs)
        self._assigned = _assigned_addresses(view)
        # kube-vip elects a node among its own pods.
        self._ignores_label = any(pod.name.startswith("kube-vip") for pod in view.workloads.pods)

    def candidates(self, port: ServicePort) -> set[str]:
        """Return the nodes that the traffic policy allows. A Service without endpoints has its own finding."""
        endpoints = usable_endpoints(self._view.cluster.endpoints[self._view.family].get(port.key, ()))
        if port.external_policy_local:
            return {endpoint.node_name for endpoint in endpoints}
        return self._all_names if endpoints else set()

    def cause(self, port: ServicePort, addresses: Ranges) -> Cause | None:
        """Return a cause if each candidate has an obstacle."""
        if not subtract(addresses, self._assigned):
            return None
        obstacles = set()
        for name in self.candidates(port):
            obstacle = self._obstacle(name, addresses)
            if not obstacle:
                return None
            obstacles.add(obstacle)
        if not obstacles:
            return None
        nodes, fixes = "each node", [_FIXES[obstacle] for obstacle in sorted(obstacles)]
        if port.external_policy_local:
            nodes = "externalTrafficPolicy is Local, and each node with an endpoint"
            fixes.append("Or run a pod of the Service on another node")
        text = f"no node may announce the load balancer IP, because {nodes} {' or '.join(sorted(obstacles))}"
        return Cause(NOT_ANNOUNCED, text, outcome=Status.UNKNOWN, fix=". ".join(fixes))

    def _obstacle(self, name: str, addresses: Ranges) -> str:
        node = self._nodes.get(name)
        if node is None:
            return ""
        if self._view.network.is_ready(name) is False:
            return _UNREADY
        for condition in (node.get("status") or {}).get("conditions") or ():
            if (condition.get("type"), str(condition.get("status"))) == ("NetworkUnavailable", "True"):
                return _NO_NETWORK
        labels = node["metadata"].get("labels") or {}
        if self._ignores_label or _LABEL not in labels:
            return ""
        # For the ranges of a BGPConfiguration, the empty value that kubeadm sets does not count.
        if intersect(addresses, self._advertised) and labels[_LABEL] != "true":
            return ""
        return _EXCLUDED


def _assigned_addresses(view: NodeView) -> Ranges:
    """Return the addresses that a node has on an interface, so that its kernel announces them."""
    routing = view.rules.routing
    if routing is None:
        return view.node_addresses
    # In IPVS mode, each node has all addresses of services on this interface.
    own = [network.partition("/")[0] for name in routing.links if name != "kube-ipvs0"
           for network in routing.networks(name)]
    return union([view.node_addresses, view.addresses(own)])


def _of_family(view: NodeView) -> Iterator[Finding]:
    announcers = _Announcers(view)
    services: dict[Cause, list[str]] = {}
    for port in view.services.ports:
        if not port.load_balancer_vips or view.is_changing(port):
            continue
        # The finding belongs to the nodes that have the obstacle.
        if view.node_name not in announcers.candidates(port):
            continue
        if cause := announcers.cause(port, view.addresses(port.load_balancer_vips)):
            services.setdefault(cause, []).append(port.name)
    return (cause.finding(names) for cause, names in services.items())


def _of_hop(hop: Hop) -> Iterator[Cause]:
    port = hop.intent.port
    if port is None or hop.intent.frontend_kind != LOAD_BALANCER_IP:
        return
    # For a client in the cluster, its own node translates the address.
    comes_from_outside = not hop.source_node and hop.sender is None
    if comes_from_outside and (cause := _Announcers(hop.view).cause(port, hop.sent.destination)):
        yield cause


CHECK = Check("load balancers", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False,
              applies=lambda view: any(port.load_balancer_vips for port in view.services.ports))
