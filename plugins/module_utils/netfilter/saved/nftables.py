# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a saved rule set of nftables to the output of ``nft list table``, whichever options it was listed with."""

from __future__ import annotations

import re
from collections.abc import Iterator

from ...files import limits
from ...files.content import InputError
from ...files.terminal import is_terminal_line
from ...messages import one_line, short_repr
from ..nftables.spelling import duration
from .nftables_json import listing_of_json

_MIXED_WARNING = re.compile(r"# Warning: table \S{1,9} \S{1,256} is managed by iptables-nft, do not touch!\n")
_REMARK = re.compile(r" # (?:handle \d+(?: progname .*)?|progname .*|count \d+)$")
_table = re.compile(r"table ((?:ip6?|inet|arp|bridge|netdev) \S+) \{").fullmatch
_is_object = re.compile(r"(?:ct )?\w+ \S+ \{").fullmatch
_is_content = re.compile(r"(?:table|chain|set|map|add|insert|define|include) |\}").match
_json = re.compile(r'\{\s*"nftables"\s*:').search

_PROTOCOLS = {"1": "icmp", "6": "tcp", "17": "udp", "58": "ipv6-icmp", "132": "sctp"}
#: The names of values that ``nft -n`` prints as numbers.
_NAMES = {
    "meta l4proto": _PROTOCOLS, "ip protocol": _PROTOCOLS, "ip6 nexthdr": _PROTOCOLS,
    "meta nfproto": {"2": "ipv4", "10": "ipv6"},
    "meta protocol": {"0x0800": "ip", "0x86dd": "ip6"}, "ether type": {"0x0800": "ip", "0x86dd": "ip6"},
    "meta pkttype": {"0": "host", "1": "broadcast", "2": "multicast", "3": "other"},
    "ct state": {"0x1": "invalid", "0x2": "established", "0x4": "related", "0x8": "new", "0x40": "untracked"},
    "ct status": {"0x2": "seen-reply", "0x4": "assured", "0x8": "confirmed", "0x10": "snat", "0x20": "dnat"},
    "ct direction": {"0": "original", "1": "reply"},
    **{f"{key} type": {"1": "unicast", "2": "local", "3": "broadcast", "4": "anycast", "5": "multicast"}
       for key in ("addr", "iif", "oif")},
}
_NUMERIC = re.compile(rf'"[^"]*"|({"|".join(_NAMES)})( (?:[!=]=? |vmap )?(?:\d[\w,]*|\{{[^{{}}]*\}}))')
_NUMBER = re.compile(r"(?<=[ ,])\d\w*(?=[ ,]|$)")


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
            line = _named_elements(line, types) if line.startswith("elements = { ") else _NUMERIC.sub(_named, line)
        current.append("\t" * depth + line)
        depth += line[-1] == "{"
        if depth > limits.NESTING:
            raise InputError(f"more than {limits.NESTING} levels are nested", number)
    if depth:
        raise InputError(f"the file ends inside the table {one_line(list(tables)[-1])}, so it is incomplete", number)
    return {name: "\n".join([*lines, ""]) for name, lines in tables.items()}


def _statements(text: str) -> Iterator[tuple[int, str]]:
    """Yield lines with their numbers, without indentation and handles. A list of elements becomes one line."""
    parts: list[str] = []
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line[0] == "#":
            continue
        if "  " in line:
            # In a rule of iptables, nft prints an empty word in place of the comment.
            line = re.sub(r'("[^"]*")| (?= )', r"\1", line)
        parts.append(_REMARK.sub("", line) if " # " in line else line)
        if line[-1] != "," or "{" not in parts[0]:
            if parts[0].startswith("elements = ") and not parts[-1].endswith(" }"):
                raise InputError("the list of elements is incomplete", number)
            yield number, " ".join(parts)
            parts = []


def _named(found: re.Match[str]) -> str:
    if found[1] is None:
        return found[0]
    return found[1] + _NUMBER.sub(lambda one: _NAMES[found[1]].get(one[0], one[0]), found[2])


def _named_elements(line: str, types: list[str]) -> str:
    for position, name in enumerate(types[:16]):
        if name in ("inet_proto", "meta l4proto"):
            line = re.sub(rf"([{{,] (?:[^\s,]+ \. ){{{position}}})(\d+)(?=[ ,])",
                          lambda one: one[1] + _PROTOCOLS.get(one[2], one[2]), line)
    return line
