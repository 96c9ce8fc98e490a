# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts values to text that cannot mislead a reader of the page."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any

from markupsafe import Markup, escape

#: Control characters, characters without width or that change the direction of text, and invalid ones.
_invisible = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\xad\u061c\u115f\u1160\u180e\u200b-\u200f\u2028-\u202e"
                        "\u2060-\u206f\u3164\ufe00-\ufe0f\ufeff\ufff9-\uffff\ud800-\udfff\U000e0000-\U000e0fff]")


def show_invisible(value: Any) -> Any:
    """Return a text with the numbers of its invisible characters, such as ``<U+202E>``. Other values are unchanged."""
    if not isinstance(value, str) or _invisible.search(value) is None:
        return value
    return _invisible.sub(lambda match: f"<U+{ord(match[0]):04X}>", value)


def with_code(text: str) -> Markup:
    """Return a message as HTML, with the parts between backticks as code."""
    return Markup(re.sub(r"`([^`]+)`", r"<code>\1</code>", str(escape(show_invisible(text)))))


def shorten(text: str, length: int) -> str:
    """Return a text without its middle if it is too long."""
    return text if len(text) <= length else f"{text[:length // 2]}…{text[len(text) - (length - 1) // 2:]}"


def format_percent(percents: Iterable[float]) -> str:
    """Return a share or a range of shares, such as ``33.3 %`` or ``25–50 %``."""
    numbers = sorted(set(percents))
    ends = (f"{number:.1f}".removesuffix(".0") for number in (numbers[0], numbers[-1]))
    return "–".join(dict.fromkeys(ends)) + " %"
