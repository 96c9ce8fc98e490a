# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One entry of a diff as data. Ansible gets its text, and reports also get an index of that text."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Any, NamedTuple

from ..messages import printable

#: The key under which a result has the index of each entry of its diff. Action plugins record it, and remove it.
DIFF_INDEX = "nodenet_diff_index"


class Section(NamedTuple):
    """The lines of one chain, set or service port, before and after a change."""

    #: Empty for lines without a heading.
    name: str
    before: Sequence[str]
    after: Sequence[str]
    #: What the name stands for, such as ``default/web:http (tcp)``.
    title: str = ""
    #: Which lines are shown, if not all.
    remark: str = ""
    #: The word before the name, such as ``set``.
    kind: str = ""

    @property
    def description(self) -> str:
        """Title and remark."""
        return " ".join(filter(None, [self.title, self.remark and f"({self.remark})"]))

    @property
    def heading(self) -> list[str]:
        """The line above the lines of both sides. So a diff shows it as their context."""
        words = ["#", self.kind, f"{self.name}:" if self.title else self.name, self.description]
        return [" ".join(filter(None, words))] if self.name else []


class DiffEntry(NamedTuple):
    """The changes in one table, or in the sets of one address family."""

    #: Such as ``ipv4 nat``.
    header: str
    sections: Sequence[Section] = ()
    #: The chains and sets that change.
    names: Sequence[str] = ()
    #: What is left out because of ``diff_limit``.
    note: str = ""

    def lines(self) -> tuple[list[str], list[str]]:
        """Return the lines before and after the change."""
        before: list[str] = []
        after = [f"# {self.note}"] if self.note else []
        for section in self.sections:
            heading = section.heading
            before += map(printable, (*heading, *section.before))
            after += map(printable, (*heading, *section.after))
        return before, after

    def to_json(self) -> dict[str, str]:
        """Return the entry as Ansible shows it."""
        before, after = ("".join(f"{line}\n" for line in lines) for lines in self.lines())
        return {"before_header": self.header, "after_header": self.header, "before": before, "after": after}

    def index_json(self) -> dict[str, Any]:
        """Return all that :meth:`from_json` needs besides the text: each section with the number of its lines."""
        return {"names": list(map(printable, self.names)), "note": self.note, "sections": [
            [printable(name), len(before), len(after), printable(title), remark, kind]
            for name, before, after, title, remark, kind in self.sections]}

    @classmethod
    def from_json(cls, entry: Mapping[str, str], index: Mapping[str, Any]) -> DiffEntry:
        """Convert an entry. ``index``: the result of :meth:`index_json`."""
        header = entry.get("before_header", "")
        before, after = (iter(entry.get(side, "").splitlines()) for side in ("before", "after"))
        if index["note"]:
            next(after, None)
        sections = []
        for name, before_count, after_count, *words in index["sections"]:
            first = 1 if name else 0
            sections.append(Section(name, list(islice(before, first, first + before_count)),
                                    list(islice(after, first, first + after_count)), *words))
        return cls(header, sections, index["names"], index["note"])


def changed_names(sections: Sequence[Section]) -> list[str]:
    """Return the names of sections: first those that lose lines, then those that get new ones, then the others."""
    def rank(section: Section) -> int:
        before, after = set(section.before), set(section.after)
        return 0 if before - after else 1 if after - before else 2

    return list(dict.fromkeys(section.name for section in sorted(sections, key=rank)))
