# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Access to the fields of Kubernetes objects and options, with errors that name the object, the field and the value.

Values get Ansible's conversions. An invalid field is an error.
A value that kube-proxy or Felix would ignore is ignored here too, with a warning.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from ..messages import short_repr
from .conversions import as_flag, as_list, as_number, as_text

#: How deep Lists can be nested in Lists.
_MAX_DEPTH = 8

_name = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,251}[A-Za-z0-9])?").fullmatch


class ObjectError(ValueError):
    """An invalid field of an object.

    ``kind``, ``namespace`` and ``name`` identify the object; they are empty if unknown. ``field`` is a path such as
    ``spec.ports[0].port``.
    """

    def __init__(self, kind: str, namespace: str, name: str, field: str, value: object, problem: str) -> None:
        super().__init__(f"{_prefix(kind, namespace, name)}{field}: {short_repr(value)} {problem}")
        self.kind = kind
        self.field = field
        self.value = value


def is_name(value: object) -> bool:
    """Return whether a value is a valid name of an object or a namespace."""
    return isinstance(value, str) and bool(_name(value))


def format_name(name: object) -> str:
    """Return a valid name as it is, and any other value in quotes."""
    return str(name) if is_name(name) else short_repr(name)


def _prefix(kind: str, namespace: str, name: str) -> str:
    """Return the beginning of a message, such as ``Service default/web: ``."""
    full_name = f"{namespace}/{name}" if namespace else name
    return f"{kind} {full_name}: " if full_name else f"{kind}: " if kind else ""


class FieldReader:
    """Reads the fields of a mapping.

    ``kind``: the kind of the object, or the place of the mapping in an option, such as ``pools[0]``. Messages begin
    with it. The argument ``field`` of the methods is the path of a field, for messages.
    """

    __slots__ = ("kind", "namespace", "name", "raw", "_warnings")

    def __init__(self, kind: str, raw: Mapping[str, Any], warnings: list[str]) -> None:
        self.kind = kind
        self.raw = raw
        self.namespace = self.name = ""
        self._warnings = warnings

    def error(self, field: str, value: object, problem: str) -> ObjectError:
        """Return an error about a field, for the caller to raise."""
        return ObjectError(self.kind, self.namespace, self.name, field, value, problem)

    def warn(self, field: str, value: object, problem: str) -> None:
        """Add a warning about a field."""
        self._warnings.append(f"{_prefix(self.kind, self.namespace, self.name)}{field}: {short_repr(value)} {problem}")

    def reject_unknown_keys(self, known: Collection[str]) -> None:
        """Raise an error for keys that are not in ``known``."""
        for key in self.raw:
            if key not in known:
                # This loads the options of all modules.
                from .misspellings import meant_key

                meant = meant_key(key, tuple(known)) if isinstance(key, str) else ""
                raise self.error(format_name(key), self.raw[key], f"is not allowed. Allowed keys: {', '.join(known)}"
                                 + (f". Did you mean {meant}?" if meant else ""))

    def mapping(self, parent: Mapping[str, Any], key: str, field: str) -> dict[str, Any]:
        """Return a mapping; empty if it is missing or null."""
        value = parent.get(key)
        if value is None:
            return {}
        if not isinstance(value, dict):
            raise self.error(field, value, "is not a mapping")
        return value

    def mappings(self, parent: Mapping[str, Any], key: str, field: str) -> list[dict[str, Any]]:
        """Return a list of mappings; empty if it is missing or null."""
        value = self.sequence(parent, key, field)
        for index, entry in enumerate(value):
            if not isinstance(entry, dict):
                raise self.error(f"{field}[{index}]", entry, "is not a mapping")
        return value

    def texts(self, parent: Mapping[str, Any], key: str, field: str) -> list[str]:
        """Return a list of strings; empty if it is missing or null."""
        value = self.sequence({key: as_list(parent.get(key))}, key, field)
        for index, entry in enumerate(value):
            if not isinstance(entry, str):
                raise self.error(f"{field}[{index}]", entry, "is not a string")
        return value

    def sequence(self, parent: Mapping[str, Any], key: str, field: str) -> list[Any]:
        """Return a list; empty if it is missing or null."""
        value = parent.get(key)
        if value is None:
            return []
        if not isinstance(value, list):
            raise self.error(field, value, "is not a list")
        return value

    def text(self, parent: Mapping[str, Any], key: str, field: str) -> str:
        """Return a string; empty if it is missing or null."""
        value = parent.get(key)
        if value is None:
            return ""
        if not isinstance(value, str):
            raise self.error(field, value, "is not a string")
        return value

    def name_in(self, parent: Mapping[str, Any], key: str, field: str) -> str:
        """Return a name, which YAML may have read as a number; empty if it is missing or null."""
        return self.text({key: as_text(parent.get(key))}, key, field)

    def choice(self, parent: Mapping[str, Any], key: str, field: str, allowed: tuple[str, ...]) -> str:
        """Return one of the allowed strings; the first of them if the field is missing, null or empty."""
        value = parent.get(key) or allowed[0]
        if value not in allowed:
            raise self.error(field, value, f"is not one of {', '.join(allowed)}")
        return str(value)

    def flag(self, parent: Mapping[str, Any], key: str, field: str, default: bool) -> bool:
        """Return a boolean; the default if it is missing or null."""
        value = as_flag(parent.get(key))
        if value is None:
            return default
        if not isinstance(value, bool):
            raise self.error(field, value, "is not true or false")
        return value

    def number(self, parent: Mapping[str, Any], key: str, field: str, minimum: int, maximum: int) -> int:
        """Return an integer of a range; 0 if it is missing, null or 0."""
        value = as_number(parent.get(key))
        if value is None:
            return 0
        # In Python, True is an integer.
        if not isinstance(value, int) or isinstance(value, bool) or not (minimum <= value <= maximum or value == 0):
            raise self.error(field, value, f"is not an integer from {minimum} to {maximum}")
        return value


