# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads values that were typed with brackets or quotes. ``-e NAME=VALUE`` and the forms of AWX pass them on as text.

Ansible would split ``[1,50%]`` into ``[1`` and ``50%]``. A list of quoted items, such as JSON, is read as YAML. Items
without quotes are split at commas, because YAML refuses or misreads ``::/0``, ``fd00::``, ``*.yml`` and ``!node1``.
"""

from __future__ import annotations

import re
from typing import Any

import yaml

from ...module_utils.messages import short_repr
from .cluster.yaml_documents import parse_yaml

#: The number of characters that a message quotes.
_EXCERPT = 60
#: Matches ``"a"`` and ``'a'``, but not ``"a","b"``.
_in_quotes = re.compile(r""""([^"]*)"|'([^']*)'""").fullmatch
#: Matches ``"a",b``, and ``a","b``, which Ansible leaves of ``-e 'NAME="a","b"'``.
_has_quoted_items = re.compile(r"""^["']|["']$|["']\s*,\s*["']""").search
#: Matches ``["a"]`` and ``[{"a": 1}]``.
_is_quoted_list = re.compile(r"""\[[\s{]*["']""").match
#: Matches texts whose brackets belong to their first item: ``[fd00::1]:80``, ``[ab]*.yml``.
_begins_with_item = re.compile(r"\[[^\[\],]*\][^\s,\]](?:.*[^\]])?", re.DOTALL).fullmatch


def unquoted(text: str) -> str:
    """Return what is between the quotes around a text; any other text as it is."""
    match = _in_quotes(text.strip())
    return text if match is None else match[1] or match[2] or ""


def typed_list(place: str, value: Any) -> Any:
    """Return the items of a text such as ``[a,b]`` or ``"a","b"``. Other values only lose the quotes around them.

    ``place``: the option or variable. Raises ``ValueError`` if the items are not certain.
    """
    if not isinstance(value, str):
        return value
    value = unquoted(value)
    text = value.strip()
    if not text.startswith("[") or _begins_with_item(text):
        return _items(place, text, text) if _has_quoted_items(text) and "{" not in text else value
    if not text.endswith("]"):
        raise ValueError(_unreadable(place, text, "does not end with one. -e NAME=VALUE ends at the first space"))
    if _is_quoted_list(text):
        return _parsed(place, text)
    return _items(place, text, text[1:-1]) if text[1:-1].strip() else []


def _parsed(place: str, text: str) -> Any:
    try:
        # The parser refuses the subclass of bytes that a text of Ansible 2.18 would return.
        [items] = parse_yaml(str.encode(text))
    except (yaml.YAMLError, ValueError):
        raise ValueError(_unreadable(place, text, "is neither JSON nor YAML")) from None
    return items


def _items(place: str, text: str, between_brackets: str) -> list[str]:
    items = [item.strip().strip("\"'") for item in re.split(r",\s*|\n", between_brackets.strip().removesuffix(","))]
    if not all(items) or any(item.startswith(("{", "[")) and not _begins_with_item(item) for item in items):
        raise ValueError(_unreadable(place, text, "has an item that is empty, a list or a dictionary"))
    return items


def _unreadable(place: str, text: str, problem: str) -> str:
    # The items of a dictionary can be secrets.
    excerpt = short_repr("".join(text[:_EXCERPT].partition("{")[:2])) + ("…" if len(text) > _EXCERPT else "")
    start = "a bracket" if text.startswith("[") else "quotes"
    return (f"{place}: {excerpt} is a text with {start}, not a list, and {problem}. Write a,b without brackets, quotes "
            """and spaces, or use JSON: -e '{"NAME": ["a", "b"]}'""")
