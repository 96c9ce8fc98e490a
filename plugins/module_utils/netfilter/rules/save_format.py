# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parse the output of ``iptables-save`` and write rules in the same format."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from ...messages import one_line
from ..errors import SaveFormatError
from ..model import Table, Tables
from .text import outside_quotes

# These patterns begin with a line feed instead of ^: Python finds a literal much faster in many megabytes of text.
_comment = re.compile(r"\n#(.*)")
#: The packet counters of a built-in chain.
_counters = re.compile(r"(\n:\S+ [A-Z]+) \[\d+:\d+\](?=\n)")
#: Finds the table in a notice of iptables-save about native rules or chains.
native_table_in = re.compile(r"[Tt]able `?(\w+)'? (?:is|contains) incompatible").search
#: More than all comments of a rule have. Each has at most 256 characters.
_MAX_QUOTED = 4096


class Dump:
    """The output of ``iptables-save``. It is parsed on first use of :attr:`tables`."""

    def __init__(self, text: str, notices: Iterable[str] = (), native_tables: Iterable[str] = (),
                 converted_tables: Iterable[str] = ()) -> None:
        self.text = text
        #: Warnings of the tool, from its error output and from comment lines.
        self.notices = tuple(dict.fromkeys([*_notices(text), *notices]))
        #: The tables that were converted from a saved listing of ``nft``. Their rules lack the comments.
        self.converted_tables = frozenset(converted_tables)
        #: The tables that have rules or chains that only ``nft`` can show, including those that the tool has named.
        self.native_tables = self.converted_tables.union(
            native_tables, (match[1] for match in map(native_table_in, self.notices) if match))

    @classmethod
    def joined(cls, dumps: Sequence[Dump]) -> Dump:
        """Return one dump with the tables of several."""
        return cls("".join(dump.text for dump in dumps), (notice for dump in dumps for notice in dump.notices),
                   (name for dump in dumps for name in dump.native_tables),
                   (name for dump in dumps for name in dump.converted_tables))

    @classmethod
    def of_tables(cls, tables: Tables) -> Dump:
        """Return a dump without text, for rules that are known."""
        dump = cls("")
        dump.tables = tables
        return dump

    @cached_property
    def tables(self) -> Tables:
        """The parsed tables. Raises ``SaveFormatError``."""
        return parse(self.text)

    @property
    def digest(self) -> str:
        """A hash of all rules and policies in their order, computed without parsing."""
        # With ``sub``, three copies of the text would exist at once.
        text = "".join(_counters.split("".join(_comment.split("\n" + self.text)[::2])))
        return hashlib.sha256(text.encode("utf-8", "surrogateescape")).hexdigest()

    def has_chain(self, prefixes: Sequence[str]) -> bool:
        """Return True if the name of any chain starts with one of the prefixes. Does not parse."""
        if not self.text:
            return any(name.startswith(tuple(prefixes)) for table in self.tables.values() for name in table.chains)
        return any(f"\n:{prefix}" in self.text for prefix in prefixes)


def parse(text: str) -> Tables:
    """Parse the output of ``iptables-save``. Merge blocks of the same table.

    Raises ``SaveFormatError`` for an unknown line or a missing ``COMMIT``: the output may be incomplete.
    """
    # Each line is released when it has been read, so that its rule can use the same memory.
    lines = iter([None, *reversed(text.split("\n"))].pop, None)
    try:
        return _parse_lines(lines)
    except SaveFormatError as error:
        error.line = min(text.count("\n") - sum(1 for _line in lines), text.rstrip().count("\n")) + 1
        raise


def _parse_lines(lines: Iterator[str]) -> Tables:
    found: dict[str, tuple[dict[str, list[str]], dict[str, str]]] = {}
    name = ""
    chains: dict[str, list[str]] = {}
    policies: dict[str, str] = {}
    for line in lines:
        first = line[:1]
        if first in ("-", "["):
            # Two cheap checks show for nearly every rule that it ends on this line.
            if line.count('"') & 1 or "\\" in line:
                line = _join_lines(line, lines)
            if first == "[":
                line = line.partition("] ")[2]
            words = line.split(" ", 2)
            operation, chain, rule = words if len(words) == 3 else (*words, "", "")[:3]
            if operation != "-A" or chain not in chains:
                raise SaveFormatError(f"not a rule of a chain that table {one_line(name) or 'none'} declares: "
                                      f"{line[:200]!r}")
            chains[chain].append(rule)
        elif first == ":":
            _declare(chains, policies, line, name)
        elif first == "*":
            if name:
                raise SaveFormatError(f"table {one_line(name)} has no COMMIT before table {one_line(line[1:])}: "
                                      "the output of iptables-save is incomplete")
            name = line[1:].strip()
            chains, policies = found.setdefault(name, ({}, {}))
        elif line == "COMMIT":
            name, chains, policies = "", {}, {}
        elif line and first != "#":
            raise SaveFormatError(f"not a line of iptables-save: {line[:200]!r}")
    if name:
        raise SaveFormatError(f"table {one_line(name)} has no COMMIT: the output of iptables-save is incomplete")
    return {table: Table(*content) for table, content in found.items()}


def _join_lines(line: str, lines: Iterator[str]) -> str:
    """Append following lines until no quote is open: comments of foreign rules may contain line feeds."""
    start = len(line)
    while not outside_quotes(line):
        following = next(lines, None)
        if following is None or len(line) - start > _MAX_QUOTED:
            raise SaveFormatError(f"the output of iptables-save ends inside a quoted text: {line[:200]!r}")
        line += "\n" + following
    return line


def _declare(chains: dict[str, list[str]], policies: dict[str, str], line: str, table: str) -> None:
    fields = line[1:].split(" ")
    if not table or len(fields) < 2:
        raise SaveFormatError(f"not a chain declaration: {line[:200]!r}")
    if '"' in fields[0]:
        # iptables accepts such a name but prints it without quoting, so rules with it are ambiguous.
        raise SaveFormatError(f"table {table}: the name of chain {one_line(fields[0])} contains a quote; "
                              "rename that chain")
    chains.setdefault(fields[0], [])
    if fields[1] != "-":
        policies[fields[0]] = fields[1]


def _notices(text: str) -> Iterator[str]:
    """Yield the comment lines, except those that iptables-save prints around each table."""
    # The first line has no line feed before it. To add one would copy the text.
    for line in filter(None, (re.match("#(.*)", text), *_comment.finditer(text))):
        notice = line.group(1).lstrip("# ").strip()
        if notice and not notice.startswith(("Generated by", "Completed on")) and outside_quotes(text[:line.start(1)]):
            yield notice


def append_line(chain: str, rule: str) -> str:
    """Return ``-A CHAIN RULE``. A rule without any match or target is an empty text."""
    return f"-A {chain} {rule}" if rule else f"-A {chain}"


def chain_lines(chain: str, rules: Sequence[str]) -> str:
    """Return the lines that append all rules of a chain, with a line feed after each."""
    if "" in rules:
        return "".join([append_line(chain, rule) + "\n" for rule in rules])
    # One join is faster than one format per rule.
    start = f"-A {chain} "
    return start + f"\n{start}".join(rules) + "\n" if rules else ""