class KubernetesObject(FieldReader):
    """Reads the fields of a Kubernetes object. An object without a namespace belongs to ``default``."""

    __slots__ = ("labels", "annotations")

    def __init__(self, kind: str, raw: Mapping[str, Any], warnings: list[str], namespaced: bool = True) -> None:
        super().__init__(kind, raw, warnings)
        meta = self.mapping(raw, "metadata", "metadata")
        name = as_text(meta.get("name"))
        if not is_name(name):
            raise self.error("metadata.name", name, "is not a valid name")
        self.name = str(name)
        if namespaced:
            namespace = as_text(meta.get("namespace")) or "default"
            if not is_name(namespace):
                raise self.error("metadata.namespace", namespace, "is not a valid name")
            self.namespace = str(namespace)
        self.labels = self.mapping(meta, "labels", "metadata.labels")
        self.annotations = self.mapping(meta, "annotations", "metadata.annotations")


def typed_items(raw: Mapping[str, Any], items: list[Any]) -> list[Any]:
    """Return the items of a List with their kinds.

    ``raw``: the List. The Kubernetes API omits ``kind`` and ``apiVersion`` in the items of a typed list such as
    ServiceList.
    """
    kind = raw["kind"][:-len("List")]
    if not kind:
        return items
    common = {"kind": kind}
    if "apiVersion" in raw:
        common["apiVersion"] = raw["apiVersion"]
    return [{**common, **item} if isinstance(item, dict) else item for item in items]


def flatten_lists(option: str, raws: Iterable[object], depth: int = 0) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the mappings in an option and in the Lists that it contains, each with its path: ``pools[0].items[2]``.

    Raises :class:`ObjectError` for anything that is not a mapping.
    """
    for index, raw in enumerate(raws):
        path = f"{option}[{index}]"
        if not isinstance(raw, dict):
            raise ObjectError("", "", "", path, raw, "is not a mapping")
        kind = raw.get("kind")
        if not isinstance(kind, str) or not kind.endswith("List"):
            yield path, raw
        elif depth == _MAX_DEPTH:
            raise ObjectError("", "", "", path, kind, f"is a List inside of {_MAX_DEPTH} other Lists")
        else:
            items = FieldReader(path, raw, []).sequence(raw, "items", "items")
            yield from flatten_lists(f"{path}.items", typed_items(raw, items), depth + 1)
