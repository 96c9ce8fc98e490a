# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes sets of addresses by the names that users know, such as that of an IP pool."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ...netfilter.rules.addresses import BITS
from ..evaluate.rule_set import RuleSet
from ..model.describe import PLAIN, Wording, describe_addresses, describe_exceptions
from ..model.ranges import Ranges, RangesIndex, intersect, intervals, single, subtract, union

_MAX_NAMES = 6


class AddressName(NamedTuple):
    """Addresses that users know as one thing."""

    addresses: Ranges
    #: As a source or destination, such as ``pods of the pool default`` or ``10.96.0.0/12``.
    text: str
    #: What the addresses are, such as ``blocked range``, if changes are listed under their name.
    kind: str = ""
    #: Addresses that are not mentioned as exceptions, because they have names of their own.
    optional: Ranges = ()
    #: Whether these are service addresses, which no host has.
    is_service_range: bool = False
    is_floating_ip: bool = False
    #: Whether these are the addresses of pods or nodes.
    is_inside: bool = False
    #: The floating IP, pool or blocked range, as its module names it, if the change adds, removes or alters it.
    changed_entry: str = ""


def describe_by_names(rules: RuleSet, addresses: Ranges, names: Sequence[AddressName], wording: Wording = PLAIN,
                      mentioned: Ranges = ()) -> str:
    """Return a text such as ``the outside except 192.168.0.0/16``; empty if they are not most of any name's.

    Of overlapping names, the first one counts. The addresses of this node and single ones with rules of their own,
    such as cluster IPs, are no exceptions unless they are in ``mentioned``.
    """
    parts: list[str] = []
    for name in names:
        if len(parts) > _MAX_NAMES:
            return f"{', '.join(parts[:_MAX_NAMES])} and more"
        inside = intersect(addresses, name.addresses)
        if not inside:
            continue
        missing = subtract(name.addresses, union([inside, name.optional, rules.received]))
        named = subtract(union(map(single, rules.named_addresses(missing))), mentioned)
        unnamed = subtract(missing, named)
        # An exception of several pods stays whole, although one of them has rules.
        missing = union(part for part in intervals(missing) if intersect(part, unnamed)) if name.is_inside else unnamed
        if _size(rules, missing) < _size(rules, inside):
            text = name.text
            if _size(rules, missing):
                ignored = union([named, name.optional, rules.received])
                text += f" except {describe_exceptions(rules, missing, ignored, wording)}"
            parts.append(text)
            addresses = subtract(addresses, name.addresses)
    rest = [describe_addresses(rules, addresses, wording)] if parts and _size(rules, addresses) else []
    return ", ".join([*parts, *rest])


def _size(rules: RuleSet, addresses: Ranges) -> int:
    return sum(end - first for first, end in intervals(intersect(addresses, (0, 1 << BITS[rules.family]))))


class NameIndex:
    """Finds names by their addresses. A node can have thousands, and a change a row for each."""

    def __init__(self, names: Iterable[AddressName]) -> None:
        self.all = list(names)
        self.addresses = union(name.addresses for name in self.all)
        self._index = RangesIndex(name.addresses for name in self.all)
        self._touching: dict[Ranges, Sequence[AddressName]] = {}

    def touching(self, addresses: Ranges) -> Sequence[AddressName]:
        """Return the names that have some of the addresses, in their order."""
        if addresses not in self._touching:
            self._touching[addresses] = [self.all[position] for position in self._index.overlapping(addresses)]
        return self._touching[addresses]


def containing(addresses: Ranges, names: Sequence[AddressName]) -> AddressName | None:
    """Return the last name of a kind that has all the addresses."""
    return next((name for name in reversed(names) if name.kind and not subtract(addresses, name.addresses)), None)
