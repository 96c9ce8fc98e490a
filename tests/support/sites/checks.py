# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares real connections with the drawing of a site, and with the table of its ways in. Each check returns faults."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from itertools import product
from typing import Any

from support.generators.ingress_lists import has_address
from support.packets.path_packets import Probe
from support.sites.addresses import CLIENTS
from support.sites.building import ROUTER, Site
from support.sites.ways import CLUSTER_IP, POD, Way, Written, gets_in

#: Whether each outside client has got in.
Seen = Mapping[tuple[Way, str], bool]


def dropped_members(site: Site, ways: Iterable[Way]) -> list[str]:
    """Let each pod and each node connect to each way in."""
    probes = {Probe(sender, "", way.protocol, way.address, way.port): way
              for way, sender in product(ways, [*site.nodes, *site.pods]) if way.serves_cluster}
    lost = probes.keys() - site.answered(probes)
    if lost:
        # The service of a node can be late with the rule for a pod.
        lost -= site.answered(lost)
    return [f"{probe.client} is dropped at {probes[probe]}" for probe in sorted(lost)]


def connect_clients(site: Site, ways: Iterable[Way]) -> Seen:
    probes = {(way, client): Probe(ROUTER, way.plan.client(client), way.protocol, way.address, way.port)
              for way, client in product(ways, CLIENTS)}
    answered = site.answered(probes.values())
    return {key: probe in answered for key, probe in probes.items()}


def against_entries(site: Site, written: Written, seen: Seen) -> list[str]:
    """Nobody else is inside, and an entry drops only what it names."""
    return [f"the {client} {_fate(is_in)} at {way}, against the entries" for (way, client), is_in in seen.items()
            if gets_in(site.layout, written, way, client) not in (is_in, None)]


def against_table(rows: Sequence[Mapping[str, Any]], seen: Seen) -> list[str]:
    """A way that nobody can use needs no row."""
    faults = []
    for (way, client), is_in in seen.items():
        if way.kind in (CLUSTER_IP, POD):
            continue
        said = [row["open_to"] for row in rows if _is_row_of(row, way)]
        if None in said or (way.serves and not said):
            faults.append(f"the table does not know {way}")
        elif is_in != any(has_address(network, way.plan.client(client)) for open_to in said for network in open_to):
            faults.append(f"the {client} {_fate(is_in)} at {way}, but the table has {said}")
    return list(dict.fromkeys(faults))


def _is_row_of(row: Mapping[str, Any], way: Way) -> bool:
    return (row["host"], row["address"], row["port"]) == (f"node{way.node}", way.address, f"{way.port}/{way.protocol}")


def _fate(is_in: bool) -> str:
    return "gets in" if is_in else "is kept out"
