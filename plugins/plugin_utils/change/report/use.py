# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says who uses a loss or gets a new source, from the tracked connections. Clients outside are only counted."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from ....module_utils.messages import join_first
from ....module_utils.reconcile.outlook_fields import THE_OUTSIDE, FoundUse, UsedPath
from ....module_utils.trace.compare.effects import OF_SOURCES, Effect
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from .causes import CausedChange, HostEdits
from .containers import container_review
from .entries import ADDED, Entry, EntryKind, LossUse, counted_as

_MAX_NAMES = 3
#: Paths, each with the change that loses it.
_Paths = Sequence[tuple[CausedChange, UsedPath]]
#: Changes, each with the hosts that will see another source, and with that source.
_NewSources = list[tuple[CausedChange, str, str]]


def with_use(entry: Entry, hosts: Mapping[str, HostEdits]) -> Entry:
    """Return an entry with the use of its lost connections. Previews, containers and tasks of users count none."""
    counting = {row.host: use for row in entry.lost_rows if (use := hosts[row.host].use)}
    if not counting or container_review():
        return entry
    paths = list(_each_once(_paths_of(entry, counting)))
    unknown = _unknown_uses(entry, hosts, counting)
    texts = [_in_use(paths, entry, hosts)] if paths else []
    if unknown:
        texts.append(f"the use on {compact_hosts(unknown)} is unknown: {next(iter(unknown.values()))}")
    count = sum(path["connections"] for _row, path in paths)
    return entry._replace(use=LossUse("; ".join(texts) or _unused(entry, counting.values()), count, not unknown))


def _unknown_uses(entry: Entry, hosts: Mapping[str, HostEdits], counting: Mapping[str, FoundUse]) -> dict[str, str]:
    """Return why hosts can have more connections than they have counted."""
    untracked = {row.host: "a rule exempts some of these packets from connection tracking" for row in entry.lost_rows
                 if row.change.key in hosts[row.host].use.get("untracked", ())}
    return {host: reason for host, use in counting.items()
            if (reason := use.get("unknown") or hosts[host].gap or untracked.get(host))}


def with_new_sources(entry: Entry, hosts: Mapping[str, HostEdits]) -> Entry:
    """Return an entry with a warning if hosts outside the cluster will see another source address."""
    nodes = {address for own in hosts.values() for address in own.addresses} if entry.harmless_rows else set()
    seen = [(row, receivers, source) for row in entry.harmless_rows if not OF_SOURCES.isdisjoint(row.change.effects)
            for receivers, source in hosts[row.host].use.get("sources", {}).get(row.change.key, ())
            if receivers not in nodes]
    if entry.is_own_range:
        seen = _without_own_range(entry, seen, hosts)
    if not seen:
        return entry
    use = with_use(entry._replace(lost_rows=[row for row, _receivers, _source in seen]), hosts).use
    text = f"{_who_sees(seen)} as the source, which needs a route back and may meet a firewall"
    return entry._replace(warnings=[*entry.warnings, f"{text}; {use.text}" if use else text])


def _without_own_range(entry: Entry, seen: _NewSources, hosts: Mapping[str, HostEdits]) -> _NewSources:
    """Leave out that a new pool ends the masquerading towards its range, unless a connection shows a host there.

    If the CNI has a rule for each pod, a pool that does the same changes only addresses that no pod has.
    """
    within = [row for row, _receivers, _source in seen if Effect.MASQUERADED not in row.change.effects]
    if with_use(entry._replace(lost_rows=within), hosts).is_in_use:
        return seen
    return [(row, receivers, source) for row, receivers, source in seen
            if Effect.MASQUERADED in row.change.effects and hosts[row.host].redundant_pools.isdisjoint(entry.names)]


