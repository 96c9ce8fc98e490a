# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decision diagrams: functions that give each packet a value, such as 1 for the members of a set and 0 for all others.

A node asks for one variable, usually a field of the packet, and has a child for each interval of its values. Equal
functions are the same object. So the policies of many pods need about the sum of their sizes, where a list of
``Packets`` needs an entry for each pair of a sender and a receiver.
"""

from __future__ import annotations

import operator
import sys
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Any
from weakref import WeakValueDictionary

from ...netfilter.errors import NetfilterError
from . import packets as field
from .limits import Budget
from .ranges import ANY, Ranges, intersect, intervals, single, union

#: The position of a field in ``Packets``, or an ``Assumption``.
Variable = Hashable
#: The values of such a condition.
ANSWERS = {False: single(0), True: (1, ANY[1])}

#: The order of the fields decides the size. The policy of a sender depends on the destination, that of a receiver on
#: the source, and both on the port.
_ORDER = (field.STATE, field.PROTOCOL, field.DESTINATION_PORT, field.ICMP_TYPE, field.SOURCE_PORT, field.IN_INTERFACE,
          field.DESTINATION, field.OUT_INTERFACE, field.SOURCE)
_LEAF = sys.maxsize
#: The depth of recursion grows with the number of variables.
_MOST_CONDITIONS = 200
#: This bounds the memory for results that may be needed again.
_MOST_RESULTS = 100_000
#: So many intervals take about as long as one comparison with a rule.
_INTERVALS_PER_STEP = 16


class Node:
    """A function. ``starts`` has the first value of each child's interval. Only a leaf has a ``value``."""

    __slots__ = ("__weakref__", "children", "level", "levels", "starts", "value")

    def __init__(self, level: int, starts: Sequence[int] = (), children: Sequence[Node] = (),
                 value: Any = None) -> None:
        self.level, self.starts, self.children, self.value = level, starts, children, value
        #: A bit for the level of each field that the function depends on.
        self.levels = 1 << level if level < len(_ORDER) else 0
        for child in set(children):
            self.levels |= child.levels


