# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compute the netlink messages that change one state of a table into another.

What both states have is identified by its handle and gets no message. So foreign rules are never written. Each
new set gets the form that older versions of nft can read (``set_forms.py``).
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence

from ...model import IPV4, IPV6
from .. import nf_tables as nf
from ..native_rules import kind_of
from ..netlink import Message, attribute, table_request, text_of
from ..nft_messages import (
    Fields,
    encode,
    expressions_of,
    has_expression,
    number,
    number_of,
    sets_of,
    targets_of,
    value_of,
)
from ..set_forms import portable_user_data
from .raw_table import RawChain, RawSet, RawTable

_NEW = nf.CREATE | nf.EXCLUSIVE
#: The attributes of a set that describe it. The others are computed by the kernel.
_SET_DECLARATION = (nf.SET_FLAGS, nf.SET_KEY_TYPE, nf.SET_KEY_LENGTH, nf.SET_DATA_TYPE, nf.SET_DATA_LENGTH,
                    nf.SET_POLICY, nf.SET_DESCRIPTION, nf.SET_TIMEOUT, nf.SET_GC_INTERVAL, nf.SET_USER_DATA,
                    nf.SET_OBJECT_TYPE, nf.SET_EXPRESSION, nf.SET_EXPRESSIONS)
#: An attribute holds at most 64 kB.
_ELEMENT_BYTES = 50_000
#: By expression, an attribute that the kernel sends even if it is zero, and then refuses: a timeout for a set without
#: timeouts, and flags for statements that have none, such as the one that clamps the MSS.
_REFUSED_IF_ZERO = {"dynset": nf.DYNSET_TIMEOUT, "exthdr": nf.EXTHDR_FLAGS, "osf": nf.OSF_FLAGS}
_FIELD_OFFSET, _FIELD_LENGTH = 3, 4
_COMPARISON, _COMPARED_VALUE = 2, 3
_PROTOCOL, _PROTOCOL_FLAGS, _INVERTED = 1, 2, 2

_set_ids = itertools.count(1)


