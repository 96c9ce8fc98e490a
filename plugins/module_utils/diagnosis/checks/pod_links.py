# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the links between a node and its own pods: their state, the pods' gateway, and hairpin mode."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import NOTE, WARNING, Code, Finding
from ...kube_proxy.options import IPVS
from ...node_state.parts.network import NETWORK
from ...trace.evaluate.forwarding import bridge_bypass
from ...trace.model.ranges import Ranges, contains, intersect, only
from ...trace.model.values import address_number
from ..cause import UNCERTAIN, Cause, Status
from ..check import Check, Hop
from ..drops import LINK_DOWN
from ..pod_network.facts import LINK_FAULTS, MOST, POD_NETWORK_RISK, Fault
from ..pod_network.network import PodNetwork, has_routes
from ..summary import Fact
from ..view import NodeView

NO_HAIRPIN = Code(
    "no-hairpin", NOTE, "the bridge has no hairpin mode, so a pod cannot reach itself through a Service",
    "Set hairpinMode in the configuration of the CNI, and restart the pods")
HAIRPIN_OFF = Code(
    "hairpin-off", WARNING, "some ports of the bridge lack the hairpin mode that the others have",
    "Restart the pod, or run `bridge link set dev PORT hairpin on`")


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    own = view.network

    def services_in(pods: Ranges) -> list[str]:
        return own.services_at(address for address in own.local_endpoints if contains(pods, address_number(address)))

    faults = []
    for pods, cause, is_bridge in _cut_off(own, is_audit=True):
        # A pod that is no endpoint may be starting.
        if (services := services_in(pods)) or is_bridge:
            yield cause.finding(services)
        if is_bridge:
            faults.append(Fault("", cause.code.name, cause.text))
    yield Fact(LINK_FAULTS, faults[:MOST])
    for bridge in own.bridges if view.cluster.ports[view.family] and view.mode.name != IPVS else ():
        hairpin = None if bridge_bypass(own.routing, bridge) else _hairpin(own, bridge)
        if hairpin and hairpin.code != UNCERTAIN and (services := services_in(own.subnets(bridge))):
            yield hairpin.finding(services)


def _of_hop(hop: Hop) -> Iterator[Cause]:
    own, branch, name = hop.view.network, hop.exchange.request.branch, hop.view.node_name
    ends = [addresses for node, addresses in ((hop.source_node, hop.sent.source),
                                              (hop.destination_node, branch.packets.destination))
            if node == name and only(addresses) is not None and not intersect(addresses, hop.view.hosts)]
    yield from (cause for pods, cause, _is_bridge in _cut_off(own, is_audit=False)
                if any(intersect(pods, addresses) for addresses in ends))
    if branch.is_bridged and hop.sent.source == branch.packets.destination:
        yield from filter(None, (_hairpin(own, bridge) for bridge in own.bridges
                                 if intersect(own.subnets(bridge), hop.sent.source)))


def _cut_off(own: PodNetwork, is_audit: bool) -> Iterator[tuple[Ranges, Cause, bool]]:
    """Yield the addresses of pods that cannot reach their node, the cause, and whether it is the bridge of all pods."""
    for name, pod in own.routed_pods.items():
        if own.links[name].is_down:
            address = own.view.rules.address_text(pod[0])
            text = own.down_text(name)
            yield pod, Cause(LINK_DOWN, f"{text}. It leads to the pod {address}", setting=text), False
        else:
            gateway_causes = (cni.gateway_cause(own, name) for cni in own.all_cnis)
            yield from ((pod, cause, False) for cause in gateway_causes if cause)
    for bridge, ports in own.bridges.items():
        pods, down = own.subnets(bridge), [port for port in ports if own.links[port].is_down]
        if own.links[bridge].up is False:
            yield pods, Cause(LINK_DOWN, f"{own.down_text(bridge)}. It is the bridge of the node's "
                                         "pods", setting=own.down_text(bridge)), True
        elif len(down) == len(ports):
            yield pods, Cause(LINK_DOWN, f"all ports of the bridge {bridge} are down"), False
        else:
            # The port of a new pod has no carrier for a moment. The bridge does not tell which pod is behind a port.
            for port in [port for port in down if not is_audit or own.links[port].up is False][:1]:
                yield pods, Cause(POD_NETWORK_RISK, f"{own.down_text(port)}. It leads to one of the pods "
                                  f"on the bridge {bridge}", outcome=Status.UNKNOWN, fix=LINK_DOWN.fix), False


def _hairpin(own: PodNetwork, bridge: str) -> Cause | None:
    """Return a cause if the bridge does not send a pod's packet back on the port on which it came."""
    ports = own.bridges[bridge]
    off = sorted(port for port in ports if own.links[port].hairpin is False)
    if not off:
        return None
    if own.links[bridge].promiscuous:
        return Cause(UNCERTAIN, f"the bridge {bridge} is promiscuous instead of in hairpin mode. Whether a pod can "
                                "then reach itself through a Service depends on the kernel", outcome=Status.UNKNOWN)
    if len(off) == len(ports):
        return Cause(NO_HAIRPIN, f"hairpin mode is off on the bridge {bridge}, so a pod cannot reach itself through a "
                                 "Service")
    return Cause(HAIRPIN_OFF, f"hairpin mode is off on the port {off[0]} of the bridge {bridge}, so its pod cannot "
                              "reach itself through a Service", outcome=Status.UNKNOWN)


CHECK = Check("links of pods", [NETWORK], of_family=_of_family, of_hop=_of_hop, applies=has_routes,
              needs_pod_routes=False, needs_services=False)
