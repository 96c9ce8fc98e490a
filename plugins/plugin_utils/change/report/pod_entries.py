# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary about the pods that floating IPs and egress entries name."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches

from ....module_utils.messages import printable
from ....module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ....module_utils.pods.selection import ANY_POD
from ....module_utils.runtime_files import POD_UNIT
from ...common.report.groups import ModuleResult
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from .entries import Entry, EntryKind

_Hosts = Mapping[str, Sequence[ModuleResult]]


def missing_pod_entries(hosts: _Hosts, has_all_hosts: bool) -> Iterator[Entry]:
    """Yield the names that select no pod on any host. That is usual for Jobs, and if some hosts are left out."""
    answers: dict[str, dict[str, str | None]] = defaultdict(dict)
    for host, modules in hosts.items():
        for module in modules:
            for selector, similar in module.named_pods.items():
                answers[selector][host] = similar
    alike: dict[tuple[bool, tuple[str, ...], str], list[str]] = defaultdict(list)
    for selector, by_host in answers.items():
        if None not in by_host.values():
            is_fault = has_all_hosts and not selector.endswith(ANY_POD)
            alike[is_fault, tuple(by_host), _similar_pod(selector, by_host)].append(selector)
    for (is_fault, asked, similar), selectors in alike.items():
        nodes = "no node of this run" if len(asked) == len(hosts) else f"no node among {compact_hosts(asked)}"
        names = printable(first_of(selectors))
        if is_fault:
            yield Entry(EntryKind.INEFFECTIVE, f"{'pods' if selectors[1:] else 'pod'} {names}", asked,
                        warnings=[f"{nodes} has such a pod now, so its entries have no rule{similar}"],
                        shows_hosts=False)
        else:
            yield Entry(EntryKind.NOTE, f"{nodes} has a pod {names} now{similar}", asked, shows_hosts=False)


def _similar_pod(selector: str, by_host: Mapping[str, str | None]) -> str:
    hosts = {name: host for host, name in by_host.items() if name}
    return next((printable(f". A pod with a similar name is {name} on {hosts[name]}")
                 for name in get_close_matches(selector, hosts, 1, cutoff=0)), "")


def pod_service_entries(hosts: _Hosts) -> list[Entry]:
    """Return the entry for the hosts on which a write starts the service that follows pods."""
    starting = [host for host, modules in hosts.items() if any(module.starts_pod_service for module in modules)]
    if not starting:
        return []
    is_for_filter = all(module.name == INGRESS_MODULE for host in starting for module in hosts[host]
                        if module.starts_pod_service)
    purpose = "ports are closed again after a flush" if is_for_filter else "entries follow their pods"
    return [Entry(EntryKind.HOST, f"unit {POD_UNIT}", starting, f"started, so that {purpose}", names=[POD_UNIT])]
