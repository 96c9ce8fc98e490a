# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds a node-local DNS cache that does not answer. Pods that use it have no other server."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import NOTE, WARNING, Code, Finding
from ...node_state.parts.listeners import NODE_LISTENERS
from ...trace.evaluate.connection import connect
from ...trace.model.packets import Branch
from ...trace.model.values import address_number
from ..cause import Cause, Status
from ..check import Check
from ..clients import PODS, find_clients
from ..judge import judge
from ..networks.all_engines import engine_of
from ..policies.denial import NETWORK_POLICY
from ..view import NodeView

DNS_CACHE = Code(
    "dns-cache", WARNING, "the node-local DNS cache does not listen, or a firewall keeps the pods from it. It is only "
    "a note if the node has no pod of the cache, because its interface can be left over",
    "Check the pod of the cache on this node. It restores its interface and its rules")
_INTERFACE = "nodelocaldns"
#: The label k8s-app of its pods in the add-on of Kubernetes, and in older releases of kubespray.
_APPS = ("node-local-dns", "nodelocaldns")


def _addresses(view: NodeView) -> list[str]:
    networks = view.rules.routing.networks(_INTERFACE) if view.rules.routing else ()
    return [network.partition("/")[0] for network in networks]


def _of_family(view: NodeView) -> Iterator[Finding]:
    listeners = [listener for listener in view.state.read(NODE_LISTENERS) or () if listener[:2] == ("udp", 53)]
    # A pod that is being replaced leaves a short gap.
    has_pod = any(pod.labels.get("k8s-app") in _APPS and view.workloads.is_due(pod)
                  and (pod.is_settled or not pod.is_ready) for pod in view.workloads.pods)
    for address in _addresses(view):
        if not any(listener.accepts(address) for listener in listeners):
            finding = DNS_CACHE.finding(f"nothing listens on port 53 of {address}, the address of the DNS cache")
            yield finding if has_pod else finding._replace(severity=NOTE)
        elif cause := _firewall(view, address):
            symptom = f"pods do not reach the DNS cache at {address}"
            yield DNS_CACHE.finding(f"{symptom}: {cause.evidence}").caused_by(cause.culprit, symptom)


def _firewall(view: NodeView, address: str) -> Cause | None:
    """Return a cause if the requests of all sampled pods fail, and not because of their policies."""
    causes = [judge(exchange, view=view) for client in find_clients(view)[PODS]
              for exchange in connect(view.rules, Branch(client.packets("udp", address_number(address), 53)), False)]
    is_blocked = all(cause and cause.outcome == Status.FAILS and cause.code != NETWORK_POLICY
                     and not (cause.step and engine_of(cause.step)) for cause in causes)
    return causes[0] if causes and is_blocked else None


CHECK = Check("the node-local DNS cache", needs=[NODE_LISTENERS], of_family=_of_family,
              applies=lambda view: bool(_addresses(view)), needs_pod_routes=False)
