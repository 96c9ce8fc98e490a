# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for what a run changes on hosts besides their rules."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ....module_utils.system.system_change import KINDS, SystemChange
from ...common.report.system_lines import by_object, system_lines
from ...common.report.values import first_of
from ..judge.evidence import HostEvidence
from ..judge.repairs import TRACED_SYSCTLS, repaired_expectations
from .entries import EffectLine, Entry, EntryKind


def system_entries(by_host: Mapping[str, Sequence[SystemChange]], evidence: Mapping[str, HostEvidence]) -> list[Entry]:
    """Return one entry for all hosts that share a change."""
    hosts_by_change: dict[SystemChange, list[str]] = {}
    for host, changes in by_host.items():
        for change in by_object(changes):
            hosts_by_change.setdefault(change, []).append(host)
    alike: dict[tuple[str, str, tuple[str, ...]], list[SystemChange]] = {}
    for change in sorted(hosts_by_change, key=lambda change: KINDS.index(change.kind)):
        alike.setdefault((change.kind, change.detail, tuple(hosts_by_change[change])), []).append(change)
    repaired = repaired_expectations({host: known.paths for host, known in evidence.items() if known.paths}) if any(
        change.name in TRACED_SYSCTLS for change in hosts_by_change) else {}
    entries = []
    for (kind, _detail, hosts), changes in alike.items():
        [(title, detail)] = system_lines(changes)
        texts = _take_repaired(repaired, changes, hosts)
        entries.append(Entry(EntryKind.HOST, title, hosts, detail, names=[change.name or kind for change in changes],
                             effects=[EffectLine(f"the run repairs the expectation {texts}")] if texts else []))
    return entries


def _take_repaired(repaired: dict[tuple[str, str], Collection[str]], changes: Sequence[SystemChange],
                   hosts: Sequence[str]) -> str:
    """Return the expectations that some changes repair, and remove them, so that only one entry names each."""
    families = [TRACED_SYSCTLS[change.name] for change in changes if change.name in TRACED_SYSCTLS]
    return first_of(dict.fromkeys(text for host in hosts for family in families
                                  for text in repaired.pop((host, family), ())))
