# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the entries whose traces can fail although they are met.

The nodes and the objects are read at different times, so a pod can end between two reads. Some programs also handle
packets where no trace sees them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from ...diagnosis.networks.all_cnis import hidden_dataplanes, hidden_policies
from ...expectations.expectation import Expectation, as_network
from ...expectations.layout import ClusterLayout, is_within
from ...expectations.results import ExpectationRequest
from ...node_state.state import NodeState
from .records import Doubt


class AuditedInput(NamedTuple):
    """What the comparison of a node has found out about the objects."""

    #: Whether the objects are not those of a Service at the time of the read.
    is_changing: Callable[[str], bool]
    #: The floating IPs whose pods have moved or restart.
    moving: Collection[str]
    #: Whether the rules of the node are known to be those that serve its Services.
    has_service_rules: bool
    has_all_services: bool


class EntryDoubts:
    """The doubts of one node."""

    def __init__(self, node: NodeState, layout: ClusterLayout, request: ExpectationRequest,
                 audited: AuditedInput) -> None:
        self._node, self._layout, self._request, self._audited = node, layout, request, audited

    def of(self, entry: Expectation) -> Iterator[Doubt]:
        """Yield those about one entry."""
        if reason := self._why_hidden(entry):
            yield Doubt(entry.text, reason, is_total=True)
        if reason := self._why_unplaced(entry):
            yield Doubt(entry.text, reason, is_total=True, is_changing=True)
        target = entry.target
        if target.name not in self._layout.services and (pod := self._request.named_pods.get(target.name)):
            yield Doubt(entry.text, f"the pod {target.name} may have a new address", pod)
        services = self.services_of(entry)
        if changing := sorted(filter(self._audited.is_changing, services)):
            lasting = [address for service in services for address in self._layout.remaining_endpoints(service)]
            yield Doubt(entry.text, f"{changing[0]} has changed since the cluster was read", lasting, is_changing=True)

    def services_of(self, entry: Expectation) -> set[str]:
        """Return the Services that the connections of an entry can use."""
        target = entry.target
        if target.name:
            return set() if target.kind == "Pod" else {target.name}
        is_node = bool(target.node) or any(is_within(address, [target.address]) for address in
                                           (self._layout.node_by_address if target.address else ()))
        return {frontend.service for frontend in self._layout.frontends_at(target.port)
                if (target.address and is_within(frontend.address, [target.address]) if frontend.address else is_node)}

    @cached_property
    def _hidden(self) -> tuple[Sequence[str], Sequence[str]]:
        return ([f"{cni.title} handles packets in {cni.hidden_in}" for cni in hidden_dataplanes(self._node)],
                [f"{title} enforces network policies" for title in hidden_policies(self._node)])

    def _why_hidden(self, entry: Expectation) -> str:
        dataplanes, policies = self._hidden
        if reasons := dataplanes or (() if entry.works else policies):
            return f"{reasons[0]}, where no trace sees them"
        if not self._audited.has_service_rules and self.services_of(entry) & self._layout.services.keys():
            return "the rules that serve the Services are not traced"
        return ""

    def _why_unplaced(self, entry: Expectation) -> str:
        """Return why an end of the connections is not where the objects have it."""
        target, source = entry.target, entry.source
        if target.address in self._audited.moving:
            return f"the pod of the floating IP {target.address} has moved or restarts"
        is_known = target.name in self._layout.services or target.name in self._request.named_pods
        if target.name and not is_known and not self._audited.has_all_services:
            return f"nodenet_select may have left out {target.name}"
        addresses = self._request.named_pods.get(source, ())
        # The other pods of a namespace still count.
        has_ended = not entry.is_of_namespace and not {source, *addresses}.isdisjoint(self._request.ended_pods)
        is_missing = "/" in source and not as_network(source) and not addresses and self._request.has_all_pods
        return f"its client {source} does not run" if has_ended or is_missing else ""
