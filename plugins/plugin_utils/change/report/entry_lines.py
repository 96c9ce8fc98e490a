# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says what a plan does to the floating IPs, pools and blocked ranges of all nodes, and checks them as a whole."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import NamedTuple

from ....module_utils.felix.address_names import BLOCKED_RANGES, FLOATING_IPS, POOLS
from ....module_utils.trace.compare.losses import Failure
from ....module_utils.trace.model.describe import THIS_NODE
from ....module_utils.trace.model.ranges import subtract, union
from ....module_utils.trace.model.values import network_ranges
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import Change
from ...common.report.values import first_of
from .lines import HostChange, SummaryLine, foreign_source_warning

_STOPPED = {"drop": "dropped", "reject": "rejected"}


class Outlook(NamedTuple):
    """What ``commands/outlook.py`` returns about one host, besides the effects on traffic."""

    #: The value of each entry, by kind.
    before: Mapping[str, Mapping[str, str]]
    after: Mapping[str, Mapping[str, str]]
    addresses: Sequence[str]
    #: Network and gateway.
    routes: Sequence[Sequence[str]]
    #: False if the host has too many, and has returned only the routes of its own floating IPs.
    has_all_routes: bool
    #: The networks that kube-proxy treats as those of pods. Only a host that gets a new pool returns them.
    cluster_cidrs: Sequence[str]

    def changes(self, kind: str) -> Iterator[tuple[str, str | None, str | None]]:
        """Yield each entry that changes, with its old and new value. None stands for no entry."""
        old, new = self.before.get(kind, {}), self.after.get(kind, {})
        return ((entry, old.get(entry), new.get(entry)) for entry in {**old, **new} if old.get(entry) != new.get(entry))


def entry_lines(outlooks: Mapping[str, Outlook],
                rows: Sequence[HostChange]) -> tuple[list[SummaryLine], list[HostChange]]:
    """Return the lines about floating IPs, pools and blocked ranges, and the changes that they do not stand for."""
    by_entry = _by_entry(rows)
    lines: list[SummaryLine] = []
    explained: set[int] = set()

    def changes_of(entry: str, hosts: Iterable[str], is_its: Callable[[Change], bool]) -> list[Change]:
        its_rows = [row for row in by_entry.get(entry, ()) if is_its(row.change) and not {*hosts}.isdisjoint(row.hosts)]
        explained.update(id(row) for row in its_rows)
        return [row.change for row in its_rows]

    for floating_ip in _floating_ips(outlooks, by_entry):
        if floating_ip.has_line:
            lines.append(floating_ip.line(changes_of(floating_ip.address, outlooks, lambda _change: True)))
    # A pool and a range can have the same network.
    for (pool, old, new), hosts in _hosts_by_change(outlooks, POOLS).items():
        changes = changes_of(pool, hosts, lambda change: not change.is_loss or change.failure != Failure.STOPPED)
        lines.append(_pool_line(pool, old, new, {host: outlooks[host] for host in hosts}, changes))
    for (network, old, new), hosts in _hosts_by_change(outlooks, BLOCKED_RANGES).items():
        changes = changes_of(network, hosts, lambda change: not change.is_loss or change.failure == Failure.STOPPED)
        lines.append(_range_line(network, old, new, hosts, changes))
    return lines, [row for row in rows if id(row) not in explained]


def taken_over(outlooks: Mapping[str, Outlook], rows: Sequence[HostChange]) -> frozenset[str]:
    """Return the floating IPs that leave a host, and that another host can receive."""
    return frozenset(floating_ip.address for floating_ip in _floating_ips(outlooks, _by_entry(rows))
                     if floating_ip.left and floating_ip.after and not floating_ip.obstacle())


def _by_entry(rows: Iterable[HostChange]) -> dict[str, list[HostChange]]:
    by_entry: dict[str, list[HostChange]] = {}
    for row in rows:
        for entry in row.change.entries:
            by_entry.setdefault(entry, []).append(row)
    return by_entry


