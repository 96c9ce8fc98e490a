# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets of numbers behave like Python's sets."""

from __future__ import annotations

from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import (
    ANY,
    NONE,
    Ranges,
    complement,
    contains,
    interface_name,
    interface_names,
    intersect,
    only,
    single,
    subtract,
    union,
)
from hypothesis import given
from hypothesis import strategies as st

_UNIVERSE = range(12)
_sets = st.frozensets(st.sampled_from(_UNIVERSE))
_names = st.text(st.characters(min_codepoint=33, max_codepoint=126, exclude_characters="+/"), min_size=1, max_size=15)


def ranges(numbers: frozenset[int]) -> Ranges:
    return union(single(one) for one in numbers)


def numbers(found: Ranges) -> frozenset[int]:
    """Return the members, after a check that the boundaries are in order and that no intervals touch."""
    assert len(found) % 2 == 0
    assert all(one < other for one, other in zip(found, found[1:]))
    return frozenset(one for one in _UNIVERSE if contains(found, one))


@given(_sets, _sets)
def test_two_sets(one: frozenset[int], other: frozenset[int]) -> None:
    assert numbers(union([ranges(one), ranges(other)])) == one | other
    assert numbers(intersect(ranges(one), ranges(other))) == one & other
    assert numbers(subtract(ranges(one), ranges(other))) == one - other
    assert (ranges(one) == ranges(other)) == (one == other)


@given(_sets)
def test_one_set(one: frozenset[int]) -> None:
    assert numbers(ranges(one)) == one
    assert numbers(complement(ranges(one))) == frozenset(_UNIVERSE) - one
    assert complement(complement(ranges(one))) == ranges(one)
    assert union([ranges(one), complement(ranges(one))]) == ANY
    assert intersect(ranges(one), complement(ranges(one))) == NONE
    assert intersect(ANY, ranges(one)) == intersect(ranges(one), ANY) == ranges(one)
    assert only(ranges(one)) == (next(iter(one)) if len(one) == 1 else None)


@given(_names, _names)
def test_interface_names(one: str, other: str) -> None:
    assert interface_name(interface_names(one)[0]) == one
    assert bool(intersect(interface_names(one), interface_names(other))) == (one == other)
    assert bool(intersect(interface_names(one), interface_names(other + "+"))) == one.startswith(other)
