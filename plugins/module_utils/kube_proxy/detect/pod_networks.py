# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Derives ``detect_local`` from the addresses of endpoints, for a node on which nothing shows it.

A wrong value masquerades the connections of pods, so a value counts only if it recognises most endpoints of each
family. The others can be external, or in a second network. The first row that applies decides:

=============================================================  =====================================================
condition                                                      value
=============================================================  =====================================================
the endpoints lie in pools, or there are only IPPools so far   their network; Calico's interfaces if they have gaps
they lie in the podCIDRs of their own Nodes                    ``node_cidr``, which no later Node changes
the other nodes of a run have a value that recognises them     that one
Calico runs, and so has chosen other addresses                 Calico's interfaces
otherwise                                                      none
=============================================================  =====================================================

Without endpoints, podCIDRs prove nothing: the CNI that is installed later may ignore them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import collapse_addresses, ip_network
from typing import Any, NamedTuple

from ...cluster.lenient import list_or_empty, mapping_in, mappings_among, value_at
from ...cluster.node_annotations import CALICO_PREFIX
from ...cluster.reduce import has_calico
from ...netfilter.model import FAMILIES
from ...netfilter.rules.addresses import Address, Network, parse_address, parse_network
from ...reconcile.origin import Origin
from .past_runs import Known

NODE_CIDR: dict[str, Any] = {"mode": "node_cidr", "cidrs": [], "interface": None}
_CALICO_LINKS: dict[str, Any] = {"mode": "interface_prefix", "cidrs": [], "interface": "cali"}
#: A sample of this size decides as well as all endpoints of a large cluster.
_MOST_ENDPOINTS = 2000


class _Pod(NamedTuple):
    address: Address
    #: The podCIDRs of its Node.
    node_networks: Sequence[Network] = ()

    def is_recognised_by(self, value: Mapping[str, Any]) -> bool:
        if value["interface"]:
            return True
        return _is_within(self.address, _networks(value["cidrs"]) or self.node_networks)


