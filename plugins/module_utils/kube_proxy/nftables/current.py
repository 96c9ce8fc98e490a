# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from kube-proxy's current table what the objects of a cluster do not tell."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress

from ...netfilter.model import IPV6
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.observers import effective_rules
from ...netfilter.nftables.spelling import address_set
from ...reconcile.traffic import known_pods
from ...trace.compare.address_names import AddressName
from ...trace.compare.traffic import KnownAddresses
from ...trace.model.ranges import Ranges, single, union
from ...trace.model.values import address_number, network_ranges
from ..objects.cluster import Cluster
from ..objects.services import ServicePortName
from . import names
from .fixed_objects import UNALLOCATED

_NETWORKS = re.compile(r"daddr (?:\{ (.+?) \}|(\S+)) drop ")


def service_cidrs(table: NftTable) -> list[str]:
    """Return the networks of cluster IPs that kube-proxy knows; none if it knows none."""
    chain = table.chains.get(names.CLUSTER_IPS_CHECK)
    for rule in effective_rules(chain.rules) if chain else ():
        found = _NETWORKS.search(rule)
        if found and UNALLOCATED in rule:
            return (found[1] or found[2]).split(", ")
    return []


def desired_service_cidrs(cluster: Cluster, family: str, table: NftTable | None, beside_proxy: bool,
                          kept: Sequence[str] = ()) -> list[str]:
    """Return the networks in which traffic to unused addresses must be dropped.

    These are those of the ServiceCIDR objects; without such objects, those in the table. If it has lost them, they are
    those of the last-applied tables: ``kept``. A running kube-proxy may lack some or all of them for an hour: it writes
    them only in a full sync, and its first one does not wait for them.
    """
    current = service_cidrs(table) if table else []
    if not cluster.service_cidrs:
        return current if current or beside_proxy else [cidr for cidr in kept if (":" in cidr) == (family == IPV6)]
    desired = sorted({network.text for network in cluster.service_cidrs if network.family == family})
    if not beside_proxy or table is None:
        return desired
    if not current:
        return []
    try:
        written = [one for one in desired if _same_addresses([*current, one], current)]
    except ValueError:
        # The rule names a set instead of networks.
        return desired
    return written if written and _same_addresses(written, current) else desired


def _same_addresses(one: Sequence[str], other: Sequence[str]) -> bool:
    return address_set(one).strip("{ }") == address_set(other).strip("{ }")


def known_addresses(pods: Sequence[str], family: str, tables: Sequence[NftTable]) -> KnownAddresses:
    """Return what the sets in tables of a family tell about addresses. ``pods``: the networks of pods."""
    cluster_ips, hairpin = ([table.sets[name].elements for table in tables if name in table.sets]
                            for name in (names.CLUSTER_IPS, names.HAIRPIN_CONNECTIONS))
    known = known_pods(family, pods)._replace(virtual=_addresses(cluster_ips), names=service_ranges(tables))
    # Older versions have no set of connections from an endpoint to itself, which has only endpoints on this node.
    return known._replace(local_endpoints=_addresses(hairpin)) if hairpin else known


def service_ranges(tables: Sequence[NftTable]) -> list[AddressName]:
    """Return the ranges in which the tables drop traffic to unused addresses. nft joins networks to ``FIRST-LAST``."""
    ranges = []
    for text in sorted({text for table in tables for text in service_cidrs(table)}):
        # The rule can name a set instead.
        with suppress(ValueError):
            ends = [network_ranges(end) for end in text.split("-")]
            ranges.append(AddressName((ends[0][0], ends[-1][-1]), text, "service range", is_service_range=True))
    return ranges


def _addresses(elements: Iterable[Iterable[str]]) -> Ranges:
    """Return the addresses that elements begin with."""
    return union(single(address_number(text)) for text in {key.partition(" ")[0] for keys in elements for key in keys})


def has_endpoint(table: NftTable, port_name: str, protocol: str, endpoint: str) -> bool:
    """Return whether rules lead to an endpoint. ``port_name``: ``namespace/name:port``, or without the port."""
    service, _colon, port = port_name.partition(":")
    namespace, _slash, name = service.partition("/")
    base = names.port_base(ServicePortName(namespace, name, port, protocol))
    host, _colon, number = endpoint.rpartition(":")
    spellings = (f" {host.strip('[]')} . {number} ", f" {host.strip('[]')} . {number},", f"dnat to {endpoint}",
                 f"__{host.strip('[]').replace(':', '.')}/{number}")
    return any(text in rule for chain in (f"service-{base}", f"local-{base}") if chain in table.chains
               for rule in table.chains[chain].rules for text in spellings)
