# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a saved rule set of nftables to the output of ``nft list table``, whichever options it was listed with."""

from __future__ import annotations

import re
from collections.abc import Iterator

from ...files import limits
from ...files.content import IncompleteOutput, InputError
from ...files.terminal import is_terminal_line
from ...messages import one_line, short_repr
from ..nftables.spelling import duration
from .nftables_json import listing_of_json
from .nftables_values import usual_elements, usual_rule

_MIXED_WARNING = re.compile(r"# Warning: table \S{1,9} \S{1,256} is managed by iptables-nft, do not touch!\n")
_REMARK = re.compile(r" # (?:handle \d+(?: progname .*)?|progname .*|count \d+)$")
_table = re.compile(r"table ((?:ip6?|inet|arp|bridge|netdev) \S+) \{").fullmatch
_is_object = re.compile(r"(?:ct )?\w+ \S+ \{").fullmatch
_is_content = re.compile(r"(?:table|chain|set|map|add|insert|define|include) |\}").match
_json = re.compile(r'\{\s*"nftables"\s*:').search
#: Rules that let packets pass because of a set, or stop all others.
_ALLOWING = re.compile(r"(?:!= |map )@([\w./-]+)|(?<!add )(?<!update )@([\w./-]+)(?=[^\n]{0,500} accept\b)")
_SET = re.compile(r"(?m)^\t(?:set|map) (\S+) \{\n(?:\t\t.*\n)*\t\}\n")


def read_nftables(text: str, skipped: list[int]) -> dict[str, str]:
    """Return the text of each table, by names such as ``ip6 kube-proxy``.

    ``skipped`` receives the numbers of lines that belong to no table. Raises ``InputError``.
    """
    text = _MIXED_WARNING.sub(lambda one: "\n" * (text[one.start() - 1:one.start()] in ("", "\n")), text)
    if start := _json(text):
        text = listing_of_json(text, start.start(), skipped)
    tables: dict[str, list[str]] = {}
    current: list[str] = []
    depth, number, types = 0, 0, []
    for number, line in _statements(text):
        if not depth:
            head = _table(line)
            if head is None and not _is_content(line):
                skipped.append(number)
                continue
            if head is None or head[1] in tables:
                raise InputError(f"not the beginning of a new table: {short_repr(line)}", number)
            current = tables[head[1]] = []
        elif line[0] == "}":
            depth -= 1
            line = line if depth > 1 else "}"
        elif is_terminal_line(line) or _table(line) or line in ("...", "…", "[...]") or (
                depth == 1 and not (_is_object(line) or line.startswith(("flags ", "comment ")))):
            raise InputError(f"not a line of a table as nft lists it: {short_repr(line)}", number)
        elif seconds := re.fullmatch(r"timeout ([1-9][0-9]{0,9})s", line):
            line = f"timeout {duration(int(seconds[1]))}"
        elif line.startswith(("type ", "typeof ")):
            types = line.partition(" ")[2].partition(" : ")[0].split(" . ")
        else:
            line = usual_elements(line, types) if line.startswith("elements = { ") else usual_rule(line)
        current.append("\t" * depth + line)
        depth += line[-1] == "{"
        if depth > limits.NESTING:
            raise InputError(f"more than {limits.NESTING} levels are nested", number)
    if depth:
        raise InputError(f"the file ends inside the table {one_line(list(tables)[-1])}, so it is incomplete", number)
    return _without_terse_sets({name: "\n".join([*lines, ""]) for name, lines in tables.items()})


def _statements(text: str) -> Iterator[tuple[int, str]]:
    """Yield lines with their numbers, without indentation and handles. A list of elements becomes one line."""
    parts: list[str] = []
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line[0] == "#":
            continue
        # Web pages have no-break spaces.
        line = line.replace("\xa0", " ")
        if "  " in line:
            # In a rule of iptables, nft prints an empty word in place of the comment.
            line = re.sub(r'("[^"]*")| (?= )', r"\1", line)
        parts.append(_REMARK.sub("", line) if " # " in line else line)
        if line[-1] != "," or "{" not in parts[0]:
            if parts[0].startswith("elements = ") and not parts[-1].endswith(" }"):
                raise InputError("the list of elements is incomplete", number)
            yield number, " ".join(parts)
            parts = []


def _without_terse_sets(listings: dict[str, str]) -> dict[str, str]:
    """Handle the output of ``nft -t``. Its only sign is that no set has elements. Raises ``IncompleteOutput``."""
    if any("\telements = " in listing for listing in listings.values()):
        return listings
    for name, listing in listings.items():
        if name.endswith((" kube-proxy", " calico")) and re.search(r"\t(?:chain service-\w{8}-\S+/|set \S+this-host )",
                                                                   listing):
            raise IncompleteOutput("shows no elements of sets and maps, like the output of nft -t")
    return {name: listing if name.endswith((" kube-proxy", " calico")) else _without_allow_lists(listing)
            for name, listing in listings.items()}


def _without_allow_lists(listing: str) -> str:
    """Remove the sets whose missing elements would look like an outage. A trace then says that they are unknown."""
    names = {name for pair in _ALLOWING.findall(listing) for name in pair}
    return _SET.sub(lambda match: "" if match[1] in names else match[0], listing)
