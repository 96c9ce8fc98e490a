# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the new ingress entries that keep nobody out.

An entry for a port on which nothing listens is no fault by itself, because its program or Service may come later. It is
one if that port is open elsewhere: the entry then lacks its ``address``, or has the wrong protocol.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from ..exposure.model import Way
from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind
from ..harms.ways import place_of
from ..ingress.entries import IngressEntry
from ..ingress.filter_change import AFTER, FamilyChange, destination_of
from ..messages import first_names
from ..netfilter.rules.addresses import family_of
from ..trace.compare.admission import Admission, Gate, port_keys, ports_by_protocol
from ..trace.compare.frontends import cluster_ips
from ..trace.model.ranges import ANY, Ranges, RangesIndex, intersect, intervals, subtract, union
from ..trace.model.values import network_ranges
from .changed_ways import WayComparison
from .way_rows import WayRows, ports_text

#: An entry or a floating IP with so many ports is meant for no single program. It shares one with others by chance.
_WIDE_RANGE = 1000


class EntryCover(NamedTuple):
    """What a new entry has to do on one node."""

    #: Whether it has a way in.
    protects: bool = False
    #: The open ways with one of its ports at which it has none.
    missed: Sequence[str] = ()


def _new_gates(change: FamilyChange, entries: Sequence[IngressEntry]) -> list[tuple[IngressEntry, Gate]]:
    """Return the entries whose address and ports the last run did not have."""
    family, old = change.host.family, set(map(destination_of, change.last))
    new = [entry for entry in entries if family in entry.rules and destination_of(entry.rules[family]) not in old]
    return list(zip(new, Admission([entry.rules[family] for entry in new], change.host.local).gates))


def hidden_entries(changes: Sequence[FamilyChange], entries: Sequence[IngressEntry],
                   last: Sequence[IngressEntry]) -> Iterator[Harm]:
    """Yield a harm for each new entry that decides nothing, unless the earlier ones allow the same clients."""
    deciding = {region.gates[AFTER].name for change in changes for region in change.regions}
    first = {entry.destination: entry for entry in reversed(entries)}
    for entry in entries:
        if first[entry.destination] is entry and entry.name in deciding:
            continue
        is_old = any(old.destination == entry.destination and _allowed(old) == _allowed(entry) for old in last)
        if not is_old and (hiding := sorted({name for change in changes for name in _hiding(change, entry)})):
            yield Harm(HarmKind.HIDDEN_ENTRY, entry.name, f"{entry.place} decides nothing, because the earlier entry "
                       f"{first_names(hiding)} has all its ports, and allows other clients", Cause.EDIT,
                       identity=f"hidden by {hiding} {_allowed(entry)}")


def _allowed(entry: IngressEntry) -> list[tuple[str, ...]]:
    return [rule.allow for rule in entry.rules.values()]


def _hiding(change: FamilyChange, entry: IngressEntry) -> Iterator[str]:
    if rule := entry.rules.get(change.host.family):
        [gate] = Admission([rule], change.host.local).gates
        yield from (region.gates[AFTER].name for region in change.regions
                    if intersect(region.ports, gate.ports) and intersect(region.addresses, gate.addresses)
                    and region.gates[AFTER].clients != gate.clients)


def entry_covers(comparisons: Sequence[WayComparison], entries: Sequence[IngressEntry],
                 floating_ips: Collection[str]) -> dict[str, EntryCover]:
    """Return the answer for each new entry. ``floating_ips``: all of the node's list, also without a pod here."""
    protects: dict[str, bool] = defaultdict(bool)
    missed: dict[str, list[str]] = defaultdict(list)
    for comparison in comparisons:
        gates = [(entry, gate) for entry, gate in _new_gates(comparison.change, entries) if gate.clients != ANY]
        ways = _KnownWays(comparison, floating_ips) if gates else None
        for entry, gate in gates:
            assert ways is not None
            unused = ways.unused_ports(gate)
            protects[entry.name] |= len(unused) < len(gate.ports) // 2
            missed[entry.name] += ways.open_elsewhere(gate, unused)
    return {name: EntryCover(protects[name], list(dict.fromkeys(texts))) for name, texts in missed.items()}


def idle_entries(covers: dict[str, EntryCover]) -> Iterator[Harm]:
    """Yield a harm for each entry that has no way in, while one with its port is open."""
    for name, (protects, missed) in covers.items():
        if missed and not protects:
            yield Harm(HarmKind.IDLE_ENTRY, name, f"it protects nothing, and {first_names(missed)} stays open. Check "
                       "its address and its protocol", Cause.EDIT, identity="protects nothing")


def _is_wide(ports: Ranges) -> bool:
    return sum(end - first for first, end in intervals(ports)) >= _WIDE_RANGE


class _KnownWays:
    """The ways in of one family after a run."""

    def __init__(self, comparison: WayComparison, floating_ips: Collection[str]) -> None:
        self._comparison, exposure, change = comparison, comparison.unfiltered, comparison.change
        self._ways = exposure.ways()
        self._index = RangesIndex(way.ports for way in self._ways)
        mapped = union(network_ranges(text) for text in floating_ips if family_of(text) == change.host.family)
        #: The addresses that have no rows, but at which an entry can still be right.
        self._elsewhere = subtract(union([mapped, change.after.inside, cluster_ips(exposure.rules)]),
                                   union([change.host.local, *(way.addresses for way in self._ways)]))

    def _with_ports(self, ports: Ranges) -> Iterator[Way]:
        return map(self._ways.__getitem__, self._index.overlapping(ports))

    def unused_ports(self, gate: Gate) -> list[Ranges]:
        """Return the ports and ranges of an entry in which it has no way in."""
        if intersect(gate.addresses, self._elsewhere):
            return []
        return [keys for keys in intervals(gate.ports) if not any(
            intersect(way.addresses, gate.addresses) and intersect(port_keys(way.protocol, way.ports), keys)
            for _protocol, ports in ports_by_protocol(keys) for way in self._with_ports(ports))]

    def open_elsewhere(self, gate: Gate, unused: Sequence[Ranges]) -> Iterator[str]:
        """Yield the open ways with these port numbers about which no entry decides."""
        near = [way._replace(ports=intersect(way.ports, ports))
                for keys in unused for _protocol, ports in ports_by_protocol(keys) for way in self._with_ports(ports)
                if not (_is_wide(ports) or _is_wide(way.ports)) or intersect(way.addresses, gate.addresses)]
        after, texts = self._comparison.change.after, WayRows(self._comparison)
        for row in self._comparison.planned.rows(near) if near else ():
            way = row.way
            is_free = any(not decider.name and intersect(addresses, way.addresses)
                          for decider, addresses in after.deciding(port_keys(way.protocol, way.ports)[0]))
            if is_free and (row.open_to or row.unserved):
                yield f"{place_of(texts.address_of(way), ports_text([way]))} ({way.leads_to})"
