# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shows values and errors in messages: on one line, in printable characters, and at most 300 of them."""

from __future__ import annotations

import reprlib
from collections.abc import Sequence

_MAX_LENGTH = 300
_MAX_NAMES = 10
#: Python refuses to convert very large integers to decimal digits, and needs long for large ones.
_MAX_DECIMAL_BITS = 256


class _ShortRepr(reprlib.Repr):
    """Cuts strings, lists and nested values before it formats them, so that large values take no time."""

    def __init__(self) -> None:
        super().__init__()
        self.maxlevel = 5
        self.maxlist = self.maxtuple = self.maxdict = self.maxset = self.maxfrozenset = 10
        self.maxother = _MAX_LENGTH

    def repr_str(self, x: str, level: int) -> str:
        return repr(x) if len(x) <= _MAX_LENGTH else f"{x[:_MAX_LENGTH]!r}…"

    def repr_int(self, x: int, level: int) -> str:
        return repr(x) if x.bit_length() <= _MAX_DECIMAL_BITS else hex(x)


_short_repr = _ShortRepr()


def short_repr(value: object) -> str:
    """Return the ``repr`` of a value, shortened."""
    return _shorten(_short_repr.repr(value))


def one_line(text: object) -> str:
    """Return a string, or the message of an exception, on one line, shortened. Other values: see :func:`short_repr`."""
    if not isinstance(text, (str, Exception)):
        return short_repr(text)
    return _shorten(printable(" ".join(str(text)[:4 * _MAX_LENGTH].split())))


def first_names(names: Sequence[str], count: int = _MAX_NAMES) -> str:
    """Return the first names of a list, and how many more there are."""
    more = f" and {len(names) - count} more" if len(names) > count else ""
    return ", ".join(map(one_line, names[:count])) + more


def printable(text: str) -> str:
    """Return a text with escape sequences in place of control characters."""
    return text if text.isprintable() else "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def _shorten(text: str) -> str:
    return text if len(text) <= _MAX_LENGTH else text[:_MAX_LENGTH] + "…"
