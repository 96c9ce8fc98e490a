# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets of numbers: addresses, ports, protocols and interface names.

A set is a sorted tuple of boundaries: ``(10, 20, 30, 31)`` contains 10 to 19, and 30.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator

Ranges = tuple[int, ...]

_END = 1 << 128
ANY: Ranges = (0, _END)
NONE: Ranges = ()

#: The kernel's limit for the name of an interface, with the final zero byte.
_NAME_BYTES = 16
#: To copy a set with more borders costs more than to search it.
_MANY_BORDERS = 200


def single(number: int) -> Ranges:
    """Return the set with one number."""
    return (number, number + 1)


def intersect(one: Ranges, other: Ranges) -> Ranges:
    """Return the numbers that are in both sets."""
    if one == ANY or not other:
        return other
    if other == ANY or not one:
        return one
    if len(one) < len(other):
        one, other = other, one
    if len(one) == 2:
        first, end = max(one[0], other[0]), min(one[1], other[1])
        return (first, end) if first < end else ()
    found: list[int] = []
    for first, end in intervals(other):
        start, stop = bisect_right(one, first), bisect_left(one, end)
        if start & 1:
            found.append(first)
        found += one[start:stop]
        if stop & 1:
            found.append(end)
    return tuple(found)


def complement(ranges: Ranges) -> Ranges:
    """Return all other numbers."""
    start = ranges[1:] if ranges[:1] == (0,) else (0, *ranges)
    return start[:-1] if start[-1:] == (_END,) else (*start, _END)


def subtract(one: Ranges, other: Ranges) -> Ranges:
    """Return the numbers that are only in the first set."""
    if not other:
        return one
    if len(other) > _MANY_BORDERS:
        other = intersect(one, other)
    return intersect(one, complement(other))


def union(sets: Iterable[Ranges]) -> Ranges:
    """Return the numbers that are in any of the sets."""
    merged: list[int] = []
    for first, end in sorted(pair for ranges in sets for pair in intervals(ranges)):
        if merged and first <= merged[-1]:
            merged[-1] = max(merged[-1], end)
        else:
            merged += (first, end)
    return tuple(merged)


def contains(ranges: Ranges, number: int) -> bool:
    """Return whether the number is in the set."""
    return bool(bisect_right(ranges, number) & 1)


def intervals(ranges: Ranges) -> Iterator[tuple[int, int]]:
    """Yield first number and end of each interval. The end does not belong to it."""
    return zip(ranges[::2], ranges[1::2])


def only(ranges: Ranges) -> int | None:
    """Return the number if the set has only one."""
    return ranges[0] if len(ranges) == 2 and ranges[1] == ranges[0] + 1 else None


def interface_names(pattern: str) -> Ranges:
    """Return the set of interface names that match a pattern of iptables, such as ``eth0`` or ``cali+``."""
    prefix = pattern[:-1] if pattern.endswith("+") else pattern + "\0"
    packed = prefix.encode("utf-8", "surrogateescape")[:_NAME_BYTES]
    shift = 8 * (_NAME_BYTES - len(packed))
    first = int.from_bytes(packed, "big")
    return (first << shift, (first + 1) << shift)


def interface_name(number: int) -> str:
    """Return the interface name that a number stands for."""
    return number.to_bytes(_NAME_BYTES, "big").rstrip(b"\0").decode("utf-8", "surrogateescape")


def only_interface(names: Ranges) -> str | None:
    """Return the name if the set has only one. An empty name stands for packets without this interface."""
    name = interface_name(names[0])
    return name if names == interface_names(name) else None


def members(numbers: list[int], ranges: Ranges) -> Iterator[int]:
    """Yield those of the sorted numbers that a set contains."""
    for first, end in intervals(ranges):
        yield from numbers[bisect_left(numbers, first):bisect_left(numbers, end)]


class RangesIndex:
    """Finds those of many sets that overlap another one, without a look at each."""

    def __init__(self, sets: Iterable[Ranges]) -> None:
        #: First number, end and position of the intervals, sorted. Each list has those of a similar length.
        self._by_length: dict[int, list[tuple[int, int, int]]] = {}
        for first, end, position in sorted((*pair, position) for position, ranges in enumerate(sets)
                                           for pair in intervals(ranges)):
            self._by_length.setdefault(1 << (end - first - 1).bit_length(), []).append((first, end, position))

    def overlapping(self, ranges: Ranges) -> list[int]:
        """Return the positions of the sets that have some of these numbers, in ascending order."""
        positions: set[int] = set()
        for longest, known in self._by_length.items():
            for start, stop in intervals(ranges):
                near = known[bisect_left(known, (start - longest + 1,)):bisect_left(known, (stop,))]
                positions.update(position for _first, end, position in near if end > start)
        return sorted(positions)


NO_INTERFACE, LOOPBACK_INTERFACE = interface_names(""), interface_names("lo")
