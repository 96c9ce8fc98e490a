# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Shows values and errors in messages: on one line, in printable characters, at most 300 of them, and no keys."""

from __future__ import annotations

import re
import reprlib
from collections.abc import Sequence

_MAX_LENGTH = 300
_MAX_NAMES = 10
#: Python refuses to convert very large integers to decimal digits, and needs long for large ones.
_MAX_DECIMAL_BITS = 256

_HIDDEN = "***"
#: Secrets that have a known form.
_KEY = re.compile(r"""(?asx)
    -----BEGIN[A-Z ]{0,30}PRIVATE\ KEY.*?(?:-----END[A-Z ]{0,50}-----|\Z)
  | (?<![A-Za-z0-9+/])[A-Za-z0-9+/]{43}=                          # 32 bytes in Base64, as WireGuard writes them
  | \beyJ[\w-]{4,}\.[\w.-]+                                       # a JSON Web Token
  | \bK10[0-9a-f]{64}::[\w:.]+                                    # a token of k3s
  | (?<![\w./-])[a-z0-9]{6}\.(?=[a-z]*\d)[a-z0-9]{16}(?![\w./-])  # a bootstrap token
  | (?<=://)[^\s/@]+(?=@)                                         # the login in a URL
""")
#: Longer than the names of chains and sets, which can have a hash in Base64.
_LONG_WORD = re.compile(r"[A-Za-z0-9+/_-]{32,}={0,2}")
#: What long names and paths consist of: words, numbers, separators, and the hashes of kube-proxy.
_READABLE = re.compile(r"[A-Z]?[a-z]{3,}|[A-Z2-7]{8,}|[0-9]{2,}|[/_-]")
#: What is a secret in a quoted value, but not in the collection's own words: whatever follows a label such as
#: ``password:``, and long hexadecimal numbers.
_SECRET_VALUE = re.compile(r"""(?aix)
    ( (?:passw(?:or)?d|passphrase|secret|token|psk|(?:private|preshared|api|client)[ _-]?key(?:-data)?)
      ["']?(?:\ ?=\ ?|:\ |:(?=["'])) | \bbearer\ | --(?:password|token)\ )
    (?:"[^"]*"?|'[^']*'?|[^\s"']+)
  | (?<![\w./-])(?=[a-f]*\d)[0-9a-f]{32,}(?![\w./-])
""")


class _ShortRepr(reprlib.Repr):
    """Cuts strings, lists and nested values before it formats them, so that large values take no time."""

    def __init__(self) -> None:
        super().__init__()
        self.maxlevel = 5
        self.maxlist = self.maxtuple = self.maxdict = self.maxset = self.maxfrozenset = 10
        self.maxother = _MAX_LENGTH

    def repr_str(self, x: str, level: int) -> str:
        # Hide first, because the beginning of a key no longer looks like one.
        text = _without_secrets(x[:4 * _MAX_LENGTH])
        return repr(text) if len(text) <= _MAX_LENGTH else f"{text[:_MAX_LENGTH]!r}…"

    def repr_int(self, x: int, level: int) -> str:
        return repr(x) if x.bit_length() <= _MAX_DECIMAL_BITS else hex(x)


_short_repr = _ShortRepr()


def short_repr(value: object) -> str:
    """Return the ``repr`` of a value, shortened."""
    text = _short_repr.repr(value)
    return _shorten(text if isinstance(value, str) else _without_secrets(text))


def one_line(text: object) -> str:
    """Return a string, or the message of an exception, on one line, shortened. Other values: see :func:`short_repr`."""
    if not isinstance(text, (str, Exception)):
        return short_repr(text)
    return _shorten(printable(_without_secrets(" ".join(str(text)[:4 * _MAX_LENGTH].split()))))


def first_names(names: Sequence[str], count: int = _MAX_NAMES) -> str:
    """Return the first names of a list from the input, and how many more there are."""
    return join_first([*map(one_line, names[:count]), *names[count:]], count)


def join_first(texts: Sequence[str], count: int, separator: str = ", ") -> str:
    """Return the first texts of a list as they are, and how many more there are."""
    return separator.join(texts[:count]) + (f" and {len(texts) - count} more" if len(texts) > count else "")


def printable(text: str) -> str:
    """Return a text with escape sequences in place of control characters."""
    return text if text.isprintable() else "".join(char if char.isprintable() else repr(char)[1:-1] for char in text)


def without_keys(message: str) -> str:
    """Return a message with ``***`` in place of all that has the form of a key or a token."""
    return _LONG_WORD.sub(lambda word: _HIDDEN if _is_random(word[0]) else word[0], _KEY.sub(_HIDDEN, message))


def _without_secrets(value: str) -> str:
    return _SECRET_VALUE.sub(lambda secret: (secret[1] or "") + _HIDDEN, without_keys(value))


def _is_random(word: str) -> bool:
    """Return whether a word looks like Base64: it has many letters of both cases, and they form few words."""
    rarer_case = min(sum(map(str.isupper, word)), sum(map(str.islower, word)))
    return rarer_case > len(word) / 10 and len(_READABLE.sub("", word)) > len(word) / 3


def _shorten(text: str) -> str:
    return text if len(text) <= _MAX_LENGTH else text[:_MAX_LENGTH] + "…"
