# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for nodes that join or leave the cluster."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.trace.compare.effects import Effect
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ..evidence import Outlook
from .causes import CausedChange, HostEdits
from .effect_lines import effect_lines
from .entries import ADDED, REMOVED, EffectLine, Entry, EntryKind, counted_as


class FleetNodes(NamedTuple):
    """How the set of nodes changes."""

    #: The number of Services of each host that gets its first rules.
    new: Mapping[str, int]
    #: The Nodes that the cluster no longer has, each with whether the run has read it.
    gone: Mapping[str, bool]

    @classmethod
    def of(cls, hosts: Mapping[str, Sequence[ModuleResult]]) -> FleetNodes:
        """Read the results of the modules on each host."""
        new, gone = {}, defaultdict[str, bool](bool)
        for host, module in ((host, module) for host, modules in hosts.items() for module in modules):
            if "first_services" in module.causes:
                new[host] = module.causes["first_services"]
            for name, is_this_host in module.left_nodes.items():
                gone[name] |= is_this_host or name in hosts
        return cls(new, gone)


def new_node_entries(nodes: FleetNodes, hosts: Mapping[str, HostEdits], outlooks: Mapping[str, Outlook],
                     first_entries: Sequence[Entry]) -> Iterator[tuple[Entry, dict[str, list[CausedChange]]]]:
    """Yield one entry for new nodes that get the same, with their changes that are or can hide a loss.

    ``first_entries``: about floating IPs, pools and ranges that no other host has. Their warnings stay.
    """
    alike: dict[tuple[int, int], list[str]] = defaultdict(list)
    for host, services in nodes.new.items():
        alike[services, sum(map(len, outlooks[host].after.values())) if host in outlooks else 0].append(host)
    for (services, entries), its_hosts in alike.items():
        harmful = {host: _harmful(hosts[host]) for host in its_hosts}
        detail = f"first rules for {counted_as(services, 'Service', 'Services')}"
        detail += f" and {counted_as(entries, 'entry', 'entries')} of Calico" if entries else ""
        warnings = [f"{entry.title}: {warning}" for entry in first_entries
                    if not set(entry.hosts).isdisjoint(its_hosts) for warning in entry.warnings]
        effects = effect_lines([row for rows in harmful.values() for row in rows], its_hosts)
        yield Entry(EntryKind.NODE, _title(its_hosts), its_hosts, detail, ADDED, effects, warnings, names=its_hosts,
                    shows_hosts=False), harmful


def _harmful(own: HostEdits) -> list[CausedChange]:
    changes = own.traffic.known_changes if own.traffic else ()
    return [CausedChange(own.host, change) for change in changes if change.is_loss or Effect.UNKNOWN in change.effects]


def gone_node_entries(nodes: FleetNodes) -> Iterator[Entry]:
    """Yield one entry for the Nodes that have left and were read, and one for the others."""
    for is_read in (True, False):
        if names := sorted(name for name, its_answer in nodes.gone.items() if its_answer == is_read):
            it, its = ("it", "its") if len(names) == 1 else ("them", "their")
            effects = [] if is_read else [EffectLine(f"this run does not contact {it}, so {its} floating IPs cannot "
                                                     "be checked")]
            yield Entry(EntryKind.NODE, _title(names), names if is_read else [], "no longer in the cluster", REMOVED,
                        effects, names=names, shows_hosts=False)


def _title(names: Sequence[str]) -> str:
    return f"{'node' if len(names) == 1 else 'nodes'} {compact_hosts(names)}"
