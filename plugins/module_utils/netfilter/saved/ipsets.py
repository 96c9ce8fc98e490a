# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the saved output of ``ipset save`` or ``ipset list``."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ...files.content import InputError
from ...files.terminal import is_terminal_line
from ...messages import one_line, short_repr
from ..kernel.ipset import parse_save
from ..model import CurrentSet

_is_command = re.compile(r"create \S+ \w+:\S|add \S+ \S").match
_field = re.compile(r"(Name|Type|Revision|Header|Size in memory|References|Number of entries|Members):(?: +|$)").match
_Lines = Sequence[tuple[int, str]]


def read_ipsets(text: str, skipped: list[int]) -> dict[str, CurrentSet]:
    """Return the sets. ``skipped`` receives the numbers of other lines. Raises ``InputError``."""
    lines = []
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if is_terminal_line(line):
            skipped.append(number)
        elif line and line[0] != "#":
            lines.append((number, line))
    if lines and lines[0][1].startswith("Name: "):
        starts = [at for at, (_number, line) in enumerate(lines) if line.startswith("Name: ")]
        lines = [one for start, end in zip(starts, [*starts[1:], len(lines)]) for one in _of_list(lines[start:end])]
    # The lines can be sorted, which puts the members first.
    created = {line.split(" ")[1] for _number, line in lines if line.startswith("create ")}
    for number, line in lines:
        if not _is_command(line) or not line.isprintable():
            raise InputError(f"not a line of ipset save or ipset list: {short_repr(line)}", number)
        name = line.split(" ")[1]
        if name not in created:
            raise InputError(f"no line creates the set {one_line(name)}, so the output is cut off or filtered", number)
    return parse_save("\n".join(line for _number, line in lines))


def _of_list(lines: _Lines) -> Iterator[tuple[int, str]]:
    """Yield one set of ``ipset list`` as ``ipset save`` prints it."""
    fields, members = {}, []
    for number, line in lines:
        if found := _field(line):
            fields[found[1]] = line[found.end():]
        else:
            members.append((number, line))
    name, header = fields["Name"], fields.get("Header", "")
    # Members that have timed out are still counted for a while.
    counted = "timeout" in header or fields.get("Number of entries") in (None, str(len(members)))
    if not fields.keys() >= {"Type", "Members"} or not counted:
        raise InputError(f"the members of the set {one_line(name)} are not listed completely", lines[0][0])
    yield lines[0][0], f"create {name} {fields['Type']} {header}"
    yield from ((number, f"add {name} {member}") for number, member in members)
