# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds endpoints on this node at which no program accepts connections."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from ...cluster.workloads import POD, SETTLING_SECONDS, Pod
from ...finding import BROKEN, NOTE, Code, Finding
from ...kube_proxy.objects.endpoint_slices import Endpoint
from ...kube_proxy.objects.services import ServicePort
from ...netfilter.sockets import Listener, PodSockets
from ...node_state.parts.listeners import NODE_LISTENERS, POD_SOCKETS
from ...trace.evaluate.connection import connect, with_interfaces
from ...trace.model.packets import NEW, Branch, Packets
from ...trace.model.ranges import contains, only, single, subtract
from ...trace.model.rules import UNKNOWN
from ...trace.model.values import CLIENT_PORT, address_number, protocol_number
from ..cause import NOT_DIAGNOSED, Cause
from ..check import Check, Hop
from ..coverage import LISTENER
from ..intent import endpoint_of
from ..networks.all_cnis import hidden_dataplanes
from ..view import NodeView

LOOPBACK_ONLY = Code(
    "loopback-only", BROKEN, "the program in a pod listens on the target port only at `127.0.0.1` or `::1`",
    "Let the program listen on 0.0.0.0 or ::")
NOT_LISTENING = Code(
    "not-listening", BROKEN, "nothing listens on the target port at the address of a ready pod. It is only a note if "
    "the pod serves another port of the Service, listens on no port at all, or may still be starting",
    "Set targetPort of the Service to the port of the program, or let the program listen on it at the pod's address. "
    "If the Service is not meant for this pod, correct its selector or the pod's labels")
_MAX_PORTS = 8


class _Target(NamedTuple):
    """An endpoint on this node, and the namespace that has its address."""

    protocol: str
    address: str
    port: int
    sockets: PodSockets
    is_node: bool

    @property
    def on_port(self) -> list[Listener]:
        """The listeners with its protocol and port, at any address."""
        return [listener for listener in self.sockets.listeners or () if listener[:2] == (self.protocol, self.port)]

    @property
    def is_served(self) -> bool:
        """Whether a program accepts its connections."""
        return any(listener.accepts(self.address) for listener in self.on_port)

    @property
    def open_ports(self) -> list[tuple[int, str]]:
        """Each port and protocol that is served at its address, without the random UDP ports of clients."""
        return sorted({(listener.port, listener.protocol) for listener in self.sockets.listeners or ()
                       if listener.accepts(self.address) and (listener.protocol == "tcp" or listener.port < 32768)})

    @property
    def has_program(self) -> bool:
        """Whether the node shows, even without the Pod, that an ordinary program should serve it."""
        return bool(self.sockets.uid) or any(
            listener.protocol == self.protocol for listener in self.sockets.listeners or ())

    @property
    def is_known(self) -> bool:
        """Whether connections must fail without a listener."""
        return self.sockets.listeners is not None and not self.sockets.may_redirect and self.protocol != "sctp"


def _target(view: NodeView, protocol: str, endpoint: Endpoint) -> _Target:
    state, port = view.state, int(endpoint.target.rpartition(":")[2])
    is_node = contains(view.rules.local, address_number(endpoint.ip))
    if is_node:
        sockets = PodSockets((), state.read(NODE_LISTENERS) if state.has(NODE_LISTENERS) else None,
                             may_redirect=bool(hidden_dataplanes(state)))
    else:
        sockets = state.read(POD_SOCKETS).get(endpoint.ip, PodSockets((), None))
    return _Target(protocol, endpoint.ip, port, sockets, is_node)


def _cause(target: _Target, owner: str, what: str = "targetPort") -> Cause:
    """Return why a target is not served. ``owner``: such as ``the pod``."""
    port, on_port = f"{what} {target.port}/{target.protocol}", target.on_port
    if on_port and all(listener.is_loopback for listener in on_port):
        addresses = " and ".join(listener.address for listener in on_port)
        return Cause(LOOPBACK_ONLY, f"{owner} listens on {port} only at the loopback address {addresses}")
    if on_port:
        family = "IPv6" if ":" in target.address else "IPv4"
        return Cause(NOT_LISTENING, f"{owner} listens on {port}, but not at its {family} address",
                     fix="Let the program listen on all addresses of the families that the Service has")
    others = target.open_ports
    ports = ", ".join(f"{number}/{protocol}" for number, protocol in others[:_MAX_PORTS])
    more = " and more" if others[_MAX_PORTS:] else ""
    # The node has the sockets of many programs.
    instead = "" if target.is_node else f". It listens on {ports or 'no port'}{more}"
    return Cause(NOT_LISTENING, f"{owner} does not listen on {port}{instead}")


def _of_family(view: NodeView) -> Iterator[Finding]:
    targets = [(port, _target(view, port.key.protocol, endpoint))
               for port, endpoints in zip(view.services.ports, view.services.endpoints) for endpoint in endpoints
               if endpoint.ready and endpoint.node_name == view.node_name]
    served = {(*port.key[:2], target.address) for port, target in targets if target.is_served}
    for port, target in targets:
        if target.is_served or not _is_current(view, port, target):
            continue
        pods = _pods(view, port, target)
        if not target.is_known or (target.is_node and _is_redirected(view, target)):
            if pods:
                yield NOT_DIAGNOSED.finding(f"the listeners of pods are not checked, because {_obstacle(target)}",
                                            [port.name])
            continue
        cause = _cause(target, "a pod with hostNetwork" if target.is_node else "a pod")
        doubt = "" if cause.code == LOOPBACK_ONLY else _doubt(target, pods, (
            not port.is_essential and not target.on_port and (*port.key[:2], target.address) in served))
        if not doubt and _may_be_idle(port, target, pods):
            doubt = "It may be idle on purpose"
        finding = cause.finding([port.name])
        if pods or target.has_program:
            yield finding._replace(severity=NOTE, evidence=f"{finding.evidence}. {doubt}") if doubt else finding


