# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads YAML as values that JSON has, from the events of PyYAML's parser.

PyYAML itself first builds a tree that needs several times the memory of the values. It also accepts duplicate keys,
and gives types to texts that kubectl prints without quotes, such as ``=``.
"""

from __future__ import annotations

import json
import math
import sys
from contextlib import suppress
from functools import lru_cache
from typing import Any

import yaml
from ansible.module_utils.common.yaml import SafeLoader

from ....module_utils.files import limits
from ....module_utils.messages import one_line, short_repr

_TAG = "tag:yaml.org,2002:"
#: The types of scalars other than texts.
_TYPES = tuple(_TAG + name for name in ("null", "bool", "int", "float"))


def parse_yaml(data: bytes, last_key_wins: bool = False) -> list[Any]:
    """Return the documents in a file, without empty ones. Raises ``yaml.YAMLError``, and errors of Python's types.

    ``last_key_wins``: accept a key that appears twice, as ``kubectl apply`` does.
    """
    reader = _Reader(data, last_key_wins)
    documents = []
    while not isinstance(event := reader.next_event(), yaml.StreamEndEvent):
        if isinstance(event, yaml.DocumentStartEvent):
            documents.append(reader.document(event))
    return [document for document in documents if document is not None]


def yaml_problem(error: Exception) -> str:
    """Return what a parser has found and where. Its own message quotes the line, which can have a secret."""
    if not isinstance(error, yaml.MarkedYAMLError):
        return one_line(error)
    parts = ((error.context, error.context_mark), (error.problem, error.problem_mark))
    return "; ".join(one_line(text) + (f" at line {mark.line + 1}, column {mark.column + 1}" if mark else "")
                     for text, mark in parts if text)


class _Reader:
    def __init__(self, data: bytes, last_key_wins: bool) -> None:
        self.next_event = SafeLoader(data).get_event
        self._last_key_wins = last_key_wins
        #: Value and size by anchor. None while the value is being read.
        self._anchors: dict[str, tuple[Any, int] | None] = {}
        #: The characters so far, with aliases expanded.
        self._size, self._limit = 0, limits.ALIAS_CHARACTERS + limits.ALIAS_FACTOR * len(data)

    def document(self, start: Any) -> Any:
        """Return the document after its first event."""
        self._anchors = {}
        value = self._value(self.next_event(), 1)
        self._check_size(start)
        # Callers change objects, so these must not share their parts.
        return json.loads(json.dumps(value)) if self._anchors else value

    def _value(self, event: Any, depth: int) -> Any:
        if depth > limits.NESTING:
            raise _error(event, f"more than {limits.NESTING} levels are nested")
        if isinstance(event, yaml.AliasEvent):
            return self._aliased(event)
        size_before = self._size
        self._size += 1
        if event.anchor:
            self._anchors[event.anchor] = None
        if isinstance(event, yaml.ScalarEvent):
            self._size += len(event.value)
            value = _scalar(event)
        elif isinstance(event, yaml.MappingStartEvent):
            value = self._mapping(depth + 1)
        else:
            value = []
            while not isinstance(item := self.next_event(), yaml.SequenceEndEvent):
                value.append(self._value(item, depth + 1))
        if event.anchor:
            self._anchors[event.anchor] = value, self._size - size_before
        return value

    def _mapping(self, depth: int) -> dict[str, Any]:
        mapping: dict[str, Any] = {}
        inherited: list[Any] = []
        while not isinstance(event := self.next_event(), yaml.MappingEndEvent):
            key, value = self._value(event, depth), self._value(self.next_event(), depth)
            if isinstance(key, bool) or not isinstance(key, (str, int)):
                raise _error(event, f"key {short_repr(getattr(event, 'value', key))} is not a string")
            key = sys.intern(str(key))
            if key in mapping and not self._last_key_wins:
                raise _error(event, f"key {short_repr(key)} appears twice")
            if key == "<<" and isinstance(value, (dict, list)):
                self._check_size(event)
                inherited += value if isinstance(value, list) else [value]
            else:
                mapping[key] = value
        for defaults in inherited:
            if not isinstance(defaults, dict):
                raise _error(event, "the key << needs a mapping, or a list of mappings")
            mapping.update({key: value for key, value in defaults.items() if key not in mapping})
        return mapping

    def _aliased(self, event: Any) -> Any:
        anchored = self._anchors.get(event.anchor)
        if anchored is None:
            problem = "refers to a value that contains it" if event.anchor in self._anchors else "has no anchor"
            raise _error(event, f"the alias {short_repr(event.anchor)} {problem}")
        value, size = anchored
        self._size += size
        return value

    def _check_size(self, event: Any) -> None:
        if self._size > self._limit:
            raise _error(event, f"aliases expand the document to {short_repr(self._size)} characters. The limit is "
                                f"{self._limit}")


def _scalar(event: Any) -> Any:
    if event.tag is None and event.implicit[0]:
        value = _plain(event.value)
    elif event.tag in (None, "!", _TAG + "str"):
        return event.value
    elif event.tag in _TYPES:
        try:
            value = _construct(event.tag, event.value)
        except (ValueError, LookupError):
            raise _error(event, f"{short_repr(event.value)} is not of the type {event.tag}") from None
    else:
        raise _error(event, f"{short_repr(event.tag)} is not a JSON type")
    if isinstance(value, float) and not math.isfinite(value):
        raise _error(event, f"{short_repr(event.value)} is not a JSON number")
    return value


@lru_cache(maxsize=4096)
def _plain(text: str) -> Any:
    """Return the value of a scalar without quotes. For kubectl, dates and numbers such as ``22:22`` are texts."""
    resolvers = SafeLoader.yaml_implicit_resolvers.get(text[:1], ())
    tag = next((tag for tag, pattern in resolvers if tag in _TYPES and pattern.match(text)), None)
    if tag and ":" not in text:
        with suppress(ValueError, LookupError):
            value = _construct(tag, text)
            # kubectl takes what overflows for a text, such as a hash with 0x in front.
            overflows = not -1 << 63 <= value < 1 << 64 if isinstance(value, int) else value in (math.inf, -math.inf)
            if not overflows or text.isdecimal() or text.lower().endswith("inf"):
                return value
    return text


def _construct(tag: str, text: str) -> Any:
    return SafeLoader.yaml_constructors[tag](yaml.constructor.SafeConstructor(), yaml.ScalarNode(tag, text))


def _error(event: Any, text: str) -> Exception:
    return yaml.constructor.ConstructorError(None, None, text, event.start_mark)
