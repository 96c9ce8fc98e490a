# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds and corrects keys and fixed values that no module reads, but that nearly are one that a module reads.

Other unknown keys are no mistake: the modules read few fields, and each version of Kubernetes adds some.
"""

from __future__ import annotations

import re
from collections.abc import Container, Mapping, Sequence
from functools import lru_cache
from itertools import chain
from os.path import commonprefix
from typing import Any, NamedTuple

from .kept_fields import KEPT_FIELDS, SERVICE_LABEL


class _AnyCase(tuple[str, ...]):
    """Values that may be written in upper or lower case."""


_CIDRS = [{"cidr": True}]
_NAMES = [{"name": True}]
#: The keys inside of fields that are kept as a whole. A tuple has the values of a field whose reader accepts any.
_INNER_FIELDS: dict[str, Mapping[str, Any]] = {
    "Service": {"spec": {"sessionAffinityConfig": {"clientIP": {"timeoutSeconds": True}}},
                "status": {"loadBalancer": {"ingress": [{"ipMode": ("VIP", "Proxy")}]}}},
    "EndpointSlice": {
        "metadata": {"labels": {SERVICE_LABEL: True}}, "ports": [{"name": True, "port": True, "protocol": True}],
        "endpoints": [{"conditions": {"ready": True, "serving": True, "terminating": True},
                       "hints": {"forZones": _NAMES, "forNodes": _NAMES}}]},
    "Node": {"metadata": {"labels": {"topology.kubernetes.io/zone": True}},
             "status": {"addresses": [{"type": ("InternalIP", "ExternalIP"), "address": True}]}},
    "BGPConfiguration": {"metadata": {"name": ("default",)},
                         "spec": dict.fromkeys(KEPT_FIELDS["BGPConfiguration"]["spec"], _CIDRS)},
    "ClusterInformation": {"metadata": {"name": ("default",)}},
    "FelixConfiguration": {"metadata": {"name": ("default",)}, "spec": {
        "floatingIPs": _AnyCase(("Enabled", "Disabled")), "chainInsertMode": _AnyCase(("Insert", "Append")),
        "serviceLoopPrevention": _AnyCase(("Drop", "Reject", "Disabled")),
        "natOutgoingExclusions": _AnyCase(("IPPoolsOnly", "IPPoolsAndHostIPs"))}},
    "Pod": {"status": {"phase": ("Failed", "Succeeded")}},
    "WorkloadEndpoint": {"spec": {"orchestrator": ("openstack",),
                                  "ipNATs": [{"internalIP": True, "externalIP": True}]}},
}
#: The short form of a pool and an IPPool have different names for the same thing.
_SYNONYMS = {"masquerade": "natOutgoing", "natoutgoing": "masquerade"}
#: In shorter words, one other letter makes another word.
_MIN_LENGTH = 4
_COUNTING_LETTERS = set("abcdefgh")

_separators = re.compile(r"[-_. /]").sub
_words = re.compile(r"[A-Za-z]+|[^A-Za-z]+").findall


class Misspelling(NamedTuple):
    """A key or a value of an object."""

    #: Such as ``spec.ports[].nodeport``.
    path: str
    value: Any
    #: The path or the value that is probably meant.
    meant: str
    is_key: bool


def may_have_misspellings(kind: str, objects: Sequence[Any], strict: bool) -> bool:
    """Return False if :func:`respelled` would change none of the objects. That is several times as fast."""
    return _has_suspects(objects, _FIELDS[kind], strict)


def respelled(kind: str, item: Mapping[str, Any], strict: bool) -> tuple[dict[str, Any], list[Misspelling]]:
    """Return a copy of an object as it is probably meant, and its misspellings.

    ``strict``: also correct a wrong letter, a value, and a key one level too high. Otherwise only case and separators
    of keys count.
    """
    misspellings: list[Misspelling] = []
    return _respelled(dict(item), _FIELDS[kind], "", strict, misspellings), misspellings


def _has_suspects(values: Sequence[Any], fields: Any, strict: bool) -> bool:
    if isinstance(fields, tuple):
        return strict and any(_meant_value(value, fields) for value in values)
    if isinstance(fields, list):
        values, fields = list(chain.from_iterable([value for value in values if isinstance(value, list)])), fields[0]
    mappings = [value for value in values if isinstance(value, dict)]
    keys: set[Any] = set().union(*mappings)
    return any(_meant_path(key, (), fields, strict) for key in keys - fields.keys()) or any(
        _has_suspects([mapping.get(key) for mapping in mappings], fields[key], strict)
        for key in keys & fields.keys() if fields[key] is not True)


def _respelled(value: Any, fields: Any, path: str, strict: bool, misspellings: list[Misspelling]) -> Any:
    if isinstance(fields, tuple) and strict and (meant := _meant_value(value, fields)):
        misspellings.append(Misspelling(path, value, meant, is_key=False))
        return meant
    if isinstance(fields, list) and isinstance(value, list):
        return [_respelled(entry, fields[0], f"{path}[]", strict, misspellings) for entry in value]
    if not (isinstance(fields, dict) and isinstance(value, dict)):
        return value
    prefix, mapping = f"{path}." if path else "", dict(value)
    for key in value:
        if key not in fields and (meant := _meant_path(key, mapping, fields, strict)):
            misspellings.append(Misspelling(prefix + key, value[key], prefix + meant, is_key=True))
            _move(mapping, key, meant, fields)
    return {key: _respelled(inner, fields.get(key), f"{prefix}{key}", strict, misspellings)
            for key, inner in mapping.items()}


def _meant_path(key: Any, present: Container[str], fields: Mapping[str, Any], strict: bool) -> str:
    """Return the field that an unknown key stands for; empty if there is none. ``present``: the keys beside it."""
    if not isinstance(key, str):
        return ""
    # A mapping has few fields, so a short key is no other word.
    meant = meant_key(key, tuple(name for name in fields if name not in present), strict, min_length=2)
    return meant or (_inner_path(key, fields) if strict else "")


def _meant_value(value: Any, known: tuple[str, ...]) -> str:
    if not isinstance(value, str) or value in known:
        return ""
    if isinstance(known, _AnyCase) and value.lower() in map(str.lower, known):
        return ""
    return meant_key(value, known, min_length=2)


def _move(mapping: dict[str, Any], key: str, meant: str, fields: Mapping[str, Any]) -> None:
    """Give a value its place, which is in this mapping or one level further down. A value that is there stays."""
    value = mapping.pop(key)
    if meant in fields:
        mapping[meant] = value
        return
    name = meant.removesuffix(f".{key}").removesuffix("[]")
    inner = mapping.get(name) or ([{}] if isinstance(fields[name], list) else {})
    if isinstance(inner, dict):
        mapping[name] = {key: value, **inner}
    elif isinstance(inner, list) and isinstance(inner[0], dict):
        mapping[name] = [{key: value, **inner[0]}, *inner[1:]]


def is_mistyped_name(name: str, known: str, has_siblings: bool = False) -> bool:
    """Return whether a name is another one with a wrong letter. ``web-2`` and ``web-b`` are names of their own.

    ``has_siblings``: similar names are usual, as among nodes. Then ``fra`` and ``fre``, or ``racka`` and ``rackb``,
    are words of their own, too.
    """
    if not differ_by_one(name, known, 2):
        return False
    words, known_words = _words(name), _words(known)
    if len(words) != len(known_words):
        return False
    word, known_word = next(pair for pair in zip(words, known_words) if pair[0] != pair[1])
    if has_siblings and word[:-1] == known_word[:-1] and {word[-1], known_word[-1]} <= _COUNTING_LETTERS:
        return False
    return word.isalpha() and differ_by_one(word, known_word, _MIN_LENGTH if has_siblings else 2)


def _inner_path(key: str, fields: Mapping[str, Any]) -> str:
    """Return the path of a key one level further down; empty if there is none."""
    for name, inner in fields.items():
        if isinstance(inner, (list, dict)) and key in (inner[0] if isinstance(inner, list) else inner):
            return f"{name}{'[]' if isinstance(inner, list) else ''}.{key}"
    return ""


@lru_cache(maxsize=4096)
def meant_key(key: str, known: tuple[str, ...], strict: bool = True, min_length: int = _MIN_LENGTH) -> str:
    """Return the known key that an unknown one probably stands for; empty if there is none."""
    plain = _plain(key)
    by_plain = {_plain(name): name for name in known}
    if plain in by_plain or not strict:
        return by_plain.get(plain, "")
    if _SYNONYMS.get(plain) in known:
        return _SYNONYMS[plain]
    return next((name for other, name in by_plain.items() if differ_by_one(plain, other, min_length)), "")


def _plain(key: str) -> str:
    return _separators("", key).lower()


def differ_by_one(first: str, second: str, min_length: int = _MIN_LENGTH) -> bool:
    """Return whether one letter is missing or replaced, two are swapped, or a plural has ``es``."""
    if max(len(first), len(second)) < min_length:
        return False
    start = len(commonprefix([first, second]))
    first, second = first[start:][::-1], second[start:][::-1]
    if {first, second} == {"", "se"}:
        return True
    end = len(commonprefix([first, second]))
    first, second = first[end:], second[end:]
    return max(len(first), len(second)) == 1 or (len(first) == 2 and first == second[::-1])


def _merged(fields: Any, inner: Any) -> Any:
    if fields is True:
        return inner
    if isinstance(fields, list):
        return [_merged(fields[0], inner[0])]
    return {key: _merged(part, inner[key]) if key in inner else part for key, part in fields.items()}


_FIELDS = {kind: _merged(fields, _INNER_FIELDS.get(kind, {})) for kind, fields in KEPT_FIELDS.items()}
