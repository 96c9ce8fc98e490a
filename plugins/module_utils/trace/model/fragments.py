# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the networks of which a set of addresses is the remainder, such as 10.96.0.0/12 without its cluster IPs."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from .ranges import Ranges, intersect, intervals

#: A range that needs so many networks is in fragments.
_FRAGMENTS_FROM = 3


def aligned_blocks(addresses: Ranges, bits: int) -> Iterator[tuple[int, int]]:
    """Yield first address and number of host bits of the fewest networks that have these addresses."""
    for first, end in intervals(intersect(addresses, (0, 1 << bits))):
        while first < end:
            # The largest network that begins here and does not end later.
            size = min((end - first).bit_length() - 1, (first & -first).bit_length() - 1 if first else bits)
            yield first, size
            first += 1 << size


def has_fragments(addresses: Ranges, bits: int) -> bool:
    """Return whether one unbroken range among the addresses needs several networks."""
    return any(len(list(islice(aligned_blocks(part, bits), _FRAGMENTS_FROM))) == _FRAGMENTS_FROM
               for part in intervals(addresses))


def covering_networks(addresses: Ranges) -> Iterator[Ranges]:
    """Yield networks that together have all addresses. The addresses fill more than three quarters of each."""
    size = (addresses[0] ^ (addresses[-1] - 1)).bit_length()
    first = addresses[0] >> size << size
    end = first + (1 << size)
    if 4 * sum(stop - start for start, stop in intervals(addresses)) > 3 * (end - first):
        yield first, end
        return
    middle = (first + end) // 2
    for half in ((first, middle), (middle, end)):
        yield from covering_networks(intersect(addresses, half))
