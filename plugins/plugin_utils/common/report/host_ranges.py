# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shortens lists of host names."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import groupby

from ....module_utils.messages import printable

_match_numbered = re.compile(r"(.*?)([0-9]+)([^0-9]*)").fullmatch

#: Text before the number, text after it, and number of digits if there are leading zeros, otherwise 0.
_Pattern = tuple[str, str, int]


def compact_hosts(hosts: Iterable[str]) -> str:
    """Return host names as one text, with names that differ only in a number as a range: ``node[1-3], router``."""
    names: list[str] = []
    numbers: dict[_Pattern, list[int]] = {}
    for host in dict.fromkeys(hosts):
        match = _match_numbered(host)
        if match is None:
            names.append(host)
            continue
        prefix, digits, suffix = match.groups()
        width = len(digits) if digits.startswith("0") and len(digits) > 1 else 0
        numbers.setdefault((prefix, suffix, width), []).append(int(digits))
    ranges = [f"{prefix}{_ranges(values, width)}{suffix}"
              for (prefix, suffix, width), values in _merge_widths(numbers).items()]
    return printable(", ".join(sorted(names + ranges)))


def _merge_widths(numbers: dict[_Pattern, list[int]]) -> dict[_Pattern, list[int]]:
    """Merge numbers with and without leading zeros if they have the same length, such as node099 and node100."""
    merged = {pattern: list(values) for pattern, values in numbers.items() if pattern[2]}
    for (prefix, suffix, width), values in numbers.items():
        if width:
            continue
        for value in values:
            padded = (prefix, suffix, len(str(value)))
            merged.setdefault(padded if padded in numbers else (prefix, suffix, 0), []).append(value)
    return merged


def _ranges(numbers: list[int], width: int) -> str:
    texts = []
    # The difference between value and index is constant in a run of consecutive numbers.
    for _difference, run in groupby(enumerate(sorted(numbers)), lambda pair: pair[1] - pair[0]):
        values = [value for _index, value in run]
        first, last = f"{values[0]:0{width}d}", f"{values[-1]:0{width}d}"
        texts.append(first if len(values) == 1 else f"{first}-{last}")
    return texts[0] if len(numbers) == 1 else f"[{','.join(texts)}]"
