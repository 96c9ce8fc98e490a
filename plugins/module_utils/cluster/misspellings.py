# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds keys of objects that no module reads, but that nearly are one that a module reads.

Other unknown keys are no mistake: the modules read few fields, and each version of Kubernetes adds some.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import chain
from os.path import commonprefix
from typing import Any

from .kept_fields import KEPT_FIELDS, SERVICE_LABEL

_CIDRS = [{"cidr": True}]
#: The keys inside of fields that are kept as a whole.
_INNER_FIELDS: dict[str, Mapping[str, Any]] = {
    "Service": {"spec": {"sessionAffinityConfig": {"clientIP": {"timeoutSeconds": True}}}},
    "EndpointSlice": {
        "metadata": {"labels": {SERVICE_LABEL: True}}, "ports": [{"name": True, "port": True, "protocol": True}],
        "endpoints": [{"conditions": {"ready": True, "serving": True, "terminating": True},
                       "hints": {"forZones": True, "forNodes": True}}]},
    "Node": {"metadata": {"labels": {"topology.kubernetes.io/zone": True}},
             "status": {"addresses": [{"type": True, "address": True}]}},
    "BGPConfiguration": {"spec": dict.fromkeys(KEPT_FIELDS["BGPConfiguration"]["spec"], _CIDRS)},
    "WorkloadEndpoint": {"spec": {"ipNATs": [{"internalIP": True, "externalIP": True}]}},
}
#: The short form of a pool and an IPPool have different names for the same thing.
_SYNONYMS = {"masquerade": "natOutgoing", "natoutgoing": "masquerade"}
#: In shorter words, one other letter makes another word.
_MIN_LENGTH = 4

_separators = re.compile(r"[-_. /]").sub


def misspelled_keys(kind: str, objects: Sequence[Any], strict: bool) -> Iterator[tuple[str, str]]:
    """Yield the path of each misspelled key in objects of a kind, and the path that is probably meant.

    ``strict``: also report a wrong letter, and a key one level too high. Otherwise only case and separators count.
    """
    return _misspelled(objects, _FIELDS[kind], "", strict)


def _misspelled(values: Sequence[Any], fields: Any, path: str, strict: bool) -> Iterator[tuple[str, str]]:
    """Look at one field of all objects at once, which is several times as fast as one object after the other."""
    if isinstance(fields, list):
        values = list(chain.from_iterable([value for value in values if isinstance(value, list)]))
        fields, path = fields[0], f"{path}[]"
    mappings = [value for value in values if isinstance(value, dict)]
    prefix = f"{path}." if path else ""
    keys: set[Any] = set().union(*mappings)
    for key in sorted(key for key in keys - fields.keys() if isinstance(key, str)):
        meant = meant_key(key, tuple(fields), strict) or (_inner_path(key, fields) if strict else "")
        if meant and any(key in mapping and meant not in mapping for mapping in mappings):
            yield prefix + key, prefix + meant
    for key, inner in fields.items():
        if inner is not True and key in keys:
            yield from _misspelled([mapping.get(key) for mapping in mappings], inner, prefix + key, strict)


def _inner_path(key: str, fields: Mapping[str, Any]) -> str:
    """Return the path of a key one level further down; empty if there is none."""
    for name, inner in fields.items():
        if inner is not True and key in (inner[0] if isinstance(inner, list) else inner):
            return f"{name}{'[]' if isinstance(inner, list) else ''}.{key}"
    return ""


@lru_cache(maxsize=4096)
def meant_key(key: str, known: tuple[str, ...], strict: bool = True) -> str:
    """Return the known key that an unknown one probably stands for; empty if there is none."""
    plain = _plain(key)
    by_plain = {_plain(name): name for name in known}
    if plain in by_plain or not strict:
        return by_plain.get(plain, "")
    if _SYNONYMS.get(plain) in known:
        return _SYNONYMS[plain]
    return next((name for other, name in by_plain.items() if _differ_by_one(plain, other)), "")


def _plain(key: str) -> str:
    return _separators("", key).lower()


def _differ_by_one(first: str, second: str) -> bool:
    """Return whether one letter is missing or replaced, two are swapped, or a plural has ``es``."""
    if max(len(first), len(second)) < _MIN_LENGTH:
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
