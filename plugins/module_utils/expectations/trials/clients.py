# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the pods and addresses of a node in which the real connections of an expectation begin."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import ExitStack, suppress
from functools import cached_property

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.interfaces import local_addresses
from ...netfilter.kernel.namespaces import in_pods
from ...netfilter.model import FAMILIES
from ...node_state.parts.network import NETWORK
from ...node_state.state import NodeState
from ...pods.local import LOCAL_PODS
from ...sender.attempts import family_in
from ...sender.limits import NetworkAddresses, is_forbidden
from ...sender.pods import find_pods
from ...sender.source import Source
from ...trace.compare.surroundings import Surroundings
from ...trace.model.ranges import intersect
from ...trace.model.routing import Routing
from ...trace.model.values import network_ranges
from ..expectation import NODES, OUTSIDE, PODS
from ..layout import RunObjects
from ..results import ExpectationRequest
from .records import EntryTargets, ExpectedTrial, TrialSet
from .targets import TargetFinder

_EVERYWHERE = ("0.0.0.0/0", "::/0")


class NodeClients:
    """The clients on this node. Methods raise ``NetfilterError``."""

    def __init__(self, node: NodeState, order: TrialSet, cleanup: ExitStack) -> None:
        """``cleanup`` closes the namespaces of the pods."""
        self._node, self._order, self._cleanup = node, order, cleanup

    def choices(self, entry: EntryTargets, family: str) -> list[list[Source]]:
        """Return the candidates for each trial of a target. An empty list of them stands for a missing pod."""
        source, is_here = entry.expectation.source, entry.source_node == self._order.node
        if not entry.is_own or source == OUTSIDE:
            return []
        if source == PODS:
            return self._by_pool(self.pods, family) or [[]]
        if entry.expectation.is_of_namespace:
            choices = self._with_addresses(entry.sources, family) if entry.sources else []
            return choices or ([[]] if self._order.node in entry.client_nodes else [])
        if not entry.sources:
            return [[Source("")]] if source == NODES or is_here else []
        choices = self._with_addresses(entry.sources, family)
        return choices or ([[]] if is_here and family in map(family_in, entry.sources) else [])

    def has_client_for(self, entry: EntryTargets) -> bool:
        """Return whether a connection of an entry can begin on this node."""
        return any(any(self.choices(entry, family_in(target.address))) for target in entry.targets)

    def like_source_of(self, trial: ExpectedTrial) -> list[Source]:
        """Return the pods of a trial's entry that have the family and the pools of its source."""
        entry = next(entry for entry in self._order.entries if entry.expectation.text == trial.entry)
        named = NetworkAddresses(entry.sources or _EVERYWHERE)
        return [pod for pod in self.pods if pod.address in named
                and family_in(pod.address) == family_in(trial.source)
                and self._pools_of(pod.address) == self._pools_of(trial.source)]

    def _pools_of(self, address: str) -> tuple[bool, ...]:
        return tuple(address in pool for pool in self._pools)

    def _with_addresses(self, sources: Sequence[str], family: str) -> list[list[Source]]:
        named = NetworkAddresses(sources)
        own = [[Source(address)] for address in local_addresses()
               if address in named and family_in(address) == family and not is_forbidden(address)]
        return [*self._by_pool([pod for pod in self.pods if pod.address in named], family), *own[:1]]

    def _by_pool(self, pods: Iterable[Source], family: str) -> list[list[Source]]:
        groups = defaultdict(list)
        for pod in pods:
            if family_in(pod.address) == family:
                groups[self._pools_of(pod.address)].append(pod)
        return list(groups.values())

    @cached_property
    def _pools(self) -> list[NetworkAddresses]:
        return [NetworkAddresses([pool]) for pool in self._order.pools]

    @cached_property
    def pods(self) -> list[Source]:
        """The pods, without other containers and virtual machines that have a link to the node."""
        network = self._node.read(NETWORK)
        known = NetworkAddresses([*self._order.pools, *self._order.pod_networks])
        routed = {family: Surroundings.of(network, family).own_pods for family in FAMILIES}
        routing = {family: Routing(network, family) for family in FAMILIES}
        uplinks = {name for routes in network.routes.values() for route in routes if route.network in _EVERYWHERE
                   for name in route.interfaces}

        # Without an export, only its name shows that something on a bridge is a pod.
        named = {address for pod in self._node.read(LOCAL_PODS) if pod.name for address in pod.addresses}

        def is_pod(address: str) -> bool:
            ranges, family = network_ranges(address), family_in(address)
            if intersect(ranges, routed[family]):
                return True
            if not (address in known or address in named) or is_forbidden(address):
                return False
            route = routing[family].route_to(ranges)
            return bool(route.interfaces) and not route.gateway and uplinks.isdisjoint(route.interfaces)

        return [pod for pod in self._find_linked() if is_pod(pod.address)]

    def _find_linked(self) -> list[Source]:
        return find_pods(_EVERYWHERE, self._cleanup)


class _CountedClients(NodeClients):
    """Clients that send nothing. They need no namespace and no order, so their rules and sockets are not read."""

    def _find_linked(self) -> list[Source]:
        return [Source(address) for own in in_pods(bool, lambda _namespace, own: own) for address in own]


def count_triable(node: NodeState, request: ExpectationRequest, objects: RunObjects, order: TrialSet) -> int:
    """Return for how many entries a node has a target and a client. This sends nothing, and only selects the canary."""
    with suppress(NetfilterError, OSError), ExitStack() as cleanup:
        order = TargetFinder(node, request, objects, order).completed_order()
        clients = _CountedClients(node, order, cleanup)
        return sum(bool(entry.targets) if entry.expectation.source == OUTSIDE else clients.has_client_for(entry)
                   for entry in order.entries)
    return 0
