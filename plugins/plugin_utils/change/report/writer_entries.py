# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries that say who will write the rules of Services, on the hosts where that changes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils.reconcile.owner import SERVICE_MODULE
from ....module_utils.reconcile.writer_change import WriterChange
from ...common.report.groups import ModuleResult
from .entries import EffectLine, Entry, EntryKind

_TAKEN = "the collection will write them instead of kube-proxy (see node_kube_nat)"
_LEFT = "the collection leaves them to kube-proxy (see node_kube_nat)"
#: What changes, and what follows from it on a real node.
_TEXTS = {
    WriterChange.FROM_RUNNING_PROXY: (
        _TAKEN, "kube-proxy keeps its rules only while it runs. Whenever it is down, the collection writes them"),
    WriterChange.FROM_ABSENT_PROXY: (
        _TAKEN, "no kube-proxy runs now. If it is to keep the Services, set node_kube_nat: false"),
    WriterChange.TO_RUNNING_PROXY: (_LEFT, "from now on, only kube-proxy updates and restores their rules"),
    WriterChange.TO_ABSENT_PROXY: (
        _LEFT, "no kube-proxy runs now, so their rules keep the endpoints of the last run until it starts")}


def writer_entries(hosts: Mapping[str, Sequence[ModuleResult]], is_of_containers: bool) -> list[Entry]:
    """Return one entry for the hosts with the same change. A container does not show whether kube-proxy runs."""
    alike: dict[tuple[str, ...], list[str]] = {}
    for host, modules in hosts.items():
        # If another play of the command writes the Services, a play with node_kube_nat: false leaves them to that one.
        deciding = [module for module in modules if module.name == SERVICE_MODULE] or modules
        if change := next((module.writer_change for module in deciding if module.writer_change), ""):
            texts = _TEXTS[WriterChange(change)]
            alike.setdefault(texts[:1] if is_of_containers else texts, []).append(host)
    return [Entry(EntryKind.WRITER, "Services", its_hosts, detail, effects=list(map(EffectLine, effects)),
                  names=["node_kube_nat"]) for (detail, *effects), its_hosts in alike.items()]
