# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the bridges whose traffic the rules will drop, once a run has switched ``bridge-nf-call-iptables`` on.

That sysctl sends the packets between the ports of each bridge through the chain FORWARD, whose policy is DROP on a node
with Docker. The modules add no rule that accepts such packets, so the node's present rules decide.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.namespaces import in_pods
from ..netfilter.kernel.routes import Link
from ..netfilter.model import IPV4, IPV6
from ..node_state.parts.network import NETWORK, Network
from ..node_state.state import NodeState
from ..reconcile.all_rules import read_all_rules
from ..trace.evaluate.connection import place_of
from ..trace.evaluate.path import End, trace
from ..trace.model.packets import NEW, Packets
from ..trace.model.ranges import ANY, Ranges, interface_names, intersect, single, subtract, union
from ..trace.model.routing import Routing
from ..trace.model.rules import ACCEPT, UNKNOWN
from ..trace.model.values import CLIENT_PORTS, network_ranges, protocol_number

_SYSCTLS = {IPV4: "net.bridge.bridge-nf-call-iptables", IPV6: "net.bridge.bridge-nf-call-ip6tables"}
#: These stand for the network of a bridge on which the node has no address.
_SOME_NETWORK = {IPV4: "198.18.0.1/24", IPV6: "2001:db8::1/64"}
_LINK_LOCAL = network_ranges("fe80::/10")


def cut_bridges(node: NodeState, switched_values: Sequence[str]) -> list[Harm]:
    """Return their harms. ``switched_values``: the values of the sysctls that the run replaces; empty if missing."""
    network, found = node.read(NETWORK), dict[str, Harm]()
    ports = Counter(link.master for link in network.links.values() if not link.is_down)
    for family, sysctl in _SYSCTLS.items():
        if network.sysctls.get(sysctl) not in switched_values or family not in node.families():
            continue
        for name, link in network.links.items():
            is_new = link.kind == "bridge" and ports[name] > 1 and family not in link.calls_netfilter
            if is_new and name not in found and (cut := _cut(node, network, name, family)):
                found[name] = cut._replace(reason=f"this run switches on {sysctl}, {cut.reason}")
    return list(found.values())


def _cut(node: NodeState, network: Network, name: str, family: str) -> Harm | None:
    harm = partial(Harm, HarmKind.BRIDGE, name, cause=Cause.EDIT)
    try:
        stops = _stops(node, network, name, family)
    except NetfilterError as error:
        return harm(f"and its effect on the bridge is unknown: {one_line(error)}", risk=Risk.UNKNOWN)
    if not stops:
        return None
    verdict, branch = min(stops, key=lambda end: end.verdict == UNKNOWN)
    place = place_of(next(step for step in reversed(branch.all_steps()) if not step.mismatch))
    if verdict == UNKNOWN:
        return harm(f"and {place} may then stop connections within the bridge", risk=Risk.UNKNOWN)
    return harm(f"and {place} then stops connections within the bridge. Accept them in FORWARD first")


def _stops(node: NodeState, network: Network, name: str, family: str) -> list[End]:
    """Return where TCP connections between the guests of a bridge end, unless they pass. Raises ``NetfilterError``."""
    link = network.links[name]
    if not any(subtract(network_ranges(address), _LINK_LOCAL) for address in link.addresses):
        link = link._replace(addresses=[_SOME_NETWORK[family]])
    rules, _gaps = read_all_rules(node, family)
    rules.routing = Routing(network._replace(links={**network.links, name: link},
                                             sysctls={**network.sysctls, _SYSCTLS[family]: "1"}), family)
    hosts = subtract(union(map(network_ranges, rules.routing.networks(name))), union([rules.received, _LINK_LOCAL]))
    pods = _pods_on(network.links, name, hosts)
    guests = hosts if pods is None else pods
    packets = Packets(guests, guests, single(protocol_number("tcp")), CLIENT_PORTS, ANY, state=NEW)
    ends = trace(rules, packets._replace(in_interface=interface_names(name)), record=True) if guests else []
    stops = [end for end in ends if end.verdict != ACCEPT]
    # Rules can accept each guest by its address. Which addresses are in use is known only for pods.
    return stops if pods or _concern_all(stops, hosts) else []


def _concern_all(ends: Sequence[End], hosts: Ranges) -> bool:
    packets = [end.branch.with_original_source().entered for end in ends]
    return not (subtract(hosts, union(part.source for part in packets))
                or subtract(hosts, union(part.destination for part in packets)))


def _pods_on(links: Mapping[str, Link], bridge: str, hosts: Ranges) -> Ranges | None:
    """Return those of the hosts that a bridge has; None unless each of its ports leads to a network namespace."""
    ports = [link for link in links.values() if link.master == bridge]
    subnets = union(map(network_ranges, links[bridge].addresses))
    if {port.kind for port in ports} == {"veth"}:
        with suppress(OSError, NetfilterError):
            found = in_pods(lambda address: bool(subtract(intersect(network_ranges(address), subnets), _LINK_LOCAL)),
                            lambda _namespace, addresses: union(map(network_ranges, addresses)))
            return intersect(union(found), hosts) if len(found) >= len(ports) else None
    return None
