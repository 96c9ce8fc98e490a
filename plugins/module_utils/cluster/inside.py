# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which addresses are inside the cluster. Connections to them keep the source that other rules give them.

The answer has three parts: the objects, the option ``pod_networks``, and what a run has found on the nodes. The package
``inside`` finds the last part, and the last-applied configuration keeps it. So the node agent gets the same answer at
boot and after a flush, and reads no rules of other programs for it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from itertools import chain
from typing import TYPE_CHECKING, Any, NamedTuple

from ..messages import short_repr
from ..netfilter.nftables.spelling import networks_without
from ..netfilter.rules.addresses import family_of, parse_address, parse_network
from ..reconcile.states import KEPT_INSIDE
from .calico_selector import selects
from .lenient import list_or_empty, mappings_among, value_at
from .node_annotations import CALICO_PREFIX, NODE_ANNOTATIONS

if TYPE_CHECKING:
    from ..reconcile.context import RunContext

#: How names in ``FoundInside.hosts`` begin. A host that was a Node counts only while the objects have that Node. The
#: two others were never read: the inventory has an address, or a route leads to it.
AS_NODE, LISTED, ROUTED = "Node ", "listed ", "routed "


class ClusterAddresses(NamedTuple):
    """The networks of pods and the addresses of nodes, sorted. It can be stored as JSON."""

    pods: Sequence[str] = ()
    nodes: Sequence[str] = ()

    @classmethod
    def of(cls, objects: Iterable[Any], pod_networks: Iterable[object] | None = None,
           found: FoundInside | None = None) -> ClusterAddresses:
        """Return the answer. Raises ``ValueError`` if the option ``pod_networks`` is invalid."""
        given, found = list(map(_given_network, pod_networks or ())), found or FoundInside()
        if found.audited is not None:
            return found.audited
        items = list(mappings_among(list(objects)))
        nodes = list(chain.from_iterable(addresses_by_node(items)))
        closed = closed_pools(items)
        pools = [pool for pool in networks_among(value_at(item, "spec", "cidr") for item in _of_kind(items, "IPPool"))
                 if pool not in closed]
        of_input = cls([*given, *pod_cidrs(items), *pools, *_with_endpoints(closed, items, nodes)], nodes)
        whole = of_input.joined([*map(cls, found.networks.values()), *found.present_hosts(set(nodes)).values()])
        return whole._replace(pods=networks_without(whole.pods, found.subnets))

    def joined(self, others: Iterable[ClusterAddresses]) -> ClusterAddresses:
        """Return these addresses together with others."""
        return ClusterAddresses(*(sorted(set().union(*parts)) for parts in zip(self, *others)))

    def in_family(self, family: str) -> ClusterAddresses:
        """Return the addresses of one family."""
        return ClusterAddresses(*([text for text in texts if family_of(text.partition("/")[0]) == family]
                                  for texts in self))

    def has_pod(self, address: str) -> bool:
        """Return whether a network of pods has an address."""
        wanted = parse_address(address)
        return any(parse_network(network).contains(wanted) for network in self.pods)


class FoundInside(NamedTuple):
    """What a run has found on the nodes."""

    #: The networks of pods that this node shows, by their source.
    networks: Mapping[str, Sequence[str]] = {}
    #: What each host of the play shows, by its name in the inventory. See ``inside/detect.py`` for which.
    hosts: Mapping[str, ClusterAddresses] = {}
    #: Which of Node and IPPool the objects had.
    kinds: Sequence[str] = ()
    #: The whole answer, if an audit has decided it. It is never kept.
    audited: ClusterAddresses | None = None
    #: The parts of these networks, and of those in the input, that are subnets of nodes. They have no pods.
    subnets: Sequence[str] = ()

    @classmethod
    def from_kept(cls, kept: Mapping[str, Any]) -> FoundInside | None:
        """Read the result of :meth:`to_kept`; None if no run has kept one. Raises ``ValueError`` if it is damaged."""
        fields = kept.get(KEPT_INSIDE)
        if fields is None:
            return None
        try:
            networks = {source: [parse_network(text).text for text in texts]
                        for source, texts in fields["networks"].items()}
            hosts = {name: ClusterAddresses([parse_network(text).text for text in pods],
                                            [parse_address(text).text for text in nodes])
                     for name, (pods, nodes) in fields["hosts"].items()}
            return cls(networks, hosts, list(fields["kinds"]),
                       subnets=tuple(parse_network(text).text for text in fields.get("subnets", ())))
        except (LookupError, TypeError, AttributeError, ValueError) as error:
            raise ValueError(f"the last-applied configuration is damaged: kept.{KEPT_INSIDE}: {error!r}") from None

    def present_hosts(self, of_nodes: Set[str]) -> dict[str, ClusterAddresses]:
        """Return the hosts without those that have left the cluster. ``of_nodes``: the addresses of all Nodes."""
        return {name: host for name, host in self.hosts.items()
                if not (of_nodes and name.startswith(AS_NODE) and of_nodes.isdisjoint(host.nodes))}

    def to_kept(self) -> dict[str, Any]:
        """Return the part of ``Configuration.kept``."""
        return {KEPT_INSIDE: {"networks": {source: list(texts) for source, texts in self.networks.items()},
                              "hosts": {name: list(map(list, host)) for name, host in self.hosts.items()},
                              "kinds": list(self.kinds), **({"subnets": list(self.subnets)} if self.subnets else {})}}


