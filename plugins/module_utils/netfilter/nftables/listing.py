# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Parse the output of ``nft list table``, and write tables in the same format."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from ..errors import NetfilterError
from .model import COUNTER, DORMANT, MAP, SET, NftChain, NftSet, NftTable
from .spelling import with_last_network

_TABLE_HEAD = re.compile(r".*\n((?:\t(?:flags|comment) .*\n|\n)*)")
_BLOCK = re.compile(r"^\t((?:ct )?\w+) (\S+) \{\n(.*?)^\t\}\n", re.MULTILINE | re.DOTALL)
#: nft continues long lines with further tabs.
_CONTINUATION = re.compile(r",\n\t{3,} *")
_PART = r'(?:[^\s,"]+|"[^"]*")'
_ELEMENT = re.compile(rf'({_PART}(?: (?:\.|\|) {_PART})*)((?:[^,"]|"[^"]*")*)')
_DECLARATIONS = ("comment ", "type ")
_PRIORITY = re.compile(r"priority (dstnat|srcnat|filter)(?: ([+-]) (\d+))?;")
_PRIORITIES = {"dstnat": -100, "filter": 0, "srcnat": 100}


def parse_table(text: str) -> NftTable:
    """Return the table in the output of ``nft list table``. Raises ``NetfilterError`` if the output is incomplete."""
    if not text.startswith("table ") or not text.endswith("\n}\n"):
        raise NetfilterError("the output of nft list table is incomplete")
    sets: dict[str, NftSet] = {}
    chains: dict[str, NftChain] = {}
    others = []
    for kind, name, body in _BLOCK.findall(text):
        if kind == "chain":
            chains[name] = _parse_chain(_lines(body))
        elif kind in (SET, MAP):
            sets[name] = _parse_set(kind, _lines(body))
        else:
            others.append(f"{kind} {name}")
    return NftTable(sets, chains, tuple(_table_declaration(text)), other_objects=tuple(others))


def _table_declaration(text: str) -> Iterator[str]:
    """Yield the flag dormant and the comment. Other flags say which process owns a table, and affect no packet."""
    head = _TABLE_HEAD.match(text)
    for line in head[1].split("\n") if head else ():
        if line.startswith("\tcomment "):
            yield line[1:]
        elif "dormant" in line:
            yield DORMANT


def _lines(body: str) -> list[str]:
    if "\n\t\t\t" in body:
        body = _CONTINUATION.sub(", ", body)
    return [line[2:] for line in body.split("\n")[:-1]]


def _parse_chain(lines: list[str]) -> NftChain:
    count = 0
    while count < len(lines) and lines[count].startswith(_DECLARATIONS):
        count += 1
    if not count:
        return NftChain((), lines)
    return NftChain([_PRIORITY.sub(_numeric_priority, line) for line in lines[:count]], lines[count:])


def _numeric_priority(match: re.Match[str]) -> str:
    """nft prints the name of a priority if the hook has one, and otherwise its number."""
    name, sign, distance = match.groups()
    return f"priority {_PRIORITIES[name] + int((sign or '+') + (distance or '0'))};"


def _parse_set(kind: str, lines: list[str]) -> NftSet:
    if not lines or not lines[-1].startswith("elements = { "):
        return NftSet(kind, lines, {})
    return NftSet(kind, lines[:-1], parse_elements(lines[-1][len("elements = { "):-len(" }")]))


def parse_elements(text: str) -> dict[str, str]:
    """Return the elements between the braces of a set or map, as :class:`NftSet` has them."""
    return {key: rest.strip() for key, rest in _ELEMENT.findall(with_last_network(text))}


def element_text(key: str, rest: str) -> str:
    """Return an element as nft prints it."""
    return f"{key} {rest}" if rest else key


def table_text(family: str, name: str, table: NftTable) -> str:
    """Return the table in the format of ``nft list table``. ``family``: as nft calls it, such as ``ip6``."""
    lines = [f"table {family} {name} {{", *(f"\t{line}" for line in table.declaration)]
    for entry in table.other_objects:
        if entry.startswith(COUNTER):
            lines += _block("counter", entry[len(COUNTER):], ["packets 0 bytes 0"])
    for set_name, one in table.sets.items():
        lines += _block(one.kind, set_name, [*one.declaration, *_elements(one.elements)])
    for chain_name, chain in table.chains.items():
        lines += _block("chain", chain_name, [*chain.declaration, *chain.rules])
    return "\n".join([*lines, "}", ""])


def _block(kind: str, name: str, lines: Sequence[str]) -> list[str]:
    return [f"\t{kind} {name} {{", *(f"\t\t{line}" for line in lines), "\t}", ""]


def _elements(elements: Mapping[str, str]) -> Iterator[str]:
    if elements:
        yield "elements = { " + ",\n\t\t\t     ".join(element_text(*one) for one in elements.items()) + " }"