class _FloatingIP:
    """One floating IP on all hosts."""

    def __init__(self, address: str, outlooks: Mapping[str, Outlook], rows: Sequence[HostChange]) -> None:
        self.address, self._outlooks, self._rows = address, outlooks, rows
        #: The pod by host.
        self.before, self.after = (
            {host: pod for host, outlook in outlooks.items()
             if (pod := getattr(outlook, side).get(FLOATING_IPS, {}).get(address))} for side in ("before", "after"))
        self.left = [host for host in self.before if host not in self.after]
        self._joined = [host for host in self.after if host not in self.before]
        self._has_other_pod = [host for host, pod in self.after.items() if self.before.get(host, pod) != pod]
        #: Whether the floating IP changes, or hosts disagree about its pod.
        self.has_line = self.before != self.after or len(set(self.after.values())) > 1
        #: The hosts whose route to the address is unknown.
        self._unchecked = [host for host, outlook in outlooks.items()
                           if not (outlook.has_all_routes or host in self.before or host in self.after)]

    def line(self, changes: Sequence[Change]) -> SummaryLine:
        """Return what happens to the floating IP."""
        events = [self._movement()] if self.left or self._joined else []
        if self._has_other_pod:
            pods = ", ".join(dict.fromkeys(self.after[host] for host in self._has_other_pod))
            events.append(f"leads to the pod {pods} on {compact_hosts(self._has_other_pod)}")
        is_loss = any(change.is_loss for change in changes) or bool(self.left and self.obstacle())
        return SummaryLine(f"floating IP {self.address} {', and '.join(events) or 'stays as it is'}",
                           [*self.left, *self._joined, *self._has_other_pod] or list(self.after), is_loss,
                           self._warning())

    def obstacle(self) -> str:
        """Return why connections will not reach the pod, or get no replies; empty if nothing is known to do that."""
        return next(filter(None, map(self._failure_on, self.after)), "") or self._misdirection()

    def _failure_on(self, host: str) -> str:
        changes = [row.change for row in self._rows if host in row.hosts and row.change.source != THIS_NODE
                   and row.change.destination == self.address]
        if any(change.failure == Failure.REMOTE_POD for change in changes):
            return f"its pod is not on {host}, so clients outside get no replies"
        is_delivered = any(outcome.endpoint for change in changes for outcome in change.after)
        return f"a rule on {host} stops the connections to its pod" if changes and not is_delivered else ""

    def _misdirection(self) -> str:
        """Return what leads the address to a host that will not have its rules."""
        others = {host: outlook for host, outlook in self._outlooks.items() if host not in self.after}
        if owners := [host for host, outlook in others.items() if self.address in outlook.addresses]:
            return f"it is an address of {compact_hosts(owners)}"
        for host, gateways in self._gateways().items():
            for other, outlook in others.items():
                if not gateways.isdisjoint(outlook.addresses):
                    return f"the route on {host} leads it to {other}"
        return ""

    def _movement(self) -> str:
        if self.left and self._joined:
            return f"moves from {compact_hosts(self.left)} to {compact_hosts(self._joined)}"
        if self.left:
            return f"is removed from {compact_hosts(self.left)}"
        return f"is added on {compact_hosts(self._joined)}"

    def _warning(self) -> str:
        if not self.after:
            return "no node of this plan will have it"
        if len(self.after) > 1:
            return f"{len(self.after)} nodes will have it: {compact_hosts(list(self.after))}"
        if obstacle := self.obstacle():
            return obstacle
        if (self.left or self._joined) and self._unchecked:
            return (f"the routes on {compact_hosts(self._unchecked)} are too many to check. Make sure that they lead "
                    f"it to {next(iter(self.after))}")
        if (self.left or self._joined) and not self._is_routed():
            return f"nothing on the nodes routes it to {next(iter(self.after))}. Check that the network does"
        return ""

    def _is_routed(self) -> bool:
        gateways = self._gateways()
        return any(self.address in self._outlooks[host].addresses or "" in gateways.get(host, ())
                   or any(not others.isdisjoint(self._outlooks[host].addresses) for others in gateways.values())
                   for host in self.after)

    def _gateways(self) -> dict[str, set[str]]:
        """Return the gateways of the most specific route on each host. A route to a link has an empty one."""
        gateways = {}
        for host, outlook in self._outlooks.items():
            routes = [(ip_network(network, strict=False), gateway) for network, gateway in outlook.routes]
            matching = [(network.prefixlen, gateway) for network, gateway in routes
                        if ip_address(self.address) in network]
            if matching and host not in self._unchecked:
                gateways[host] = {gateway for length, gateway in matching if length == max(matching)[0]}
        return gateways


