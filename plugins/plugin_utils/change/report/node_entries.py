# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for nodes that join or leave the cluster."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.harms.harm import Harm, Risk
from ....module_utils.netfilter.nftables.egress_rules import KEEP
from ....module_utils.reconcile.origin import Origin
from ....module_utils.reconcile.outlook_fields import BLOCKED_RANGES, EGRESS_ENTRIES, FLOATING_IPS, POOLS
from ....module_utils.trace.compare.effects import Effect
from ....module_utils.trace.compare.kinds import Failure
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ..judge.evidence import Outlook, is_retired
from ..judge.verdict import Verdict
from .causes import CausedChange, HostEdits
from .effect_lines import effect_lines
from .entries import ADDED, REMOVED, EffectLine, Entry, EntryKind, counted_as

_MOST_SOURCE_LINES = 8


class FleetNodes(NamedTuple):
    """How the set of nodes changes."""

    #: The number of Services of each host that gets its first rules.
    new: Mapping[str, int]
    #: The Nodes that the cluster no longer has, each with whether the run has read it.
    gone: Mapping[str, bool]
    #: The hosts whose rules are removed.
    retired: Sequence[str]
    #: For each host in ``new``: where its options come from, as lines of text.
    options: Mapping[str, Sequence[str]] = {}

    @classmethod
    def of(cls, hosts: Mapping[str, Sequence[ModuleResult]]) -> FleetNodes:
        """Read the results of the modules on each host."""
        new, options, gone = {}, {}, defaultdict[str, bool](bool)
        for host, module in ((host, module) for host, modules in hosts.items() for module in modules):
            if "first_services" in module.causes:
                new[host], options[host] = module.causes["first_services"], _option_sources(module)
            for name, is_this_host in module.left_nodes.items():
                gone[name] |= is_this_host or name in hosts
        return cls(new, gone, [host for host, modules in hosts.items() if is_retired(modules)], options)


def _option_sources(module: ModuleResult) -> list[str]:
    """Return a line for each source of detected options."""
    by_source: dict[str, list[str]] = defaultdict(list)
    for name, setting in module.detected.items():
        by_source[setting["source"]].append(f"{name} {_option_text(setting['value'])}")
    return [f"{'by default' if source == Origin.DEFAULT else f'from {source}'}: {', '.join(options)}"
            for source, options in by_source.items()]


def _option_text(value: Any) -> str:
    if isinstance(value, Mapping) and "cidrs" in value:
        value = value["cidrs"] or f"{value['mode']} {value['interface'] or ''}".strip()
    return value if isinstance(value, str) else json.dumps(value).replace('"', "")


def _own_addresses(outlook: Outlook) -> Iterator[str]:
    """Yield a line for each kind of address that only this node gets."""
    sources = sorted({*outlook.after.get(EGRESS_ENTRIES, {}).values()} - {KEEP})
    for title, addresses in (("floating IPs", outlook.after.get(FLOATING_IPS)), ("egress addresses", sources)):
        if addresses:
            yield f"{title}: {first_of(addresses)}"


def _lines_of_hosts(lines: Mapping[str, Iterable[str]], hosts: Sequence[str]) -> list[EffectLine]:
    hosts_by_line: dict[str, list[str]] = defaultdict(list)
    for host in hosts:
        for line in lines.get(host, ()):
            hosts_by_line[line].append(host)
    return [EffectLine(line if len(own) == len(hosts) else f"{compact_hosts(own)}, {line}")
            for line, own in list(hosts_by_line.items())[:_MOST_SOURCE_LINES]]


