# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of ``calico_masq``: pools, by their network."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from ...cluster.calico_fields import overlap
from ...cluster.input import inline_mistakes, objects_by_kind
from ...netfilter.model import IPV4
from ...netfilter.rules.addresses import Network
from .. import names
from ..desired import ManagerRules
from ..entries.kind import Contents, EntryKind
from ..entries.listing import Listing
from ..ip_pools import Pool, read_pools
from ..options import POOLS_AND_HOSTS, MasqueradeOptions
from .chains import absent_rules, desired_rules, settings_in
from .objects import read_hosts

#: The newest version whose set of pools has the id ``ALL_POOLS``.
_WITH_ALL_POOLS = "3.32.0"


def _read(options: MasqueradeOptions, objects: Sequence[Any], warnings: list[str]) -> Contents:
    by_kind = objects_by_kind(objects, ("IPPool", "Node"))
    pools, pool_warnings = read_pools(by_kind["IPPool"] if options.pools is None else options.pools)
    nodes = by_kind["Node"] if options.exclusions == POOLS_AND_HOSTS else []
    hosts, host_warnings = read_hosts(options.hosts or nodes, from_status=options.version.hosts_from_status)
    warnings += [*inline_mistakes("pools", options.pools or ()), *inline_mistakes("hosts", options.hosts),
                 *pool_warnings, *host_warnings]
    return Contents({pool.network.text: [_item(pool)] for pool in pools}, {"hosts": [host.text for host in hosts]})


def _item(pool: Pool) -> dict[str, Any]:
    """Return a pool as an item of ``pools``. The short form cannot say that it is only for load balancers."""
    if not pool.lb_only:
        return {"cidr": pool.network.text, "masquerade": pool.masquerade}
    return {"apiVersion": "projectcalico.org/v3", "kind": "IPPool",
            "metadata": {"name": "pool-" + re.sub("[:/]", "-", pool.network.text)},
            "spec": {"cidr": pool.network.text, "natOutgoing": pool.masquerade, "allowedUses": ["LoadBalancer"]}}


def _parse(listing: Listing) -> Contents:
    all_pools_id = names.NETWORK_POOLS if listing.has(names.NETWORK_POOLS) else names.ALL_POOLS
    destinations, sources = _members(listing, all_pools_id), _members(listing, names.MASQ_POOLS)
    pools = [Pool("", network, False) for network in destinations]
    for source in sources:
        if listing.parts.get((source.family, names.NAT_OUTGOING)) == []:
            # An empty chain masquerades nothing, whatever the set has.
            continue
        # A set in nftables has only the outer one of two pools.
        is_destination = any(overlap(source, outer) and outer.length <= source.length for outer in destinations)
        if listing.set_size:
            is_destination = source in destinations
        pools.append(Pool("", source, True, lb_only=not is_destination))
    settings = _settings(listing)
    if listing.has(all_pools_id) and all_pools_id == names.ALL_POOLS:
        settings["calico_version"] = _WITH_ALL_POOLS
    return Contents({pool.network.text: [_item(pool)] for pool in pools}, settings)


def _settings(listing: Listing) -> dict[str, Any]:
    """Return the options that the rules show."""
    settings: dict[str, Any] = {"max_ipset_size": listing.set_size} if listing.set_size else {}
    settings.update(settings_in(listing.lines(names.NAT_OUTGOING)))
    if "exclusions" in settings:
        settings["hosts"] = [host.text for host in _members(listing, names.ALL_HOSTS)]
    return settings


def _members(listing: Listing, set_id: str) -> list[Network]:
    return read_hosts(listing.lines(set_id), f"set {set_id}")[0]


def _rules(options: MasqueradeOptions, family: str) -> ManagerRules:
    hosts = read_hosts([*options.hosts, *(options.external_nodes if family == IPV4 else ())])[0]
    return desired_rules(read_pools(options.pools or ())[0], options, family, hosts)[0]


MASQUERADE_ENTRIES: EntryKind[MasqueradeOptions] = EntryKind(
    _read, _parse, _rules, absent_rules, beside=lambda _options, _objects, entries: {"allow_empty": not entries})
