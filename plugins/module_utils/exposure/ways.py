# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the ways into a node in its rules and sockets. Nothing is traced here.

The rules count, and not the objects of the cluster, so a stale rule is a way in, too.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from ..cluster.lenient import list_or_empty, mappings_among, value_at
from ..kube_proxy.iptables.chain_names import port_name_in
from ..kube_proxy.ipvs.names import ipvs_set
from ..kube_proxy.nftables import names as nftables
from ..netfilter.ipvs import split_key
from ..netfilter.model import IPV4, IPV6
from ..netfilter.nftables.own_table import FIP_DNAT
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.parts.listeners import LISTENER_PROGRAMS, NODE_LISTENERS, POD_SOCKETS, listener_key
from ..node_state.state import NodeState
from ..trace.compare.affected import Destination, matching
from ..trace.compare.frontends import cluster_ips, node_port_addresses
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import Packets
from ..trace.model.ranges import Ranges, contains, intersect, intervals, only, single, subtract, union
from ..trace.model.rules import NAT, RuleTable
from ..trace.model.values import LOOPBACK, network_ranges, protocol_number
from .model import ALL_PORTS, PROTOCOLS, Way, WayKind

#: Only the node itself, or its pods, connect to these.
UNROUTED = {IPV4: union([LOOPBACK[IPV4], network_ranges("169.254.0.0/16")]),
            IPV6: union([LOOPBACK[IPV6], network_ranges("fe80::/10")])}
#: The chains of kube-proxy that have a rule for each frontend, by the kind of their table.
_FRONTEND_CHAINS = {
    "nat": ("KUBE-SERVICES", "KUBE-NODEPORTS"), "filter": ("KUBE-EXTERNAL-SERVICES",),
    nftables.TABLE: (nftables.SERVICES, nftables.SERVICE_ENDPOINTS_CHECK, nftables.NODEPORT_ENDPOINTS_CHECK)}
_NODE_PORT_MAPS = (f"@{nftables.SERVICE_NODEPORTS} ", f"@{nftables.NO_ENDPOINT_NODEPORTS} ")


def each_address(addresses: Ranges) -> Iterator[Ranges]:
    """Yield each address. A range with more than 256 stays whole, such as a network that is local to the node."""
    for first, end in intervals(addresses):
        yield from [(first, end)] if end - first > 256 else map(single, range(first, end))


def listener_ways(node: NodeState, rules: RuleSet, own: Ranges) -> Iterator[Way]:
    """Yield the sockets of the node's processes. ``own``: the addresses for those that listen on all."""
    programs = node.read(LISTENER_PROGRAMS)
    for listener in node.read(NODE_LISTENERS):
        if not listener.is_dual_stack and family_of(listener.address) != rules.family:
            continue
        addresses = own
        if listener.address not in ("0.0.0.0", "::"):
            addresses = subtract(intersect(network_ranges(listener.address), rules.local), UNROUTED[rules.family])
        for address in each_address(addresses):
            yield Way(address, listener.protocol, single(listener.port), WayKind.LISTENER,
                      programs.get(listener_key(listener), ""))


def service_ways(rules: RuleSet, own: Ranges) -> Iterator[Way]:
    """Yield the frontends of kube-proxy other than cluster IPs, also those without endpoints."""
    internal, of_node_ports = cluster_ips(rules), intersect(own, node_port_addresses(rules) or own)
    for table, model in rules.models.items():
        for chain in _FRONTEND_CHAINS.get(table.partition(" ")[0], ()):
            for rule in model.expanded().get(chain, ()):
                address = model.destination(rule)
                if address is None or not contains(internal, address):
                    yield from _frontends(rules, model, rule, of_node_ports)
    yield from _virtual_servers(rules, own)


def _frontends(rules: RuleSet, model: RuleTable, rule: str, own: Ranges) -> Iterator[Way]:
    name = (nftables.service_in(rule) or port_name_in(rule)).partition(":")[0]
    for packets in dict.fromkeys(branch.entered for branch in matching(model, rule, Destination())) if name else ():
        if only(packets.destination_port) is not None:
            # In nftables mode, the rule of a node port is expanded for each address of the node.
            is_node_port = only(packets.destination) is None or any(text in rule for text in _NODE_PORT_MAPS)
            addresses = intersect(packets.destination, own) if is_node_port else packets.destination
            yield from _ways(rules, packets._replace(destination=addresses),
                             WayKind.NODE_PORT if is_node_port else WayKind.EXTERNAL, f"Service {name}")


def _virtual_servers(rules: RuleSet, own: Ranges) -> Iterator[Way]:
    members = rules.find_set(ipvs_set("CLUSTER-IP", rules.family)) if rules.balancer else None
    internal = {member.partition(",")[0] for member in members.members} if members else set()
    for protocol, address, port in map(split_key, rules.balancer.servers):
        if address and address not in internal and protocol in PROTOCOLS:
            addresses = network_ranges(address)
            yield Way(addresses, protocol, single(port) if port else ALL_PORTS,
                      WayKind.NODE_PORT if intersect(addresses, own) else WayKind.EXTERNAL)


