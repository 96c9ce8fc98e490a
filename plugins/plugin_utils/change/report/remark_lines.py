# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Adds the remarks of a preview to the lines of the summary."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from ..proposal.remarks import Remark, RemarkLevel, Remarks
from .lines import SummaryLine


def with_remarks(lines: Sequence[SummaryLine], remarks: Remarks, all_hosts: Sequence[str]) -> list[SummaryLine]:
    """Return the lines with the remarks: first the losses, then those with a warning."""
    by_service: dict[str, list[int]] = defaultdict(list)
    for index, line in enumerate(lines):
        for service in line.services:
            by_service[service].append(index)
    joining: dict[int, list[Remark]] = defaultdict(list)
    own: list[SummaryLine] = []
    for remark, hosts in remarks.items():
        joined = [_joined_lines(remark, by_service[service], lines) for service in remark.services]
        if joined and all(joined):
            for index in {index for indexes in joined for index in indexes}:
                joining[index].append(remark)
        else:
            own.append(SummaryLine(remark_text(remark, hosts), hosts or all_hosts, remark.level == RemarkLevel.LOSS,
                                   remark.warning, remark.services, [remark.file], subjects=remark.subjects))
    # The rules alone do not show that no connection changes.
    own += [_with_warnings(line, joining[index]) for index, line in enumerate(lines)
            if not (line.is_all_clear and remarks)]
    return sorted(own, key=lambda line: (not line.is_loss, not line.warning))


def remark_text(remark: Remark, hosts: Sequence[str] | None = None) -> str:
    """Return the object of a remark, and what changes."""
    return f"{remark.key.title}: {remark.text}{f' on {compact_hosts(hosts)}' if hosts else ''}"


def _joined_lines(remark: Remark, indexes: list[int], lines: Sequence[SummaryLine]) -> list[int]:
    """Return those of the lines about one Service that get the warning of a remark."""
    red = [index for index in indexes if lines[index].is_loss]
    return red if red or remark.level == RemarkLevel.LOSS else indexes


def _with_warnings(line: SummaryLine, remarks: Sequence[Remark]) -> SummaryLine:
    """Return a line with the warnings of remarks. One that is not about all Services of the line names its own."""
    of_line = set(line.services)
    services: dict[str, set[str]] = defaultdict(set)
    for remark in remarks:
        services[remark.warning] |= of_line.intersection(remark.services)
    warnings = [warning if names == of_line or names.issubset(warning.split())
                else f"{first_of(sorted(names))}: {warning}" for warning, names in services.items()]
    return line._replace(warning="; ".join(filter(None, (line.warning, *warnings))),
                         files=[remark.file for remark in remarks if remark.level == RemarkLevel.LOSS])
