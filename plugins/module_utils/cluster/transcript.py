# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Separates the documents that kubectl has printed from prompts, messages and the logs of ``cluster-info dump``."""

from __future__ import annotations

import re

from ..files.content import InputError
from ..files.terminal import MESSAGE, PROMPT
from ..messages import one_line

#: Inside JSON and kubectl's YAML, no line begins like one of these.
_OTHER_LINE = re.compile((rf'\n(?![ "{{}}-])(?:(?P<prompt>{PROMPT})|{MESSAGE}|(?P<log>==== START logs for [^\n]*)'
                          r"|(?P<error>(?:Error from server|error: )[^\n]*))(?=\n|\Z)").encode())
is_json = re.compile(rb'[\s\[]*(?:\{\s*(?:\Z|["}])|(?<=\[)(?:\Z|["\]0-9]))').match


def only_documents(data: bytes, skipped: list[int]) -> bytes:
    """Return the content with empty lines in place of all others, and add the numbers of messages to ``skipped``.

    Raises ``InputError`` if kubectl has reported an error, because objects are missing then.
    """
    text = b"\n" + data
    #: The output of each command.
    outputs: list[list[bytes]] = [[]]
    position = line = 0
    while found := _OTHER_LINE.search(text, position):
        line += text.count(b"\n", position, found.end())
        outputs[-1].append(text[position:found.start() + 1])
        position = found.end()
        if found["error"]:
            raise InputError(f"kubectl has failed: {one_line(str(found['error'], errors='replace'))}", line)
        if found["log"]:
            marker = found["log"].replace(b"START", b"END", 1)
            end = text.find(marker, position)
            if end < 0:
                raise InputError("this log has no end, so the file is cut off", line)
            outputs[-1].append(b"\n" * text.count(b"\n", position, end))
            position, line = end + len(marker), line + len(outputs[-1][-1])
            continue
        skipped.append(line)
        if found["prompt"] and any(part.strip() for part in outputs[-1][-2:]):
            outputs.append([])
    if not position:
        return data
    outputs[-1].append(text[position:])
    parts = [b"".join(one) for one in outputs]
    return (b"" if is_json(parts[0]) else b"---").join(parts)[1:]
