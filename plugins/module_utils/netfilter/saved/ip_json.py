# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the entries in a saved output of ``ip`` or ``bridge``, and checks the types of their fields."""

from __future__ import annotations

import ipaddress
import json
import re
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from ...files.content import IncompleteOutput, InputError
from ...files.terminal import is_terminal_line
from ...messages import short_repr
from .commands import ListCommand, split_outputs
from .ip_text import TextForm, plain_text, text_entries

_start = re.compile(r"[ \t]*\[\s*[{\]]").match
_has_json = re.compile(r"(?m)^[ \t]*\[\s*[{\]]").search


class Entry:
    """One object of the output. All methods raise ``InputError`` for a value of the wrong type."""

    def __init__(self, fields: object, place: str) -> None:
        if not isinstance(fields, dict):
            raise InputError(f"cannot be read: {place} is {short_repr(fields)}, not an object")
        self.fields: dict[str, Any] = fields
        self._place = place

    def __contains__(self, key: str) -> bool:
        return key in self.fields

    def invalid(self, key: str, expected: str) -> InputError:
        """Return the error for a field."""
        problem = f"is {short_repr(self.fields[key])}, not {expected}" if key in self else "is missing"
        return InputError(f"cannot be read: {key} of {self._place} {problem}")

    def text(self, key: str, default: str | None = "") -> str:
        """Return a string. Without a default, the field is required."""
        value = self.fields.get(key, default)
        if not isinstance(value, str) or not value.isprintable():
            raise self.invalid(key, "a string")
        return value

    def number(self, key: str, default: int | None = 0, most: int = 0xFFFFFFFF) -> int:
        """Return a number, which ``ip`` can also print as text. Without a default, the field is required."""
        value = self.fields.get(key, default)
        if isinstance(value, str) and re.fullmatch(r"0x[0-9a-f]{1,8}|0|[1-9][0-9]{0,9}", value):
            value = int(value, 0)
        if not isinstance(value, int) or not 0 <= value <= most:
            raise self.invalid(key, f"a number up to {most}")
        return value

    def flag(self, key: str) -> bool:
        """Return whether an option is on. Some are printed as ``null`` if they are."""
        return self.fields.get(key, False) not in (False, "off")

    def words(self, key: str) -> list[str]:
        """Return a list of strings."""
        value = self.fields.get(key, [])
        if not isinstance(value, list) or not all(isinstance(word, str) for word in value):
            raise self.invalid(key, "a list of strings")
        return value

    def address(self, *keys: str) -> str:
        """Return the address in the first of these fields that exists; empty if there is none, or it is ``any``."""
        for key in keys:
            if self.text(key, "any") != "any":
                try:
                    ipaddress.ip_address(_without_zones(self.text(key)))
                except ValueError:
                    raise self.invalid(key, "an IP address") from None
                return self.text(key)
        return ""

    def network(self, key: str, length_key: str = "") -> str:
        """Return a network with its prefix length, which can be in a field of its own."""
        text = self.text(key, None) + (f"/{self.number(length_key)}" if length_key in self else "")
        try:
            return f"{text.partition('/')[0]}/{ipaddress.ip_network(_without_zones(text), strict=False).prefixlen}"
        except ValueError:
            raise self.invalid(key, "a network") from None

    def mac(self, key: str) -> str:
        """Return an Ethernet address; empty for an address of another kind."""
        return self.text(key) if re.fullmatch(r"(?:[0-9a-f]{2}:){5}[0-9a-f]{2}", self.text(key)) else ""

    def part(self, key: str) -> Entry:
        """Return a nested object, which is empty if it is missing."""
        return Entry(self.fields.get(key, {}), f"{key} of {self._place}")

    def parts(self, key: str) -> list[Entry]:
        """Return the objects in a list, without empty ones."""
        value = self.fields.get(key, [])
        if not isinstance(value, list):
            raise self.invalid(key, "a list")
        return [Entry(fields, f"{key} of {self._place}") for fields in value if fields != {}]


def _without_zones(text: str) -> str:
    """Raise ``ValueError`` for an address such as ``fe80::1%eth0``, which only Python accepts."""
    if "%" in text:
        raise ValueError(text)
    return text


class SavedListing(NamedTuple):
    """The output of one command of ``ip`` or ``bridge``."""

    #: None if neither a command line nor the name of the file tells it.
    command: ListCommand | None
    #: None if the output is not evaluated: it is that of another command, or has passed a filter such as ``head``.
    entries: list[Any] | None
    is_json: bool = False
    #: The name of the file, for messages.
    title: str = ""
    #: It is from a support bundle, or has the name and the form that the script in the manual gives it.
    is_scripted: bool = False


def read_listings(text: str, skipped: list[int], convert: Callable[[Entry], object],
                  form: TextForm) -> list[SavedListing] | None:
    """Return the converted entries of each output in a file; None if it has no output.

    ``form``: the output without ``-j``. ``skipped`` receives the lines with prompts. Raises ``InputError``.
    """
    listings = []
    for output in split_outputs(plain_text(text)):
        command, part = output.command, "\n".join(output.lines)
        if command and not output.is_empty and not form.reads(command):
            listings.append(SavedListing(command, None))
        elif _has_json(part):
            for objects in _outputs(part, skipped, output.first_line):
                entries = [Entry(fields, f"entry {number}") for number, fields in enumerate(objects, 1) if fields != {}]
                listings.append(SavedListing(command, _converted(entries, convert), is_json=True))
        elif entries := [Entry(fields, f"line {number}")
                         for number, fields in text_entries(part, skipped, form, output.first_line)]:
            listings.append(SavedListing(command, _converted(entries, convert)))
    return listings or None


def _converted(entries: list[Entry], convert: Callable[[Entry], object]) -> list[Any] | None:
    try:
        return [value for value in map(convert, entries) if value is not None]
    except IncompleteOutput:
        return None


def _outputs(text: str, skipped: list[int], first_line: int) -> Iterator[list[object]]:
    # A route with ``encap`` repeats keys such as ``dst``. The first one is that of the route.
    decoder = json.JSONDecoder(object_pairs_hook=lambda pairs: dict(reversed(pairs)))
    position, number = 0, first_line
    while position < len(text):
        if _start(text, position):
            try:
                output, end = decoder.raw_decode(text, text.index("[", position))
            except (ValueError, RecursionError) as error:
                number = first_line - 1 + error.lineno if isinstance(error, json.JSONDecodeError) else number
                raise InputError("the JSON is damaged or cut off", number) from None
            yield output
        else:
            end = text.find("\n", position) + 1 or len(text)
            if line := text[position:end].strip():
                if not is_terminal_line(line):
                    raise InputError(f"not a list in JSON: {short_repr(line)}", number)
                skipped.append(number)
        position, number = end, number + text.count("\n", position, end)