def _who_sees(seen: _NewSources) -> str:
    """Return a text such as ``10.0.0.0/8 will see the addresses of nodes``, with one part for each set of receivers."""
    by_source = defaultdict(set)
    for _row, receivers, source in seen:
        by_source[source].add(receivers)
    by_receivers = defaultdict(list)
    for source, named in sorted(by_source.items()):
        by_receivers[THE_OUTSIDE if THE_OUTSIDE in named else first_of(sorted(named))].append(source)
    return first_of((f"{who} will see {first_of(sources)}" for who, sources in by_receivers.items()), ", and ")


def _paths_of(entry: Entry, counting: Mapping[str, FoundUse]) -> _Paths:
    """Return the paths of an entry. A row can be about several pools or ranges, each of which has its own."""
    paths, seen = [], set()
    for row in entry.lost_rows:
        own = set(entry.names).intersection(row.change.entries)
        for path in counting.get(row.host, {}).get("paths", {}).get(row.change.key, ()):
            concerned = set(path["entries"]).intersection(row.change.entries)
            # Two rows can have the same connections, on different interfaces.
            key = (row.host, path["arrives"] or row.change.key, path["leaves"], path["client"], *path["entries"])
            if key not in seen and not (own and concerned and own.isdisjoint(concerned)):
                seen.add(key)
                paths.append((row, path))
    return paths


def _each_once(paths: _Paths) -> Iterator[tuple[CausedChange, UsedPath]]:
    """Yield the paths without the connections that the node before has counted."""
    senders = defaultdict(list)
    for row, path in paths:
        if path["leaves"]:
            senders[path["leaves"]].append((row.host, path))
    for row, path in paths:
        # Without a translation, nothing tells which of two nodes is the first.
        earlier = sum(other["connections"] for host, other in senders[path["arrives"]] if host != row.host
                      and (host < row.host or other["arrives"] != path["leaves"]))
        if path["connections"] > earlier:
            yield row, {**path, "connections": path["connections"] - earlier}


def _in_use(paths: _Paths, entry: Entry, hosts: Mapping[str, HostEdits]) -> str:
    total = counted_as(sum(path["connections"] for _row, path in paths), "connection", "connections")
    text = f"in use: {total} from {_clients(paths, hosts)}"
    if entry.kind == EntryKind.RANGE or (entry.kind == EntryKind.POOL and entry.sign == ADDED):
        return text + _busiest(paths)
    services = sorted({row.change.service_name for row, _path in paths})
    if all(services) and len({row.change.service_name for row in entry.lost_rows}) > 1:
        return f"{text}, to {join_first(services, _MAX_NAMES)}"
    return text


def _busiest(paths: _Paths) -> str:
    counts: Counter[str] = Counter()
    for _row, path in paths:
        counts[path["destination"]] += path["connections"]
    names = sorted(filter(None, counts), key=lambda name: (-counts[name], name))
    return f", to {join_first(names, _MAX_NAMES)}" if names else ""


def _clients(paths: _Paths, hosts: Mapping[str, HostEdits]) -> str:
    nodes = {address: host for host, own in hosts.items() for address in own.addresses}
    named: Counter[str] = Counter()
    outside = set()
    for row, path in paths:
        address, own = path["client"], hosts[row.host]
        name = row.host if address in own.addresses else nodes.get(address) or own.use.get("names", {}).get(address)
        if name or path["is_inside"]:
            named[name or address] += path["connections"]
        else:
            outside.add(address)
    parts = [join_first(sorted(named, key=lambda name: (-named[name], name)), _MAX_NAMES)]
    if count := len(outside - {""}):
        parts.append(f"{counted_as(count, 'client', 'clients')} outside")
    if "" in outside:
        parts.append("further clients")
    return " and ".join(filter(None, parts))


def _unused(entry: Entry, uses: Collection[FoundUse]) -> str:
    has_lost_masquerading = entry.kind == EntryKind.POOL and entry.sign != ADDED
    if not has_lost_masquerading:
        return "no recent connections"
    has_pods = any(name in use["pools_with_pods"] for use in uses for name in entry.names)
    return "it has pods, but no recent connections" if has_pods else "no pods, and no recent connections"
