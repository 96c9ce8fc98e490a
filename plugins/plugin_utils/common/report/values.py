# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the differences between reviewed and current values."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from itertools import zip_longest
from typing import Any

from ....module_utils.messages import join_first

_MAX_NAMED = 6
_MAX_LENGTH = 80


def changed_fields(path: str, old: Any, new: Any) -> Iterator[str]:
    """Yield each field that differs, such as ``spec.ports[0].port was 80, is 81``."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key in {**old, **new}:
            yield from changed_fields(f"{path}.{key}" if path else key, old.get(key), new.get(key))
    elif isinstance(old, list) and isinstance(new, list):
        for index, (before, after) in enumerate(zip_longest(old, new)):
            yield from changed_fields(f"{path}[{index}]", before, after)
    elif old != new:
        yield f"{path} was {_text(old)}, is {_text(new)}"


def first_of(texts: Iterable[str], separator: str = ", ") -> str:
    """Return the first texts, each once, and the number of the others."""
    return join_first(list(dict.fromkeys(texts)), _MAX_NAMED, separator)


def _text(value: Any) -> str:
    text = "not set" if value is None else json.dumps(value)
    return text if len(text) <= _MAX_LENGTH else f"{text[:_MAX_LENGTH]}…"
