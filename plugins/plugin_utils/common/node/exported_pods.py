# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where the export of a cluster has its pods, and which options of Calico's modules contradict that."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.cluster.known_pools import KnownPools
from ....module_utils.cluster.lenient import mappings_among, value_at
from ....module_utils.expectations.expectation import Expectation, as_address
from ....module_utils.expectations.layout import ClusterLayout, is_within, of_family, valid_networks
from ....module_utils.messages import first_names
from ....module_utils.pods.cluster_pods import ClusterPods
from ....module_utils.pods.selection import ANY_POD, SelectedPod, selected_pods, selects
from ..cluster.file import load_items, no_garbage_collection
from ..cluster.reduce import ReducedFile
from ..cluster.saved_pods import saved_cluster_pods
from ..run_store import once_per_run


class ExportedPods(NamedTuple):
    """The ``ClusterPods`` of an export, with the pods of each Node and the networks that they should be in."""

    #: ``ClusterLayout.pods_on`` for each Node.
    by_node: Mapping[str, Sequence[str]] = {}
    node_by_address: Mapping[str, str] = {}
    #: The addresses by NAMESPACE/NAME.
    by_name: Mapping[str, Sequence[str]] = {}
    are_all: bool = False
    pools: Sequence[str] = ()
    #: The podCIDRs of all Nodes.
    networks: Sequence[str] = ()
    #: See ``ClusterPods``.
    namespaces: Sequence[str] = ()
    known_pools: KnownPools = KnownPools()

    @classmethod
    def of(cls, layout: ClusterLayout, pods: ClusterPods, endpoint_names: Mapping[str, str]) -> ExportedPods:
        """``endpoint_names``: the names of endpoints by address. A snapshot of an older release has no others."""
        by_name = defaultdict(list)
        for namespace, address, _node in dict.fromkeys(layout.endpoint_addresses()):
            if address in endpoint_names:
                by_name[f"{namespace}/{endpoint_names[address]}"].append(address)
        return cls({node: layout.pods_on(node) for node in layout.nodes}, layout.node_by_pod,
                   {**by_name, **pods.addresses_by_name()}, pods.has_all, layout.pools,
                   [cidr for node in layout.nodes.values()
                    for cidr in valid_networks(value_at(node, "spec", "podCIDRs"))], pods.namespaces)

    @classmethod
    def in_file(cls, file: ReducedFile) -> ExportedPods:
        """Return the pods of a cluster that this run has read. Raises ``ClusterFileError``."""
        def read(_name: str) -> ExportedPods:
            pods = saved_cluster_pods(file.path)
            with no_garbage_collection():
                items = load_items(file.path)
                exported = cls.of(ClusterLayout(items, pods.nodes), pods, file.pod_names)
                return exported._replace(known_pools=KnownPools.of(items))

        return once_per_run("pods", [file.path], read)

    def needed_by(self, expectations: Iterable[Expectation], nodes: Sequence[str],
                  clients: Mapping[str, Sequence[SelectedPod]]) -> dict[str, Any]:
        """Return the fields of a request that describe pods.

        ``nodes``: what its host may be called. ``clients``: the result of :func:`named_clients`.
        """
        words = {word for entry in expectations
                 for word in (entry.source, entry.reaches, entry.target.name, entry.target.address)}
        clients = {source: self._sample(pods, nodes) for source, pods in clients.items()}
        named = {name: self.by_name[name] for name in words if name in self.by_name}
        named.update(by_namespace(clients))
        # One pod of each other node shows whether the cluster uses podCIDRs.
        addresses = words.union(*named.values(), *(own if node in nodes else own[:1]
                                                   for node, own in self.by_node.items()))
        return {"pods": {address: self.node_by_address[address] for address in addresses & self.node_by_address.keys()},
                "named_pods": named, "has_all_pods": self.are_all,
                "named_clients": [list(pod) for pods in clients.values() for pod in pods],
                "known_patterns": sorted(word for word in words if word.endswith(ANY_POD) and self._has_any(word))}

    def _has_any(self, pattern: str) -> bool:
        return pattern.removesuffix(f"/{ANY_POD}") in self.namespaces or any(
            selects(pattern, name) for name in self.by_name)

    def _sample(self, pods: Sequence[SelectedPod], nodes: Sequence[str]) -> Sequence[SelectedPod]:
        """Return those of a host's own Node, and one of each other Node."""
        if self.by_node.keys().isdisjoint(nodes):
            return pods
        return list({pod.name if pod.node in nodes else pod.node: pod for pod in pods}.values())

    def destinations_of(self, expectations: Iterable[Expectation]) -> list[str]:
        """Return the addresses in the networks of pods that entries must reach."""
        return [address for entry in expectations if entry.works and (address := as_address(entry.target.address))
                and is_within(address, self.networks)]

    def outside_of_pools(self, node: str, pools: Sequence[str], families: Iterable[str]) -> Iterator[str]:
        """Yield a sentence if some pods of a node are in none of these pools."""
        pods = [pod for family in families for pod in of_family(self.by_node.get(node, ()), family)
                if not is_within(pod, pools)]
        if pods and pools:
            yield (f"the pods at {first_names(pods)} are in no pool, so nothing masquerades their connections to the "
                   "outside. Add a pool for them")

    def on_other_nodes(self, node: str, mappings: object) -> Iterator[str]:
        """Yield a sentence for each floating IP of a node that leads to a pod of another one."""
        for mapping in mappings_among(mappings):
            internal = as_address(str(mapping.get("internal")).partition("/")[0])
            if (other := self.node_by_address.get(internal, node)) != node:
                yield (f"the floating IP {mapping.get('external')} leads to {internal}, which is a pod of {other}. "
                       f"Clients outside get replies only if their packets arrive at {other}, so set it there")


def named_clients(expectations: Iterable[Expectation], pods: ClusterPods | str) -> dict[str, list[SelectedPod]]:
    """Return the pods of each key ``from`` that needs running ones, unless the export lacks their Pods.

    ``pods``: those of the export, or the path of its cluster file. Raises ``ClusterFileError``.
    """
    sources = sorted({entry.source for entry in expectations if entry.needs_running_pods})
    if not (sources and pods):
        return {}
    return selected_pods(saved_cluster_pods(pods) if isinstance(pods, str) else pods, sources)


def by_namespace(clients: Mapping[str, Sequence[SelectedPod]]) -> dict[str, list[str]]:
    """Return the addresses of each NAMESPACE/* in a result of :func:`named_clients`."""
    return {source: [address for pod in pods for address in pod.addresses] for source, pods in clients.items()
            if source.endswith(ANY_POD)}


def pool_networks_in(option: Any) -> list[str]:
    """Return the networks in the option ``pools``, which can have entries, IPPools and Lists."""
    entries = [item for entry in mappings_among(option) for item in mappings_among(entry.get("items") or [entry])]
    return valid_networks([entry.get("cidr") or value_at(entry, "spec", "cidr") for entry in entries])
