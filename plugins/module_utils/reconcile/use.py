# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Counts the tracked connections that would fail or get another source."""

from __future__ import annotations

import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

from ..netfilter.errors import FlowError
from ..netfilter.kernel.conntrack import FlowPath, working_paths
from ..trace.compare.affected import Destination, matching
from ..trace.compare.destinations import is_translated
from ..trace.compare.difference import TrafficChange
from ..trace.compare.kinds import Failure
from ..trace.compare.pools import Pools
from ..trace.compare.rows import Row, RowContent
from ..trace.compare.traffic import RulesChange
from ..trace.model.actions import NODE_ADDRESS
from ..trace.model.describe import describe_addresses, describe_endpoint
from ..trace.model.packets import ESTABLISHED, Packets
from ..trace.model.ranges import ANY, Ranges, contains, intersect, only, single, union
from ..trace.model.rules import ACCEPT, RuleTable
from ..trace.model.values import INTERNET, network_ranges
from .outlook_fields import THE_OUTSIDE, FoundUse, UsedPath

_SECONDS = 10
#: So many paths of a family are told apart, and then as many clients. Further connections are only counted.
_MOST_PATHS = 1000
#: Selects the rules that are worth parsing.
_may_translate = re.compile("masquerade|[ds]nat", re.IGNORECASE).search
_may_skip_tracking = re.compile("notrack", re.IGNORECASE).search
#: No node tracks neighbour discovery, and Felix does not track its tunnel.
_ICMPV6, _VXLAN = single(58), single(4789)
_SOURCES = {"": "the addresses of pods", NODE_ADDRESS: "the addresses of nodes"}

#: The ``row_key`` of lost connections, with their row.
LostRow = tuple[str, Row, RowContent]


class _LostPackets(NamedTuple):
    """Packets of one row that could work before, and fail or have another source afterwards."""

    key: str
    packets: Packets
    #: Whether the old rules translate their destination. A range can also have addresses of Services, which stay.
    translations: frozenset[bool]
    #: The hosts behind the interfaces to which the loss is limited.
    receivers: Ranges
    #: Whether these are the replies of the lost connections.
    are_replies: bool = False

    def has(self, path: FlowPath) -> bool:
        packets = self.packets
        if self.are_replies:
            return contains(packets.source, path.receiver) and contains(packets.destination, path.client)
        return (contains(packets.source, path.client) and contains(packets.destination, path.destination)
                and ((path.receiver, path.receiver_port) != (path.destination, path.port)) in self.translations
                and contains(packets.protocol, path.protocol) and contains(self.receivers, path.receiver))


def find_use(rows: Sequence[LostRow]) -> FoundUse:
    """Read the kernel's table once for each family that has a loss."""
    use: FoundUse = {"paths": {}, "untracked": [],
                     "sources": {key: _sources(content) for key, _row, content in rows if not content.is_loss}}
    deadline = time.monotonic() + _SECONDS
    for family, rules in {row.family: content.comparison.others.rules for _key, row, content in rows}.items():
        own = [lost_row for lost_row in rows if lost_row[1].family == family]
        tally = _Tally(rules, (lost for lost_row in own for lost in _counted_packets(*lost_row)))
        use["untracked"] += _untracked_rows(rules, own)
        try:
            if not tally.add(working_paths(family, deadline)) and not _tracks_connections(rules):
                use["unknown"] = "the node may not track connections yet"
        except FlowError as error:
            use["unknown"] = str(error)
        for key, path in tally.used_paths():
            use["paths"].setdefault(key, []).append(path)
    return use


def _all_rules(rules: RulesChange) -> Iterator[tuple[RuleTable, str]]:
    return ((model, rule) for model in rules.before.models.values() for chain in model.chains.values()
            for rule in chain)


def _untracked_rows(rules: RulesChange, rows: Sequence[LostRow]) -> list[str]:
    if not any(_may_skip_tracking(rule) for _model, rule in _all_rules(rules)):
        return []
    return [key for key, row, content in rows if _has_untracked(row, content)]


def _has_untracked(row: Row, content: RowContent) -> bool:
    """Return whether the old rules can pass packets of a row without tracking. Translated ones are always tracked."""
    comparison = content.comparison
    for change in content.changes:
        if not all(outcome.address or outcome.new_source for outcome in change.before):
            packets = comparison.destinations.without_frontends(change, row.service).who.packets
            ends = comparison.trace(comparison.others.rules.before, packets, change.from_node)
            if not ends or any(verdict == ACCEPT and not branch.is_tracked and branch.packets.protocol != _ICMPV6
                               and branch.packets.destination_port != _VXLAN for verdict, branch in ends):
                return True
    return False


def _sources(content: RowContent) -> list[tuple[str, str]]:
    rules = content.comparison.rules.before
    outside = network_ranges(INTERNET[rules.family])
    return sorted({(THE_OUTSIDE if len(hosts) > 2 and intersect(hosts, outside) else describe_addresses(rules, hosts),
                    _SOURCES.get(source, source))
                   for change in content.changes for hosts, source in content.comparison.judge.new_sources(change)})


