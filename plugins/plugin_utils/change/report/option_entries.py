# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entries of the summary for options and for drift."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from ....module_utils.messages import join_first
from ....module_utils.trace.compare.effects import STOPS, Effect
from ...common.report.host_ranges import compact_hosts
from ...common.report.values import first_of
from .causes import CausedChange, Edit, HostEdits
from .change_warnings import warnings_of
from .effect_lines import effect_lines
from .entries import Entry

_MAX_RULES, _MAX_VALUES = 3, 3
_stops = re.compile(r"-j (DROP|REJECT)\b|(^| )(drop|reject)\b").search
_COMMENT = re.compile(r'comment "[^"]*"')
#: kube-proxy's rules for a Service without endpoints restrict nobody.
_lacks_endpoints = re.compile(r"has no (local )?endpoints").search
_ByHost = Mapping[str, Sequence[CausedChange]]


def option_entry(by_value: Mapping[Edit, _ByHost]) -> Entry:
    """Return the entry for one option, which can have another value on each host."""
    first, hosts = next(iter(by_value)), [host for by_host in by_value.values() for host in by_host]
    rows = [row if len(by_value) == 1 else _without_values(row, edit)
            for edit, by_host in by_value.items() for own in by_host.values() for row in own]
    return Entry(first.kind, first.title, hosts, f"{first.detail} {_values(by_value)}".strip(),
                 effects=effect_lines(rows, hosts), names=[first.detail or first.name],
                 shows_hosts=not 1 < len(by_value) <= _MAX_VALUES,
                 warnings=list(warnings_of([row.change for row in rows], first.kind)))


def _values(by_value: Mapping[Edit, _ByHost]) -> str:
    """Return the old and the new values. A value that all hosts have stands once."""
    hosts_by_old: dict[str, list[str]] = defaultdict(list)
    hosts_by_new: dict[str, list[str]] = defaultdict(list)
    for edit, by_host in by_value.items():
        hosts_by_old[f"{edit.old}"].extend(by_host)
        hosts_by_new[f"{edit.new} (from {edit.source})" if edit.source else f"{edit.new}"].extend(by_host)
    return f"{_with_hosts(hosts_by_old)} → {_with_hosts(hosts_by_new)}"


def _with_hosts(hosts_by_value: Mapping[str, Sequence[str]]) -> str:
    if len(hosts_by_value) == 1:
        return next(iter(hosts_by_value))
    return join_first([f"{value} on {compact_hosts(hosts)}" for value, hosts in hosts_by_value.items()], _MAX_VALUES)


def _without_values(row: CausedChange, edit: Edit) -> CausedChange:
    """Return a change without the host's own source addresses, so that one line stands for all hosts."""
    words = {edit.old: "the old value", edit.new: "the new value"}
    before, after = (tuple(outcome._replace(source=words.get(outcome.source, outcome.source)) for outcome in side)
                     for side in (row.change.before, row.change.after))
    return row._replace(change=row.change._replace(before=before, after=after))


def drift_entry(edit: Edit, by_host: _ByHost, hosts: Mapping[str, HostEdits]) -> Entry:
    """Return the entry for the repair of drift, with the rules that no run has written."""
    rows = [_with_endpoints(row) for own in by_host.values() for row in own]
    stray = defaultdict(list)
    for host in by_host:
        for chain, rule in hosts[host].stray_rules:
            stray[f"{chain}: {rule}"].append(host)
    warnings = list(warnings_of([row.change for row in rows], edit.kind))
    if any(map(_restricts, stray)) and any(map(_gets_through, rows)):
        warnings.insert(0, "this lifts a restriction: the run removes a rule that drops or rejects connections")
    return Entry(edit.kind, edit.title, list(by_host), edit.detail, effects=effect_lines(rows, by_host),
                 warnings=warnings, names=[edit.name], rules=list(_rule_lines(stray, len(by_host))))


def _restricts(rule: str) -> bool:
    return bool(_stops(_COMMENT.sub("", rule))) and not _lacks_endpoints(rule)


def _gets_through(row: CausedChange) -> bool:
    return Effect.DELIVERED in row.change.effects and any(outcome.result in STOPS for outcome in row.change.before)


def _rule_lines(stray: Mapping[str, Sequence[str]], host_count: int) -> Iterator[str]:
    for rule in sorted(stray, key=lambda text: not _restricts(text))[:_MAX_RULES]:
        where = f" on {compact_hosts(stray[rule])}" if len(set(stray[rule])) < host_count else ""
        yield f"removed{where} from {rule}"
    if len(stray) > _MAX_RULES:
        yield "more rules are removed, which the diff shows"


def _with_endpoints(row: CausedChange) -> CausedChange:
    """Return a change whose note has the endpoints that it replaces."""
    old, new = ({outcome.endpoint for outcome in side} - {""} for side in (row.change.before, row.change.after))
    if Effect.ENDPOINTS not in row.change.effects or old == new:
        return row
    return row._replace(note=f"{first_of(sorted(old - new)) or 'none'} → {first_of(sorted(new - old)) or 'none'}")
