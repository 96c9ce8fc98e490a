# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the input and the node show about the Services that lose connections. It needs no search and no time limit."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any

from ..agent.endpoint_pods import reused_addresses
from ..cluster.lenient import value_at
from ..expectations.layout import ClusterLayout, is_within
from ..kube_proxy.versions import PROXY_NAME_LABEL
from ..netfilter.kernel.routes import PAIRS
from ..node_state.local_pods import absent_pods, may_have_pod
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..reconcile.outlook_fields import MissingService, ServiceLosses
from ..trace.compare.kinds import FrontendChange
from ..trace.compare.traffic import NO_ENDPOINTS, NO_LOCAL_ENDPOINTS, row_key

_Change = Mapping[str, Any]
#: An address and a port.
_Endpoint = tuple[str, int]


def service_losses(node: NodeState, old: Sequence[Any] | None, new: Sequence[Any], edited: Collection[str],
                   lost: Sequence[_Change], old_sha256: str | None) -> ServiceLosses:
    """Return the facts. ``lost``: items of the field ``changes``.

    ``old``: the objects of the last run, if they are known. ``edited``: the Services that differ from these.
    ``old_sha256``: the checksum of their cluster file.
    """
    services = _Services(node, ClusterLayout(old or (), {}), ClusterLayout(new, {}), old is not None)
    return services.facts(edited, lost, old_sha256)


class _Services:
    """The Services of a node's last run and those of this one."""

    def __init__(self, node: NodeState, old: ClusterLayout, new: ClusterLayout, knows_old: bool) -> None:
        self._node, self._old, self._new, self._knows_old = node, old, new, knows_old
        self._addresses = {route.address for route in node.local_routes()}

    def facts(self, edited: Collection[str], lost: Sequence[_Change], old_sha256: str | None) -> ServiceLosses:
        """Return the result."""
        # A node that has lost its rules can still have the pods.
        endpoints = {name: self._old_endpoints(name) for name in self._old.services if name not in self._new.services}
        unexplained = []
        for change in (change for change in lost if change["service"]):
            name = change["service"].partition(":")[0]
            if name not in self._new.services or self._lacks_slices(name, change):
                endpoints.setdefault(name, set()).update(_endpoints_of(change))
            elif name not in edited and self._is_unexplained(name, change):
                unexplained.append(row_key(change))
        absent = self._absent_pods({address for own in endpoints.values() for address, _port in own}, old_sha256)
        return {"missing": {name: self._missing(own, absent) for name, own in sorted(endpoints.items())},
                "unexplained": unexplained, "node_count": len(self._new.nodes),
                "own_nodes": sorted({node for address, node in self._new.node_by_address.items()
                                     if address in self._addresses})}

    def _old_endpoints(self, name: str) -> set[_Endpoint]:
        return {(backend.address, backend.port) for frontend in self._old.frontends(name)
                for backend in self._old.backends(frontend) if backend.is_serving}

    def _lacks_slices(self, name: str, change: _Change) -> bool:
        """A Service that is scaled to zero keeps an empty EndpointSlice."""
        return change.get("reason") == NO_ENDPOINTS and not self._new.has_slices(name)

    def _is_unexplained(self, name: str, change: _Change) -> bool:
        """Return whether the Service still has what the connections need, so that an option takes it from them."""
        frontends = [frontend for frontend in self._new.frontends(name) if frontend.family == change["family"]]
        if change.get("reason") == NO_LOCAL_ENDPOINTS:
            local = {backend.address for frontend in frontends for backend in self._new.backends(frontend)
                     if backend.is_serving}.intersection(address for address, _port in _endpoints_of(change))
            return any(may_have_pod(self._node, address) for address in local)
        if change.get("frontend") != FrontendChange.REMOVED:
            return bool(change.get("node_addresses"))
        addresses = change.get("addresses") or [""]
        return value_at(self._new.services[name], "metadata", "labels", PROXY_NAME_LABEL) is None and any(
            (frontend.port, frontend.protocol) == (change["port"], change["protocol"]) and frontend.address in addresses
            for frontend in frontends)

    def _missing(self, endpoints: Collection[_Endpoint], absent: Collection[str]) -> MissingService:
        addresses = {address for address, _port in endpoints}.difference(self._taken_over)
        listening = {address for address, port in endpoints if address in self._addresses and any(
            listener.port == port and listener.accepts(address) for listener in self._node.read(NODE_LISTENERS))}
        return {"endpoints": {address: self._node_of(address) for address in sorted(addresses)},
                "absent": sorted(address for address in addresses - listening
                                 if address in self._addresses or address in absent)}

    def _absent_pods(self, addresses: Collection[str], old_sha256: str | None) -> set[str]:
        if not addresses:
            return set()
        network = self._node.read(NETWORK)
        uplinks = {name for routes in network.routes.values() for route in routes if route.network.endswith("/0")
                   for name in route.interfaces}
        has_pods = any(link.kind in PAIRS and name not in uplinks for name, link in network.links.items())
        return {*absent_pods(self._node, sorted(addresses), needs_all=has_pods), *reused_addresses(old_sha256)}

    def _node_of(self, address: str) -> str | None:
        for layout in (self._old, self._new):
            if node := layout.node_by_address.get(address) or layout.node_by_pod.get(address):
                return node
        return "" if is_within(address, self._new.pools or self._new.wide_pod_networks) else None

    @cached_property
    def _taken_over(self) -> set[str]:
        """The addresses of pods that a Service has gained. Either it replaces the old one, or the pod is another."""
        if not self._knows_old:
            return set()
        return {address for name in self._new.services
                for address in {*self._new.remaining_endpoints(name)}.difference(self._old.remaining_endpoints(name))
                if address in self._new.node_by_pod}


def _endpoints_of(change: _Change) -> Iterator[_Endpoint]:
    """Yield the endpoints that have got the connections."""
    for outcome in change["before"]:
        address, _colon, port = outcome.get("endpoint", "").rpartition(":")
        if port.isdigit():
            yield address.strip("[]"), int(port)