def _tracks_connections(rules: RulesChange) -> bool:
    """The kernel tracks connections only while a rule needs that. One that translates addresses does."""
    candidates = ((model, rule) for model, rule in _all_rules(rules) if _may_translate(rule))
    return any(branch.new_source or branch.original
               for model, rule in candidates for branch in matching(model, rule, Destination()))


def _counted_packets(key: str, row: Row, content: RowContent) -> Iterator[_LostPackets]:
    comparison = content.comparison
    receivers = comparison.hosts_behind(row)
    for change in content.changes:
        whole = _LostPackets(key, change.who.packets, _translations(change), receivers)
        if not content.is_loss:
            yield from (whole._replace(receivers=intersect(receivers, hosts))
                        for hosts, _source in comparison.judge.new_sources(change))
            continue
        for part in (part for part in comparison.failing_parts(change, row.service) if part.is_loss):
            packets = whole.packets._replace(source=part.clients)
            if part.failure == Failure.DISPLACED or not is_translated(change):
                packets = packets._replace(destination=part.hosts)
            yield whole._replace(packets=packets)
            if part.failure == Failure.STOPPED and _stops_replies(content, change, packets):
                yield whole._replace(packets=packets, are_replies=True)


def _stops_replies(content: RowContent, change: TrafficChange, packets: Packets) -> bool:
    """Return whether a range also stops the replies to its own clients. An earlier rule can accept them."""
    if is_translated(change) or packets.destination_port != ANY:
        return False
    comparison = content.comparison
    ends = comparison.trace(comparison.rules.after, packets._replace(state=ESTABLISHED), change.from_node)
    return not ends or any(end.verdict != ACCEPT for end in ends)


def _translations(change: TrafficChange) -> frozenset[bool]:
    """An endpoint on the node itself can have the address and port of its frontend."""
    is_itself = any(intersect(outcome.address, change.who.packets.destination) for outcome in change.before)
    return frozenset((True, False) if is_itself else (bool(outcome.address) for outcome in change.before))


class _Tally:
    """The lost connections of one family."""

    def __init__(self, rules: RulesChange, lost: Iterable[_LostPackets]) -> None:
        self._rules = rules
        self._by_address: dict[int | None, list[_LostPackets]] = defaultdict(list)
        for packets in lost:
            self._by_address[None if packets.are_replies else only(packets.packets.destination)].append(packets)
        self._entries = [name for name in rules.addresses.names if name.changed_entry]
        self._candidates = lru_cache(_MOST_PATHS)(self._with_port)
        self._entries_of = lru_cache(_MOST_PATHS)(self._having)
        #: By row, changed entries, client and path. The last two are None beyond their limits.
        self._counts: Counter[tuple[str, frozenset[str], int | None, FlowPath | None]] = Counter()

    def add(self, paths: Iterable[FlowPath]) -> bool:
        """Count flows, and return whether there are any, lost or not."""
        path = None
        for path in paths:
            address = path.destination if path.destination in self._by_address else None
            for key in {lost.key for lost in self._candidates(address, path.port) if lost.has(path)}:
                self._count(key, path)
        return path is not None

    def _with_port(self, address: int | None, port: int) -> list[_LostPackets]:
        return [lost for known in dict.fromkeys((address, None)) for lost in self._by_address[known]
                if contains(lost.packets.destination_port, port)]

    def _having(self, address: int) -> frozenset[str]:
        return frozenset(name.changed_entry for name in self._entries if contains(name.addresses, address))

    def _count(self, key: str, path: FlowPath) -> None:
        counts = self._counts
        entries = self._entries_of(path.client) | self._entries_of(path.destination) | self._entries_of(path.receiver)
        if len(counts) < _MOST_PATHS or (key, entries, path.client, path) in counts:
            counts[key, entries, path.client, path] += 1
        elif len(counts) < 2 * _MOST_PATHS or (key, entries, path.client, None) in counts:
            counts[key, entries, path.client, None] += 1
        else:
            counts[key, entries, None, None] += 1

    def used_paths(self) -> Iterator[tuple[str, UsedPath]]:
        """Yield the counts, each with the key of its row."""
        rules = self._rules
        inside = union([(rules.pools or Pools.of(rules.before)).all, rules.surroundings.own_pods, rules.before.local,
                        rules.addresses.pods])
        for (key, entries, client, path), count in self._counts.items():
            yield key, {"client": "" if client is None else rules.before.address_text(client),
                        "is_inside": client is not None and contains(inside, client),
                        "connections": count, "entries": sorted(entries),
                        "destination": describe_endpoint(rules.before, single(path.destination), single(path.port))
                        if path else "",
                        "arrives": f"{path.client} {path.destination} {path.protocol} {path.port}" if path else "",
                        "leaves": f"{path.new_source} {path.receiver} {path.protocol} {path.receiver_port}"
                        if path else ""}
