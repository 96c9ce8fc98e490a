# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read a table of nftables over netlink, as it was at one moment, while other programs change it.

The table is read chain by chain. Then the parts that have changed meanwhile are read again, until none has changed.

Only a set that never stops changing is taken as it was last read.
"""

from __future__ import annotations

import errno
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from .. import nf_tables as nf
from ..netlink import Netlink, attribute, attributes, name_attribute, table_objects, table_request, text_of
from ..nft_messages import Fields, fields_of, is_anonymous, number_of, sets_of, uses_extension
from .changes import Changes
from .scope import Scope

#: How often the elements of one set are read. A large set that changes all the time, such as a list of banned
#: addresses, is taken as it was last read.
_MAX_READS = 4


@dataclass
class RawSet:
    """A set or map as the kernel has sent it."""

    fields: Fields
    #: By their keys, in the order in which the kernel accepts intervals.
    elements: dict[tuple[bytes, ...], Fields]


@dataclass
class RawChain:
    """A chain as the kernel has sent it."""

    fields: Fields
    rules: list[Fields] = field(default_factory=list)
    #: The anonymous sets of its rules.
    sets: dict[str, RawSet] = field(default_factory=dict)


@dataclass
class RawTable:
    """A table as the kernel has sent it. ``fields`` is empty if it does not exist."""

    fields: Fields = field(default_factory=dict)
    chains: dict[str, RawChain] = field(default_factory=dict)
    sets: dict[str, RawSet] = field(default_factory=dict)
    #: Named counters and the like, by handle.
    objects: dict[bytes, Fields] = field(default_factory=dict)
    flowtables: list[Fields] = field(default_factory=list)

    def rules(self) -> Iterator[Fields]:
        """Yield all rules."""
        for chain in self.chains.values():
            yield from chain.rules

    def all_sets(self) -> Iterator[RawSet]:
        """Yield the named and the anonymous sets."""
        yield from self.sets.values()
        for chain in self.chains.values():
            yield from chain.sets.values()


class TableReader:
    """Reads the part of a table that a scope names. All methods raise ``OSError`` and ``NetfilterError``."""

    def __init__(self, link: Netlink, scope: Scope) -> None:
        self._link, self._scope = link, scope
        self._request = table_request(scope.family, scope.table)
        self._reads_of_set: Counter[str] = Counter()
        #: What has been read.
        self.table = RawTable()
        #: Becomes True when a rule is read that uses an ipset.
        self.has_met_ipset = False

    def read(self) -> RawTable:
        """Return the table. That is its state at one moment only if nobody changes it."""
        scope = self._scope
        table = self.table = RawTable(self._get(nf.GET_TABLE) or {})
        if not table.fields:
            return table
        self._read_objects()
        if scope.chains is None:
            for fields in table_objects(scope.family, scope.table, nf.GET_SET):
                if not is_anonymous(fields):
                    table.sets[text_of(fields[nf.SET_NAME])] = self._named_set(fields)
            for fields in table_objects(scope.family, scope.table, nf.GET_CHAIN):
                table.chains[text_of(fields[nf.CHAIN_NAME])] = self._with_rules(fields)
        else:
            for name in sorted({*scope.sets, *scope.known_objects}):
                self._read_set(name)
            for name in sorted({*scope.chains, *scope.counted_chains, *scope.known_chains}):
                self._read_chain(name)
        return table

    def outdated(self, changes: Changes) -> Changes:
        """Return those of the changes that must be read again."""
        scope = self._scope
        return Changes(changes.everything, set(filter(scope.has_chain, changes.chains)),
                       {name for name in changes.sets if name in self.table.sets or scope.has_set(name)},
                       {name for name in changes.elements if 0 < self._reads_of_set[name] < _MAX_READS},
                       changes.objects)

    def read_again(self, changes: Changes) -> None:
        """Bring :attr:`table` up to date with a result of :meth:`outdated`."""
        if changes.everything:
            self.read()
            return
        for name in changes.sets | changes.elements:
            self._read_set(name)
        if changes.objects:
            self._read_objects()
        for name in changes.chains:
            self._read_chain(name)

    def _read_objects(self) -> None:
        scope, table = self._scope, self.table
        has_whole_rules = scope.chains is None or bool(scope.chains)
        table.objects = {fields[nf.OBJECT_HANDLE]: fields
                         for fields in table_objects(scope.family, scope.table, nf.GET_OBJECT)
                         if has_whole_rules or text_of(fields[nf.OBJECT_NAME]) in scope.known_objects}
        if has_whole_rules:
            table.flowtables = list(table_objects(scope.family, scope.table, nf.GET_FLOWTABLE))

    def _read_set(self, name: str) -> None:
        fields = self._get(nf.GET_SET, name_attribute(nf.SET_NAME, name))
        if fields is None or is_anonymous(fields):
            self.table.sets.pop(name, None)
        else:
            self.table.sets[name] = self._named_set(fields)

    def _named_set(self, fields: Fields) -> RawSet:
        """Return a set, with its elements if the scope has them.

        A write never gets elements that come and go by themselves. They would expire in the copy, where no packet
        renews them, and that would look as if the tool had deleted them.
        """
        name = text_of(fields[nf.SET_NAME])
        is_volatile = number_of(fields, nf.SET_FLAGS) & (nf.TIMEOUTS | nf.DYNAMIC)
        if self._scope.chains is not None and (is_volatile or name not in self._scope.sets):
            return RawSet(fields, {})
        self._reads_of_set[name] += 1
        return self._with_elements(fields)

    def _read_chain(self, name: str) -> None:
        fields = self._get(nf.GET_CHAIN, name_attribute(nf.CHAIN_NAME, name))
        if fields is None:
            self.table.chains.pop(name, None)
        else:
            self.table.chains[name] = self._with_rules(fields) if self._scope.has_rules_of(name) else RawChain(fields)

    def _with_rules(self, fields: Fields) -> RawChain:
        name = text_of(fields[nf.CHAIN_NAME])
        rules = self._list(nf.GET_RULE, name_attribute(nf.RULE_CHAIN, name))
        if self._scope.chains is not None and name not in self._scope.chains:
            return RawChain(fields, [{kind: rule[kind] for kind in (nf.RULE_CHAIN, nf.RULE_HANDLE)} for rule in rules])
        self.has_met_ipset = self.has_met_ipset or any(uses_extension(rule, b"set\0", b"SET\0") for rule in rules)
        chain = RawChain(fields, rules)
        for set_name in {used for rule in rules for used in sets_of(rule)} - self.table.sets.keys():
            set_fields = self._get(nf.GET_SET, name_attribute(nf.SET_NAME, set_name))
            if set_fields is None:
                continue  # The chain has changed, which the monitor tells.
            if is_anonymous(set_fields):
                chain.sets[set_name] = self._with_elements(set_fields)
            else:
                self.table.sets[set_name] = self._named_set(set_fields)
        return chain

    def _with_elements(self, fields: Fields) -> RawSet:
        elements = [dict(attributes(element))
                    for part in self._list(nf.GET_ELEMENTS, attribute(nf.SET_NAME, fields[nf.SET_NAME]))
                    for _kind, element in attributes(part.get(nf.SET_ELEMENTS, b""))]
        for element in elements:
            # A packet can prolong an element beyond its timeout, but the kernel does not create such an element.
            timeout = number_of(element, nf.ELEMENT_TIMEOUT) or number_of(fields, nf.SET_TIMEOUT)
            if number_of(element, nf.ELEMENT_EXPIRATION) > timeout:
                del element[nf.ELEMENT_EXPIRATION]
        # The end of an interval has a flag. It precedes an interval that begins with the same key.
        elements.sort(key=lambda element: (element.get(nf.ELEMENT_KEY, b""), nf.ELEMENT_FLAGS not in element))
        return RawSet(fields, {tuple(element.get(kind, b"") for kind in (
            nf.ELEMENT_KEY, nf.ELEMENT_KEY_END, nf.ELEMENT_FLAGS)): element for element in elements})

    def _get(self, kind: int, selector: bytes = b"") -> Fields | None:
        """Return one object; None if it does not exist."""
        try:
            return fields_of(self._link.request(kind, self._request + selector)[0])
        except OSError as error:
            if error.errno == errno.ENOENT:
                return None
            raise

    def _list(self, kind: int, selector: bytes) -> list[Fields]:
        """Return the content of a chain or set. If that changes meanwhile, the monitor tells."""
        try:
            return list(map(fields_of, self._link.dump_once(kind, self._request + selector)[0]))
        except OSError as error:
            if error.errno == errno.ENOENT:
                return []
            raise
