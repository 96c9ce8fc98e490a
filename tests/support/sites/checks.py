# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares real connections with the drawing of a site, and with its table of ways in. Each check returns faults."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import product
from typing import Any

from support.generators.ingress_lists import has_address, has_port
from support.packets.path_packets import Probe
from support.sites.addresses import CLIENTS, NEIGHBOUR
from support.sites.building import ROUTER, Site
from support.sites.ways import CLUSTER_IP, POD, Way, Written, gets_in

#: Whether each outside client has got in.
Seen = Mapping[tuple[Way, str], bool]
_Row = Mapping[str, Any]
#: One row of each node stands for all these ways.
_ROUTED_ROW, _ROUTED_WAYS = "routed", (CLUSTER_IP, POD)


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


def against_table(rows: Sequence[_Row], seen: Seen) -> list[str]:
    """Each row says who gets in, and has a way that was drawn."""
    ways = dict.fromkeys(way for way, _client in seen)
    faults = [fault for way in ways if way.kind not in _ROUTED_WAYS for fault in _of_way(rows, way, seen)]
    faults += [f"the table has a way that does not exist: {row}" for row in rows
               if row["kind"] != _ROUTED_ROW and row["open_to"] != [] and not _is_drawn(row, ways)]
    return [*faults, *_of_routed_ways(rows, seen)]


def listed_members(rows: Sequence[_Row], sources: Iterable[str]) -> list[str]:
    """The source addresses of pods are no outside clients."""
    return [f"the table has the pods' address {address} as a client: {row}" for row, address in product(rows, sources)
            if any(has_address(network, address) and network.partition("/")[2] in ("", "31", "32", "127", "128")
                   for network in row["open_to"] or ())]


def _of_routed_ways(rows: Sequence[_Row], seen: Seen) -> Iterator[str]:
    for way in (way for way, client in seen if way.kind in _ROUTED_WAYS and client == NEIGHBOUR and seen[way, client]):
        said = [row["open_to"] for row in rows if (row["host"], row["kind"]) == (f"node{way.node}", _ROUTED_ROW)]
        if not _has_client(said, way, NEIGHBOUR):
            yield f"the neighbour gets in at {way}, but the table has {said}"


def _of_way(rows: Sequence[_Row], way: Way, seen: Seen) -> Iterator[str]:
    """A way that serves nobody needs no row."""
    said = [row["open_to"] for row in rows if row["host"] == f"node{way.node}" and _is_at(row, way)]
    if None in said or len(said) > 1 or (way.serves and not said):
        yield f"the table has {said} for {way}"
        return
    for client in CLIENTS:
        if seen[way, client] != _has_client(said, way, client):
            yield f"the {client} {_fate(seen[way, client])} at {way}, but the table has {said}"


def _is_drawn(row: _Row, ways: Iterable[Way]) -> bool:
    return any(_is_at(row, way) or (way.has_all_ports and row["address"] == way.address) for way in ways)


def _has_client(lists: Iterable[Sequence[str] | None], way: Way, client: str) -> bool:
    return any(has_address(network, way.plan.client(client)) for networks in lists for network in networks or ())


def _is_at(row: _Row, way: Way) -> bool:
    ranges, _slash, protocol = row["port"].partition("/")
    return row["address"] == way.address and any(has_port(f"{text}/{protocol}", way.port, way.protocol)
                                                 for text in ranges.split(","))


def _fate(is_in: bool) -> str:
    return "gets in" if is_in else "is kept out"
