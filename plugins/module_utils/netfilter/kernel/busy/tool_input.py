# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find out what the input of ``nft`` or ``iptables-restore`` asks for. Only that may go from a copy to the node.

The planners name only what the collection owns, and single rules in shared chains. So a transaction that stays within
the input touches nothing of other programs.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from .. import nf_tables as nf
from ..native_rules import BUILT_IN
from ..netlink import Message, text_of
from ..nft_messages import fields_of
from .scope import Scope

#: In a script: verb, kind, family, table and name of each command; or kind and name of a block in a table.
_commands = re.compile(r"(?m)^(?:(\w+) )?(table|chain|rule|set|map|element|counter) (ip6?) ([^\s;]+)(?: ([^\s;]+))?"
                       r"|^\t(chain|set|map|counter) (\S+) \{$").findall
#: In a script: the chains, and the sets and named counters, that rules and elements refer to.
_used_chains = re.compile(r'\b(?:jump|goto) "?([^\s",;{}]+)').findall
_used_objects = re.compile(r'(?:@|\bname "?)([^\s",;{}]+)').findall
#: In the input of ``iptables-restore``: each table with its lines; command, chain and position of a line; its target.
_table_blocks = re.compile(r"(?ms)^\*(\w+)\n(.*?)^COMMIT$").findall
_lines = re.compile(r"(?m)^(:|-[A-Z] )(\S+)( \d+$)?").findall
_targets = re.compile(r" -[jg] (\S+)").findall
#: The name with which the kernel numbers a new anonymous set.
_ANONYMOUS_SUFFIX = "%d"


@dataclass
class TableInput:
    """What an input asks for in one table."""

    #: As nft calls it, such as ``ip6``.
    family: str
    table: str
    deletes_table: bool = False
    #: The chains that it creates or deletes, or whose rules it changes. The next three are parts of these.
    chains: set[str] = field(default_factory=set)
    flushed_chains: set[str] = field(default_factory=set)
    deleted_chains: set[str] = field(default_factory=set)
    #: The chains in which the tool searches a rule by its text.
    searched_chains: set[str] = field(default_factory=set)
    #: How many single rules it deletes, by chain.
    deleted_rules: Counter[str] = field(default_factory=Counter)
    #: The sets, maps and named counters that it creates or deletes, or whose elements it changes.
    objects: set[str] = field(default_factory=set)
    #: What it only refers to.
    used_chains: set[str] = field(default_factory=set)
    used_objects: set[str] = field(default_factory=set)

    def scope(self) -> Scope:
        """Return what the copy needs. The rules of a flushed chain are not copied: the node gets the same flush."""
        return Scope(self.family, self.table, self.searched_chains, self.chains | self.used_chains,
                     self.chains - self.flushed_chains, self.objects, self.objects | self.used_objects)

    def unasked(self, messages: Sequence[Message]) -> Iterator[str]:
        """Yield what these messages change although the input does not ask for it, such as ``set banned``."""
        deleted_rules: Counter[str] = Counter()
        for kind, flags, body in messages:
            fields = fields_of(body)
            # Only the messages about chains have their subject in another attribute.
            name = text_of(fields.get(nf.CHAIN_NAME if kind in nf.CHAIN_EVENTS else nf.RULE_CHAIN, b""))
            if kind == nf.DELETE_RULE:
                deleted_rules[name] += 1
            elif kind == nf.DELETE_TABLE and not self.deletes_table:
                yield f"table {self.table}"
            elif kind in (*nf.CHAIN_EVENTS, nf.NEW_RULE):
                # iptables-restore creates the built-in chains that a table lacks.
                is_missing = kind == nf.NEW_CHAIN and flags & nf.CREATE and name in BUILT_IN
                if name not in self.chains and not is_missing:
                    yield f"chain {name}"
            elif kind not in (nf.NEW_TABLE, nf.DELETE_TABLE) and not (
                    name in self.objects or name.endswith(_ANONYMOUS_SUFFIX)):
                yield f"{'object' if kind in nf.OBJECT_EVENTS else 'set'} {name}"
        yield from (f"rules in chain {name}" for name in deleted_rules - self.deleted_rules)


def parse_script(script: str) -> list[TableInput]:
    """Return what a script for ``nft -f`` asks for. It has one command in each line, or a table as nft lists it."""
    used_chains, used_objects = set(_used_chains(script)), set(_used_objects(script))
    tables: dict[tuple[str, str], TableInput] = {}
    place = "", ""
    for verb, kind, family, table, name, block_kind, block_name in _commands(script):
        place = (family, table) if table else place
        if place not in tables:
            tables[place] = TableInput(*place, used_chains=used_chains, used_objects=used_objects)
        _note_command(tables[place], verb, kind or block_kind, name or block_name)
    return list(tables.values())


def _note_command(asked: TableInput, verb: str, kind: str, name: str) -> None:
    if kind == "table":
        asked.deletes_table = asked.deletes_table or verb == "delete"
        return
    (asked.chains if kind in ("chain", "rule") else asked.objects).add(name)
    if (verb, kind) == ("flush", "chain"):
        asked.flushed_chains.add(name)
    elif (verb, kind) == ("delete", "chain"):
        asked.deleted_chains.add(name)
    elif (verb, kind) == ("delete", "rule"):
        asked.deleted_rules[name] += 1


def parse_restore_input(family: str, text: str) -> list[TableInput]:
    """Return what an input of ``iptables-restore --noflush`` asks for. ``family``: as nft calls it."""
    tables = []
    for table, lines in _table_blocks(text):
        asked = TableInput(family, table, used_chains={*_targets(lines), *BUILT_IN})
        tables.append(asked)
        for command, chain, position in _lines(lines):
            asked.chains.add(chain)
            if command == ":" and chain not in BUILT_IN:
                asked.flushed_chains.add(chain)
            elif command == "-X ":
                asked.deleted_chains.add(chain)
            elif command == "-D ":
                asked.deleted_rules[chain] += 1
                if not position:
                    asked.searched_chains.add(chain)
    return tables