class Diagrams:
    """Makes and combines diagrams. All methods raise ``BudgetError`` when the budget is used up."""

    def __init__(self, budget: Budget) -> None:
        self._budget = budget
        self._variables: list[Variable] = list(_ORDER)
        self._nodes: WeakValueDictionary[object, Node] = WeakValueDictionary()
        self._results: dict[object, Node] = {}
        self._starts: dict[Node, list[list[int]]] = {}
        self.zero, self.one = self.constant(0), self.constant(1)

    def constant(self, value: Hashable) -> Node:
        """Return the function that has one value for all packets."""
        return self._nodes.get((_LEAF, value)) or self._nodes.setdefault((_LEAF, value), Node(_LEAF, value=value))

    def box(self, values: Iterable[tuple[Variable, Ranges]], value: float = 1) -> Node:
        """Return the function that has a value if each variable has one of its values, and is 0 otherwise."""
        node = self.constant(value)
        by_level: dict[int, Ranges] = {}
        for variable, ranges in values:
            if ranges != ANY:
                level = self._level(variable)
                by_level[level] = intersect(ranges, by_level.get(level, ANY))
        for level, ranges in sorted(by_level.items(), reverse=True):
            children = dict([(0, self.zero), *(pair for first, end in intervals(ranges)
                                               for pair in ((first, node), (end, self.zero)))])
            children.pop(ANY[1], None)
            node = self._node(level, list(children), list(children.values()))
        return node

    def multiply(self, left: Node, right: Node) -> Node:
        """Return the product. For sets, this is their intersection."""
        return self.combine(operator.mul, left, right)

    def add(self, nodes: Sequence[Node]) -> Node:
        """Return the sum. For disjoint sets, this is their union."""
        return self.fold(operator.add, nodes) if nodes else self.zero

    def fold(self, function: Callable[[Any, Any], Hashable], nodes: Sequence[Node]) -> Node:
        """Combine one or more diagrams with an associative function."""
        if len(nodes) == 1:
            return nodes[0]
        middle = len(nodes) // 2
        return self.combine(function, self.fold(function, nodes[:middle]), self.fold(function, nodes[middle:]))

    def combine(self, function: Callable[[Any, Any], Hashable], left: Node, right: Node) -> Node:
        """Return the diagram with ``function(left value, right value)`` for each packet."""
        if function is operator.mul or function is operator.add:
            neutral = self.one if function is operator.mul else self.zero
            if left is neutral or right is neutral:
                return right if left is neutral else left
            if left is self.zero or right is self.zero:
                return self.zero
        level = min(left.level, right.level)
        if level == _LEAF:
            return self.constant(function(left.value, right.value))
        result = self._results.get((function, left, right))
        if result is None:
            starts = sorted({start for node in (left, right) if node.level == level for start in node.starts})
            pairs = list(zip(_children_at(left, level, starts), _children_at(right, level, starts)))
            children = {pair: self.combine(function, *pair) for pair in dict.fromkeys(pairs)}
            result = self._remember((function, left, right),
                                    self._node(level, starts, [children[pair] for pair in pairs]))
        return result

    def convert(self, function: Callable[[Any], Hashable], root: Node, hidden: Collection[Variable] = ()) -> Node:
        """Return the diagram with ``function(value)`` for each packet.

        It does not depend on the ``hidden`` variables, but has the union (``|``) of the results for all their values.
        """
        results: dict[Node, Node] = {}

        def visit(node: Node) -> Node:
            if node.level == _LEAF:
                return self.constant(function(node.value))
            for child in dict.fromkeys(node.children):
                if child not in results:
                    results[child] = visit(child)
            children = [results[child] for child in node.children]
            if self._variables[node.level] in hidden:
                return self.fold(operator.or_, list(dict.fromkeys(children)))
            return self._node(node.level, node.starts, children)

        return visit(root)

    def given(self, root: Node, values: Sequence[Ranges]) -> Node:
        """Return a simpler diagram that is equal for the packets with these fields.

        It does not depend on a field with a single value or interface, and is ``zero`` if it is 0 for all the packets.
        """
        # Many packets differ only in values that the diagram treats equally. They share one result.
        ordered = [_widened(values[position], starts) for position, starts in zip(_ORDER, self._starts_in(root))]
        #: For each set of levels, what the results depend on; empty if nothing is known about these fields.
        known: dict[int, tuple[tuple[int, Ranges], ...]] = {}

        def visit(node: Node) -> Node:
            if node.levels not in known:
                known[node.levels] = tuple((level, ranges) for level, ranges in enumerate(ordered)
                                           if node.levels >> level & 1 and ranges != ANY)
            key = (node, known[node.levels])
            result = self._results.get(key) if key[1] else node
            if result is None:
                self._budget.spend(1)
                children = {child: visit(child) for child in _children_in(node, ordered[node.level])}
                distinct = list(dict.fromkeys(children.values()))
                result = self._remember(key, distinct[0] if len(distinct) == 1 else self._node(
                    node.level, node.starts, [children.get(child, self.zero) for child in node.children]))
            return result

        return visit(root)

    def _starts_in(self, root: Node) -> list[list[int]]:
        """Return for each field the values at which any node begins an interval, and the end of all values."""
        if root not in self._starts:
            starts: list[set[int]] = [set(ANY) for _position in _ORDER]
            seen, waiting = {root}, [root]
            while waiting:
                node = waiting.pop()
                if node.level < len(_ORDER):
                    self._budget.spend(1)
                    starts[node.level].update(node.starts)
                    waiting += set(node.children) - seen
                    seen.update(node.children)
            self._starts[root] = list(map(sorted, starts))
        return self._starts[root]

    def is_zero(self, root: Node, values: Sequence[Ranges]) -> bool:
        """Return whether the function is 0 for all packets with these fields."""
        seen, waiting = {root, self.zero}, [root] if root is not self.zero else []
        while waiting:
            node = waiting.pop()
            if node.level >= len(_ORDER):
                return False
            self._budget.spend(1)
            children = [child for child in _children_in(node, values[_ORDER[node.level]]) if child not in seen]
            seen.update(children)
            waiting += children
        return True

    def paths(self, node: Node) -> Iterator[tuple[Mapping[Variable, Ranges], Any]]:
        """Yield disjoint sets of packets, each with its value unless that is 0 or empty."""
        self._budget.spend(1 + len(node.starts) // _INTERVALS_PER_STEP)
        if node.level == _LEAF and node.value:
            yield {}, node.value
        by_child: dict[Node, list[Ranges]] = {}
        for first, end, child in zip(node.starts, (*node.starts[1:], ANY[1]), node.children):
            by_child.setdefault(child, []).append((first, end))
        for child, parts in by_child.items():
            ranges = union(parts)
            for values, value in self.paths(child):
                yield {self._variables[node.level]: ranges, **values}, value

    @property
    def conditions(self) -> Sequence[Variable]:
        """The variables that are not fields."""
        return self._variables[len(_ORDER):]

    def _level(self, variable: Variable) -> int:
        if variable not in self._variables:
            if len(self.conditions) == _MOST_CONDITIONS:
                raise NetfilterError(f"the rules have more than {_MOST_CONDITIONS} conditions that cannot be "
                                     f"evaluated, such as {variable}")
            self._variables.append(variable)
        return self._variables.index(variable)

    def _remember(self, key: object, result: Node) -> Node:
        if len(self._results) > _MOST_RESULTS:
            self._results.clear()
        self._results[key] = result
        return result

    def _node(self, level: int, starts: Sequence[int], children: Sequence[Node]) -> Node:
        self._budget.spend(1 + len(starts) // _INTERVALS_PER_STEP)
        kept = [(start, child) for start, child, previous in zip(starts, children, (None, *children))
                if child is not previous]
        if len(kept) == 1:
            return children[0]
        key: tuple[Any, ...] = (level, *zip(*kept))
        return self._nodes.get(key) or self._nodes.setdefault(key, Node(*key))


def _children_at(node: Node, level: int, starts: Sequence[int]) -> Sequence[Node]:
    """Return the child for each of the values of a variable."""
    if node.level != level:
        return [node] * len(starts)
    if len(starts) == len(node.starts):
        return node.children
    return [node.children[bisect_right(node.starts, start) - 1] for start in starts]


def _widened(values: Ranges, starts: Sequence[int]) -> Ranges:
    """Return all intervals between the ``starts`` that have any of the values."""
    return union((starts[bisect_right(starts, first) - 1], starts[bisect_left(starts, end)])
                 for first, end in intervals(values))


def _children_in(node: Node, values: Ranges) -> Iterable[Node]:
    """Return the different children for a set of values."""
    return dict.fromkeys(child for first, end in intervals(values) for child in node.children[
        bisect_right(node.starts, first) - 1:bisect_left(node.starts, end)])