def claimed_ways(objects: Iterable[Any], family: str, own: Ranges) -> Iterator[Way]:
    """Yield the node ports, external IPs and load balancers that the Services among some objects ask for."""
    for service in (item for item in objects if item.get("kind") == "Service"):
        name = f"Service {value_at(service, 'metadata', 'namespace')}/{value_at(service, 'metadata', 'name')}"
        balancers = mappings_among(value_at(service, "status", "loadBalancer", "ingress"))
        external = _in_family([*list_or_empty(value_at(service, "spec", "externalIPs")),
                               *(entry.get("ip") for entry in balancers if entry.get("ipMode") != "Proxy")], family)
        has_family = _in_family([value_at(service, "spec", "clusterIP"),
                                 *list_or_empty(value_at(service, "spec", "clusterIPs"))], family)
        for port in mappings_among(value_at(service, "spec", "ports")) if has_family else ():
            protocol = str(port.get("protocol") or "tcp").lower()
            for addresses, number, kind in ((own, port.get("nodePort"), WayKind.NODE_PORT),
                                            (external, port.get("port"), WayKind.EXTERNAL)):
                if number and isinstance(number, int):
                    yield from (Way(address, protocol, single(number), kind, name)
                                for address in each_address(addresses))


def _in_family(texts: Iterable[object], family: str) -> Ranges:
    addresses = []
    for text in texts:
        try:
            address = parse_address(str(text))
        except ValueError:
            continue
        if address.family == family:
            addresses.append(network_ranges(address.text))
    return union(addresses)


def translated_ways(node: NodeState, rules: RuleSet, own: Ranges, name_of: Callable[[str], str]) -> Iterator[Way]:
    """Yield floating IPs, host ports, and what else the rules outside kube-proxy's chains translate.

    ``name_of``: returns what a way to an address leads to.
    """
    for table, model in rules.models.items():
        for chain, sent, arriving in _translations(model) if table != nftables.TABLE else ():
            # A rule without an address of its own also translates what passes the node, which is no way in.
            if only(sent.destination) is None and intersect(sent.destination, rules.local):
                sent = sent._replace(destination=intersect(sent.destination, own))
            is_one = only(arriving.destination) is not None and not intersect(arriving.destination, rules.local)
            target = rules.address_text(arriving.destination[0]) if is_one else ""
            kind = WayKind.FLOATING_IP if chain.endswith(FIP_DNAT) else WayKind.HOST_PORT
            for way in _ways(rules, sent, kind, target and name_of(target)):
                yield from _by_listener(way, node, target) if way.ports == ALL_PORTS else [way]


def _translations(model: RuleTable) -> Iterator[tuple[str, Packets, Packets]]:
    """Yield the chain of each translation of arriving packets, with these packets before and after it."""
    waiting = [(base.name, Destination()) for base in model.base_chains
               if (base.kind, base.hook) == (NAT, "PREROUTING")]
    chains: Mapping[str, Any] = model.expanded() if waiting else {}
    seen = set(waiting)
    # The list grows while it is read.
    for chain, destination in waiting:
        for rule in chains[chain]:
            targets = [target for target in model.targets(rule) if target in chains and target != "KUBE-SERVICES"]
            translates = bool(list(model.new_destinations(rule)))
            for branch in matching(model, rule, destination) if targets or translates else ():
                sent = branch.entered
                if translates:
                    yield chain, sent, branch.packets
                narrower = Destination(sent.destination, sent.protocol, sent.destination_port)
                entered = [(target, narrower) for target in targets if (target, narrower) not in seen]
                waiting += entered
                seen.update(entered)


def _ways(rules: RuleSet, packets: Packets, kind: WayKind, leads_to: str) -> Iterator[Way]:
    for address in each_address(subtract(packets.destination, UNROUTED[rules.family])):
        for protocol in PROTOCOLS:
            if contains(packets.protocol, protocol_number(protocol)):
                for ports in intervals(intersect(packets.destination_port, ALL_PORTS)):
                    yield Way(address, protocol, ports, kind, leads_to)


def _by_listener(way: Way, node: NodeState, target: str) -> Iterator[Way]:
    """Divide a way with all ports: each port on which its pod listens gets a way of its own."""
    pod = node.read(POD_SOCKETS).get(target) if target else None
    ports = sorted({single(listener.port) for listener in (pod.listeners if pod else None) or ()
                    if listener.protocol == way.protocol and listener.accepts(target)})
    yield from (way._replace(ports=part) for part in (*ports, subtract(way.ports, union(ports))))
