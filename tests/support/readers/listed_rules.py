# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads all rules of a test node with its tools, and the diffs of a review, as lines of one form."""

from __future__ import annotations

import re
from collections import Counter

_COMMANDS = ("iptables-nft-save; echo @ipv6; ip6tables-nft-save; ipset save; ip neigh show proxy;"
             "nft list tables | grep ' nodenet$' | while read table; do nft list $table; done")
#: Felix's ids, positions, and the braces that nft leaves out around one value.
_SPELLING = re.compile(r'-m comment --comment "?cali:[\w-]{16}"? |  # .*|\{ | \}')
_DECLARATION = re.compile(r"(?:chain|set) \S+ (?:type|flags|\(no rules\))|:|create |#")


def plain(line: str) -> str:
    return _SPELLING.sub("", line)


def rules_of(host) -> Counter[tuple[str, str]]:
    """Return each rule, element and announcement with the header that a diff gives it, such as ``ipv4 nat``."""
    lines, family, table, place = [], "ipv4", "", ""
    for line in re.sub(r",\n\t{3,} *", ", ", host.exec("sh", "-ec", _COMMANDS)).splitlines():
        words = line.split() or [""]
        if line.startswith("@"):
            family = line[1:]
        elif line.startswith("*"):
            table = f"{family} {line[1:]}"
        elif words[0] == "table":
            table = f"{'ipv4' if words[1] == 'ip' else 'ipv6'} {words[2]}"
        elif line.startswith("-A "):
            lines.append((table, line))
        elif line.startswith("add "):
            lines.append((f"ipv{words[1][4]} sets", line))
        elif words[0] == "elements":
            lines += [(table, f"{place}: {element}") for element in re.findall(r'(?:[^,"]|"[^"]*")+', line[14:-2])]
        elif line.startswith("\t\t"):
            lines.append((table, f"{place}: {line}"))
        elif line.startswith("\t"):
            place = " ".join(words[:2])
        elif "proxy" in words[3:4]:
            lines.append((f"ipv{6 if ':' in words[0] else 4} announcements", f"answer for {words[0]} on {words[2]}"))
    return _counted(lines)


def _counted(lines):
    texts = ((header, " ".join(plain(line).split())) for header, line in lines)
    return Counter((header, text) for header, text in texts if not _DECLARATION.match(text))


def diffs_in(markdown: str) -> list[tuple[Counter, Counter]]:
    """Return the removed and the added lines of each group of hosts that has a diff."""
    groups = []
    for section in markdown.split("\n## node")[1:]:
        blocks = re.findall(r"```diff\n--- before: ([^\n]*)\n[^\n]*\n(.*?)```", section, re.DOTALL)
        groups.append(tuple(_counted((header, line[1:]) for header, text in blocks for line in text.splitlines()
                                     if line.startswith(sign)) for sign in "-+"))
    return groups
