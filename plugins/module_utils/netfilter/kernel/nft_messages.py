# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read and write the attributes in the netlink messages of nftables."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from . import nf_tables as nf
from .netlink import attribute, attributes, name_attribute, table_objects, text_of

#: The attributes of a message, by type.
Fields = Mapping[int, bytes]
#: Name and attributes of each expression of a rule.
Expressions = Sequence[tuple[str, dict[int, bytes]]]


def fields_of(message: bytes) -> dict[int, bytes]:
    """Return the attributes of a message."""
    return dict(attributes(message, nf.FAMILY_HEADER_BYTES))


def encode(fields: Fields, *kinds: int) -> bytes:
    """Return those of these attributes that exist, as they are sent; without ``kinds``, all of them."""
    return b"".join([attribute(kind, fields[kind]) for kind in kinds or fields if kind in fields])


def number(kind: int, value: int) -> bytes:
    """Return an attribute with a 32-bit number."""
    return attribute(kind, value.to_bytes(4, "big"))


def is_anonymous(set_fields: Fields) -> bool:
    """Return whether a set is a part of one rule, as in ``tcp dport { 80, 443 }``."""
    return bool(number_of(set_fields, nf.SET_FLAGS) & nf.ANONYMOUS)


def expressions_of(rule: Fields) -> Expressions:
    """Return the expressions of a rule."""
    elements = (dict(attributes(element)) for _kind, element in attributes(rule.get(nf.RULE_EXPRESSIONS, b"")))
    return [(text_of(element[1]), dict(attributes(element.get(2, b"")))) for element in elements]


def number_of(fields: Fields, kind: int) -> int:
    """Return an attribute as a number; 0 if it is missing."""
    return int.from_bytes(fields.get(kind, b""), "big")


def value_of(fields: Fields, kind: int) -> bytes:
    """Return the constant in an attribute of an expression."""
    return dict(attributes(fields.get(kind, b""))).get(1, b"")


def has_expression(rule: Fields, *names: str) -> bool:
    """Return False if a rule certainly has none of these expressions. That is much faster than to parse it."""
    encoded = rule.get(nf.RULE_EXPRESSIONS, b"")
    return any(name.encode() + b"\0" in encoded for name in names)


def uses_extension(rule: Fields, *names: bytes) -> bool:
    """Return whether a rule has a match or target of iptables with one of these names, which end with NUL."""
    encoded = rule.get(nf.RULE_EXPRESSIONS, b"")
    return any(name in encoded for name in names) and any(
        kind in ("match", "target") and data[1] in names for kind, data in expressions_of(rule))


def targets_of(rule: Fields) -> list[str]:
    """Return the chains that a rule jumps or goes to without a map."""
    names = (verdict_in(data[2])[1] for name, data in expressions_of(rule) if name == "immediate")
    return [name for name in names if name]


def sets_of(rule: Fields) -> list[str]:
    """Return the names of the sets that a rule uses."""
    if not has_expression(rule, *nf.SET_IN_EXPRESSION):
        return []
    return [text_of(data[nf.SET_IN_EXPRESSION[name][0]]) for name, data in expressions_of(rule)
            if name in nf.SET_IN_EXPRESSION and nf.SET_IN_EXPRESSION[name][0] in data]


def verdict_in(data: bytes) -> tuple[int | None, str]:
    """Return the code of the verdict in a constant or in the value of an element, and the chain that it names."""
    verdict = dict(attributes(dict(attributes(data)).get(2, b"")))
    return (int.from_bytes(verdict[1], "big", signed=True) if verdict else None), text_of(verdict.get(2, b""))


def read_rules(family: str, table: str, chain: str) -> list[dict[int, bytes]]:
    """Return the attributes of each rule in a chain. Raises ``NetfilterError``."""
    return table_objects(family, table, nf.GET_RULE, name_attribute(nf.RULE_CHAIN, chain))
