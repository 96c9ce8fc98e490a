# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the lines of each chain and set in a diff, for the page."""

from __future__ import annotations

import difflib
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from .....module_utils.netfilter.diff_entry import DiffEntry


class ChangedChain(NamedTuple):
    """The changed rules of a chain, or the changed members of a set."""

    name: str
    #: What the chain stands for, such as ``default/web:http (tcp)``.
    title: str
    #: ``+``, ``-`` or a space, and the rule. ``@`` stands for rules that are not shown.
    lines: Sequence[tuple[str, str]]

    def number_of(self, sign: str) -> int:
        """Return the number of added (``+``) or removed (``-``) lines."""
        return sum(found == sign for found, _rule in self.lines)


def changed_chains(entry: DiffEntry) -> Iterator[ChangedChain]:
    """Yield the chains of one diff entry in its order, after the note about those that it leaves out."""
    if entry.note:
        yield ChangedChain(entry.note, "", ())
    for section in entry.sections:
        yield ChangedChain(section.name or "rules", section.description, _diff(section.before, section.after))


def _diff(before: Sequence[str], after: Sequence[str]) -> list[tuple[str, str]]:
    # The first two lines are the headers. Each block of lines starts with its position.
    lines = list(difflib.unified_diff(before, after, lineterm=""))[2:]
    found = [("@", "") if line.startswith("@@") else (line[0], line[1:]) for line in lines]
    return found[1:] if found else []
