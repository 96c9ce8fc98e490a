# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read a table of nftables over netlink, as it was at one moment, while other programs change it.

The table is read chain by chain. Then the parts that have changed meanwhile are read again, until none has changed.
"""

from __future__ import annotations

import errno
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field

from .. import nf_tables as nf
from ..netlink import Netlink, attributes, name_attribute, table_objects, table_request, text_of
from ..nft_messages import Fields, fields_of, is_anonymous, sets_of
from .changes import ChangeMonitor, Changes
from .scope import CopyError, Scope

#: How often changed parts are read again.
_MAX_ROUNDS = 200
#: How often a whole table is read, and how often the elements of one set. A large set that changes all the time, such
#: as a list of banned addresses, is taken as it was last read.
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

    def rules(self) -> Iterator[Fields]:
        """Yield all rules."""
        for chain in self.chains.values():
            yield from chain.rules


class TableReader:
    """Reads the part of a table that a scope names. All methods raise ``OSError`` and ``NetfilterError``."""

    def __init__(self, link: Netlink, scope: Scope) -> None:
        self._link, self._scope = link, scope
        self._request = table_request(scope.family, scope.table)
        self._table = RawTable()
        self._reads_of_set: Counter[str] = Counter()

    def read(self) -> RawTable:
        """Return the table. That is its state at one moment only if nobody changes it."""
        scope = self._scope
        table = self._table = RawTable(self._get(nf.GET_TABLE) or {})
        if not table.fields:
            return table
        for fields in table_objects(scope.family, scope.table, nf.GET_SET):
            if not is_anonymous(fields):
                table.sets[text_of(fields[nf.SET_NAME])] = self._with_elements(fields)
        self._read_objects()
        if scope.chains is None:
            for fields in table_objects(scope.family, scope.table, nf.GET_CHAIN):
                table.chains[text_of(fields[nf.CHAIN_NAME])] = self._with_rules(fields)
        else:
            for name in sorted({*scope.chains, *scope.known_chains}):
                self._read_chain(name)
        return table

    def read_consistently(self, monitor: ChangeMonitor) -> RawTable:
        """Return the table as it was in the last generation that the monitor has seen."""
        changes, whole_reads = Changes(everything=True), 0
        for _round in range(_MAX_ROUNDS):
            if changes.everything:
                whole_reads += 1
                if whole_reads > _MAX_READS:
                    break
                self.read()
            else:
                self._read_changed(changes)
            changes = monitor.take()
            changes.elements = {name for name in changes.elements
                                if name in self._table.sets and self._reads_of_set[name] < _MAX_READS}
            if not (changes.elements or changes.sets or changes.objects or self.affects_rules(changes)):
                return self._table
        raise CopyError(f"table {self._scope.family} {self._scope.table} has changed during each attempt to read it")

    def affects_rules(self, changes: Changes) -> bool:
        """Return whether the table itself has changed, or one of the chains whose rules are read."""
        return changes.everything or any(map(self._needs_rules, changes.chains))

    def _needs_rules(self, chain: str) -> bool:
        return self._scope.chains is None or chain in self._scope.chains

    def _read_changed(self, changes: Changes) -> None:
        for name in changes.sets | changes.elements:
            fields = self._get(nf.GET_SET, name_attribute(nf.SET_NAME, name))
            if fields is None or is_anonymous(fields):
                self._table.sets.pop(name, None)
            else:
                self._table.sets[name] = self._with_elements(fields)
        if changes.objects:
            self._read_objects()
        for name in filter(self._needs_rules, changes.chains):
            self._read_chain(name)

    def _read_objects(self) -> None:
        self._table.objects = {fields[nf.OBJECT_HANDLE]: fields
                               for fields in table_objects(self._scope.family, self._scope.table, nf.GET_OBJECT)}

    def _read_chain(self, name: str) -> None:
        fields = self._get(nf.GET_CHAIN, name_attribute(nf.CHAIN_NAME, name))
        if fields is None:
            self._table.chains.pop(name, None)
        else:
            self._table.chains[name] = self._with_rules(fields) if self._needs_rules(name) else RawChain(fields)

    def _with_rules(self, fields: Fields) -> RawChain:
        chain = RawChain(fields, self._list(nf.GET_RULE, name_attribute(nf.RULE_CHAIN, text_of(fields[nf.CHAIN_NAME]))))
        for name in {name for rule in chain.rules for name in sets_of(rule)} - self._table.sets.keys():
            set_fields = self._get(nf.GET_SET, name_attribute(nf.SET_NAME, name))
            if set_fields is not None and is_anonymous(set_fields):
                chain.sets[name] = self._with_elements(set_fields)
        return chain

    def _with_elements(self, fields: Fields) -> RawSet:
        name = text_of(fields[nf.SET_NAME])
        self._reads_of_set[name] += 1
        elements = [dict(attributes(element))
                    for part in self._list(nf.GET_ELEMENTS, name_attribute(nf.SET_NAME, name))
                    for _kind, element in attributes(part.get(nf.SET_ELEMENTS, b""))]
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
