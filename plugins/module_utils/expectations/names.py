# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks up the names in an expectation, whether or not one of its connections begins on this node.

The controller joins the answers of all nodes, see ``common/expected/missing_names.py``.
"""

from __future__ import annotations

from collections.abc import Iterator

from ..pods.selection import ANY_POD
from .connections import Viewpoint
from .expectation import NODES, OUTSIDE, PODS, ExpectedTarget, as_network, unknown_via
from .layout import ClusterLayout
from .results import ExpectationRequest, NameAnswer, Presence, RequestedEntry


class NameLookup:
    """The objects and the pods that one node knows."""

    def __init__(self, layout: ClusterLayout, view: Viewpoint, request: ExpectationRequest, is_current: bool) -> None:
        """``is_current``: False if the objects are only those of an earlier run, and so can lack a new one."""
        self._layout, self._view, self._request = layout, view, request
        self._has_services, self._has_nodes = (is_current and bool(kind) for kind in (layout.services, layout.nodes))

    def answers(self, entry: RequestedEntry) -> Iterator[NameAnswer]:
        """Yield an answer for each Service, port, pod, namespace and node that an entry names."""
        expectation, target = entry.expectation, entry.expectation.target
        for name in (name for name in entry.unknown_names if name not in self._layout.nodes):
            yield self._of_node(name)._replace(reason=unknown_via([name]), on_node=Presence.ABSENT)
        for name in (expectation.source, expectation.reaches, target.node):
            if name in ("", PODS, NODES, OUTSIDE) or as_network(name):
                continue
            if name.endswith(ANY_POD):
                yield self._of_pattern(name)
            else:
                yield self._of_pod(name) if "/" in name else self._of_node(name)
        if target.name:
            yield from self._of_target(target)

    def _of_node(self, name: str) -> NameAnswer:
        return NameAnswer(name, f"the cluster has no Node {name}",
                          _presence(name in self._layout.nodes, self._has_nodes))

    def _of_pattern(self, pattern: str) -> NameAnswer:
        """The pods of Jobs come and go, so it proves nothing that no node has one now."""
        namespace = pattern.removesuffix(ANY_POD)
        has_service = namespace.endswith("/") and any(name.startswith(namespace) for name in self._layout.services)
        return NameAnswer(pattern, f"the cluster has no pod {pattern}",
                          _presence(has_service or pattern in self._request.known_patterns, self._request.has_all_pods),
                          _presence(bool(self._view.own_pods.get(pattern)), False))

    def _of_pod(self, name: str) -> NameAnswer:
        request, shown = self._request, self._view.own_pods.get(name)
        exported = request.named_pods.get(name)
        # No node lists a pod that is pending, or that is in the network of its host.
        would_be_listed = exported is None or any(address in request.pods for address in exported)
        return NameAnswer(name, f"no node has a pod {name}", _presence(exported is not None, request.has_all_pods),
                          _presence(bool(shown), shown is not None and would_be_listed))

    def _of_target(self, target: ExpectedTarget) -> Iterator[NameAnswer]:
        layout, name = self._layout, target.name
        if target.kind == "Pod":
            yield self._of_pod(name)
            return
        service = NameAnswer(name, f"the cluster has no Service {name}",
                             _presence(name in layout.services, self._has_services))
        if name in layout.services:
            yield service
            yield from self._of_port(target)
        elif target.kind or not target.port:
            yield service
        elif (pod := self._of_pod(name)).in_objects == Presence.FOUND:
            yield pod
        else:
            yield service._replace(on_node=_presence(pod.on_node == Presence.FOUND, False))

    def _of_port(self, target: ExpectedTarget) -> Iterator[NameAnswer]:
        port = f"{target.port}/{target.protocol}".rstrip("/") if target.port else target.port_name
        if port and not self._layout.is_external_name(target.name):
            has_port = any(target.selects(frontend.port_name, frontend.service_port, frontend.protocol)
                           for frontend in self._layout.frontends(target.name))
            yield NameAnswer(f"{target.name}:{port}", f"the Service {target.name} has no port {port}",
                             _presence(has_port, self._has_services))


def _presence(is_found: bool, is_complete: bool) -> Presence:
    if is_found:
        return Presence.FOUND
    return Presence.ABSENT if is_complete else Presence.UNKNOWN
