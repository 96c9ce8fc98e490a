# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives the checks of ``node_egress`` from its entries and from the pods of the export.

The first entry that matches decides. So each entry is tested with pods and destinations that earlier ones leave to it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from ipaddress import ip_network
from itertools import islice
from typing import NamedTuple

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.expectations.layout import valid_networks
from ....module_utils.messages import first_names
from ....module_utils.pods.selection import ANY_POD, selects
from ....module_utils.trace.model.ranges import subtract, union
from ....module_utils.trace.model.values import network_ranges
from ...common.variables.settings import EGRESS
from ..checks import Checks
from ..export import Export, Item, family, plain
from ..network import EVERYWHERE, PORT, Network, is_in, networks_in, pod_cidrs
from ..nodes import Node
from ..variables import UNDEFINED

#: How the kinds of the checks begin in which an entry sets the source.
SOURCE, KEPT_SOURCE, OUTGOING = "source address", "kept source address", "floating IP as the source"
#: The number of tested pods for each destination of an entry.
_PODS = 2


class EgressEntry(NamedTuple):
    """An entry of ``node_egress``."""

    #: A network, NAMESPACE/POD or NAMESPACE/*.
    source: str
    destinations: Sequence[str]
    #: Empty for ``keep``.
    address: str
    announce: bool = False

    @classmethod
    def of(cls, given: Item) -> EgressEntry:
        """Read an entry. Only the destinations in the family of its address count."""
        address = "" if given["address"] == "keep" else plain(given["address"])
        networks = [str(ip_network(text.strip(), strict=False)) for text in check_type_list(given.get("to") or [])]
        return cls(given["from"], [network for network in networks or EVERYWHERE.values()
                                   if not address or family(network) == family(address)], address,
                   boolean(given.get("announce") or False, strict=False))

    @property
    def network(self) -> str:
        """The source if it is a network; empty if it names pods."""
        return "".join(valid_networks([self.source]))


