# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the entries that a node has.

Entries come from the rules first, because Felix may have written these since the last run. But rules do not show
everything, so the record of that run can add to them:

====================================================  ============================  ===================================
case                                                  example                       result
====================================================  ============================  ===================================
A family has no chains                                ``iptables -F``, a reboot     the rules of the record stand in
The rules show another entry than after that run      Felix has deleted a range     the rules decide
The rules show the same, but the record has more      a mapping that lost its       the record's entry, if it fits
                                                      external address to another
The rules show a setting as after that run, or never  ``nat_port_range`` while no   the record's setting, if it fits
                                                      pool masquerades
The rules show another value of a setting             Felix has another port range  the rules decide
The rules no longer show a setting                    the last rule is gone         the record's setting, if it fits
The record has ``dataplane``                          eBPF, with an empty chain     the record's dataplane, if it fits
====================================================  ============================  ===================================

A value fits if the rules rendered with it show the same entries, settings, families and empty parts as the node's
rules. So apart from a flush, the record never brings back a rule that another program has removed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from .kind import Contents, EntryKind, Options, with_entries
from .listing import Listing, rendered_listing


def listing_of(kind: EntryKind[Options], task: Options, families: Sequence[str], contents: Contents) -> Listing:
    """Return the listing of a node that has these contents. Settings that they lack have their defaults."""
    options = with_entries(type(task)().with_detected(contents.settings), contents.entries)
    return rendered_listing([kind.rules(options, family) for family in families], options)


def existing_entries(kind: EntryKind[Options], listing: Listing, recorded: Contents, recorded_listing: Listing,
                     render: Callable[[Contents], Listing]) -> Contents:
    """Return the entries and settings of a node.

    ``recorded_listing``: the rules that the recorded run has written. ``render``: ``listing_of`` for this node.
    """
    listing = listing.with_flushed_parts(recorded_listing)
    empty_parts = [key for key, lines in listing.parts.items() if not lines]

    def shown_by(rules: Listing) -> Contents:
        entries, settings = kind.parse(rules)
        return Contents(entries, {"dataplane": rules.dataplane, **settings})

    def appearance(rules: Listing) -> object:
        # The eBPF dataplane has no sets. There, only a chain that is not empty shows that some pool masquerades.
        return shown_by(rules), rules.families, [key for key in empty_parts if rules.parts.get(key)]

    current = shown_by(listing)
    # Rules that Felix has written can differ from ours for the same entries, for example by duplicates.
    unchanged = (appearance(listing), appearance(render(current)))
    return _with_fitting(current, _hidden_values(recorded, shown_by(recorded_listing), current),
                         lambda contents: appearance(render(contents)) in unchanged)


def _hidden_values(recorded: Contents, before: Contents, current: Contents) -> list[Contents]:
    """Return each recorded entry and setting that the rules may hide.

    ``before``: what the rules have shown after the recorded run. ``current``: what they show now.
    """
    entries = [Contents({key: items}) for key, items in recorded.entries.items()
               if items and before.entries.get(key) == current.entries.get(key) != items]
    # An empty chain of the eBPF dataplane looks like one of iptables.
    settings = [Contents({}, {name: value}) for name, value in recorded.settings.items()
                if before.settings.get(name) == current.settings.get(name) or name == "dataplane"]
    # A chain that has lost its last rule shows no setting. These are last, because a hidden entry may have a rule.
    vanished = [Contents({}, {name: value}) for name, value in recorded.settings.items()
                if name in before.settings and name not in current.settings]
    return [*settings, *entries, *vanished]


def _with_fitting(contents: Contents, additions: Sequence[Contents], fits: Callable[[Contents], bool]) -> Contents:
    """Return the contents with each of the additions that fits. Usually all do, so it halves the list if not."""
    entries, settings = dict(contents.entries), dict(contents.settings)
    for addition in additions:
        entries.update(addition.entries)
        settings.update(addition.settings)
    if fits(Contents(entries, settings)):
        return Contents(entries, settings)
    if len(additions) < 2:
        return contents
    middle = len(additions) // 2
    return _with_fitting(_with_fitting(contents, additions[:middle], fits), additions[middle:], fits)
