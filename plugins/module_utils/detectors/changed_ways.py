# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares who gets to each way in before and after a run, in one family.

Only the ways that a run can change are traced, through all rules but the filter. The filter then takes from their
clients, once as the node has it, once as the last run has left it, and once as it is planned. So one trace shows what
changes now, and what the edit does on a node whose filter was flushed.

A port of an entry on which nothing listens counts as open behind the filter: its program may only be stopped, and a
firewall does not close it for a later Service.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache
from typing import Any, NamedTuple

from ..cluster.inside import ClusterAddresses
from ..exposure.model import Row, Way, WayKind
from ..exposure.table import Exposure
from ..ingress.filter_change import AFTER, INTENDED, PRESENT, FamilyChange
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import INGRESS_MODULE, TABLE, inner_addresses, with_part
from ..node_state.state import NodeState
from ..pods.local import LOCAL_PODS
from ..reconcile.assumed_state import AssumedState
from ..trace.compare.admission import FUTURE_ADDRESSES, Gate, Region, port_keys, ports_by_protocol
from ..trace.model.describe import describe_protocol
from ..trace.model.ranges import ANY, Ranges, RangesIndex, intersect, single, subtract, union
from ..trace.model.values import network_ranges


class ComparedWay(NamedTuple):
    """A way in, or the part of one about which the same entries decide."""

    way: Way
    #: These two are in the order ``PRESENT``, ``INTENDED``, ``AFTER``. The clients are those outside the cluster.
    gates: tuple[Gate, ...]
    clients: tuple[Ranges, ...]
    pods: Ranges
    #: Why the other rules may keep some of these clients out.
    doubt: str
    is_new: bool
    is_gone: bool

    @property
    def leaves_entry(self) -> bool:
        """Whether it ends, and had an entry. It may come back at a place without one."""
        return self.is_gone and bool(self.gates[PRESENT].name)


class _Traced(NamedTuple):
    """A way with the clients that all rules but the filter let through. None stands for no way on that side."""

    way: Way
    before: Ranges | None
    after: Ranges | None
    pods: Ranges
    doubt: str


