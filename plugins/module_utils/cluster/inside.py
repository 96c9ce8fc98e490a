# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which addresses are inside the cluster. Connections to them keep the source that other rules give them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ..messages import short_repr
from ..netfilter.rules.addresses import family_of, parse_address, parse_network
from .lenient import list_or_empty, mappings_among, value_at


class ClusterAddresses(NamedTuple):
    """The networks of pods and the addresses of Nodes, sorted. It can be stored as JSON."""

    pods: Sequence[str] = ()
    nodes: Sequence[str] = ()

    @classmethod
    def of(cls, objects: Iterable[Any], pod_networks: Iterable[object] | None = None) -> ClusterAddresses:
        """Read Nodes and IPPools, and add the option ``pod_networks``. Raises ``ValueError`` if that is invalid."""
        pods, nodes = set(map(_given_network, pod_networks or ())), set[str]()
        for item in mappings_among(list(objects)):
            for text in _networks_of(item):
                with suppress(ValueError):
                    pods.add(parse_network(str(text)).text)
            if item.get("kind") == "Node":
                texts = (str(entry.get("address")) for entry in mappings_among(value_at(item, "status", "addresses")))
                nodes.update(parse_address(text).text for text in texts if family_of(text))
        return cls(sorted(pods), sorted(nodes))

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


def unknown_pods_error(place: str, family: str, address: str = "") -> ValueError:
    """Return the error for an entry that would also translate connections to pods. ``address``: such a pod."""
    lack = f"no known network of pods has {address}" if address else f"no {family} network of pods is known"
    return ValueError(f"{place}: {lack}, so connections to other pods would get this source, too. Give a cluster with "
                      "the Nodes and their podCIDRs, or with Calico's IPPools, or set pod_networks")


def _networks_of(item: dict[str, Any]) -> Iterator[object]:
    if item.get("kind") == "Node":
        yield value_at(item, "spec", "podCIDR")
        yield from list_or_empty(value_at(item, "spec", "podCIDRs"))
    elif item.get("kind") == "IPPool" and value_at(item, "spec", "allowedUses") != ["LoadBalancer"]:
        yield value_at(item, "spec", "cidr")


def _given_network(text: object) -> str:
    with suppress(ValueError):
        if (network := parse_network(str(text))).length:
            return network.text
    raise ValueError(f"pod_networks: {short_repr(text)} is not the CIDR of a network of pods")
