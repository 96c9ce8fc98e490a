# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares what the node tells load balancers with the endpoints that it has."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import NOTE, WARNING, Code, Finding
from ...kube_proxy.objects.services import ServicePort
from ...netfilter.kernel.programs import PROXY_PROGRAMS
from ...node_state.parts.health_checks import HEALTH_ANSWERS, HealthAnswer, ask_health_checks
from ..cause import NOT_DIAGNOSED, Cause, Status
from ..check import Check, Hop
from ..followed_node import fix_for_follower, follower_of_services
from ..frontends import LOAD_BALANCER_IP
from ..view import NodeView

HEALTH_CHECK = Code(
    "health-check", WARNING, "the `healthCheckNodePort` of a Service gives no answer or a wrong one. A load balancer "
    "that asks it avoids a node with endpoints, or uses one without",
    "Read the log of kube-proxy, and restart it. If another program has the port, stop that first")
NO_HEALTH_CHECK = Code(
    "no-health-check", NOTE, "nothing listens on the `healthCheckNodePort` of a Service, and no kube-proxy runs",
    "If your load balancer asks this port, run kube-proxy or the role follow")
_OK = 200


def _cause(view: NodeView, port: ServicePort, answer: HealthAnswer | None, has_endpoints: set[bool]) -> Cause | None:
    """``has_endpoints``: whether the node has ready ones, in each family. The server of any family can answer."""
    avoided = ", so load balancers that ask it avoid this node"
    code, follower = HEALTH_CHECK, follower_of_services(view.state)
    if answer is None:
        code, text = NOT_DIAGNOSED, "was not asked"
    elif not answer.is_listening:
        code, text = HEALTH_CHECK if view.state.programs(PROXY_PROGRAMS) else NO_HEALTH_CHECK, f"is closed{avoided}"
    elif not answer.status:
        text = f"gives no answer{avoided}"
    elif answer.service != "/".join(port.key[:2]):
        text = "is answered by another program, or for another Service"
    elif bool(answer.endpoints) not in has_endpoints:
        text = ("reports endpoints, but this node has none, so load balancers send connections that it drops"
                if answer.endpoints else f"reports no endpoint, but there is one{avoided}")
    elif answer.endpoints and answer.status != _OK:
        text = f"reports that {'nodenet-follow' if follower else 'kube-proxy'} is not healthy{avoided}"
    else:
        return None
    fix = fix_for_follower(follower) if follower and answer else ""
    return Cause(code, f"the health check node port {text}", outcome=Status.WORKS, fix=fix)


def _causes(view: NodeView) -> Iterator[tuple[ServicePort, Cause]]:
    ports: dict[int, ServicePort] = {}
    local: dict[int, dict[str, bool]] = {}
    for family, of_family in view.cluster.ports.items():
        for port in (port for port in of_family if port.health_check_node_port):
            ports.setdefault(port.health_check_node_port, port)
            known = local.setdefault(port.health_check_node_port, {})
            known[family] = known.get(family) or any(endpoint.ready and endpoint.node_name == view.node_name
                                                     for endpoint in view.cluster.endpoints[family].get(port.key, ()))
    ask_health_checks(view.state, ports)
    answers = view.state.read(HEALTH_ANSWERS)
    for number, port in ports.items():
        if not view.is_changing(port) and (cause := _cause(view, port, answers.get(number), {*local[number].values()})):
            yield port, cause


def _of_family(view: NodeView) -> Iterator[Finding]:
    return (cause.finding(["/".join(port.key[:2])]) for port, cause in _causes(view))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    if hop.intent.frontend_kind == LOAD_BALANCER_IP and not hop.source_node and hop.sender is None:
        yield from (cause for _port, cause in _causes(hop.view))


CHECK = Check("health check node ports", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False,
              applies=lambda view: any(port.health_check_node_port for port in view.services.ports))
