# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Copies the state of a node to JSON, so that the controller can compare it with later states of the cluster."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import (
    BackendError,
    FlowError,
    NetfilterError,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.backend import IptablesTools
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import Iptables, base_name
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import CurrentSet
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import Dump
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState


def capture(node: NodeState) -> dict[str, Any]:
    """Return all rules, sets, routes and UDP flows of a node, and the facts that were read so far."""
    def iptables(family: str) -> dict[str, Any]:
        tools, dumps = node.tools(family), node.dumps(family)
        return {"default": tools.default, "backends": {
            name: [tool.version, *((dumps[name].text, dumps[name].notices) if name in dumps else ("", ()))]
            for name, tool in tools.by_backend.items()}}

    readers: dict[str, Callable[[], Any]] = {"sets": lambda: {
        name: {**one._asdict(), "members": sorted(one.members)} for name, one in node.all_sets().items()}}
    for family in node.families(include_disabled=True):
        readers[family] = partial(iptables, family)
        with suppress(NetfilterError):
            readers.update({f"{kind} {name}": partial(node.table_text, kind, name)
                            for kind, name in node.native_tables(family)})
        with suppress(FlowError):
            node.udp_flows(family)
    parts, errors = {}, {}
    for name, read in readers.items():
        try:
            parts[name] = read()
        except NetfilterError as error:
            # This matters only to a comparison that needs the part.
            errors[name] = [str(error), isinstance(error, BackendError) and error.missing]
    for fact in (node.hostname, node.families, node.addresses, node.local_routes, partial(node.local_routes, True),
                 node.interfaces, node.network, node.all_tables, node.virtual_servers, partial(node.programs, ())):
        fact()
    return {"parts": parts, "errors": errors, "facts": node.facts, "notes": node.notes}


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
        for backend, (version, text, notices) in part["backends"].items():
            tools[backend] = Iptables(family, backend, (f"{base_name(family)}-save", "", None), tuple(version), 0)
            self._parts["dump", family, backend] = Dump(text, notices)
        return IptablesTools(family, tools, part["default"])

    def _read_sets(self) -> Mapping[str, CurrentSet]:
        return {name: CurrentSet(**{**one, "members": frozenset(one["members"])})
                for name, one in self._part("sets").items()}

    def _list_table(self, family: str, name: str) -> str | None:
        text: str | None = self._part(f"{family} {name}")
        return text
