# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Copies the state of a node to JSON, for ``collect`` and ``explain``, and reads such a copy."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from ..netfilter.errors import BackendError, FlowError, NetfilterError
from ..netfilter.kernel.backend import IptablesTools
from ..netfilter.kernel.iptables import Iptables, base_name
from ..netfilter.model import CurrentSet
from ..netfilter.rules.save_format import Dump
from .all_parts import PARTS
from .part import Part
from .state import NodeState


def capture(node: NodeState, more: Iterable[Part[Any]] = (), small_parts: Iterable[Part[Any]] = PARTS,
            with_rules: bool = True) -> dict[str, Any]:
    """Return all rules, sets and small parts of a node. ``more``: parts that higher layers define."""
    parts, errors = _rules_and_sets(node) if with_rules else ({"sets": {}}, {})
    for part in (*small_parts, *more):
        # The copy then lacks this part.
        with suppress(FlowError):
            node.has(part)
    return {"parts": parts, "errors": errors, "facts": node.facts, "notes": node.notes}


def _rules_and_sets(node: NodeState) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return what could be read, and the errors of the rest."""
    def iptables(family: str) -> dict[str, Any]:
        tools, dumps = node.tools(family), node.dumps(family)
        return {"default": tools.default, "backends": {
            name: [tool.version, *_dump_fields(dumps.get(name) or Dump(""))]
            for name, tool in tools.by_backend.items()}}

    readers: dict[str, Callable[[], Any]] = {"sets": lambda: {
        name: {**one._asdict(), "members": sorted(one.members)} for name, one in node.all_sets().items()}}
    for family in node.families(include_disabled=True):
        readers[family] = partial(iptables, family)
        with suppress(NetfilterError):
            readers.update({f"{kind} {name}": partial(node.table_text, kind, name)
                            for kind, name in node.native_tables(family)})
    parts, errors = {}, {}
    for name, read in readers.items():
        try:
            parts[name] = read()
        except NetfilterError as error:
            # This matters only to a comparison that needs the part.
            errors[name] = [str(error), isinstance(error, BackendError) and error.missing]
    return parts, errors


def _dump_fields(dump: Dump) -> list[Sequence[str]]:
    """Return the arguments of ``Dump``. The last two are left out on a node without native rules."""
    tables = [sorted(dump.native_tables), sorted(dump.converted_tables)] if dump.native_tables else []
    return [dump.text, dump.notices, *tables]


class CapturedState(NodeState):
    """The state in a result of :func:`capture`."""

    def __init__(self, captured: Mapping[str, Any]) -> None:
        super().__init__()
        self._captured = captured
        self.facts, self.notes = dict(captured["facts"]), list(captured["notes"])

    def _part(self, name: str) -> Any:
        if name in self._captured["errors"]:
            raise BackendError(*self._captured["errors"][name])
        return self._captured["parts"].get(name)

    def _find_tools(self, family: str) -> IptablesTools:
        part = self._part(family)
        if part is None:
            return super()._find_tools(family)
        tools = {}
        for backend, (version, *fields) in part["backends"].items():
            tools[backend] = Iptables(family, backend, (f"{base_name(family)}-save", "", None), tuple(version), 0)
            self._parts["dump", family, backend] = Dump(*fields)
        return IptablesTools(family, tools, part["default"])

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return {name: CurrentSet(**{**one, "members": frozenset(one["members"])})
                for name, one in self._part("sets").items()}

    def _list_table(self, family: str, name: str) -> str | None:
        text: str | None = self._part(f"{family} {name}")
        return text