class EgressChecks:
    """Adds the checks of ``node_egress`` for one node."""

    def __init__(self, export: Export, node: Node, with_own_address: Collection[str] = ()) -> None:
        """``with_own_address``: the pods that leave with their floating IP, which comes before all entries."""
        self._export, self.node, self._with_own_address = export, node, with_own_address
        self.entries = list(map(EgressEntry.of, node.variables.get(EGRESS) or ())) if node.gets_rules else []

    def selects(self, entry: EgressEntry, pod: str) -> bool:
        """Return whether the source of an entry has the address of a pod."""
        if entry.network:
            return is_in(pod, [entry.network])
        name = self._export.names_by_pod.get(pod, [""])[0]
        return selects(entry.source, name)

    def seen_as(self, pod: str, destination: str) -> str:
        """Return the source that the entries give to a connection to the outside; empty if none matches."""
        return next((entry.address or pod for entry in self.entries
                     if self.selects(entry, pod) and is_in(destination, entry.destinations)), "")

    @cached_property
    def _pods(self) -> list[str]:
        return sorted(pod for pod, node in self._export.layout.node_by_pod.items() if node == self.node.name)

    def _pods_of(self, entry: EgressEntry) -> list[str]:
        versions = set(map(family, entry.destinations))
        return [pod for pod in self._pods if family(pod) in versions and self.selects(entry, pod)]

    def _room_of(self, entry: EgressEntry) -> list[str]:
        """Return the networks in which a new pod of the node would belong to an entry."""
        if not entry.network:
            return []
        source, networks = ip_network(entry.network), list(map(ip_network, pod_cidrs(self.node.item)))
        if not networks and not any(self.selects(entry, pod) for pod in self._export.layout.node_by_pod):
            return [entry.network]
        return [str(max(own, source, key=lambda network: network.prefixlen)) for own in networks
                if own.overlaps(source)]

    @cached_property
    def applying(self) -> list[EgressEntry]:
        """The entries for which the node has pods."""
        return [entry for entry in self.entries if self._pods_of(entry) or self._room_of(entry)]

    def addresses(self) -> list[str]:
        """Return the addresses that the node needs. Other checks can put a client into any network."""
        return sorted({entry.address for entry in self.entries
                       if entry.address and not entry.announce and (entry.network or entry in self.applying)})

    def add(self, network: Network, checks: Checks) -> None:
        """Give the node its addresses and the selected pods, and add the checks of each entry that applies."""
        if any(name.startswith(EGRESS) for name in self.node.variables.get(UNDEFINED, ())):
            checks.left_out[f"{EGRESS}, because its value needs facts"].add(self.node.host)
        self._add_addresses(network)
        for entry in self.applying:
            pods = self._pods_of(entry)
            for pod in pods:
                network.add_endpoint(pod, PORT, self.node.name)
            routes = list(self._routes(entry, pods))
            if not routes and (client := network.pod_client_in(self.node, self._room_of(entry))):
                routes = list(self._routes(entry, [client]))
            ends = [(pod, server) for pod, networks in routes if (server := network.outside_server_in(networks))]
            if not ends:
                checks.left_out[f"entries of {EGRESS} that others overrule, or that lead only into the cluster"].add(
                    f"{entry.source} on {self.node.host}")
            for pod, server in ends:
                checks.add(self.node, f"{SOURCE if entry.address else KEPT_SOURCE} of {pod}", entry.source,
                           network.places[pod], f"tcp {server} {PORT}",
                           {"source": pod, "replies_from": [f"{server} {PORT}"],
                            "client_addresses": [entry.address or pod]})

    def _add_addresses(self, network: Network) -> None:
        for address in self.addresses():
            network.add_source_address(self.node.name, address)
        for entry in self.entries:
            if entry.announce:
                network.lead_to(self.node.name, entry.address, by_neighbours=True)

    def _routes(self, entry: EgressEntry, pods: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
        """Yield some of the pods, each with networks for which an entry decides."""
        for destination in entry.destinations:
            routes = ((pod, self._left_to(entry, pod, destination)) for pod in pods
                      if family(pod) == family(destination) and pod not in self._with_own_address)
            yield from islice(((pod, networks) for pod, networks in routes if networks), _PODS)

    def _left_to(self, entry: EgressEntry, pod: str, destination: str) -> list[str]:
        """Return the parts of a destination outside of the cluster that no earlier entry takes, the widest first."""
        taken = [network for earlier in self.entries[:self.entries.index(entry)] if self.selects(earlier, pod)
                 for network in earlier.destinations if family(network) == family(pod)]
        ranges = subtract(self._export.layout.outside_part(destination), union(map(network_ranges, taken)))
        return networks_in(ranges, family(destination))


def add_entries_without_pods(export: Export, hosts: Sequence[EgressChecks], checks: Checks) -> None:
    """Name each entry that applies on no host. It fails unless pods that are yet to start can be meant."""
    applied = {entry.source for own in hosts for entry in own.applying}
    unused = {entry.source: (entry, own) for own in hosts for entry in own.entries if entry.source not in applied}
    for source, (entry, own) in unused.items():
        nodes = sorted({node for pod, node in export.layout.node_by_pod.items() if own.selects(entry, pod)
                        and family(pod) in map(family, entry.destinations)})
        if nodes:
            checks.fail(own.node, SOURCE, source, f"its pods are on {first_names(nodes)}, where {EGRESS} lacks it")
        elif entry.network or source.endswith(ANY_POD):
            checks.left_out[f"entries of {EGRESS} for which the export has no running pod"].add(source)
        else:
            checks.fail(own.node, SOURCE, source, f"the export has no running pod {source} with such an address")


def add_shared_addresses(hosts: Sequence[EgressChecks], checks: Checks) -> None:
    """Add a failure for each address with which the pods of several nodes are to leave."""
    users: dict[str, dict[str, Node]] = defaultdict(dict)
    for own in hosts:
        for entry in own.applying:
            users[entry.address][own.node.host] = own.node
    for address, nodes in users.items():
        if address and len(nodes) > 1:
            checks.fail(next(iter(nodes.values())), SOURCE, address,
                        f"{EGRESS} gives it to pods on {first_names(list(nodes))}, but replies reach only one node. "
                        "Give each host its own address, or keep these pods on one node")
