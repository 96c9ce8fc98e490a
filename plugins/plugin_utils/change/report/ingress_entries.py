# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a review says about who may connect: the edits of ``node_ingress``, and the ways in that open or close."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import filterfalse
from typing import Any, NamedTuple

from ....module_utils.harms.harm import HarmKind, Risk
from ....module_utils.harms.ways import OPENS, OpenWay, WayRow, place_of
from ....module_utils.ingress.entries import read_entries, rules_in_family
from ....module_utils.messages import first_names
from ....module_utils.netfilter.rules.addresses import family_of
from ....module_utils.reconcile.outlook_fields import FLOATING_IPS
from ....module_utils.trace.compare.admission import FUTURE_ADDRESSES, Admission, port_key
from ....module_utils.trace.model.ranges import ANY, intersect, union
from ....module_utils.trace.model.values import network_ranges, protocol_number
from ...common.report.host_ranges import compact_hosts
from ..judge.evidence import HostEvidence
from ..judge.verdict import Verdict
from .causes import HostEdits
from .entries import ADDED, CHANGED, REMOVED, EffectLine, Entry, EntryKind

#: The kinds of harms that stand below these entries.
OF_INGRESS = (HarmKind.OPENED, HarmKind.KEPT_OUT, HarmKind.IDLE_ENTRY, HarmKind.HIDDEN_ENTRY)
_SIGNS = {"added": ADDED, "removed": REMOVED}
_REPAIRED = "repaired"
#: The number of rows that people get, and of the other ways below each.
_MOST_ROWS, _MOST_OTHERS = 30, 8
#: The kinds of ways that each node has.
_OF_SERVICES = ("node-port", "external")
#: Stands for the clients on a host that has not traced a way.
_NO_ENTRY = ""


def ingress_entries(hosts: Mapping[str, HostEdits], verdict: Verdict) -> Iterator[Entry]:
    """Yield one entry for each edit that is alike on some hosts."""
    alike: dict[tuple[str, str, str, tuple[EffectLine, ...]], list[str]] = defaultdict(list)
    lines_by_host: dict[str, dict[str, list[EffectLine]]] = defaultdict(lambda: defaultdict(list))
    for harm in (harm for harm in verdict.harms if harm.kind in OF_INGRESS):
        for host in harm.hosts:
            lines_by_host[host][harm.subject].append(EffectLine(harm.text, harm.risk == Risk.LOSS))
    for host, own in hosts.items():
        harms = lines_by_host[host]
        for edit in (edit for module in own.changing for edit in module.ingress_edits):
            lines = (*harms.pop(edit["entry"], ()), *map(EffectLine, edit["effects"]))
            alike[edit["entry"], edit["kind"], edit["change"], lines].append(host)
        for name, of_harms in harms.items():
            alike[name, "", "not edited", tuple(of_harms)].append(host)
    for (name, kind, change, lines), its_hosts in alike.items():
        yield Entry(EntryKind.DRIFT if kind == _REPAIRED else EntryKind.INGRESS, f"{EntryKind.INGRESS.value} {name}",
                    its_hosts, change, _SIGNS.get(kind, CHANGED), lines, is_loss=any(line.is_loss for line in lines),
                    names=[name], subjects=[name])


def joining_entries(hosts: Mapping[str, HostEdits]) -> Iterator[Entry]:
    """Yield an entry for the new nodes that some hosts keep out until they are written."""
    owners = {address: host for host, own in hosts.items() for address in own.addresses}
    closed: dict[str, dict[str, None]] = defaultdict(dict)
    for host, module in ((host, module) for host, own in hosts.items() for module in own.changing):
        for address in module.joining_nodes:
            closed[owners.get(address, address)][host] = None
    alike: dict[tuple[str, ...], list[str]] = defaultdict(list)
    for node, closed_hosts in closed.items():
        alike[tuple(closed_hosts)].append(node)
    for to_write, nodes in alike.items():
        they = "they can join" if nodes[1:] else "it can join"
        yield Entry(EntryKind.NODE, f"{'nodes' if nodes[1:] else 'node'} {first_names(nodes)}", to_write,
                    "let in by the ingress entries", ADDED,
                    [EffectLine(f"{compact_hosts(to_write)} must be written before {they}")], names=nodes)


class FleetWay(NamedTuple):
    """A row that is alike on some hosts."""

    row: WayRow
    hosts: Sequence[str]
    #: The ways to its pods that stay open, each with its hosts.
    others: Mapping[OpenWay, Sequence[str]]

    def data(self) -> dict[str, Any]:
        """Return an item of ``exposure`` in plan.json."""
        fields = self.row._asdict()
        return {**{name: fields[name] for name in ("change", "family", "address", "port", "leads_to",
                                                   "addresses_before", "addresses_after")},
                "hosts": list(self.hosts), "other_ways": [_other_text(*pair) for pair in self.others.items()]}


def fleet_ways(hosts: Mapping[str, HostEvidence], filters: Mapping[str, Mapping[str, Any]]) -> list[FleetWay]:
    """Return the rows of all hosts. ``filters``: the options of ``ingress_filter`` on each host."""
    alike: dict[WayRow, dict[str, WayRow]] = defaultdict(dict)
    for host, evidence in hosts.items():
        # A way that was closed to everybody has a row only for the verdict.
        for row in (row for row in evidence.way_rows if row.before or row.after):
            alike[row._replace(pods=(), others=(), entry_before="", entry_after="")][host] = row
    untraced = _UntracedWays(hosts, filters)
    ways = []
    for row, by_host in alike.items():
        others: dict[OpenWay, list[str]] = defaultdict(list)
        for host, way in (*((host, way) for host, own in by_host.items() for way in own.others),
                          *untraced.beside(by_host)):
            others[way].append(host)
        # A long list is cut, and this way has no row of its own.
        routed_first = sorted(others.items(), key=lambda pair: pair[0].kind != "routed")
        ways.append(FleetWay(row, list(by_host), dict(routed_first)))
    return sorted(ways, key=lambda way: (way.row.change != OPENS, not way.row.leads_to))


