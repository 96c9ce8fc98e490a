# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Knows which cluster IPs and node ports are in use, and chooses placeholders among the free ones."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from itertools import chain
from typing import Any

from ....module_utils.cluster.lenient import mapping_in, mappings_among
from ...common.cluster.object_key import ObjectKey
from ..manifests.objects import ApiObject, RejectedField, spec_of
from ..manifests.store import ObjectStore
from .apply import claimed_values

IpNetwork = IPv4Network | IPv6Network
#: The default of the API server's option --service-node-port-range, which no object shows.
_NODE_PORTS = range(30000, 32768)
#: For placeholders of a family about whose range nothing is known. These ranges are reserved for documentation.
EXAMPLE_RANGES = {"IPv4": ip_network("198.51.100.0/24"), "IPv6": ip_network("2001:db8:ffff::/112")}
IS_ALLOCATED = "is already allocated to"
_KUBERNETES = ObjectKey("Service", "default", "kubernetes")


def family_name(address: str) -> str:
    """Return the family of an address or a CIDR as Kubernetes spells it."""
    return "IPv6" if ":" in address else "IPv4"


def networks_among(texts: Any) -> Iterator[IpNetwork]:
    """Yield the valid CIDRs in a list."""
    for text in texts if isinstance(texts, list) else ():
        with suppress(ValueError):
            yield ip_network(str(text), strict=False)


def highest_first(networks: Iterable[IpNetwork], family: str) -> Iterator[str]:
    """Yield the addresses of a family in networks, without the first and the last one of each."""
    for network in networks:
        if family_name(str(network)) == family:
            yield from (str(network[index]) for index in range(network.num_addresses - 2, 0, -1))


class Allocator:
    """The cluster IPs and node ports of all Services."""

    def __init__(self, services: dict[ObjectKey, ApiObject], service_cidrs: list[ApiObject],
                 reserved: Iterable[Any]) -> None:
        """``reserved``: the values that manifests name. They do not become placeholders."""
        #: What each placeholder stands for.
        self.placeholders: dict[str, str] = {}
        self._owners = {_canonical(value): key for key, service in services.items()
                        for value in claimed_values(service) if value != "None"}
        # A value that a manifest releases must not come back as a placeholder, which would hide the change.
        self._reserved = {*map(_canonical, reserved), *self._owners}
        self._has_other_port_range = any(isinstance(value, int) and value not in _NODE_PORTS for value in self._owners)
        self._ranges = [network for item in sorted(service_cidrs, key=_is_additional)
                        for network in networks_among(spec_of(item).get("cidrs"))]
        #: One address of each family. That of the Service default/kubernetes has the primary family.
        self._examples: dict[str, str] = {}
        for value in chain(claimed_values(services.get(_KUBERNETES)), self._owners):
            if isinstance(value, str) and value != "None":
                self._examples.setdefault(family_name(value), value)
        self._candidates: dict[str, Iterator[Any]] = {}

    @classmethod
    def of(cls, store: ObjectStore, items: list[Any], reserved: Iterable[Any]) -> Allocator:
        """Return the allocator of a cluster. ``store`` is the index of its ``items``."""
        ranges = [item for item in mappings_among(items)
                  if item.get("kind") == "ServiceCIDR" and mapping_in(item, "metadata")]
        return cls(store.original("Service"), ranges, reserved)

    def owner(self, value: Any) -> ObjectKey | None:
        """Return the Service that has an address or a node port."""
        return self._owners.get(_canonical(value))

    @property
    def families(self) -> list[str]:
        """The families that the cluster is known to have, the primary one first."""
        return list(dict.fromkeys(family_name(str(network)) for network in self._ranges) or self._examples or ["IPv4"])

    @property
    def knows_ranges(self) -> bool:
        """Whether the cluster has ServiceCIDRs. Without them, it can have a family that no Service uses."""
        return bool(self._ranges)

    def claim(self, key: ObjectKey, field: str, value: Any) -> None:
        """Give a Service the address or node port that it names. Raises ``RejectedField``."""
        owner = self.owner(value)
        if owner == key:
            return
        if owner:
            raise RejectedField(field, f"{value} {IS_ALLOCATED} {owner.title}")
        if isinstance(value, int) and value not in _NODE_PORTS and not self._has_other_port_range:
            raise RejectedField(field, f"{value} is not in the default range of node ports, {_NODE_PORTS[0]} to "
                                       f"{_NODE_PORTS[-1]}, and no Service shows that the cluster has another range")
        if isinstance(value, str) and self._ranges and not any(ip_address(value) in cidr for cidr in self._ranges):
            raise RejectedField(field, f"{value} is not in a range of cluster IPs: {', '.join(map(str, self._ranges))}")
        self._owners[_canonical(value)] = key

    def release(self, old: ApiObject | None, new: ApiObject | None) -> None:
        """Free the values that a Service no longer has."""
        for value in set(claimed_values(old)) - set(claimed_values(new)):
            self._owners.pop(_canonical(value), None)
            self.placeholders.pop(str(value), None)

    def new_address(self, key: ObjectKey, family: str, meaning: str) -> str:
        """Return a placeholder for a cluster IP. Raises ``RejectedField``."""
        ranges = self._ranges
        if not ranges:
            # Hardly any cluster has a range of fewer than 256 addresses.
            near = networks_among([f"{self._examples.get(family)}/{24 if family == 'IPv4' else 120}"])
            ranges = [*near, EXAMPLE_RANGES[family], *networks_among(["198.18.0.0/15"])]
        return str(self._placeholder(key, "spec.clusterIPs", family, highest_first(ranges, family), meaning))

    def new_node_port(self, key: ObjectKey, field: str, meaning: str) -> int:
        """Return a placeholder for a node port. Raises ``RejectedField``."""
        candidates: Iterator[int] = reversed(_NODE_PORTS)
        if self._has_other_port_range:
            candidates = chain(candidates, reversed(range(1, _NODE_PORTS[0])))
        return int(self._placeholder(key, field, "port", candidates, meaning))

    def _placeholder(self, key: ObjectKey, field: str, sort: str, candidates: Iterator[Any], meaning: str) -> Any:
        for value in self._candidates.setdefault(sort, candidates):
            if value not in self._reserved:
                self._reserved.add(value)
                self._owners[value] = key
                self.placeholders[str(value)] = meaning
                return value
        raise RejectedField(field, "cannot be allocated, because the range is full")


def _is_additional(service_cidr: ApiObject) -> bool:
    return bool(service_cidr["metadata"].get("name") != "kubernetes")


def _canonical(value: Any) -> Any:
    """Return an IPv6 address in its shortest form, and anything else as it is."""
    if isinstance(value, str) and ":" in value:
        with suppress(ValueError):
            return str(ip_address(value))
    return value
