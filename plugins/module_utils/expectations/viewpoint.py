# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the routes and links of a node which clients and addresses its expectations have."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Sequence
from contextlib import suppress
from ipaddress import ip_interface

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.routes import OVERLAYS
from ..netfilter.model import FAMILIES
from ..node_state.local_pods import absent_pods
from ..node_state.parts.network import Network
from ..node_state.state import NodeState
from ..pods.directory import Binding, PodDirectory
from ..pods.local import LOCAL_PODS, SHOWS_NAMES
from ..pods.lookup import directory_of
from ..pods.selection import ANY_POD, SelectedPod, selects
from ..reconcile.family_rules import outer_links
from ..trace.compare.frontends import has_proxy_rules, node_port_addresses
from ..trace.compare.surroundings import Surroundings
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import intersect, only
from ..trace.model.routing import UNICAST, Routing
from ..trace.model.values import INTERNET, network_ranges
from .connections import Viewpoint
from .expectation import as_address
from .layout import ClusterLayout, of_family
from .results import ExpectationRequest

#: These dummy links have addresses of Services.
_OF_SERVICES = ("kube-ipvs0", "nodelocaldns")


def viewpoint_of(network: Network, layout: ClusterLayout, node: str, request: ExpectationRequest) -> Viewpoint:
    """Return what routes and objects say about a node. Its routes to pods are newer than any export."""
    addresses, pods, outside = layout.node_addresses(node), [], []
    for family in FAMILIES:
        surroundings = Surroundings.of(network, family)
        routed = [route.network.partition("/")[0] for route in network.routes.get(family, ())
                  if route.type == UNICAST and only(network_ranges(route.network)) is not None
                  and intersect(network_ranges(route.network), surroundings.own_pods)]
        pods += routed or of_family(layout.possible_pods_on(node), family)
        own = list(_own_networks(network, family, list(outer_links(network, family, surroundings, addresses))))
        shared = [text for text in own if intersect(network_ranges(text), surroundings.networks)]
        addresses += [text.partition("/")[0] for text in (*shared, *own)]
        outside.append(_outside(network, family, shared))
    if request.clients is not None:
        pods = list(request.clients)
    if request.is_retired:
        # It gets no further pods.
        pods = list(filter(as_address, pods))
    return Viewpoint(node, list(dict.fromkeys(addresses)), pods, outside, request.named_pods, request.has_all_pods)


def with_own_pods(view: Viewpoint, node: NodeState, request: ExpectationRequest, services: Container[str]) -> Viewpoint:
    """Let the pod directory overrule the objects for the pods of this node, as it does for the entries."""
    names = {name for entry in request.all_entries for name in entry.expectation.pod_names(services)}
    clients = [pod for pod in map(SelectedPod._make, request.named_clients) if pod.node == view.node]
    addresses = {address for pod in clients for address in pod.addresses}
    with suppress(NetfilterError):
        if names and node.has(LOCAL_PODS) and node.read(SHOWS_NAMES):
            return _with_named_pods(view, directory_of(node, Binding.WITHOUT_UID), request, names, clients)
        if clients and node.is_live and node.read(LOCAL_PODS):
            directory = directory_of(node, Binding.WITHOUT_UID)
            present = (directory.addresses_of(pod.name, [pod]) for pod in clients)
            return view._replace(ended_pods=addresses.difference(*present))
    return view._replace(ended_pods={*absent_pods(node, sorted(addresses), needs_all=True)}) if clients else view


def _with_named_pods(view: Viewpoint, directory: PodDirectory, request: ExpectationRequest, names: Iterable[str],
                     clients: Sequence[SelectedPod]) -> Viewpoint:
    own_pods, named_pods = {}, dict(view.named_pods)
    for name in sorted(names):
        exported = request.named_pods.get(name, ())
        here = [address for address in exported if request.pods.get(address) == view.node]
        pods = [pod for pod in clients if selects(name, pod.name)] or [SelectedPod(name, "", here, "")]
        own = own_pods[name] = directory.addresses_of(name, pods)
        if own and not name.endswith(ANY_POD):
            named_pods[name] = own
        elif own or exported:
            named_pods[name] = [*own, *(address for address in exported if address not in here)]
    return view._replace(named_pods=named_pods, own_pods=own_pods)


def _own_networks(network: Network, family: str, outer: Sequence[str]) -> Iterator[str]:
    """Yield the addresses that routers can lead to the node, with their prefix lengths."""
    for name, link in network.links.items():
        is_uplink = name in outer and link.kind not in OVERLAYS
        if is_uplink or name == "lo" or (link.kind == "dummy" and name not in _OF_SERVICES):
            for text in of_family(link.addresses, family):
                address = ip_interface(text).ip
                if not (address.is_loopback or address.is_link_local):
                    yield text


def _outside(network: Network, family: str, own_networks: Sequence[str]) -> str:
    """Return an address of the internet. For a node without a route there, return that of a neighbour."""
    if not own_networks or Routing(network, family).route_to(network_ranges(INTERNET[family])).type == UNICAST:
        return INTERNET[family]
    own = ip_interface(own_networks[0])
    return str(next((host for host in own.network.hosts() if host != own.ip), INTERNET[family]))


def with_node_ports(view: Viewpoint, all_rules: Iterable[RuleSet]) -> Viewpoint:
    """Add the addresses of node ports. Pass the old rules first, because clients use the addresses of these."""
    selected = []
    for rules in all_rules:
        own = of_family(view.addresses, rules.family)
        if own[1:] and has_proxy_rules(rules):
            listed = node_port_addresses(rules)
            selected += [address for address in own if not listed or intersect(listed, network_ranges(address))]
    return view._replace(with_node_ports=selected)
