# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds rules of the CNI plugin portmap whose pod is gone, and UDP flows that pass a host port by.

The plugin appends the rules of a new pod. Kubernetes gives a host port to one pod at a time, so a second rule for the
same port proves that one of them is left over, even if the pods have changed since they were read.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...cluster.workloads import POD, SETTLING_SECONDS, Pod
from ...finding import BROKEN, NOTE, Code, Finding
from ...netfilter.errors import NetfilterError
from ...netfilter.rules.text import target_of
from ...node_state.parts.flows import UDP_FLOWS, UdpFlows
from ...node_state.parts.listeners import NODE_LISTENERS
from ...node_state.parts.sysctls import UDP_STREAM_TIMEOUT, UDP_TIMEOUT
from ...trace.model.packets import Step
from ...trace.model.ranges import contains, single
from ...trace.model.routing import UNICAST
from ...trace.model.rules import DNAT
from ...trace.model.values import address_number
from ..cause import Cause, Status
from ..check import Check, Hop
from ..judge import COMPETING_NAT
from ..view import NodeView
from .udp_flows import DEAD_FLOWS, StaleFlows, cause_of, causes_on_hop, findings_of

_DELETE = "Delete the rule of the old pod. In iptables, delete the jump to its chain in CNI-HOSTPORT-DNAT"
STALE_HOST_PORT = Code("stale-host-port", BROKEN,
                       "the rule of a pod that is gone takes a host port from the pod that has it now", _DELETE)
OLD_HOST_PORT = Code("old-host-port", NOTE, "a host port leads to an address that no known pod has", _DELETE)

_IPTABLES_CHAIN, _NFT_TABLE, _NFT_CHAINS = "CNI-HOSTPORT-DNAT", " cni_hostport", ("hostip_hostports", "hostports")
_MAPPING = re.compile(r"\b(tcp|udp|sctp) (?:--)?dport (\d+) .*?"
                      r"(?:--to-destination|dnat (?:ip6? )?to) \[?([0-9a-f.:]+?)\]?:\d+(?: |$)")
_HOST_IP = re.compile(r"(?:^|(?<!!) )(?:-d|daddr) ([0-9a-f.:]+)")
_CONTAINER = re.compile(r'(?:id: \\"|comment ")(\w+)\\?"')


class _Mapping(NamedTuple):
    """One rule that translates a host port."""

    protocol: str
    port: int
    #: Empty for all addresses of the node.
    host_ip: str
    target: str
    #: Empty if the rule does not tell.
    container: str
    step: Step

    @property
    def title(self) -> str:
        """Such as ``host port 53/udp``."""
        return f"host port {self.port}/{self.protocol}"

    def competes_with(self, other: _Mapping) -> bool:
        """Return whether a rule of another pod matches some of the same packets."""
        return self.target != other.target and not (self.container and self.container == other.container) and (
            self.host_ip == other.host_ip or not (self.host_ip and other.host_ip))


def _mappings(view: NodeView) -> list[_Mapping]:
    """Return the rules in the order in which packets meet them."""
    mappings = []
    for table, model in view.rules.models.items():
        jumps = ([(chain, "") for chain in _NFT_CHAINS] if table.endswith(_NFT_TABLE) else
                 [(target_of(jump) or "", jump) for jump in model.chains.get(_IPTABLES_CHAIN, ())])
        for chain, jump in dict(jumps).items():
            for position, rule in enumerate(model.chains.get(chain, ()), 1):
                if parts := _MAPPING.search(rule):
                    host_ip, container = _HOST_IP.search(rule), _CONTAINER.search(jump or rule)
                    mappings.append(_Mapping(
                        parts[1], int(parts[2]), host_ip[1] if host_ip else "", parts[3],
                        container[1] if container else "", Step("", table, chain, position, rule, effect=DNAT)))
    return mappings


def _by_port(view: NodeView) -> dict[tuple[str, int], list[_Mapping]]:
    by_port: dict[tuple[str, int], list[_Mapping]] = {}
    for mapping in _mappings(view):
        by_port.setdefault((mapping.protocol, mapping.port), []).append(mapping)
    return by_port