class Transaction:
    """The messages for one table."""

    def __init__(self, family: str, table: str, handles: Mapping[bytes, bytes] | None = None) -> None:
        """``handles``: for each rule of the old state, its handle in the kernel that gets the messages.

        None if that kernel has no such table yet. Then anonymous sets keep their names, which is faster.
        """
        self._family, self._request, self._handles = family, table_request(family, table), handles
        #: The chains that are a part of one rule, as in ``jump { counter; drop; }``. They are created with that rule.
        self._bound: dict[str, RawChain] = {}

    def steps(self, old: RawTable, new: RawTable) -> Iterator[list[Message]]:
        """Yield the messages in the order in which the kernel accepts them. It needs each step in one transaction."""
        if old.fields and old.fields[nf.TABLE_HANDLE] != new.fields.get(nf.TABLE_HANDLE):
            yield [self._message(nf.DELETE_TABLE, 0, b"")]
            old = RawTable()
        if not new.fields:
            return
        if not old.fields or _flags(old) != _flags(new):
            yield [self._message(nf.NEW_TABLE, nf.CREATE, number(nf.TABLE_FLAGS, _flags(new))
                                 + encode(new.fields, nf.TABLE_USER_DATA))]
        chains, sets = _kept_chains(old, new), _kept_sets(old, new)
        self._bound = {name: chain for name, chain in new.chains.items()
                       if number_of(chain.fields, nf.CHAIN_FLAGS) & nf.BINDING}
        yield list(self._deletions(old, new, chains, sets))
        for fields in new.flowtables[len(old.flowtables):]:
            # The links of a copy are no hardware.
            yield [self._message(nf.NEW_FLOWTABLE, _NEW, encode(fields, nf.FLOWTABLE_NAME, nf.FLOWTABLE_HOOK) + number(
                nf.FLOWTABLE_FLAGS, number_of(fields, nf.FLOWTABLE_FLAGS) & ~nf.HARDWARE_OFFLOAD))]
        for message in self._declarations(old, new, chains, sets):
            yield [message]
        # The kernel validates what base chains reach, after each transaction. So they get their rules last.
        for name in sorted(new.chains, key=lambda name: nf.CHAIN_HOOK in new.chains[name].fields):
            if name not in self._bound:
                yield list(self._new_rules(chains.get(name), new.chains[name]))

    def _deletions(self, old: RawTable, new: RawTable, kept_chains: Mapping[str, RawChain],
                   kept_sets: Mapping[str, RawSet]) -> Iterator[Message]:
        for name, chain in old.chains.items():
            kept = {rule[nf.RULE_HANDLE] for rule in new.chains[name].rules} if name in kept_chains else set()
            for rule in chain.rules:
                if rule[nf.RULE_HANDLE] not in kept:
                    yield self._message(nf.DELETE_RULE, 0, encode(rule, nf.RULE_CHAIN)
                                        + self._handle(nf.RULE_HANDLE, rule))
        for name, old_set in old.sets.items():
            selector = encode(old_set.fields, nf.SET_NAME)
            if name not in kept_sets:
                yield self._message(nf.DELETE_SET, 0, selector)
            elif _is_refilled(old_set, new.sets[name]):
                yield self._message(nf.DELETE_ELEMENTS, 0, selector)
            else:
                yield from self._elements(nf.DELETE_ELEMENTS, selector, (
                    encode(element, nf.ELEMENT_KEY, nf.ELEMENT_KEY_END, nf.ELEMENT_FLAGS)
                    for element in _missing_elements(old_set, new.sets[name])))
        for handle, fields in old.objects.items():
            if handle not in new.objects:
                yield self._message(nf.DELETE_OBJECT, 0, encode(fields, nf.OBJECT_NAME, nf.OBJECT_TYPE))
        for name, chain in old.chains.items():
            if name not in kept_chains:
                yield self._message(nf.DELETE_CHAIN, 0, encode(chain.fields, nf.CHAIN_NAME))

    def _declarations(self, old: RawTable, new: RawTable, kept_chains: Mapping[str, RawChain],
                      kept_sets: Mapping[str, RawSet]) -> Iterator[Message]:
        for name, chain in new.chains.items():
            if name in self._bound:
                continue
            if name not in kept_chains:
                yield self._new_chain(chain)
            elif chain.fields.get(nf.CHAIN_POLICY) != kept_chains[name].fields.get(nf.CHAIN_POLICY):
                yield self._message(nf.NEW_CHAIN, 0, encode(chain.fields, nf.CHAIN_NAME, nf.CHAIN_POLICY))
        for handle, fields in new.objects.items():
            if handle not in old.objects:
                yield self._message(nf.NEW_OBJECT, _NEW, encode(
                    fields, nf.OBJECT_NAME, nf.OBJECT_TYPE, nf.OBJECT_DATA, nf.OBJECT_USER_DATA))
        for name, new_set in new.sets.items():
            if name in kept_sets:
                added = (new_set.elements.values() if _is_refilled(kept_sets[name], new_set)
                         else _missing_elements(new_set, kept_sets[name]))
                yield from self._elements(nf.NEW_ELEMENTS, encode(new_set.fields, nf.SET_NAME), map(encode, added))
            else:
                yield from self._new_set(new_set, new_set.fields[nf.SET_NAME], next(_set_ids))

    def _new_chain(self, chain: RawChain) -> Message:
        return self._message(nf.NEW_CHAIN, _NEW, encode(
            chain.fields, nf.CHAIN_NAME, nf.CHAIN_HOOK, nf.CHAIN_POLICY, nf.CHAIN_TYPE, nf.CHAIN_COUNTERS,
            nf.CHAIN_FLAGS, nf.CHAIN_USER_DATA))

    def _new_set(self, new_set: RawSet, name: bytes, set_id: int) -> Iterator[Message]:
        selector = attribute(nf.SET_NAME, name)
        fields = dict(new_set.fields)
        if user_data := portable_user_data(fields.pop(nf.SET_USER_DATA, b"")):
            fields[nf.SET_USER_DATA] = user_data
        yield self._message(nf.NEW_SET, _NEW, selector + number(nf.SET_ID, set_id) + encode(fields, *_SET_DECLARATION))
        yield from self._elements(nf.NEW_ELEMENTS, selector + number(nf.ELEMENTS_SET_ID, set_id),
                                  map(encode, new_set.elements.values()))

    def _elements(self, kind: int, selector: bytes, elements: Iterable[bytes]) -> Iterator[Message]:
        parts = [bytearray()]
        for element in elements:
            if len(parts[-1]) > _ELEMENT_BYTES:
                parts.append(bytearray())
            parts[-1] += attribute(nf.LIST_ITEM | nf.NESTED, element)
        for part in filter(None, parts):
            yield self._message(kind, nf.CREATE if kind == nf.NEW_ELEMENTS else 0,
                                selector + attribute(nf.SET_ELEMENTS | nf.NESTED, bytes(part)))

    def _new_rules(self, old: RawChain | None, new: RawChain) -> Iterator[Message]:
        """Put each new rule at the top, above the next rule that stays, or at the end.

        Top and end refer to no other rule, which its owner could delete meanwhile.
        """
        existing = {rule[nf.RULE_HANDLE] for rule in old.rules} if old else set()
        waiting: list[Fields] = []
        for index, rule in enumerate(new.rules):
            if rule[nf.RULE_HANDLE] not in existing:
                waiting.append(rule)
                continue
            if len(waiting) == index:
                yield from self._rules(waiting[::-1], new, nf.CREATE, b"")
            elif waiting:
                yield from self._rules(waiting, new, nf.CREATE, self._handle(nf.RULE_POSITION, rule))
            waiting = []
        yield from self._rules(waiting, new, nf.CREATE | nf.APPEND, b"")

    def _rules(self, rules: Sequence[Fields], chain: RawChain, flags: int, position: bytes) -> Iterator[Message]:
        for rule in rules:
            for name in targets_of(rule) if self._bound else ():
                if name in self._bound:
                    yield self._new_chain(self._bound[name])
                    yield from self._new_rules(None, self._bound[name])
            anonymous: dict[str, tuple[bytes, int]] = {}
            for name in sets_of(rule) if chain.sets else ():
                if name in chain.sets:
                    # The kernel replaces %d by a free number.
                    new_name = name if self._handles is None else name.rstrip("0123456789") + "%d"
                    anonymous[name] = new_name.encode() + b"\0", next(_set_ids)
                    yield from self._new_set(chain.sets[name], *anonymous[name])
            yield self._message(nf.NEW_RULE, flags, b"".join([
                encode(rule, nf.RULE_CHAIN, nf.RULE_USER_DATA), position, self._protocol(rule),
                attribute(nf.RULE_EXPRESSIONS | nf.NESTED, _expressions(rule, anonymous))]))

    def _protocol(self, rule: Fields) -> bytes:
        """Return the protocol that the extensions of iptables in a rule may rely on. The kernel does not send it."""
        if self._family not in ("ip", "ip6") or not has_expression(rule, "match", "target"):
            return b""
        family, loads_protocol = IPV4 if self._family == "ip" else IPV6, False
        for name, data in expressions_of(rule):
            if name in ("match", "target"):
                break
            if name == "cmp" and loads_protocol:
                return attribute(nf.RULE_COMPATIBILITY | nf.NESTED, b"".join([
                    number(_PROTOCOL, value_of(data, _COMPARED_VALUE)[0]),
                    number(_PROTOCOL_FLAGS, _INVERTED if number_of(data, _COMPARISON) else 0)]))
            loads_protocol = kind_of(family, name, data) == "load:protocol"
        return b""

    def _handle(self, kind: int, rule: Fields) -> bytes:
        return attribute(kind, (self._handles or {})[rule[nf.RULE_HANDLE]])

    def _message(self, kind: int, flags: int, body: bytes) -> Message:
        return kind, flags, self._request + body


