# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the results of a plan, so that they show the change under review apart from moving endpoints."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from itertools import groupby
from typing import Any

from ....module_utils.kube_proxy.review.outline import Change
from ....module_utils.messages import printable
from ....module_utils.netfilter.diff_entry import DiffEntry, Section


def review_diff(changes: Collection[Change], limit: int) -> list[DiffEntry]:
    """Return a diff with an entry for each family and dataplane. ``limit``: that of its lines; 0 for none."""
    entries = []
    for label in dict.fromkeys(one.label for one in changes):
        found = sorted((one for one in changes if one.label == label),
                       key=lambda one: ("/" in one.subject, one.subject))
        sections = [_section(subject, list(group))
                    for subject, group in groupby(found[:limit or None], lambda one: one.subject)]
        note = f"{len(found) - limit} more lines than diff_limit, {limit}" if 0 < limit < len(found) else ""
        entries.append(DiffEntry(label, sections, [section.name for section in sections], note))
    return entries


def _section(subject: str, changes: Collection[Change]) -> Section:
    before, after = ([printable(change.line) for change in changes if change.sign == sign] for sign in "-+")
    return Section(printable(subject), before, after)


def review_counts(changes: Iterable[Change]) -> dict[str, dict[str, int]]:
    """Return the number of added and removed frontends and other rules."""
    counts = {name: {"added": 0, "changed": 0, "removed": 0} for name in ("frontends", "rules")}
    for one in changes:
        counts["frontends" if one.is_frontend else "rules"]["added" if one.sign == "+" else "removed"] += 1
    return counts


def review_traffic(traffic: Mapping[str, Any] | None, changes: Collection[Change],
                   moved: Collection[str]) -> dict[str, Any] | None:
    """Return the effects on connections without those that other endpoints explain."""
    return without_moved(traffic, changes, moved) if traffic and (changes or traffic.get("losses")) else None


def without_moved(traffic: Mapping[str, Any], changes: Collection[Change], moved: Collection[str]) -> dict[str, Any]:
    """Return a field ``traffic`` without the services in which only endpoints move. Their losses stay."""
    only_moved = set(moved) - {one.subject for one in changes}
    result = {**traffic, "changes": [], "unlisted": [], "effects": Counter(traffic["effects"])}
    for key in ("changes", "unlisted"):
        for change in traffic.get(key, ()):
            if change.get("service") in only_moved and not change.get("loss"):
                result["effects"] -= Counter(change["effects"])
                result["count"] -= 1
            else:
                result[key].append(change)
    return result
