# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The summary that a plan begins with: one line for each change across all hosts, in the user's terms."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from ...common.report.changes import format_options
from ...common.report.groups import Group
from ...common.report.host_ranges import compact_hosts
from ...common.report.traffic import PLAN, Traffic
from ..evidence import Outlook
from ..verdict import Verdict
from .connection_lines import connection_lines
from .entry_lines import entry_lines
from .lines import HostChange, SummaryLine


def summarize(groups: Sequence[Group], outlooks: Mapping[str, Outlook], verdict: Verdict) -> list[SummaryLine]:
    """Return the lines, the losses first."""
    changed = [(group, group.traffic(PLAN)) for group in groups if group.changed]
    rows = [HostChange(group.hosts, change) for group, traffic in changed if traffic
            for change in traffic.known_changes]
    of_entries, unexplained = entry_lines(outlooks, verdict, rows)
    lines = [*of_entries, *_by_text(_options(groups)), *connection_lines(unexplained, verdict),
             *_by_text(_gaps(changed))]
    named = {host for line in lines for host in line.hosts}
    if silent := [host for group, _traffic in changed for host in group.hosts if host not in named]:
        lines.append(SummaryLine(f"no connection changes on {compact_hosts(silent)}", silent, is_all_clear=True))
    return sorted(lines, key=lambda line: not line.is_loss)


def _by_text(lines: Iterable[SummaryLine]) -> Iterator[SummaryLine]:
    """Join equal lines of several groups, and name their hosts."""
    hosts: dict[tuple[str, bool], list[str]] = defaultdict(list)
    for line in lines:
        hosts[line.text, line.is_loss] += line.hosts
    for (text, is_loss), names in hosts.items():
        yield SummaryLine(f"{text} on {compact_hosts(names)}", names, is_loss)


def _options(groups: Iterable[Group]) -> Iterator[SummaryLine]:
    for group in groups:
        for module in group.modules:
            yield from (SummaryLine(f"{module.name}: {text}", group.hosts)
                        for text in format_options(module.option_changes))


def _gaps(changed: Iterable[tuple[Group, Traffic | None]]) -> Iterator[SummaryLine]:
    """Yield a line for each reason why the summary may lack a change."""
    for group, traffic in changed:
        if traffic is None:
            if any(module.diff for module in group.modules):
                yield SummaryLine("the effects on connections are unknown", group.hosts)
            continue
        listed = Counter(effect for change in traffic.known_changes for effect in change.effects)
        if unlisted := Counter(traffic.effects) - listed:
            labels = ", ".join(label for effect, label in PLAN.effects.items() if effect in unlisted)
            yield SummaryLine(f"more connections change than a plan lists ({labels})", group.hosts,
                              traffic.unlisted_losses > 0)
        if traffic.unfinished:
            yield SummaryLine(traffic.unfinished, group.hosts)