def _kept_chains(old: RawTable, new: RawTable) -> dict[str, RawChain]:
    """Return the old chains that still exist. One that was deleted and created again has another handle."""
    return {name: chain for name, chain in old.chains.items()
            if name in new.chains and chain.fields[nf.CHAIN_HANDLE] == new.chains[name].fields[nf.CHAIN_HANDLE]}


def _kept_sets(old: RawTable, new: RawTable) -> dict[str, RawSet]:
    """Return the old sets that still exist, with the same handle."""
    return {name: old_set for name, old_set in old.sets.items()
            if name in new.sets and old_set.fields[nf.SET_HANDLE] == new.sets[name].fields[nf.SET_HANDLE]}


def _flags(table: RawTable) -> int:
    """Return the flags of a table without those that tie it to a process."""
    return number_of(table.fields, nf.TABLE_FLAGS) & nf.DORMANT


def _is_refilled(old: RawSet, new: RawSet) -> bool:
    """Return whether a set is emptied and filled again. The kernel cannot move only one end of an interval."""
    return bool(number_of(new.fields, nf.SET_FLAGS) & nf.INTERVALS) and any(
        itertools.chain(_missing_elements(old, new), _missing_elements(new, old)))


def _missing_elements(source: RawSet, other: RawSet) -> Iterator[Fields]:
    """Yield the elements of a set that another one lacks, or has with another value or comment."""
    values = (nf.ELEMENT_DATA, nf.ELEMENT_USER_DATA, nf.ELEMENT_OBJECT)
    for key, element in source.elements.items():
        twin = other.elements.get(key)
        if twin is None or any(element.get(kind) != twin.get(kind) for kind in values):
            yield element


def _expressions(rule: Fields, anonymous: Mapping[str, tuple[bytes, int]]) -> bytes:
    """Return the expressions of a rule as the kernel accepts them. ``anonymous``: new name and id of its sets."""
    if not anonymous and not has_expression(rule, *_REFUSED_IF_ZERO):
        return rule.get(nf.RULE_EXPRESSIONS, b"")
    encoded = []
    for name, data in expressions_of(rule):
        name_kind, id_kind = nf.SET_IN_EXPRESSION.get(name, (0, 0))
        if text_of(data.get(name_kind, b"")) in anonymous:
            data[name_kind], set_id = anonymous[text_of(data[name_kind])]
            data[id_kind] = set_id.to_bytes(4, "big")
        if name in _REFUSED_IF_ZERO and not number_of(data, _REFUSED_IF_ZERO[name]):
            data.pop(_REFUSED_IF_ZERO[name], None)
        # The statement that removes a TCP option concerns no field of that option.
        if name == "exthdr" and not number_of(data, _FIELD_LENGTH):
            del data[_FIELD_OFFSET], data[_FIELD_LENGTH]
        encoded.append(attribute(nf.LIST_ITEM | nf.NESTED, attribute(nf.EXPRESSION_NAME, name.encode() + b"\0")
                                 + attribute(nf.EXPRESSION_DATA | nf.NESTED, encode(data))))
    return b"".join(encoded)
