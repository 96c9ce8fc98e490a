# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pods of a node with their interfaces, and the tables in which Felix has chains for them."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Collection
from typing import NamedTuple

from ...cluster.workloads import Pod
from ...felix.detect.sources import configuration_of
from ...netfilter.kernel.backend import LEGACY_SUFFIX
from ...trace.model.ranges import contains
from ...trace.model.routing import UNICAST
from ...trace.model.values import address_number, network_ranges
from ..networks.calico import Calico
from ..view import NodeView

#: In nftables, the name of a chain begins with that of the iptables table.
_calico_chain = re.compile(r"(?:(?:filter|mangle|raw|nat)-)?(cali-.*)").fullmatch
_HASH_LENGTH = 11


class LocalPod(NamedTuple):
    """A pod of this node, in one address family."""

    #: Empty if the node's routes are unknown.
    interface: str
    address: str
    #: None if the Pods were not read, or if it has started since.
    pod: Pod | None

    @property
    def title(self) -> str:
        """``namespace/name``, or else the address."""
        return self.pod.title if self.pod else self.address


def calico_name(chain: str) -> str:
    """Return the name that a chain of Calico has in iptables; empty for a chain of another program."""
    match = _calico_chain(chain)
    return match[1] if match else ""


def interface_hash(pod: Pod) -> str:
    """Return the end of the name that Calico gives to the interface of a pod."""
    return hashlib.sha1(f"{pod.namespace}.{pod.name}".encode()).hexdigest()[:_HASH_LENGTH]


def local_pods(view: NodeView) -> list[LocalPod]:
    """Return the Pods that the node still shows, and the addresses that it routes to an interface of Calico."""
    routing, links = view.rules.routing, _interfaces(view)
    routed = {link: view.rules.address_text(address[0]) for link, address in view.network.routed_pods.items()
              if link.startswith(Calico.pod_links)}
    by_hash, by_address = {name[-_HASH_LENGTH:]: name for name in links}, {text: name for name, text in routed.items()}
    pods = []
    for pod in (pod for pod in view.workloads.pods if not pod.is_host_network):
        named = by_hash.get(interface_hash(pod), "")
        for address in (address for address in pod.addresses if view.addresses([address])):
            # A new pod can have the name or the address of one that has gone.
            if named and routed.get(named, address) == address:
                pods.append(LocalPod(named, address, pod))
                routed.pop(named, None)
            elif not named and address not in by_address and routing and not calico_tables(view):
                route = routing.route_to(network_ranges(address))
                if route.type == UNICAST and not route.gateway and route.interfaces:
                    pods.append(LocalPod(route.interfaces[0], address, pod))
    return [*pods, *(LocalPod(name, address, None) for name, address in routed.items())]


def stable_endpoints(view: NodeView) -> dict[str, set[str]]:
    """Return the service ports of each ready pod, by its address. Those that changed during the audit are left out."""
    ports: dict[str, set[str]] = {}
    for port, endpoints in zip(view.services.ports, view.services.endpoints):
        for endpoint in () if view.is_changing(port) else endpoints:
            if endpoint.ready and endpoint.node_name and not contains(view.hosts, address_number(endpoint.ip)):
                ports.setdefault(endpoint.ip, set()).add(port.name)
    return ports


def calico_tables(view: NodeView) -> dict[str, str]:
    """Return the tables that send the packets of pods to their chains, each with the beginning of these chains."""
    return {table: f"{prefix}cali-" for table, model in view.rules.models.items() for prefix in ("", "filter-")
            if f"{prefix}cali-from-wl-dispatch" in model.chains}


def live_table(view: NodeView) -> str:
    """Return the one of several ``calico_tables`` that Felix still writes; empty if nothing tells."""
    tables = calico_tables(view)
    if len(tables) < 2:
        return ""
    backend = configuration_of(view.state, (), "").read("iptablesbackend").value
    if set(tables) == {"filter", f"filter{LEGACY_SUFFIX}"} and backend in ("nft", "legacy"):
        return "filter" if backend == "nft" else f"filter{LEGACY_SUFFIX}"
    fit = {table: sum(f"{prefix}fw-{name}" in view.rules.models[table].chains for name in _interfaces(view))
           for table, prefix in tables.items()}
    best = [table for table in tables if fit[table] == max(fit.values())]
    return best[0] if len(best) == 1 else ""


def _interfaces(view: NodeView) -> Collection[str]:
    return view.rules.routing.links if view.rules.routing else view.state.link_addresses()