def _floating_ips(outlooks: Mapping[str, Outlook],
                  by_entry: Mapping[str, Sequence[HostChange]]) -> Iterator[_FloatingIP]:
    addresses = {address: None for outlook in outlooks.values() for side in (outlook.before, outlook.after)
                 for address in side.get(FLOATING_IPS, {})}
    return (_FloatingIP(address, outlooks, by_entry.get(address, ())) for address in addresses)


def _hosts_by_change(outlooks: Mapping[str, Outlook], kind: str) -> dict[tuple[str, str | None, str | None], list[str]]:
    hosts: dict[tuple[str, str | None, str | None], list[str]] = {}
    for host, outlook in outlooks.items():
        for change in outlook.changes(kind):
            hosts.setdefault(change, []).append(host)
    return hosts


def _pool_line(pool: str, old: str | None, new: str | None, outlooks: Mapping[str, Outlook],
               changes: Sequence[Change]) -> SummaryLine:
    hosts = compact_hosts(list(outlooks))
    if old is None:
        text = f"pool {pool} is added on {hosts}, {'with' if new else 'without'} masquerading"
    elif new is None:
        text = f"pool {pool} is removed from {hosts}"
    else:
        text = f"pool {pool} is {'now' if new else 'no longer'} masqueraded on {hosts}"
    lost = [change for change in changes if change.is_loss]
    if old is None:
        text += _consequence_of_new(pool, lost, outlooks.values())
    elif lost:
        text += "; its pods lose the outside, unless that has a route to them"
    warnings = [foreign_source_warning(changes), _outside_cluster_cidr(pool, outlooks.values()) if old is None else ""]
    return SummaryLine(text, list(outlooks), bool(lost), "; ".join(filter(None, warnings)))


def _consequence_of_new(pool: str, lost: Sequence[Change], outlooks: Iterable[Outlook]) -> str:
    if lost:
        covered = first_of(filter(None, (change.covered_hosts for change in lost)))
        return f"; it no longer counts as the outside, so pods lose the hosts in {covered or pool}"
    for outlook in outlooks:
        old = [network_ranges(cidr) for cidr in outlook.before.get(POOLS, {}) if (":" in cidr) == (":" in pool)]
        if subtract(network_ranges(pool), union(old)):
            return "; its addresses no longer count as the outside"
    return ""


def _outside_cluster_cidr(pool: str, outlooks: Iterable[Outlook]) -> str:
    for outlook in outlooks:
        cidrs = [cidr for cidr in outlook.cluster_cidrs if (":" in cidr) == (":" in pool)]
        if cidrs and subtract(network_ranges(pool), union(map(network_ranges, cidrs))):
            return (f"it is outside kube-proxy's cluster CIDR {', '.join(cidrs)}, so Services treat its pods as "
                    "external clients")
    return ""


def _range_line(network: str, old: str | None, new: str | None, hosts: Sequence[str],
                changes: Sequence[Change]) -> SummaryLine:
    where, is_loss = f"on {compact_hosts(hosts)}", any(change.is_loss for change in changes)
    if new is None:
        return SummaryLine(f"{network} is no longer blocked {where}", hosts, is_loss)
    if old:
        return SummaryLine(f"{network} is {_STOPPED[new]} instead of {_STOPPED[old]} {where}", hosts, is_loss)
    text = f"{network} is blocked {where}"
    if is_loss:
        text += f": forwarded traffic to it is {_STOPPED[new]}"
    elif any(change.is_unused for change in changes):
        text += f": unused addresses and ports are {_STOPPED[new]}, and Services keep working"
    return SummaryLine(text, hosts, is_loss)