def _pods(view: NodeView, port: ServicePort, target: _Target) -> list[Pod]:
    """Return the pods that can be an endpoint. Several can have the address of the node."""
    return [pod for pod in view.workloads.pods if pod.namespace == port.key.namespace
            and target.address in pod.addresses and pod.is_host_network == target.is_node]


def _is_current(view: NodeView, port: ServicePort, target: _Target) -> bool:
    """Return False if an endpoint is being removed, or if its address already belongs to another pod."""
    # Without Pods, an address of the node can be that of any program, such as the API server.
    has_pod, uid = not target.is_node, target.sockets.uid
    if POD in view.workloads.kinds:
        has_pod = any(pod.is_ready and not pod.is_terminating and (not uid or pod.uid in ("", uid))
                      for pod in _pods(view, port, target))
    # The last question reads all rules of the node.
    return has_pod and not target.sockets.is_stopped and view.is_programmed(address_number(target.address))


def _obstacle(target: _Target) -> str:
    if target.sockets.listeners is None or target.protocol == "sctp":
        return "their sockets are unknown"
    return "a sidecar, a sandbox or other rules may take their connections"


def _doubt(target: _Target, pods: Sequence[Pod], serves_other_port: bool) -> str:
    """Return why a missing listener need not be a fault; empty if it is one."""
    if serves_other_port:
        return "It serves another port of the Service, so this one may be unused"
    if any(pod.runtime_class for pod in pods) and not target.sockets.listeners:
        return "Its runtime may have its own sockets"
    age = target.sockets.age
    if not pods and age is None:
        return "It may still be starting"
    if all(pod.is_settled for pod in pods) and (age is None or age >= SETTLING_SECONDS):
        return ""
    declared = [target._replace(protocol=port.protocol, port=port.port) for pod in pods for port in pod.ports]
    # A pod that listens on all the ports that it declares has finished its start.
    return "" if declared and all(other.is_served for other in declared) else "It may still be starting"


def _may_be_idle(port: ServicePort, target: _Target, pods: Sequence[Pod]) -> bool:
    """Return whether a pod serves nothing, like a standby or a program that waits for its configuration."""
    if port.is_essential or target.on_port:
        return False
    if not target.is_node:
        return not target.open_ports
    # Among the sockets of the node, only the ports that a pod declares are known to be its own.
    declared_by_pod = [{(declared.port, declared.protocol) for declared in pod.ports} for pod in pods]
    return any(ports.isdisjoint(target.open_ports) for ports in declared_by_pod
               if (target.port, target.protocol) in ports)


def _is_redirected(view: NodeView, target: _Target) -> bool:
    """Return whether a rule of the node may send requests from other hosts elsewhere."""
    source = subtract(view.node_addresses, view.rules.local)[:1] or (address_number(target.address),)
    packets, from_node = with_interfaces(view.rules, Packets(
        single(source[0]), single(address_number(target.address)), single(protocol_number(target.protocol)),
        single(CLIENT_PORT), single(target.port), state=NEW))
    return any(exchange.request.branch.original or exchange.request.verdict == UNKNOWN
               for exchange in connect(view.rules, Branch(packets), from_node))


def _reached(hop: Hop) -> _Target | None:
    """Return the endpoint that a connection reaches on this node."""
    view, packets = hop.view, hop.exchange.request.branch.packets
    endpoint = endpoint_of(view, packets, hop.intent.endpoints or ())
    protocol = next((name for name in ("tcp", "udp") if protocol_number(name) == only(packets.protocol)), "")
    if not endpoint or not protocol or hop.next_node or not hop.exchange.works:
        return None
    return _target(view, protocol, endpoint)


def _is_certain(pod: Pod | None, target: _Target) -> bool:
    """Return whether a missing listener is the answer."""
    sockets = target.sockets
    if pod and sockets.uid and pod.uid not in ("", sockets.uid):
        return False
    if pod and pod.phase:
        return target.is_known and bool(sockets.listeners or not pod.runtime_class)
    return target.is_known and target.has_program


def _of_hop(hop: Hop) -> Iterator[Cause]:
    target = _reached(hop)
    if not target or target.is_served:
        return
    # An EndpointSlice need not name its pods.
    pod = hop.destination_pod or next(
        (pod for pod in hop.view.workloads.pods if target.address in pod.addresses and not target.is_node), None)
    if _is_certain(pod, target):
        owner = f"the pod {pod.title}" if pod else "the node" if target.is_node else f"the pod at {target.address}"
        cause = _cause(target, owner, "targetPort" if hop.intent.port else "port")
        if cause.code == NOT_LISTENING and not hop.intent.port:
            cause = cause._replace(fix="Start the program if it has ended. Otherwise, connect to a port of the "
                                       "program, or let it listen on this one")
        yield cause


def _coverage(hop: Hop) -> dict[str, bool]:
    target = _reached(hop)
    return {LISTENER: True} if target and target.is_served else {}


CHECK = Check("listeners", of_family=_of_family, of_hop=_of_hop, coverage=_coverage, needs_pod_routes=False)
