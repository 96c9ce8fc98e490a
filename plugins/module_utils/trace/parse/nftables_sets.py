# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks packets up in the sets and maps of nftables."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cached_property, lru_cache
from itertools import islice

from ..model.limits import check_branches
from ..model.packets import DESTINATION, DESTINATION_PORT, IN_INTERFACE, OUT_INTERFACE, SOURCE, SOURCE_PORT, Branch
from ..model.ranges import Ranges, intersect, members, only, union
from ..model.splits import Split, assume, split_all
from .nftables_keys import Key

#: Sets with more elements are searched by one field.
_LARGE_SET = 8
#: What follows the key of an element: options, which can have quoted text, then the value.
_mapped = re.compile(r'(?:"[^"]*"|[^":])*: (.*)').match


class Lookup:
    """One set or map with the expressions that a rule looks up in it."""

    def __init__(self, keys: Sequence[Key], elements: Mapping[str, str]) -> None:
        self._keys, self.elements = keys, elements
        self._conditions = lru_cache(maxsize=None)(
            lambda element: [key.equals(value) for key, value in zip(keys, element.split(" . "))])

    def value(self, element: str) -> str:
        """Return what a map has for an element."""
        found = _mapped(self.elements[element])
        return found[1] if found else ""

    def find(self, branch: Branch) -> tuple[list[tuple[str, Branch]], list[Branch]]:
        """Return each element with its packets, and the packets that match none."""
        if self._keys[0].random:
            return self._choose(branch)
        found, rest = [], [branch]
        for element in self._candidates(branch):
            parts = [split_all(one, self._conditions(element)) for one in rest]
            found += [(element, matching) for matching, _others in parts if matching is not None]
            # Packets stay together unless some of them match.
            rest = [each for one, (matching, others) in zip(rest, parts) for each in (others if matching else [one])]
            check_branches(len(found) + len(rest))
        return (found + [("*", one) for one in rest], []) if "*" in self.elements else (found, rest)

    def contains(self, branch: Branch) -> tuple[list[tuple[str, Branch]], list[Branch]]:
        """Like :meth:`find`, but packets are not divided by element. An empty text stands for several."""
        if self._any_element is None:
            return self.find(branch)
        matching, other = self._any_element(branch)
        position, element = self._keys[0].position, ""
        if matching and matching.steps is not None and position is not None and only(matching.packets[position]):
            # The step names the element, so the observer must not take another port for the same.
            observer = matching.observer if position in (SOURCE_PORT, DESTINATION_PORT) else None
            element = next((one for one, _part in self.find(matching._replace(observer=observer))[0]), "")
        return [(element, matching)] if matching else [], [other] if other else []

    @cached_property
    def _any_element(self) -> Split | None:
        """The condition for the whole set, if that is a set of numbers."""
        key = self._keys[0]
        with suppress(ValueError, LookupError):
            if len(self._keys) == 1 and key.numbers and key.among:
                return key.among(union(map(key.numbers, self.elements)))
        return None if len(self._keys) > 1 or key.named or len(self.elements) < 2 else assume(
            f"{key.text} {{ {', '.join(list(self.elements)[:_LARGE_SET])} }}")

    def _choose(self, branch: Branch) -> tuple[list[tuple[str, Branch]], list[Branch]]:
        parts = ((element, self._conditions(element)[0](branch)[0]) for element in self.elements)
        found = list(islice(((element, part) for element, part in parts if part is not None),
                            1 if branch.is_sample else None))
        if found and branch.is_sample:
            return found, []
        rest = branch.share - sum(part.share for _element, part in found)
        return found, [branch._replace(share=rest)] if rest > branch.share / 1e6 else []

    def _candidates(self, branch: Branch) -> Iterable[str]:
        if len(self.elements) <= _LARGE_SET or self._index is None:
            return [one for one in self.elements if one != "*"]
        position, numbers, all_numbers, by_number, wide = self._index
        values = branch.packets[position]
        branch.observe(values, all_numbers)
        return [*(one for number in members(numbers, values) for one in by_number[number]),
                *(one for ranges, one in wide if intersect(ranges, values))]

    @cached_property
    def _index(self) -> tuple[int, list[int], Ranges, dict[int, list[str]], list[tuple[Ranges, str]]] | None:
        """A field, its single values, all its values, the elements of each single value, and all other elements."""
        order = (DESTINATION, SOURCE, DESTINATION_PORT, IN_INTERFACE, OUT_INTERFACE)
        for position, at, numbers in [(position, at, key.numbers) for position in order
                                      for at, key in enumerate(self._keys) if key.position == position and key.numbers]:
            with suppress(ValueError, LookupError):
                parsed = [(numbers(one.split(" . ")[at]), one) for one in self.elements if one != "*"]
                by_number: dict[int, list[str]] = {}
                for values, element in parsed:
                    if only(values) is not None:
                        by_number.setdefault(values[0], []).append(element)
                return (position, sorted(by_number), union(values for values, _element in parsed), by_number,
                        [one for one in parsed if only(one[0]) is None])
        return None
