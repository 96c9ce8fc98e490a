# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds the remarks of a preview to the entries of the summary."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ..judge.remarks import Remark, RemarkLevel, Remarks
from .entries import Entry, EntryKind


def with_remarks(entries: Sequence[Entry], remarks: Remarks, all_hosts: Sequence[str]) -> list[Entry]:
    """Return the entries with the remarks: first the losses, then those with a warning."""
    by_service: dict[str, list[int]] = defaultdict(list)
    for index, entry in enumerate(entries):
        for service in entry.names if entry.kind == EntryKind.SERVICE else ():
            by_service[service].append(index)
    joining: dict[int, list[Remark]] = defaultdict(list)
    own: list[Entry] = []
    for remark, hosts in remarks.items():
        joined = [_joined_entries(remark, by_service[service], entries) for service in remark.services]
        if joined and all(joined):
            for index in {index for indexes in joined for index in indexes}:
                joining[index].append(remark)
        else:
            own.append(Entry(EntryKind.OBJECT, remark.key.title, hosts or all_hosts, remark.text,
                             warnings=[remark.warning], is_loss=remark.level == RemarkLevel.LOSS,
                             names=[remark.key.path], subjects=remark.subjects, services=remark.services,
                             files=[remark.file], shows_hosts=bool(hosts)))
    own += [_with_warnings(entry, joining[index]) for index, entry in enumerate(entries)]
    return sorted(own, key=lambda entry: (not entry.is_loss, not entry.warnings))


def remark_text(remark: Remark, hosts: Sequence[str] | None = None) -> str:
    """Return the object of a remark, and what changes."""
    return f"{remark.key.title}: {remark.text}{f' on {compact_hosts(hosts)}' if hosts else ''}"


def _joined_entries(remark: Remark, indexes: list[int], entries: Sequence[Entry]) -> list[int]:
    """Return those of the entries for one Service that get the warning of a remark."""
    red = [index for index in indexes if entries[index].is_loss]
    return red if red or remark.level == RemarkLevel.LOSS else indexes


def _with_warnings(entry: Entry, remarks: Sequence[Remark]) -> Entry:
    """Return an entry with the warnings of remarks. One that is not about all its Services names its own."""
    of_entry = set(entry.names)
    services: dict[str, set[str]] = defaultdict(set)
    for remark in remarks:
        services[remark.warning] |= of_entry.intersection(remark.services)
    warnings = [warning if names == of_entry or names.issubset(warning.split())
                else f"{first_of(sorted(names))}: {warning}" for warning, names in services.items()]
    return entry._replace(warnings=[*entry.warnings, *warnings],
                          files=[remark.file for remark in remarks if remark.level == RemarkLevel.LOSS])
