# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the entries that a node has, from its rules and from earlier runs.

The rules decide about all that they show, because Felix, a rollback or the node agent may have written them since the
last run. An earlier run adds what rules cannot show, and what a flush has removed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from .earlier import EarlierEntries
from .kind import Contents, EntryKind, Options, with_entries
from .listing import Listing, rendered_listing


class ExistingEntries(NamedTuple):
    """What a node has."""

    contents: Contents
    #: The families that the module manages there. Empty on a node that has nothing of it.
    families: set[str]


def existing_entries(kind: EntryKind[Options], listing: Listing, earlier_runs: Iterable[EarlierEntries[Options]],
                     node_families: Sequence[str]) -> ExistingEntries:
    """Return the entries of a node with this listing. ``earlier_runs``: the newest first."""
    seen = kind.parse(listing)
    outdated = []
    for earlier in earlier_runs:
        families = [family for family in earlier.families if family in node_families]
        expected = listing_of(kind, earlier.options, earlier.contents, families)
        shown = kind.parse(expected)
        is_flushed = listing.lacks_part_of(expected)
        if is_flushed and earlier.may_be_undone:
            continue
        if is_flushed or (shown == seen and expected.families == listing.families):
            contents = Contents({**seen.entries, **earlier.contents.entries},
                                {**seen.settings, **earlier.contents.settings})
            return ExistingEntries(contents, listing.families.union(earlier.families))
        outdated.append((earlier, shown))
    for earlier, shown in outdated:
        contents = Contents(_updated(earlier.contents.entries, shown.entries, seen.entries),
                            _updated(earlier.contents.settings, shown.settings, seen.settings))
        # An entry that was hidden must not appear because somebody has removed what hid it.
        if kind.parse(listing_of(kind, earlier.options, contents, sorted(listing.families))) == seen:
            return ExistingEntries(contents, listing.families)
    return ExistingEntries(seen, listing.families)


def listing_of(kind: EntryKind[Options], options: Options, contents: Contents, families: Sequence[str]) -> Listing:
    """Return the listing of a node that has these contents. Settings that they lack have their defaults."""
    options = with_entries(type(options)().with_detected(contents.settings), contents.entries)
    return rendered_listing([kind.rules(options, family) for family in families], options)


def _updated(earlier: Mapping[str, Any], shown: Mapping[str, Any], seen: Mapping[str, Any]) -> dict[str, Any]:
    """Return the earlier values, with the changes from what their rules have shown to what the rules show now."""
    unchanged = {key: value for key, value in earlier.items() if shown.get(key) == seen.get(key)}
    return {**seen, **unchanged}