class _UntracedWays:
    """The ways to some pods on the hosts that have no such row. Only their ingress entries are known."""

    def __init__(self, hosts: Mapping[str, HostEvidence], filters: Mapping[str, Mapping[str, Any]]) -> None:
        self._hosts, self._filters = hosts, filters
        self._admissions: dict[tuple[str, str], Admission | None] = {}
        self._changed = {(host, row.family, row.address, row.port) for host, evidence in hosts.items()
                         for row in evidence.way_rows}

    def beside(self, by_host: Mapping[str, WayRow]) -> Iterator[tuple[str, OpenWay]]:
        """Yield each host with a way to the pods of a row."""
        row = next(iter(by_host.values()))
        ways = {way._replace(open_to=_NO_ENTRY): None for own in by_host.values() for way in own.others}
        if not (row.is_new or row.is_gone):
            ways[OpenWay(row.address, row.port, row.leads_to, row.kind, _NO_ENTRY)] = None
        pods = {pod for own in by_host.values() for pod in own.pods}
        of_services = [way for way in ways if way.kind in _OF_SERVICES]
        for host in filterfalse(by_host.__contains__, self._hosts):
            for way in (*of_services, *self._floating_ips(host, pods, row.address)):
                if (host, row.family, way.address, way.port) not in self._changed:
                    yield from ((host, way._replace(open_to=text)) for text in self._clients(host, row.family, way))

    def _floating_ips(self, host: str, pods: Container[str], own_address: str) -> list[OpenWay]:
        outlook = self._hosts[host].outlook
        return [OpenWay(address, "", "floating IP", "floating-ip", _NO_ENTRY)
                for address, pod in (outlook.after.get(FLOATING_IPS, {}) if outlook else {}).items()
                if pod in pods and address != own_address]

    def _clients(self, host: str, family: str, way: OpenWay) -> Iterator[str]:
        """Yield whom the entries of a host let in; nothing if they close the way."""
        admission, address = self._admission(host, family), way.address.partition(",")[0]
        if admission is None:
            return
        addresses = network_ranges(address) if family_of(address) else FUTURE_ADDRESSES
        if not way.port:
            # The entries of a floating IP can leave any of its ports open.
            has_entry = any(intersect(gate.addresses, addresses) for gate in admission.gates)
            yield "the clients that its entries allow" if has_entry else _NO_ENTRY
            return
        number, _slash, protocol = way.port.partition(", ")[0].partition("/")
        key = port_key(protocol_number(protocol), int(number.replace(",", " ").split()[0].partition("-")[0]))
        gate = next(gate for gate, own in admission.deciding(key) if intersect(own, addresses))
        if gate.clients:
            yield _NO_ENTRY if gate.clients == ANY else f"the clients of the entry {gate.name}"

    def _admission(self, host: str, family: str) -> Admission | None:
        if (host, family) not in self._admissions:
            options, outlook = self._filters.get(host, {}), self._hosts[host].outlook
            local = union(network_ranges(text) for text in (outlook.addresses if outlook else ())
                          if family_of(text) == family)
            self._admissions[host, family] = None
            with suppress(ValueError):
                entries = read_entries(options.get("entries") or (), []) if options.get("state") != "absent" else []
                self._admissions[host, family] = Admission(rules_in_family(entries, family), local)
        return self._admissions[host, family]


def way_entries(ways: Sequence[FleetWay]) -> list[Entry]:
    """Return the first rows as entries of the summary."""
    entries = [Entry(EntryKind(row.change), _title(row.address, row.port, row.leads_to, row.family), hosts,
                     _counts(row), effects=list(_lines(row, others))) for row, hosts, others in ways[:_MOST_ROWS]]
    if rest := ways[_MOST_ROWS:]:
        entries.append(Entry(EntryKind.NOTE, f"and {len(rest)} more ways in, which the JSON file lists", [],
                             shows_hosts=False))
    return entries


def _title(address: str, port: str, leads_to: str, family: str = "") -> str:
    return place_of(address, port, family) + (f" ({leads_to})" if leads_to else "")


def _counts(row: WayRow) -> str:
    before, after = map(_count, (row.addresses_before, row.addresses_after))
    return f"{before} → {after} {'address' if row.addresses_after == 1 else 'addresses'}"


def _count(count: int | None) -> str:
    """Nobody can read the 25 digits of a network of IPv6."""
    if count is None:
        return "all"
    return f"{count:,}" if count <= 2 ** 32 else f"{count:.1e}"


def _lines(row: WayRow, others: Mapping[OpenWay, Sequence[str]]) -> Iterable[EffectLine]:
    if row.difference:
        yield EffectLine(f"now {'open' if row.change == OPENS else 'closed'} to {row.difference}")
    elif row.after and row.addresses_after is not None:
        yield EffectLine(f"now open only to {row.after}")
    if row.doubt:
        yield EffectLine(f"these numbers are uncertain: {row.doubt}")
    yield from (EffectLine(f"also open: {_other_text(*pair)}") for pair in list(others.items())[:_MOST_OTHERS])
    if len(others) > _MOST_OTHERS:
        yield EffectLine(f"also open: {len(others) - _MOST_OTHERS} more ways, which the JSON file lists")


def _other_text(way: OpenWay, hosts: Sequence[str]) -> str:
    clients = f"to {way.open_to}" if way.open_to else "where no entry limits it"
    return f"{_title(way.address, way.port, way.leads_to)} on {compact_hosts(hosts)}, {clients}"