def unknown_pods_error(place: str, family: str, address: str = "", is_filter: bool = False) -> ValueError:
    """Return the error for an entry that would treat pods as hosts outside. ``address``: such a pod."""
    lack = f"no known network of pods has {address}" if address else f"no {family} network of pods is known"
    effect = "that pod would be kept out" if is_filter else "connections to other pods would get this source, too"
    return ValueError(f"{place}: {lack}, so {effect}. Give a cluster with the Nodes and their podCIDRs, or with "
                      "Calico's IPPools, or set pod_networks")


def check_sources(place: str, sources: Sequence[str], inside: ClusterAddresses, context: RunContext) -> None:
    """Raise ``ValueError`` if the pods of an entry lie outside all known networks. The node agent only warns."""
    outside = [address for address in sources if not inside.has_pod(address)]
    if not outside or context.only_compares or context.repeats_last_run:
        return
    error = unknown_pods_error(place, "", outside[0])
    if warn := context.warn_instead_of_refusing():
        warn(str(error))
    # A pod can have further addresses in other networks.
    elif len(outside) == len(sources):
        raise error


def pod_cidrs(objects: Sequence[Any]) -> list[str]:
    """Return the podCIDRs of all Nodes."""
    return networks_among(chain.from_iterable(
        (value_at(node, "spec", "podCIDR"), *list_or_empty(value_at(node, "spec", "podCIDRs")))
        for node in _of_kind(objects, "Node")))


def addresses_by_node(objects: Sequence[Any]) -> list[list[str]]:
    """Return the addresses in the status of each Node."""
    return [_addresses(entry.get("address") for entry in mappings_among(value_at(node, "status", "addresses")))
            for node in _of_kind(objects, "Node")]


def addresses_of_cni(objects: Sequence[Any]) -> list[str]:
    """Return the addresses with which Calico or flannel send from each Node. Its status need not have them."""
    return _addresses(str(value_at(node, "metadata", "annotations", name)).partition("/")[0]
                      for node in _of_kind(objects, "Node") for name in NODE_ANNOTATIONS)


def subnets_of_cni(objects: Sequence[Any]) -> list[str]:
    """Return the subnets in which Calico has found the Nodes."""
    subnets = networks_among(value_at(node, "metadata", "annotations", f"{CALICO_PREFIX}IPv{version}Address")
                             for node in _of_kind(objects, "Node") for version in (4, 6))
    return [subnet for subnet in set(subnets) if not subnet.endswith("/128" if ":" in subnet else "/32")]


def closed_pools(objects: Sequence[Any]) -> list[str]:
    """Return the IPPools that give no new pod an address. Most of them only exempt a network from masquerading."""
    nodes = _of_kind(objects, "Node")
    return networks_among(value_at(pool, "spec", "cidr") for pool in _of_kind(objects, "IPPool")
                          if not (is_for_pods(pool) and _may_select(value_at(pool, "spec", "nodeSelector"), nodes)))


def is_for_pods(pool: Any) -> bool:
    """Return whether an IPPool is enabled, and may be used for pods."""
    uses = value_at(pool, "spec", "allowedUses") or ["Workload"]
    return value_at(pool, "spec", "disabled") is not True and isinstance(uses, list) and "Workload" in uses


def _may_select(selector: object, nodes: Sequence[Any]) -> bool:
    """Return False only if the selector of a pool is known to select no node."""
    if not (isinstance(selector, str) and selector.strip()):
        return True
    if not nodes:
        return "".join(selector.split()) != "!all()"
    with suppress(ValueError, TypeError, AttributeError):
        return any(selects(selector, value_at(node, "metadata", "labels") or {}) for node in nodes)
    return True


def networks_among(texts: Iterable[object]) -> list[str]:
    """Return the valid CIDRs in their canonical form, without those that have all addresses."""
    networks = []
    for text in texts:
        with suppress(ValueError):
            if (network := parse_network(str(text))).length:
                networks.append(network.text)
    return networks


def _with_endpoints(pools: Sequence[str], objects: Sequence[Any], nodes: Sequence[str]) -> Iterator[str]:
    """Yield the pools in which a pod is an endpoint. External endpoints have no Node."""
    if not (pools and nodes):
        return
    texts = {str(text) for item in _of_kind(objects, "EndpointSlice")
             for endpoint in mappings_among(item.get("endpoints")) if endpoint.get("nodeName")
             for text in list_or_empty(endpoint.get("addresses"))}
    pods = list(map(parse_address, set(_addresses(texts)).difference(nodes)))
    yield from (pool for pool in pools if any(map(parse_network(pool).contains, pods)))


def _addresses(texts: Iterable[object]) -> list[str]:
    return [parse_address(text).text for text in map(str, texts) if family_of(text)]


def _of_kind(objects: Sequence[Any], kind: str) -> list[dict[str, Any]]:
    return [item for item in objects if isinstance(item, dict) and item.get("kind") == kind]


def _given_network(text: object) -> str:
    for network in networks_among([text]):
        return network
    raise ValueError(f"pod_networks: {short_repr(text)} is not the CIDR of a network of pods")
