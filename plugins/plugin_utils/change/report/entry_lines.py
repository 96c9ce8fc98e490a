# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Says what a plan does to the floating IPs, pools and blocked ranges of all nodes."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

from ....module_utils.felix.address_names import BLOCKED_RANGES, POOLS
from ....module_utils.trace.compare.losses import Failure
from ....module_utils.trace.model.ranges import subtract, union
from ....module_utils.trace.model.values import network_ranges
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import Change
from ...common.report.values import first_of
from ..evidence import Outlook
from ..floating_ips import FleetFloatingIP
from ..verdict import Risk, Verdict
from .lines import HostChange, SummaryLine, foreign_source_warning

_STOPPED = {"drop": "dropped", "reject": "rejected"}


def entry_lines(outlooks: Mapping[str, Outlook], verdict: Verdict,
                rows: Sequence[HostChange]) -> tuple[list[SummaryLine], list[HostChange]]:
    """Return the lines about floating IPs, pools and blocked ranges, and the changes that they do not stand for."""
    by_entry = _by_entry(rows)
    lines: list[SummaryLine] = []
    explained: set[int] = set()

    def changes_of(entry: str, hosts: Iterable[str], is_its: Callable[[Change], bool]) -> list[Change]:
        its_rows = [row for row in by_entry.get(entry, ()) if is_its(row.change) and not {*hosts}.isdisjoint(row.hosts)]
        explained.update(id(row) for row in its_rows)
        return [row.change for row in its_rows]

    for floating in verdict.floating_ips:
        # Hosts can also disagree about the pod of an address that stays.
        if floating.before != floating.after or len(set(floating.after.values())) > 1:
            changes = changes_of(floating.address, outlooks, lambda _change: True)
            lines.append(_floating_ip_line(floating, verdict, changes))
    # A pool and a range can have the same network.
    for (pool, old, new), hosts in _hosts_by_change(outlooks, POOLS).items():
        changes = changes_of(pool, hosts, lambda change: not change.is_loss or change.failure != Failure.STOPPED)
        lines.append(_pool_line(pool, old, new, {host: outlooks[host] for host in hosts}, changes))
    for (network, old, new), hosts in _hosts_by_change(outlooks, BLOCKED_RANGES).items():
        changes = changes_of(network, hosts, lambda change: not change.is_loss or change.failure == Failure.STOPPED)
        lines.append(_range_line(network, old, new, hosts, changes)._replace(subjects=[network]))
    return lines, [row for row in rows if id(row) not in explained]


def _by_entry(rows: Iterable[HostChange]) -> dict[str, list[HostChange]]:
    by_entry: dict[str, list[HostChange]] = {}
    for row in rows:
        for entry in row.change.entries:
            by_entry.setdefault(entry, []).append(row)
    return by_entry


def _floating_ip_line(floating: FleetFloatingIP, verdict: Verdict, changes: Sequence[Change]) -> SummaryLine:
    events = [_movement(floating)] if floating.left or floating.joined else []
    if floating.with_other_pod:
        pods = ", ".join(dict.fromkeys(floating.after[host] for host in floating.with_other_pod))
        events.append(f"leads to the pod {pods} on {compact_hosts(floating.with_other_pod)}")
    hosts = [*floating.left, *floating.joined, *floating.with_other_pod] or list(floating.after)
    is_loss = any(change.is_loss for change in changes) or any(
        harm.risk == Risk.LOSS and not harm.connections for harm in verdict.harms_of([floating.address], hosts))
    return SummaryLine(f"floating IP {floating.address} {', and '.join(events) or 'stays as it is'}", hosts, is_loss,
                       _floating_ip_warning(floating), subjects=[floating.address])


def _movement(floating: FleetFloatingIP) -> str:
    if floating.left and floating.joined:
        return f"moves from {compact_hosts(floating.left)} to {compact_hosts(floating.joined)}"
    if floating.left:
        return f"is removed from {compact_hosts(floating.left)}"
    return f"is added on {compact_hosts(floating.joined)}"


def _floating_ip_warning(floating: FleetFloatingIP) -> str:
    if not floating.after:
        return "no node of this plan will have it"
    obstacle = floating.obstacle.text if floating.obstacle else ""
    if len(floating.after) > 1:
        holders = f"{len(floating.after)} nodes will have it: {compact_hosts(list(floating.after))}"
        return f"{holders}; {obstacle}" if obstacle else holders
    if obstacle:
        return obstacle
    if (floating.left or floating.joined) and not floating.is_routed:
        return f"nothing on the nodes routes it to {next(iter(floating.after))}. Check that the network does"
    if pods := floating.unconfirmed_pods:
        return f"nothing shows that a pod has the address {pods[0]}. Check that one does"
    return ""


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
    return SummaryLine(text, list(outlooks), bool(lost), "; ".join(filter(None, warnings)), subjects=[pool])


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
