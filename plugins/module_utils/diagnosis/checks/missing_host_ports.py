# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds host ports that no rule leads to their pod. The CNI writes these rules once, so nothing repairs a flush.

A connection is traced, so it does not matter which program has written the rules, or whether iptables has them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...cluster.workloads import ContainerPort, Pod
from ...finding import BROKEN, Code, Finding
from ...netfilter.rules.addresses import family_of
from ...node_state.parts.listeners import NODE_LISTENERS, POD_SOCKETS
from ...trace.evaluate.connection import with_interfaces
from ...trace.evaluate.path import NodePath
from ...trace.model.packets import Branch
from ...trace.model.ranges import ANY, intersect, subtract
from ...trace.model.rules import ACCEPT, UNKNOWN
from ...trace.model.values import LOOPBACK, address_number
from ..cause import NOT_DIAGNOSED
from ..check import Check
from ..clients import Client
from ..view import NodeView

HOST_PORT_MISSING = Code(
    "host-port-missing", BROKEN, "no rule leads a host port to its running pod, as after a flush",
    "Delete the pod, so that it is created again with its rules. If it still has none, add the plugin portmap to the "
    "configuration of the CNI")
SIDECAR_FIX = "Declare the host port on an ordinary container of the pod. The kubelet publishes none of a sidecar"
_ALL_ADDRESSES = ("0.0.0.0", "::")


def _declared(view: NodeView) -> Iterator[tuple[Pod, str, ContainerPort]]:
    """Yield each host port of the family, with its pod and the address of that."""
    for pod in view.workloads.pods:
        address = next((text for text in pod.addresses if family_of(text) == view.family), "")
        # The CNI has written the rules before a pod runs, so it needs no time to settle.
        if pod.is_host_network or pod.phase != "Running" or pod.is_terminating or not address:
            continue
        yield from ((pod, address, port) for port in pod.ports
                    if port.host_port and (not port.host_ip or family_of(port.host_ip) == view.family))


def _of_family(view: NodeView) -> Iterator[Finding]:
    for pod, address, port in _declared(view):
        has_pod, translates = _has_pod(view, pod, address), _translates(view, port)
        if translates or has_pod is False:
            continue
        subject = [f"{pod.title}:{port.host_port}/{port.protocol}"]
        if cni := view.network.hiding_cni:
            doubt = f"{cni.title} can serve them with {cni.hidden_in}"
        elif any(listener[:2] == (port.protocol, port.host_port) for listener in view.state.read(NODE_LISTENERS)):
            doubt = "no rule leads to their pods, but a program of the node listens there"
        elif translates is None or has_pod is None:
            doubt = "the node does not show their rules or their pods"
        else:
            yield _missing(pod, port, subject)
            continue
        yield NOT_DIAGNOSED.finding(f"host ports are not checked, because {doubt}", subject)


def is_only_of_sidecar(pod: Pod, protocol: str, host_port: int) -> bool:
    """Return whether a sidecar declares a host port, and no ordinary container does."""
    return {port.is_of_sidecar for port in pod.ports
            if (port.protocol, port.host_port) == (protocol, host_port)} == {True}


def _missing(pod: Pod, port: ContainerPort, subject: Sequence[str]) -> Finding:
    if is_only_of_sidecar(pod, port.protocol, port.host_port):
        finding = HOST_PORT_MISSING.finding("no rule leads these host ports of sidecars to their pods", subject)
        return finding._replace(fix=SIDECAR_FIX)
    return HOST_PORT_MISSING.finding("no rule leads these host ports to their pods", subject)


def _has_pod(view: NodeView, pod: Pod, address: str) -> bool | None:
    """Return whether the pod still runs, because it may have ended since it was read; None if that is unknown."""
    namespaces = view.state.read(POD_SOCKETS)
    if sockets := namespaces.get(address):
        return not sockets.is_stopped and (not sockets.uid or pod.uid in ("", sockets.uid))
    if view.network.leads_into_pair(view.network.route_to(address_number(address))):
        return True
    return False if namespaces else None


def _translates(view: NodeView, port: ContainerPort) -> bool | None:
    """Return whether a rule translates the requests of any client; None if that is unknown."""
    rules = view.rules
    published = view.node_addresses if port.host_ip in ("", *_ALL_ADDRESSES) else view.addresses([port.host_ip])
    destination = intersect(published, rules.local)
    if not destination:
        return None
    # The option conditionsV4 of portmap can limit the clients.
    sources = subtract(view.addresses(f"{text}/0" for text in _ALL_ADDRESSES), rules.local)
    client = Client(intersect(destination, LOOPBACK[view.family]) or sources, ANY)
    packets, from_node = with_interfaces(rules, client.packets(port.protocol, destination[0], port.host_port))
    ends = NodePath(rules, False).follow(Branch(packets, steps=()), from_node)
    if any(end.branch.original for end in ends):
        return True
    if any(end.verdict == UNKNOWN for end in ends):
        return None
    # Requests that are dropped before the table nat do not show its rules.
    was_routed = any(not end.branch.steps or rules.hook_of(end.branch.steps[0]) not in ("INGRESS", "PREROUTING")
                     or end.verdict == ACCEPT for end in ends)
    return False if was_routed else None


CHECK = Check("rules of host ports", of_family=_of_family, applies=lambda view: any(_declared(view)),
              needs_pod_routes=False, needs_services=False, needs_all_rules=True)
