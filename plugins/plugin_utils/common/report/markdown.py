# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes parts of a Markdown document, so that names, comments and messages in them stay text."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from ....module_utils.messages import join_first, printable
from .host_ranges import compact_hosts

_markup = re.compile(r"""
    [\\`*<|$@\#] | &\S | \S~ | (?<![^\W_])_ | _(?![^\W_])    # emphasis, code, HTML, cells, formulas, mentions
  | \][(\[] | !\S | :// | www\. | :(?!\d\d:)[\w+-]+:         # links, images, emoji
  | [{\[][+-]                                                # GitLab's inline diffs
  | ^(?:[>\[~] | (?:[-+=]+|\d+[.)])(?=\ |$))                 # what begins a block
""", re.VERBOSE | re.IGNORECASE).finditer
#: The lines around a part that a reader must open.
FOLD, UNFOLD = "<details>", "</details>"
#: The notice about a cut names this many sections with titles of this length. Both copies of it fit into these bytes.
_MAX_TITLES, _MAX_TITLE, _NOTICE_BYTES = 8, 100, 8000


def as_text(text: object) -> str:
    """Return a text as one line, with the words that could be markup in a code span.

    Backslashes would not do: GitHub and GitLab find mentions and links in the rendered text.
    """
    line = printable(str(text)).strip()
    matches = list(_markup(line))
    if not matches:
        return line
    start = line.rfind(" ", 0, matches[0].start()) + 1
    end = f"{line} ".index(" ", matches[-1].end())
    code = line[start:end]
    fence, padding = _fence(code, 1), " " if "`" in code else ""
    return f"{line[:start]}{fence}{padding}{code}{padding}{fence}{line[end:]}"


def bullets(texts: Iterable[object]) -> list[str]:
    """Return the lines of a list."""
    return [f"- {as_text(text)}" for text in texts]


def section(title: str, lines: Sequence[str]) -> list[str]:
    """Return lines with a heading; nothing if there are none."""
    return ["", f"## {as_text(title)}", "", *lines] if lines else []


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> list[str]:
    """Return the lines of a table."""
    # A bar ends a cell even in a code span.
    lines = ["| " + " | ".join(as_text(cell).replace("|", r"\|") for cell in row) + " |" for row in (header, *rows)]
    return [lines[0], "|" + "---|" * len(header), *lines[1:]]


def code_block(language: str, lines: Iterable[str]) -> list[str]:
    """Return the lines of a code block that its content cannot end."""
    content = list(map(printable, lines))
    fence = _fence("\n".join(content), 3)
    return [fence + language, *content, fence]


def document(lines: Sequence[str], max_bytes: int, advice: str) -> str:
    """Return the lines as a text. If it would be too large, it ends early, and says at both ends what is cut."""
    text = "\n".join(lines) + "\n"
    if len(text.encode()) <= max_bytes:
        return text
    kept: list[str] = []
    room, fence = max_bytes - _NOTICE_BYTES, ""
    for line in lines:
        room -= len(line.encode()) + 1
        if room < len(fence):
            break
        kept.append(line)
        fence = _fence_after(line, fence)
    rest = lines[len(kept):]
    titles = [line[3:] for line in rest if line.startswith("## ") and len(line) <= _MAX_TITLE]
    sections = f", with the sections {join_first(titles, _MAX_TITLES)}" if titles else ""
    notice = f"> **Cut:** this file lacks its last {len(rest)} lines{sections}. {advice}"
    kept.append(fence)
    if FOLD in kept:
        kept += ["", UNFOLD]
    return "\n".join([*kept[:2], notice, "", *kept[2:], "", notice, ""])


def _fence_after(line: str, fence: str) -> str:
    """Return the fence of the code block that is open after a line; empty if there is none."""
    if fence:
        return "" if line == fence else fence
    opening = re.fullmatch(r"(`{3,})\w*", line)
    return opening[1] if opening else ""


def _fence(content: str, minimum: int) -> str:
    return "`" * max([minimum, *(len(run) + 1 for run in re.findall("`+", content))])


def warnings_section(warnings: Mapping[str, Sequence[str]]) -> list[str]:
    """Return the lines of Markdown for hosts by warning."""
    return section("Warnings", bullets(f"{compact_hosts(hosts)}: {text}" for text, hosts in warnings.items()))