def _causes(view: NodeView) -> Iterator[tuple[_Mapping, Cause]]:
    """Yield the rules that get packets although their pod is gone, or may be."""
    for mappings in _by_port(view).values():
        for position, mapping in enumerate(mappings):
            if not any(earlier.step.table == mapping.step.table and earlier.host_ip in ("", mapping.host_ip)
                       for earlier in mappings[:position]) and (cause := _cause(view, mapping, mappings)):
                yield mapping, cause


def _cause(view: NodeView, mapping: _Mapping, of_port: Sequence[_Mapping]) -> Cause | None:
    is_routed = _is_routed(view, mapping)
    if is_routed and _pod_of(view, mapping):
        return None
    # An earlier rule for one address only takes that address from this one.
    others = [other for other in of_port if other.competes_with(mapping) and _is_routed(view, other) and (
        other.step.table != mapping.step.table or of_port.index(other) > of_port.index(mapping))]
    if not others:
        if is_routed and (POD not in view.workloads.kinds or not contains(view.pod_networks,
                                                                          address_number(mapping.target))):
            return None
        return Cause(OLD_HOST_PORT, f"{mapping.title} leads to {mapping.target}, which is no known pod with this port,",
                     mapping.step, "by", Status.UNKNOWN if is_routed else Status.FAILS)
    current = next((other for other in others if _pod_of(view, other)), others[-1])
    pod = _pod_of(view, current)
    owner = f"the pod {pod.title} ({current.target})" if pod else current.target
    if current.step.table != mapping.step.table:
        return Cause(COMPETING_NAT, f"{mapping.title} leads to {owner}, or to {mapping.target}", mapping.step, "by",
                     Status.UNKNOWN, fix=_DELETE)
    return Cause(STALE_HOST_PORT, f"{mapping.title} does not reach {owner}, but {mapping.target}, where an earlier pod "
                 "was,", mapping.step, "because of")


def _pod_of(view: NodeView, mapping: _Mapping) -> Pod | None:
    """Return the pod that has the address and the host port of a rule. Another pod may have reused the address."""
    return next((pod for pod in view.workloads.pods if mapping.target in pod.addresses and any(
        (port.protocol, port.host_port) == (mapping.protocol, mapping.port) for port in pod.ports)), None)


def _is_routed(view: NodeView, mapping: _Mapping) -> bool:
    """Return False if the routes prove that no pod of this node has the address."""
    route = view.rules.routing.route_to(single(address_number(mapping.target))) if view.rules.routing else None
    return route is None or (route.type == UNICAST and not route.network.endswith("/0"))


def _of_family(view: NodeView) -> Iterator[Finding]:
    return (cause.finding() for _mapping, cause in _causes(view))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    step = next((step for step in hop.exchange.request.branch.all_steps() if step.effect == DNAT), None)
    return (cause for mapping, cause in (_causes(hop.view) if step else ()) if step and (
        (step.table, step.chain, step.position) == (mapping.step.table, mapping.step.chain, mapping.step.position)))


def _flows_to_node(view: NodeView, ports: Collection[int]) -> Iterator[UdpFlows]:
    """Yield the flows to some ports of the node, except those that follow the rules of a Service."""
    for flows in view.state.read(UDP_FLOWS[view.family]):
        if flows.port not in ports:
            continue
        if contains(view.rules.local, address_number(flows.address)) and not _is_of_service(view, flows):
            yield flows


def _is_of_service(view: NodeView, flows: UdpFlows) -> bool:
    for port in view.services.ports:
        if port.key.protocol != "udp":
            continue
        if (flows.address, flows.port) == (port.cluster_ip, port.port):
            return True
        is_external = flows.port == port.port and flows.address in (*port.external_ips, *port.load_balancer_vips)
        if is_external or flows.port == port.node_port:
            # Some load balancers use a host port for the same frontend.
            return view.is_programmed(address_number(flows.target))
    return False


def _leads_to_pod(view: NodeView, flows: UdpFlows) -> bool:
    target = address_number(flows.target)
    return contains(view.pod_networks, target) and not contains(view.hosts, target)


