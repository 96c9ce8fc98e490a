# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The netlink messages of nftables, as linux/netfilter/nf_tables.h defines them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    attribute,
    attributes,
    text_of,
)

#: The attributes of a message, by type.
Fields = Mapping[int, bytes]

NEW_TABLE, GET_TABLE, DELETE_TABLE = 0xA00, 0xA01, 0xA02
NEW_CHAIN, GET_CHAIN, DELETE_CHAIN = 0xA03, 0xA04, 0xA05
NEW_RULE, GET_RULE, DELETE_RULE = 0xA06, 0xA07, 0xA08
NEW_SET, GET_SET, DELETE_SET = 0xA09, 0xA0A, 0xA0B
NEW_ELEMENTS, GET_ELEMENTS, DELETE_ELEMENTS = 0xA0C, 0xA0D, 0xA0E
NEW_GENERATION = 0xA0F
NEW_OBJECT, GET_OBJECT, DELETE_OBJECT = 0xA12, 0xA13, 0xA14
# The third kind in each line is the notification for the command "destroy".
CHAIN_EVENTS = (NEW_CHAIN, DELETE_CHAIN, 0xA1B)
RULE_EVENTS = (NEW_RULE, DELETE_RULE, 0xA1C)
SET_EVENTS = (NEW_SET, DELETE_SET, 0xA1D)
ELEMENT_EVENTS = (NEW_ELEMENTS, DELETE_ELEMENTS, 0xA1E)
OBJECT_EVENTS = (NEW_OBJECT, DELETE_OBJECT, 0xA1F)

# The flags of a request.
EXCLUSIVE, CREATE, APPEND = 0x200, 0x400, 0x800
#: Marks an attribute that contains attributes.
NESTED = 0x8000

GENERATION_ID = 1
TABLE_NAME, TABLE_FLAGS, TABLE_HANDLE, TABLE_USER_DATA = 1, 2, 4, 6
CHAIN_HANDLE, CHAIN_NAME, CHAIN_HOOK, CHAIN_POLICY, CHAIN_TYPE, CHAIN_COUNTERS = 2, 3, 4, 5, 7, 8
CHAIN_FLAGS, CHAIN_USER_DATA = 10, 12
RULE_CHAIN, RULE_HANDLE, RULE_EXPRESSIONS, RULE_COMPATIBILITY, RULE_POSITION, RULE_USER_DATA = 2, 3, 4, 5, 6, 7
SET_NAME, SET_FLAGS, SET_ID, SET_HANDLE, SET_ELEMENTS = 2, 3, 10, 16, 3
ELEMENTS_SET_ID = 4
ELEMENT_KEY, ELEMENT_DATA, ELEMENT_FLAGS, ELEMENT_USER_DATA, ELEMENT_OBJECT, ELEMENT_KEY_END = 1, 2, 3, 6, 9, 10
OBJECT_NAME, OBJECT_TYPE, OBJECT_DATA, OBJECT_HANDLE, OBJECT_USER_DATA = 2, 3, 4, 6, 8
#: The attributes of name and id of the set, in the expressions that can use one.
SET_IN_EXPRESSION = {"lookup": (1, 4), "dynset": (1, 2), "objref": (4, 5)}

_FAMILY_HEADER_BYTES = 4
_ANONYMOUS = 1


def fields_of(message: bytes) -> dict[int, bytes]:
    """Return the attributes of a message."""
    return dict(attributes(message, _FAMILY_HEADER_BYTES))


def encode(fields: Fields, *kinds: int) -> bytes:
    """Return those of these attributes that exist, as they are sent; without ``kinds``, all of them."""
    return b"".join([attribute(kind, fields[kind]) for kind in kinds or fields if kind in fields])


def number(kind: int, value: int) -> bytes:
    """Return an attribute with a 32-bit number."""
    return attribute(kind, value.to_bytes(4, "big"))


def is_anonymous(set_fields: Fields) -> bool:
    """Return whether a set is a part of one rule, as in ``tcp dport { 80, 443 }``."""
    return bool(int.from_bytes(set_fields.get(SET_FLAGS, b""), "big") & _ANONYMOUS)


def expressions(rule: Fields) -> Iterator[tuple[str, dict[int, bytes]]]:
    """Yield name and attributes of each expression of a rule."""
    for _kind, expression in attributes(rule.get(RULE_EXPRESSIONS, b"")):
        fields = dict(attributes(expression))
        yield text_of(fields[1]), dict(attributes(fields.get(2, b"")))


def has_expression(rule: Fields, *names: str) -> bool:
    """Return False if a rule certainly has none of these expressions. That is much faster than to parse it."""
    encoded = rule.get(RULE_EXPRESSIONS, b"")
    return any(name.encode() + b"\0" in encoded for name in names)


def sets_of(rule: Fields) -> list[str]:
    """Return the names of the sets that a rule uses."""
    if not has_expression(rule, *SET_IN_EXPRESSION):
        return []
    return [text_of(data[SET_IN_EXPRESSION[name][0]]) for name, data in expressions(rule)
            if name in SET_IN_EXPRESSION and SET_IN_EXPRESSION[name][0] in data]


def target_in(data: bytes) -> str:
    """Return the chain to which a constant or the value of an element leads; empty if it is no jump."""
    verdict = dict(attributes(data)).get(2, b"")
    return text_of(dict(attributes(verdict)).get(2, b""))