class PodNetworks:
    """Where the pods of a cluster have their addresses. Invalid fields are ignored: the module reports them later."""

    def __init__(self, objects: Sequence[Any], node_name: str, listed_pools: Sequence[str],
                 interfaces: Collection[str]) -> None:
        """``listed_pools``: those that the role gives ``calico_masq``. ``interfaces``: those of the node."""
        nodes = _of_kind(objects, "Node")
        self._of_nodes = set(_addresses(entry.get("address") for node in nodes
                                        for entry in mappings_among(value_at(node, "status", "addresses"))))
        by_node = {str(value_at(node, "metadata", "name")): _networks(pod_cidrs_of(node)) for node in nodes}
        self._own_networks = by_node.get(node_name, [])
        self._pods = [_Pod(address, by_node.get(name, ())) for text, name in _sample_of_endpoints(objects)
                      for address in _addresses([text]) if address not in self._of_nodes]
        self._pools = self._pools_of_pods(objects, listed_pools)
        self._has_calico = has_calico(objects) or any(map(_has_calico_annotation, nodes)) or any(
            name.startswith(_CALICO_LINKS["interface"]) for name in interfaces)

    def detect_local(self, last: Known | None, of_others: Known | None = None) -> Known | None:
        """Return the value; None if nothing tells it. That of the last run stays unless it misses pods."""
        derived = next((known for known in self._candidates(of_others) if self._recognises_most(known.value)), None)
        if last is None or derived is None:
            return last or derived
        pods = list(self._pods)
        if last.origin is Origin.POOLS:
            # The pods of a new pool need not be endpoints.
            pods += [_Pod(parse_address(pool.text.partition("/")[0])) for pool in self._pools]
        misses_pods = any(pod.is_recognised_by(derived.value) and not pod.is_recognised_by(last.value) for pod in pods)
        return derived if misses_pods else last

    def _values_for_pools(self) -> Iterator[Known]:
        cidrs = [[str(network) for network in collapse_addresses(  # type: ignore[type-var]
            ip_network(pool.text) for pool in self._pools if pool.family == family)] for family in FAMILIES]
        # kube-proxy takes one network of each family. A wider one would take other hosts for pods.
        has_gaps = any(len(of_family) > 1 for of_family in cidrs)
        if self._pools and not has_gaps:
            yield Known({"mode": "cluster_cidr", "cidrs": [cidr for of_family in cidrs for cidr in of_family],
                         "interface": None}, Origin.POOLS)
        if has_gaps and self._has_calico:
            yield Known(_CALICO_LINKS, Origin.POOLS)

    def _candidates(self, of_others: Known | None) -> Iterator[Known]:
        yield from self._values_for_pools()
        if not self._pods:
            return
        if self._own_networks:
            yield Known(NODE_CIDR, Origin.POD_CIDRS)
        # Without Nodes, their rules can have their own podCIDRs.
        if self._of_nodes and of_others and of_others.value and of_others.value != NODE_CIDR:
            yield of_others
        # If only this Node lacks its podCIDRs, the next run finds them.
        if self._has_calico and not self._recognises_most(NODE_CIDR):
            yield Known(_CALICO_LINKS, Origin.CALICO)

    def _recognises_most(self, value: Mapping[str, Any]) -> bool:
        votes: Counter[str] = Counter()
        for pod in self._pods:
            votes[pod.address.family] += 1 if pod.is_recognised_by(value) else -1
        return all(balance > 0 for balance in votes.values())

    def _pools_of_pods(self, objects: Sequence[Any], listed: Sequence[str]) -> list[Network]:
        """Return the pools that give pods their addresses. The others only exempt a network from masquerading."""
        pools = dict.fromkeys(_networks(listed), False)
        for spec in (mapping_in(pool, "spec") for pool in _of_kind(objects, "IPPool")):
            is_for_pods = "Workload" in (list_or_empty(spec.get("allowedUses")) or ["Workload"])
            pools.update(dict.fromkeys(_networks([spec.get("cidr")]), is_for_pods and not spec.get("disabled")))
        return [pool for pool, is_open in pools.items() if pool.length and not any(map(pool.contains, self._of_nodes))
                and (is_open or any(pool.contains(pod.address) for pod in self._pods))]


def pod_cidrs_of(node: Any) -> list[Any]:
    """Return the podCIDRs of a Node object."""
    return list(filter(None, list_or_empty(value_at(node, "spec", "podCIDRs") or [value_at(node, "spec", "podCIDR")])))


def _sample_of_endpoints(objects: Sequence[Any]) -> list[tuple[Any, str]]:
    """Return address and Node of endpoints. External ones have no Node."""
    endpoints = [endpoint for item in _of_kind(objects, "EndpointSlice")
                 for endpoint in mappings_among(item.get("endpoints")) if endpoint.get("nodeName")]
    return [(text, str(endpoint["nodeName"])) for endpoint in endpoints[::len(endpoints) // _MOST_ENDPOINTS + 1]
            for text in list_or_empty(endpoint.get("addresses"))[:1]]


def _has_calico_annotation(node: Mapping[str, Any]) -> bool:
    return any(str(key).startswith(CALICO_PREFIX) for key in mapping_in(mapping_in(node, "metadata"), "annotations"))


def _of_kind(objects: Sequence[Any], kind: str) -> list[dict[str, Any]]:
    return [item for item in objects if isinstance(item, dict) and item.get("kind") == kind]


def _is_within(address: Address, networks: Iterable[Network]) -> bool:
    return any(network.contains(address) for network in networks)


def _addresses(texts: Iterable[Any]) -> Iterator[Address]:
    for text in texts:
        with suppress(ValueError):
            yield parse_address(str(text))


def _networks(texts: Iterable[Any]) -> list[Network]:
    networks = []
    for text in texts:
        with suppress(ValueError):
            networks.append(parse_network(str(text)))
    return networks
