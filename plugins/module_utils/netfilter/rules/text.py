# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read and write words and targets in the text of a rule.

``iptables-save`` puts a value in double quotes unless it consists of ASCII letters, digits, ``_`` and ``-`` only, and
escapes ``"``, ``'`` and ``\\`` with a backslash. ``iptables-restore`` knows double quotes only and reads backslashes
only inside of them. A closing quote ends the word, even if no blank follows.
"""

from __future__ import annotations

import re

from ...messages import short_repr

#: The kernel stores 255 bytes of a comment and silently drops the rest.
COMMENT_BYTES = 255

_bare = re.compile(r"[A-Za-z0-9_-]+").fullmatch
_special = re.compile(r"[\"'\\]")
_targets = re.compile(r"-[jg] (\S+)")
_native_targets = re.compile(r"-m nft --chains (\S+) --handle \d+ -j \S+$").search
_word = re.compile(r'([^ \t\n"]*)"((?:[^"\\]|\\.)*)"|([^ \t\n"]+)', re.DOTALL)
_escaped = re.compile(r"\\(.)", re.DOTALL)
_comment = re.compile(r'-m comment --comment (?:"(?:[^"\\]|\\.)*"|[^" ]+) ', re.DOTALL)


def quote(text: str) -> str:
    """Return the text as one word of a rule, quoted like ``iptables-save`` does.

    Raises ``ValueError`` for a line break or NUL, which the format cannot express.
    """
    if _bare(text):
        return text
    if "\n" in text or "\r" in text or "\0" in text:
        raise ValueError(f"a line break or NUL cannot be written in a rule: {short_repr(text)}")
    return '"' + _special.sub(r"\\\g<0>", text) + '"'


def split_words(line: str) -> list[tuple[str, bool]]:
    """Split a line into words like ``iptables-restore`` does. Return ``(value, was_quoted)`` for each word.

    Raises ``ValueError`` for a quote that is not closed.
    """
    if '"' not in line:
        return [(word, False) for word in line.replace("\t", " ").replace("\n", " ").split(" ") if word]
    words: list[tuple[str, bool]] = []
    end = 0
    for match in _word.finditer(line):
        if line.find('"', end, match.start()) >= 0:
            break
        end = match.end()
        before, quoted, plain = match.groups()
        if plain is not None:
            words.append((plain, False))
        else:
            words.append((before + _escaped.sub(r"\1", quoted) if "\\" in quoted else before + quoted, True))
    if line.find('"', end) >= 0:
        raise ValueError(f"unterminated quote: {short_repr(line)}")
    return words


def clip_comment(text: str) -> str:
    """Cut a comment to the 255 bytes of UTF-8 that the kernel stores, without splitting a character."""
    if len(text) * 4 <= COMMENT_BYTES:
        return text
    data = text.encode()
    if len(data) <= COMMENT_BYTES:
        return text
    return data[:COMMENT_BYTES].decode(errors="ignore")


def without_comment(rule: str) -> str:
    """Return a rule, as ``iptables-save`` prints it, without its first comment."""
    return _comment.sub("", rule, count=1)


def target_of(rule: str) -> str:
    """Return the target after ``-j`` or ``-g``, or ``""`` if the rule has none.

    The target is the last one outside quotes. A comment may contain ``-j``, too.
    """
    end = len(rule)
    while True:
        start = max(rule.rfind("-j ", 0, end), rule.rfind("-g ", 0, end))
        if start < 0:
            return ""
        if (start == 0 or rule[start - 1] == " ") and outside_quotes(rule[:start]):
            return rule[start + 3:].split(" ", 1)[0]
        end = start


def native_targets(rule: str) -> list[str]:
    """Return the chains of ours that a native rule leads to, besides the target of its placeholder."""
    match = _native_targets(rule)
    return match[1].split(",") if match else []


def possible_targets(text: str) -> list[str]:
    """Return the targets of any number of rules, plus words in comments that look like targets.

    This is much faster than calling :func:`target_of` for each rule.
    """
    return _targets.findall(text)


def outside_quotes(text: str) -> bool:
    """Return False if ``text`` ends inside a double-quoted value."""
    if "\\" not in text:
        return text.count('"') % 2 == 0
    inside = False
    escaped = False
    for char in text:
        if escaped:
            escaped = False
        elif char == "\\":
            escaped = True
        elif char == '"':
            inside = not inside
    return not inside
