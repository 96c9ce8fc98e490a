# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders the rules that choose an endpoint of a service port, and the chains of endpoints."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ...netfilter.nftables.model import SET, NftChain, NftSet
from ...netfilter.nftables.spelling import duration
from ..objects.endpoint_slices import Endpoint
from ..objects.services import ServicePort
from .context import RenderContext

#: The kernel's default for sets to which rules add elements.
_AFFINITY_SIZE = 65535


def balance(port: ServicePort, endpoints: Sequence[Endpoint], bases: Mapping[str, str],
            context: RenderContext) -> list[str]:
    """Return the rules that choose one of the endpoints at random, or the one of the client's last connection.

    ``bases``: what the names of the endpoints' chains end with, by text; empty if endpoints have no chains.
    """
    protocol = port.key.protocol
    count = len(endpoints)
    if bases:
        rules = [f"{context.ip} saddr @affinity-{bases[one.text]} goto endpoint-{bases[one.text]}"
                 for one in endpoints] if port.sticky_max_age_seconds else []
        targets = ", ".join([f"{index} : goto endpoint-{bases[one.text]}" for index, one in enumerate(endpoints)])
        return [*rules, f"numgen random mod {count} vmap {{ {targets} }}"]
    if count == 1 and context.options.version.nftables_single_dnat:
        return [f"meta l4proto {protocol} dnat to {endpoints[0].target}"]
    targets = ", ".join([f"{index} : {one.ip} . {one.target.rpartition(':')[2]}"
                         for index, one in enumerate(endpoints)])
    return [f"meta l4proto {protocol} dnat {context.ip} to numgen random mod {count} map {{ {targets} }}"]


def endpoint_objects(port: ServicePort, endpoints: Sequence[Endpoint], bases: Mapping[str, str],
                     context: RenderContext, sets: dict[str, NftSet], chains: dict[str, NftChain]) -> None:
    """Add the chain of each endpoint, and with session affinity the set of its clients."""
    timeout = port.sticky_max_age_seconds
    for endpoint in endpoints:
        base = bases[endpoint.text]
        rules = [f"meta l4proto {port.key.protocol} dnat to {endpoint.target}"]
        if timeout:
            sets[f"affinity-{base}"] = NftSet(SET, (
                f"type {context.address_type}", f"size {_AFFINITY_SIZE}", "flags dynamic,timeout",
                f"timeout {duration(timeout)}"), {})
            rules.insert(0, f"update @affinity-{base} {{ {context.ip} saddr }}")
        if not context.options.version.nftables_hairpin_set:
            rules.insert(0, f"{context.ip} saddr {endpoint.ip} {context.masquerade}")
        chains[f"endpoint-{base}"] = NftChain((), rules)
