# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the edits that make a review red. It reads ``entries`` of a saved plan, so that Molecule can use it, too."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ...common.report.host_ranges import compact_hosts
from .entries import ADDED, EDIT_KINDS, REMOVED

_MOST_EDITS, _MOST_CHARACTERS = 3, 300


def losing_edits(entries: Sequence[Mapping[str, Any]], subjects: Collection[str]) -> list[str]:
    """Return the edits with a loss of one of the subjects."""
    return edits_of([entry for entry in entries if entry["loss"]], subjects)


def refused_edits(saved: Mapping[str, Any]) -> list[str]:
    """Return the edits with a loss that a plan refuses."""
    return losing_edits([entry for entry in saved["entries"] if not entry["accepted"]],
                        {harm["subject"] for harm in saved["verdict"]["harms"] if harm["ruling"] == "refused"})


def edits_of(entries: Sequence[Mapping[str, Any]], subjects: Collection[str]) -> list[str]:
    """Return the edits that concern one of the subjects, those that concern the most first."""
    def count(entry: Mapping[str, Any]) -> int:
        return len({*entry["subjects"], *entry["names"]}.intersection(subjects))

    edits = [entry for entry in entries if entry["kind"] in EDIT_KINDS and count(entry)]
    return [_text(entry) for entry in sorted(edits, key=count, reverse=True)]


def cause_sentence(edits: Sequence[str]) -> str:
    """Return the sentence, without a full stop, that names some edits as the cause."""
    if len(edits) == 1:
        return f"The cause is this edit: {edits[0]}"
    more = f"; and {len(edits) - _MOST_EDITS} more" if edits[_MOST_EDITS:] else ""
    return f"The causes are these edits: {'; '.join(edits[:_MOST_EDITS])}{more}"


def _text(entry: Mapping[str, Any]) -> str:
    verb = {ADDED: " added", REMOVED: " removed"}.get(entry["sign"], "")
    text = ": ".join(filter(None, [entry["title"] + verb, entry["change"]]))
    if len(text) > _MOST_CHARACTERS:
        text = f"{text[:_MOST_CHARACTERS]}…"
    return f"{text} ({compact_hosts(entry['hosts'])})"
