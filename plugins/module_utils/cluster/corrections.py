# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns objects with misspellings into the objects that are probably meant.

Nothing is written from them. ``misspelled_input.py`` compares their rules with those of the real input.

A reduced cluster file has lost its misspelled keys. So it has an item of the kind ``Correction`` for each such object,
which all other code ignores like any unknown kind.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from itertools import chain
from typing import Any, NamedTuple

from .fields import ObjectError, flatten_lists
from .lenient import mappings_among, namespaced_name
from .mistakes import Mistake, find_misspellings, invalid_addresses
from .reduce import reduce_items

CORRECTION_KIND = "Correction"
#: One misspelling can hide the next one, as a kind hides the keys of its object.
_ROUNDS = 4


class Correction(NamedTuple):
    """One object with misspellings."""

    #: Its place among the objects that were checked, or its kind and name in a cluster file.
    place: Any
    #: The objects that it probably stands for. Only a List has several.
    meant: list[Any]
    #: Object, field and value of each misspelling.
    texts: list[str]
    #: The same for each invalid address. Only the rules of a node can show what it stands for.
    addresses: Mapping[str, str]


def find_corrections(items: Sequence[Any], node_name: str = "") -> list[Correction]:
    """Return a correction for each object with misspellings. ``node_name``: a node that is known to exist."""
    meant = [[item] for item in items]
    texts: dict[int, list[str]] = {}
    for _round in range(_ROUNDS):
        mistakes = list(find_misspellings(list(chain.from_iterable(meant)), node_name))
        if not mistakes:
            break
        # A wrong key makes a name look wrong, too. Only names that are still wrong afterwards count.
        _correct(meant, [mistake for mistake in mistakes if mistake.detail] or mistakes, texts)
    corrections = (Correction(index, meant[index], texts.get(index, []), invalid_addresses(item))
                   for index, item in enumerate(items))
    return [correction for correction in corrections if correction.texts or correction.addresses]


def _correct(meant: list[list[Any]], mistakes: Iterable[Mistake], texts: dict[int, list[str]]) -> None:
    """Replace each object that has mistakes by a corrected copy, and add their texts."""
    places = {id(item): index for index, group in enumerate(meant) for item in group}
    copies: dict[int, Any] = {}
    for mistake in mistakes:
        key = id(mistake.item)
        texts.setdefault(places[key], []).append(mistake.detail or mistake.warning)
        if mistake.correct:
            mistake.correct(copies.setdefault(key, deepcopy(dict(mistake.item))))
    for index in {places[key] for key in copies}:
        meant[index] = [part for item in meant[index] for part in _parts(copies.get(id(item), item))]


def _parts(item: Any) -> list[Any]:
    with suppress(ObjectError):
        return [part for _place, part in flatten_lists("items", [item])]
    return [item]


def correction_items(items: Sequence[Any]) -> list[dict[str, Any]]:
    """Return the items that carry the corrections of these objects in a cluster file. A snapshot keeps its own."""
    carried = corrections_in(items)
    corrected = {correction.place for correction in carried}
    corrections = [correction._replace(place=place) for correction in find_corrections(items)
                   if (place := _identity(items[correction.place])) not in corrected]
    return [{"kind": CORRECTION_KIND, "metadata": {"name": f"correction-{number}"}, "of": place,
             "meant": reduce_items(meant), "texts": texts, "addresses": addresses}
            for number, (place, meant, texts, addresses) in enumerate([*carried, *corrections])]


def corrections_in(objects: Iterable[Any]) -> list[Correction]:
    """Return the corrections that the objects of a cluster file carry."""
    return [Correction(item["of"], item["meant"], item["texts"], item["addresses"])
            for item in mappings_among(list(objects))
            if item.get("kind") == CORRECTION_KIND and item.keys() >= {"of", "meant", "texts", "addresses"}]


def corrected_objects(objects: Sequence[Any], corrections: Sequence[Correction]) -> list[Any]:
    """Return the objects of a cluster file as they are probably meant."""
    replaced = {correction.place for correction in corrections}
    return [*(item for item in objects if not isinstance(item, dict) or _identity(item) not in replaced),
            *(item for correction in corrections for item in correction.meant)]


def _identity(item: dict[str, Any]) -> str:
    return f"{item.get('kind')} {namespaced_name(item)}"