def _current_mappings(view: NodeView, mappings: Sequence[_Mapping]) -> Iterator[_Mapping]:
    """Yield the rules that get new flows, and those behind them whose pod may exist."""
    tables = set()
    for mapping in mappings:
        may_have_pod = POD not in view.workloads.kinds or _pod_of(view, mapping)
        if mapping.step.table not in tables or (may_have_pod and _is_routed(view, mapping)):
            yield mapping
        tables.add(mapping.step.table)


def _stale_flows(view: NodeView) -> Iterator[StaleFlows]:
    """Yield the flows to a host port that do not lead to its pod."""
    by_port = {port: mappings for (protocol, port), mappings in _by_port(view).items() if protocol == "udp"}
    for flows in _flows_to_node(view, by_port):
        mappings = [mapping for mapping in by_port[flows.port] if mapping.host_ip in ("", flows.address)]
        if not mappings:
            continue
        if any(mapping.target == flows.target for mapping in _current_mappings(view, mappings)):
            continue
        # Other local addresses may belong to a DNS cache, whose rules come first.
        is_published = contains(view.node_addresses, address_number(flows.address)) or any(
            mapping.host_ip for mapping in mappings)
        if is_published or _leads_to_pod(view, flows):
            yield _as_stale(view, flows, _pod_of(view, mappings[0]))


def _flows_of_former_ports(view: NodeView) -> Iterator[StaleFlows]:
    """Yield the flows that still lead to a pod, although a process in the node's network has the port now."""
    mapped = {port for protocol, port in _by_port(view) if protocol == "udp"}
    # The checks of listeners and of UDP flows report it if these cannot be read.
    with suppress(NetfilterError):
        listeners = [listener for listener in view.state.read(NODE_LISTENERS) or () if listener.protocol == "udp"]
        if not listeners:
            return
        for flows in _flows_to_node(view, {listener.port for listener in listeners} - mapped):
            if not _leads_to_pod(view, flows):
                continue
            # A rule that is not portmap's may publish the pod.
            target = address_number(flows.target)
            if view.is_programmed(target) or any(view.rules.translations(single(target))):
                continue
            if any(listener.port == flows.port and listener.accepts(flows.address) for listener in listeners):
                yield _as_stale(view, flows, None)


def _as_stale(view: NodeView, flows: UdpFlows, owner: Pod | None) -> StaleFlows:
    """Return flows with their cause. ``owner``: the pod that has the host port now, if it is known."""
    cause = cause_of(flows)._replace(
        fix=f"Delete the flows: `conntrack -D -p udp --orig-port-dst {flows.port} --reply-src {flows.target}`")
    if _leads_to_pod(view, flows):
        cause = cause._replace(text=f"{cause.text} ({flows.target}, where an earlier pod was)")
        if owner and _has_outlived_idle_flows(view, owner):
            cause = cause._replace(code=DEAD_FLOWS)
    return StaleFlows(f"host port {flows.port}/udp", flows, cause)


def _has_outlived_idle_flows(view: NodeView, pod: Pod) -> bool:
    """Return whether a pod has run for so long that flows to the pod before it exist only if clients still send."""
    timeouts = [view.state.sysctl(path) for path in (UDP_TIMEOUT, UDP_STREAM_TIMEOUT)]
    if not (pod.changed and all(timeouts)):
        return False
    return view.workloads.read_at - pod.changed > max(map(int, timeouts)) + SETTLING_SECONDS


CHECK = Check("host ports", of_family=_of_family, of_hop=_of_hop, needs_pod_routes=False, needs_services=False,
              needs_all_rules=True)
FLOWS_CHECK = Check("UDP flows of host ports", [UDP_FLOWS], of_family=lambda view: findings_of(_stale_flows(view)),
                    of_hop=lambda hop: causes_on_hop(hop, _stale_flows(hop.view)),
                    applies=lambda view: any(mapping.protocol == "udp" for mapping in _mappings(view)),
                    needs_pod_routes=False, needs_services=False)
FORMER_PORTS_CHECK = Check(
    "UDP flows of former host ports", of_family=lambda view: findings_of(_flows_of_former_ports(view)),
    of_hop=lambda hop: causes_on_hop(hop, _flows_of_former_ports(hop.view)), needs_pod_routes=False,
    needs_services=False)