def new_node_entries(nodes: FleetNodes, hosts: Mapping[str, HostEdits], outlooks: Mapping[str, Outlook],
                     first_entries: Sequence[Entry]) -> Iterator[tuple[Entry, dict[str, list[CausedChange]]]]:
    """Yield one entry for new nodes that get the same, with their changes that are or can hide a loss.

    ``first_entries``: about floating IPs, pools and ranges that no other host has. Their warnings stay.
    """
    alike: dict[tuple[int, int], list[str]] = defaultdict(list)
    for host, services in nodes.new.items():
        entries_by_kind = outlooks[host].after if host in outlooks else {}
        entries = sum(len(entries_by_kind.get(kind, ())) for kind in (FLOATING_IPS, POOLS, BLOCKED_RANGES))
        alike[services, entries].append(host)
    for (services, entries), its_hosts in alike.items():
        harmful = {host: _harmful(hosts[host]) for host in its_hosts}
        detail = f"first rules for {counted_as(services, 'Service', 'Services')}"
        detail += f" and {counted_as(entries, 'Calico entry', 'Calico entries')}" if entries else ""
        warnings = [f"{entry.title}: {warning}" for entry in first_entries
                    if not set(entry.hosts).isdisjoint(its_hosts) for warning in entry.warnings]
        effects = [*effect_lines([row for rows in harmful.values() for row in rows], its_hosts),
                   *_lines_of_hosts({host: _own_addresses(outlooks[host]) for host in its_hosts if host in outlooks},
                                    its_hosts), *_lines_of_hosts(nodes.options, its_hosts)]
        yield Entry(EntryKind.NODE, _title(its_hosts), its_hosts, detail, ADDED, effects, warnings, names=its_hosts,
                    shows_hosts=False), harmful


def _harmful(own: HostEdits) -> list[CausedChange]:
    changes = own.traffic.known_changes if own.traffic else ()
    return [CausedChange(own.host, change) for change in changes if change.is_loss or Effect.UNKNOWN in change.effects]


def retired_node_entries(nodes: FleetNodes, edits: Mapping[str, HostEdits], verdict: Verdict) -> Iterator[Entry]:
    """Yield one entry for the nodes whose rules are removed. It stands for all their losses."""
    hosts = nodes.retired
    if not hosts:
        return
    losses = [harm for harm in verdict.harms
              if harm.risk == Risk.LOSS and harm.connections and not set(hosts).isdisjoint(harm.hosts)]
    services = sorted({change.service_name for harm in losses for change in harm.connections} - {""})
    homeless = [floating.address for floating in verdict.floating_ips
                if not floating.after and set(hosts).issuperset(floating.left)]
    yield Entry(EntryKind.NODE, _title(hosts), hosts, "all rules (state absent)", REMOVED,
                list(_retired_lines(losses, services, homeless)), is_loss=bool(losses), names=hosts,
                subjects=list(dict.fromkeys(harm.subject for harm in losses)), shows_hosts=False,
                lost_rows=_lost_rows(edits, hosts))


def _lost_rows(edits: Mapping[str, HostEdits], hosts: Sequence[str]) -> list[CausedChange]:
    return [row for host in hosts for row in _harmful(edits[host]) if row.change.is_loss]


def _retired_lines(losses: Sequence[Harm], services: Sequence[str],
                   floating_ips: Sequence[str]) -> Iterator[EffectLine]:
    lost = [counted_as(len(services), "Service", "Services")] if services else []
    if any(change.failure == Failure.UNMASQUERADED for harm in losses for change in harm.connections):
        lost.append("the outside")
    if lost:
        yield EffectLine(f"pods and clients that still use such a node lose {' and '.join(lost)}", True, services)
    if floating_ips:
        yield EffectLine(f"no node of this plan will have the floating IP {', '.join(floating_ips)}", True)


def gone_node_entries(nodes: FleetNodes) -> Iterator[Entry]:
    """Yield one entry for the Nodes that have left and were read, and one for the others."""
    for is_read in (True, False):
        if names := sorted(name for name, its_answer in nodes.gone.items()
                           if its_answer == is_read and name not in nodes.retired):
            it, its = ("it", "its") if len(names) == 1 else ("them", "their")
            effects = [] if is_read else [EffectLine(f"this run does not contact {it}, so {its} floating IPs cannot "
                                                     "be checked")]
            yield Entry(EntryKind.NODE, _title(names), names if is_read else [], "no longer in the cluster", REMOVED,
                        effects, names=names, shows_hosts=False)


def _title(names: Sequence[str]) -> str:
    return f"{'node' if len(names) == 1 else 'nodes'} {compact_hosts(names)}"