class WayComparison:
    """The ways in of one family. Raises ``NetfilterError``."""

    def __init__(self, states: tuple[NodeState, NodeState], change: FamilyChange, opened: Ranges,
                 ports: Collection[int] | None, objects: Sequence[Any] = ()) -> None:
        """``states``: before and after the run. ``opened``: the addresses that count as inside without being pods.

        ``ports``: those whose other rules change. None if the run changes only the filter. ``objects``: see
        ``Exposure``.
        """
        self.change, self._states, self._ports, self._objects = change, states, ports, objects
        self._inside = (change.before.inside, subtract(change.intended.inside, opened), change.after.inside)
        old, new = (inner_addresses(part, INGRESS_MODULE) for part in (change.old_part, change.new_part))
        # The network of a node that leaves is not worth a line for each port.
        left = change.lost_inside if set(old[1]) - set(new[1]) else ()
        self._cluster = union([subtract(change.after.inside if change.new else change.before.inside, opened), left])
        self._pod_networks = subtract(union(map(network_ranges, (new if change.new else old)[0])), opened)
        self._nodes = sorted({*old[1], *new[1]})
        self._admitted = lru_cache(maxsize=None)(self._admit)

    def _exposure(self, state: NodeState, has_filter: bool = False) -> Exposure:
        change, family = self.change, self.change.host.family
        table = with_part(state.own_table(family), INGRESS_MODULE, change.new_part if has_filter else None)
        machines = union([change.host.local, *map(network_ranges, self._nodes)])
        pods = change.names(union([self._pod_networks, subtract(self._cluster, machines)]))
        return Exposure(AssumedState(state).with_table(family, TABLE, table), family,
                        ClusterAddresses(pods, self._nodes), self._pod_names, self._objects)

    @cached_property
    def _pod_names(self) -> dict[str, str]:
        with suppress(NetfilterError):
            return {address: pod.name for pod in self._states[0].read(LOCAL_PODS) if pod.name
                    for address in pod.addresses}
        return {}

    @cached_property
    def unfiltered(self) -> Exposure:
        """The ways in after the run, without the filter."""
        return self._exposure(self._states[1])

    @cached_property
    def planned(self) -> Exposure:
        """The ways in after the run."""
        return self._exposure(self._states[1], has_filter=True) if self.change.new_part else self.unfiltered

    def _admit(self, clients: Ranges, allowed: Ranges, side: int) -> Ranges:
        return intersect(clients, union([allowed, self._inside[side]]))

    @cached_property
    def compared(self) -> list[ComparedWay]:
        """The ways whose clients differ between any two sides."""
        regions = self.change.regions
        index = RangesIndex(region.ports for region in regions)
        parts = {}
        for traced in self._traced():
            keys = port_keys(traced.way.protocol, traced.way.ports)
            for region in map(regions.__getitem__, index.overlapping(keys)):
                if addresses := intersect(traced.way.addresses, region.addresses):
                    ports = union(numbers for _protocol, numbers in ports_by_protocol(intersect(keys, region.ports)))
                    way = traced.way._replace(addresses=addresses, ports=ports)
                    parts[way] = self._compare(traced._replace(way=way), region)
        return [part for part in parts.values() if len(set(part.clients)) > 1 or part.leaves_entry]

    def _compare(self, traced: _Traced, region: Region) -> ComparedWay:
        is_unused = traced.before is None and traced.after is None
        before, after = 2 * (self.unfiltered.clients,) if is_unused else (traced.before or (), traced.after or ())
        clients = tuple(self._admitted(passing, region.gates[side].clients, side)
                        for side, passing in ((PRESENT, before), (INTENDED, after), (AFTER, after)))
        return ComparedWay(traced.way, region.gates, clients, traced.pods, "" if is_unused else traced.doubt,
                           traced.before is None and not is_unused, traced.after is None and not is_unused)

    def _traced(self) -> Iterator[_Traced]:
        ways = list(self._of_filter())
        needs_trace = {way: way.addresses != FUTURE_ADDRESSES and (self._ports is not None or self._is_used(way))
                       for way in ways}
        yield from (_Traced(way, None, None, (), "") for way in ways if not needs_trace[way])
        ways = list(filter(needs_trace.get, ways))
        if self._ports is not None:
            yield from self._of_both_states(ways, union(map(single, self._ports)))
        elif ways:
            for row in self.unfiltered.rows(ways):
                yield _Traced(row.way, self._passing(row), self._passing(row), row.pods, row.doubt)

    def _is_used(self, asked: Way) -> bool:
        return any(way.protocol == asked.protocol and intersect(way.ports, asked.ports)
                   and intersect(way.addresses, asked.addresses) for way in self.unfiltered.ways())

    def _of_both_states(self, ways: list[Way], ports: Ranges) -> Iterator[_Traced]:
        old = self._exposure(self._states[0])
        old_ways, new_ways = set(old.ways()), set(self.unfiltered.ways())
        ways += sorted(way for way in old_ways | new_ways if way not in old_ways or way not in new_ways or (
            way.kind != WayKind.LISTENER and intersect(way.ports, ports)))
        if ways:
            yield from self._paired(old.rows(ways), self.unfiltered.rows(ways))

    def _paired(self, old: Sequence[Row], new: Sequence[Row]) -> Iterator[_Traced]:
        index = RangesIndex(port_keys(row.way.protocol, row.way.ports) for row in old)
        same = {row.way: row for row in old}
        for row in new:
            near = [same[row.way]] if row.way in same else map(old.__getitem__, index.overlapping(
                port_keys(row.way.protocol, row.way.ports)))
            for earlier in near:
                way = (earlier if row.way.kind == WayKind.UNUSED else row).way._replace(
                    addresses=intersect(row.way.addresses, earlier.way.addresses),
                    ports=intersect(row.way.ports, earlier.way.ports))
                yield _Traced(way, self._passing(earlier, row), self._passing(row, earlier), row.pods or earlier.pods,
                              row.doubt or earlier.doubt)

    def _passing(self, row: Row, other: Row | None = None) -> Ranges | None:
        """Endpoints come and go, so their lack keeps nobody out. What is unknown keeps nobody out either.

        A Service without endpoints has no rules for its clients, so it has those of the ``other`` side.
        """
        if row.way.kind == WayKind.UNUSED:
            return None
        of_other = self._passing(other) if other else None
        unserved = row.unserved if of_other is None else intersect(row.unserved, of_other)
        return union([row.possible if row.open_to is None else row.open_to, unserved])

    def _of_filter(self) -> Iterator[Way]:
        """Yield the destinations at which the three filters differ for clients outside."""
        outside, local = subtract(ANY, self._cluster), union([self.change.host.local, FUTURE_ADDRESSES])
        for region in self.change.regions:
            if len({self._admitted(outside, gate.clients, side) for side, gate in enumerate(region.gates)}) > 1:
                # A node without an address in this family can get one at any time.
                own = intersect(region.addresses, self.unfiltered.addresses or FUTURE_ADDRESSES)
                by_protocol: dict[int, list[Ranges]] = {}
                for protocol, ports in ports_by_protocol(region.ports):
                    by_protocol.setdefault(protocol, []).append(ports)
                yield from (Way(addresses, describe_protocol(single(protocol)), union(ports))
                            for addresses in (own, subtract(region.addresses, local)) if addresses
                            for protocol, ports in by_protocol.items())
