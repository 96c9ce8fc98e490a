# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A blank is a null or an empty text in the input of a module. This file puts back what an earlier run had there."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

#: The keys and indexes that lead to a value.
ValuePath = Sequence[Any]
#: Two items of a list that differ in one of these fields are different entries.
_IDENTITY = (("kind",), ("metadata", "namespace"), ("metadata", "name"), ("cidr",), ("external",), ("address",),
             ("name",), ("addresses", 0))


class Blank(NamedTuple):
    """An item of the option ``blanks``."""

    #: What the user has typed, such as ``kube_nat_services__web[0].spec.ports``.
    name: str
    #: Begins with the option.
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

    def describe(self) -> str:
        """Return the beginning of a sentence about it."""
        return f"{self.name} is {'null' if self.is_null else 'an empty text'}"


def read_blanks(items: Sequence[Mapping[str, Any]] | None) -> list[Blank]:
    """Convert the option ``blanks``. Raises ``ValueError``."""
    try:
        return [Blank(**item) for item in items or ()]
    except TypeError:
        raise ValueError("blanks: the action plugin sets this option. Remove it from the task") from None


def is_blank(value: object) -> bool:
    """Return whether a value is null, or a text with nothing but white space."""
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


def put_back(value: Any, earlier: Any, path: ValuePath) -> Any:
    """Return a value with what the earlier one has at a path. It is unchanged if that is blank or missing, too."""
    if is_blank(earlier):
        return value
    if not path:
        return earlier
    key, rest = path[0], path[1:]
    if isinstance(value, dict) and isinstance(earlier, dict) and key in earlier:
        return {**value, key: put_back(value.get(key), earlier[key], rest)}
    if isinstance(value, list) and isinstance(earlier, list) and isinstance(key, int) and key < len(value):
        return _put_back_in_list(value, earlier, key, rest)
    return value


def with_lost_items(items: Sequence[Any], earlier: Sequence[Any]) -> list[Any]:
    """Return the items of a list, and the earlier ones that it no longer has in any form."""
    identities = [identity for identity in map(_identity, items) if identity]
    return [*items, *(item for item in earlier if item not in items and _identity(item) not in identities)]


def _put_back_in_list(items: list[Any], earlier: list[Any], index: int, path: ValuePath) -> list[Any]:
    item = items[index]
    if not path:
        lost = with_lost_items(items, earlier)[len(items):]
        if not lost or sum(map(is_blank, items)) <= sum(map(is_blank, earlier)):
            return items
        # The position can matter, and the paths of other blanks must stay valid.
        return [*items[:index], lost[0], *items[index + 1:], *lost[1:]]
    if item in earlier:
        return items
    # Indexes change with each added entry, so the earlier form of the item is the most similar one.
    identity, fields = _identity(item), dict(leaves(item))
    forms = [form for form in earlier if _agree(identity, _identity(form)) and form not in items]
    if not forms:
        return items
    form = max(forms, key=lambda form: sum(fields.get(place) == value for place, value in leaves(form)))
    # A pool can be an object or a short form.
    has_same_shape = isinstance(form, dict) and ("spec" in form) == ("spec" in item)
    return [*items[:index], put_back(item, form, path) if has_same_shape else form, *items[index + 1:]]


def _identity(item: Any) -> dict[tuple[Any, ...], Any]:
    fields = {("cidr",) if path == ("spec", "cidr") else path: value for path, value in leaves(item)}
    return {path: fields[path] for path in _IDENTITY if not is_blank(fields.get(path))}


def _agree(identity: Mapping[Any, Any], other: Mapping[Any, Any]) -> bool:
    return all(other.get(path, value) == value for path, value in identity.items())
