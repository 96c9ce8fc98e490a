# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the ways between this node and others: routes to pods, tunnels, and the reverse path of neighbours."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from itertools import islice

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.clients import Client, own_networks
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.codes import finding
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.intent import Problem, failure_of
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import CLUSTER_IP, NodeView
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import Node
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Route
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.connection import (
    Exchange,
    arrival_interface,
    sender,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.forwarding import route_input
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.path import NodePath
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import Branch
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import (
    ANY,
    contains,
    interface_names,
    intersect,
    single,
    subtract,
    union,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import UNICAST, Routing
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import ACCEPT, DROP
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import network_ranges
from ansible_collections.metal.nodenet.plugins.module_utils.trace.show.causes import BLOCKED


def route_findings(view: NodeView, routing: Routing) -> Iterator[Finding]:
    """Yield the findings of all checks."""
    yield from _pod_routes(view, routing)
    yield from _own_addresses(view)
    yield from _tunnels(view, routing)
    yield from _neighbours(view, routing)


def _pod_routes(view: NodeView, routing: Routing) -> Iterator[Finding]:
    """Find pods whose route is unlike that of the others. If all are left to the gateway, that is how the CNI works."""
    own, nodes = view.options.node_name, view.cluster.nodes
    borders = sorted({border for one in routing.routes for border in network_ranges(one.network)})
    blocks: dict[tuple[str, int], list[int]] = {}
    for address, node in view.pod_endpoints.items():
        if node in nodes:
            blocks.setdefault((node, bisect_right(borders, address)), []).append(address)
    routes = [(node, routing.route_to(single(addresses[0])), addresses) for (node, _at), addresses in blocks.items()]
    has_gateways = any(one.gateway and one.type == UNICAST for one in view.pod_routes)
    specific = has_gateways or any(
        node != own and one.type == UNICAST and not one.network.endswith("/0") for node, one, _addresses in routes)
    direct = any(one.gateway in nodes[node].addresses for node, one, _addresses in routes)
    problems: dict[int, Problem] = {}
    for node, route, addresses in routes:
        if route.type != UNICAST:
            continue
        if node == own and route.gateway:
            problem = Problem("pod-route", "the route to some pods of the node itself leads to a gateway")
        elif route.network.endswith("/0"):
            problem = (Problem("pod-route", f"pods of {node} have only the default route, unlike those of other nodes")
                       if specific else Problem("default-route", "pods of other nodes have only the default route"))
        elif node != own and has_gateways and _is_closed_bridge(routing, route) and contains(
                view.assigned, addresses[0]):
            problem = Problem("address-conflict", f"the network {route.network} of the bridge {route.interfaces[0]} "
                                                  "hides the route to pods of other nodes")
        elif direct and route.gateway not in ("", *nodes[node].addresses) and _is_neighbour(view, nodes[node], route):
            problem = Problem("pod-route", f"the route `{route.network} via {route.gateway}` does not lead to {node}")
        else:
            continue
        if overridden := routing.overriding_rule(single(addresses[0])):
            problem = Problem("routing-rule", overridden)
        problems.update(dict.fromkeys(addresses, problem))
    services: dict[Problem, set[str]] = {}
    for one in view.deliveries if problems else ():
        found = problems.get(one.values[2])
        if found and found.code == "default-route":
            services[found] = set()
        elif found and view.is_programmed(one.values[2]):
            services.setdefault(found, set()).add(one.port.name)
    yield from (finding(one.code, "", one.text, sorted(names)) for one, names in services.items())


def _is_closed_bridge(routing: Routing, route: Route) -> bool:
    """Return whether a route ends on a bridge that connects only containers, as those of Docker do."""
    return not route.gateway and any(routing.is_bridge(name) and all(
        link.kind == "veth" for link in routing.links.values() if link.master == name) for name in route.interfaces)


def _own_addresses(view: NodeView) -> Iterator[Finding]:
    """Find pods of other nodes whose address this node has, too."""
    taken = subtract(intersect(view.rules.local, view.assigned), view.node_addresses)
    services: dict[str, set[str]] = {}
    for one in view.deliveries if taken else ():
        if contains(taken, one.values[2]) and one.endpoint.node_name not in ("", view.options.node_name) and (
                view.is_programmed(one.values[2])):
            services.setdefault(f"the node has the address {one.endpoint.ip} of a pod on {one.endpoint.node_name}",
                                set()).add(one.port.name)
    yield from (finding("address-conflict", "", text, sorted(names)) for text, names in services.items())


def _is_neighbour(view: NodeView, node: Node, route: Route) -> bool:
    """Return whether a node and the gateway of a route are both in this node's own network."""
    return any(intersect(network, view.addresses(node.addresses))
               and intersect(network, view.addresses([route.gateway])) for _name, network in own_networks(view))


def _tunnels(view: NodeView, routing: Routing) -> Iterator[Finding]:
    """Check that the packets of VXLAN and IP in IP, which carry those of pods, can leave and arrive."""
    rules, family = view.rules, view.family
    peers = [network_ranges(one.node_ips[family]) for one in islice(view.cluster.nodes.values(), 4)
             if one.name != view.options.node_name and family in one.node_ips]
    for name in sorted({name for route in view.pod_routes if route.gateway for name in route.interfaces}):
        link = routing.links[name]
        if link.kind not in ("vxlan", "ipip") or not peers:
            continue
        protocol = "udp" if link.port else "ipip"
        for outgoing in (False, True):
            ends = []
            for peer in peers:
                own = sender(rules, peer)
                client = Client(own, ANY) if outgoing else Client(peer, arrival_interface(rules, peer))
                packets = client.packets(protocol, (peer if outgoing else own)[0], link.port)
                ends += NodePath(rules, False).follow(Branch(packets, steps=()), outgoing)
            problem = None if any(end.verdict == ACCEPT for end in ends) else failure_of(Exchange(ends[0]))
            if problem and problem.code == BLOCKED:
                carried = union(network_ranges(one.network) for one in view.pod_routes if name in one.interfaces)
                what = f"VXLAN, UDP port {link.port}" if link.port else "IP in IP"
                # The tunnel may use another network than the Node objects name.
                certain = len({one.interfaces for one in set(routing.routes) - set(view.pod_routes)
                               if one.type == UNICAST and not one.network.startswith("fe80:")}) == 1
                yield finding(BLOCKED if certain else "uncertain", "", f"in the tunnel {name} ({what}), {problem.text}",
                              sorted({one.port.name for one in view.deliveries if contains(carried, one.values[2])}))


def _neighbours(view: NodeView, routing: Routing) -> Iterator[Finding]:
    """Find hosts in the node's own network whose packets fail the reverse path check there."""
    others = sorted(set(routing.routes) - set(view.pod_routes))
    for name, network in own_networks(view):
        for route in others if routing.sysctl(name, "rp_filter") else ():
            hosts = subtract(network_ranges(route.network), view.rules.received)
            if route.type != UNICAST or name in route.interfaces or not hosts or subtract(hosts, network) or (
                    # Some CNIs take the addresses of pods from the network of the nodes.
                    not any(map(routing.networks, route.interfaces))):
                continue
            packets = Client(hosts, interface_names(name)).packets("tcp", view.node_port_address or 0, 0)
            verdicts = list(route_input(view.rules, Branch(packets, steps=())))
            if all(one.name == DROP for one in verdicts):
                yield finding("asymmetric-route", "", f"requests from {route.network} that arrive on {name} are lost, "
                              f"because {verdicts[0].branch.all_steps()[-1].rule}",
                              sorted({one.port.name for one in view.deliveries if one.frontend_kind != CLUSTER_IP}))
