# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A blank is a null or an empty string in the input of a module. This file puts back what an earlier run had there."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

#: The keys and indexes that lead to a value.
ValuePath = Sequence[Any]
#: The first of these fields that has a value identifies an item of a list.
_NAMING_FIELDS = (("spec", "cidr"), ("cidr",), ("metadata", "name"), ("external",), ("externalIP",), ("address",),
                  ("ip",), ("name",), ("addresses", 0))
#: A blank in one of these fields, or above it, hides which entry an item is.
_IDENTIFYING_FIELDS = (*_NAMING_FIELDS, ("kind",), ("metadata", "namespace"))


class Blank(NamedTuple):
    """An item of the option ``blanks``."""

    #: What the user has typed, such as ``kube_nat_services__web[0].spec.ports``.
    name: str
    #: Begins with the option. For an object of ``cluster``, its :func:`identity` follows.
    path: ValuePath
    is_null: bool
    #: It is one of several variables that add entries to the list of the option.
    is_part: bool = False

    @property
    def option(self) -> str:
        """The option that has it."""
        return str(self.path[0])

    @property
    def is_nested(self) -> bool:
        """Whether it is inside the value of the option."""
        return len(self.path) > 1

    @property
    def is_in_cluster(self) -> bool:
        """Whether it is inside an object of a cluster file that was made from a variable."""
        return self.option == "cluster" and len(self.path) > 2

    def describe(self) -> str:
        """Return the beginning of a sentence about it."""
        return f"{self.name} is {'null' if self.is_null else 'an empty string'}"


def read_blanks(items: Sequence[Mapping[str, Any]] | None) -> list[Blank]:
    """Convert the option ``blanks``. Raises ``ValueError``."""
    try:
        return [Blank(**item) for item in items or ()]
    except TypeError:
        raise ValueError("blanks: the action plugin sets this option. Remove it from the task") from None


def is_blank(value: object) -> bool:
    """Return whether a value is null, or a string with nothing but white space."""
    return value is None or (isinstance(value, str) and not value.strip())


def leaves(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[tuple[Any, ...], Any]]:
    """Yield path and value of everything in a value that is neither a mapping nor a list."""
    if isinstance(value, Mapping):
        for key, item in value.items():
            yield from leaves(item, (*path, key))
    elif isinstance(value, (list, tuple)):
        for index, item in enumerate(value):
            yield from leaves(item, (*path, index))
    else:
        yield path, value


def identity(item: Any) -> str:
    """Return what tells an item from the others of its list, such as ``Service shop/web``; empty if nothing does."""
    if not isinstance(item, Mapping):
        return "" if is_blank(item) else str(item)
    field = next((field for field in _NAMING_FIELDS if _text_at(item, field)), None)
    if field != ("metadata", "name"):
        return _text_at(item, field) if field else ""
    # Only these two kinds may be left out.
    kind = item.get("kind") or ("Service" if "spec" in item else "EndpointSlice")
    return f"{kind} {_text_at(item, ('metadata', 'namespace')) or 'default'}/{_text_at(item, field)}"


def put_back(value: Any, earlier: Any, blanks: Sequence[Blank], depth: int = 1) -> tuple[Any, list[Blank]]:
    """Return a value with the earlier values in place of its blanks, and those blanks that had an earlier value.

    ``depth``: how many keys of the blanks' paths lead to ``value``.
    """
    if earlier is None or value == earlier:
        return value, []
    if len(blanks[0].path) == depth:
        return earlier, list(blanks)
    by_key = defaultdict(list)
    for blank in blanks:
        by_key[blank.path[depth]].append(blank)
    if isinstance(value, list) and isinstance(earlier, list):
        return _put_back_in_list(value, earlier, by_key, depth + 1)
    if not (isinstance(value, dict) and isinstance(earlier, dict)):
        return value, []
    if ("spec" in value) != ("spec" in earlier):
        # A pool can be an object or a short form.
        return earlier, list(blanks)
    restored, lost = dict(value), []
    for key in filter(earlier.__contains__, by_key):
        restored[key], lost_below = put_back(value.get(key), earlier[key], by_key[key], depth + 1)
        lost += lost_below
    return restored, lost


def lost_items(items: Sequence[Any], earlier: Sequence[Any]) -> list[Any]:
    """Return the earlier items that a list no longer has in any form."""
    identities = set(map(identity, items)) - {""}
    unidentified = [item for item in items if not identity(item)]
    return [item for item in earlier if identity(item) not in identities and item not in unidentified]


def _put_back_in_list(items: list[Any], earlier: list[Any], by_key: Mapping[Any, list[Blank]],
                      depth: int) -> tuple[list[Any], list[Blank]]:
    """``by_key``: the blanks of each item, by its index or by its identity."""
    earlier_forms, missing = dict(zip(_numbered_identities(earlier), earlier)), lost_items(items, earlier)
    # An object has left a cluster file if a blank is in the field that selects it, such as the annotation of a Pod.
    restored = [*items, *(item for item in missing if identity(item) in by_key)]
    lost = [blank for item in restored[len(items):] for blank in by_key[identity(item)]]
    for index, key in enumerate(_numbered_identities(items)):
        blanks = by_key.get(index) or by_key.get(key[0], [])
        hiding = [blank for blank in blanks
                  if any(field[:len(blank.path) - depth] == tuple(blank.path[depth:]) for field in _IDENTIFYING_FIELDS)]
        if blanks and key in earlier_forms:
            restored[index], lost_below = put_back(items[index], earlier_forms[key], blanks, depth)
            lost += lost_below
        elif hiding and missing:
            # It can be any of the missing items. The indexes of the other items must stay valid.
            restored[index], *others = missing
            restored, lost, missing = [*restored, *others], [*lost, *hiding], []
    return restored, lost


def _numbered_identities(items: Sequence[Any]) -> Iterator[tuple[str, int]]:
    """Yield the identity of each item, and how many items up to it have the same."""
    counts: Counter[str] = Counter()
    for name in map(identity, items):
        counts[name] += 1
        yield name, counts[name]


def _text_at(value: Any, path: ValuePath) -> str:
    try:
        for key in path:
            value = value[key]
    except (LookupError, TypeError):
        return ""
    return "" if is_blank(value) else str(value)
