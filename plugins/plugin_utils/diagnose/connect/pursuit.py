# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Leads nodes through the rounds that follow real connections, for ``verify`` and ``explain``.

No round needs two nodes at once, so the number of Ansible's forks does not matter.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Mapping, Sequence

from ....module_utils.probes.model import (
    Attempt,
    Connection,
    Prediction,
    ProbeRequest,
    ProbeResponse,
    WatchOrder,
    WatchReport,
)
from ....module_utils.probes.tags import MOST_TAGS
from .observed import Observation, ObservedPath, Place

#: A watcher lives for this many seconds, and for so many more for each node.
_LIFE, _LIFE_PER_NODE = 60, 15
#: How often the watch is repeated with nodes to which packets have gone unexpectedly.
_MOST_REPEATS = 2
_START, _SEND, _FETCH, _TRACE, _DONE = range(5)


class Pursuit:
    """Call :meth:`next_requests` and :meth:`receive` in turn, until there is no request."""

    def __init__(self, connections: Sequence[tuple[str, Connection]], nodes: Iterable[str],
                 owners: Mapping[str, str], addresses: Iterable[str]) -> None:
        """``connections``: each with its node. The only one may have none: then a client outside is awaited.

        ``nodes``: those that are watched at first. ``owners``: the nodes of addresses. ``addresses``: the endpoints.
        """
        self._connections, self._nodes, self._owners = connections[:MOST_TAGS], list(dict.fromkeys(nodes)), owners
        ends = (address for _node, connection in connections for address in (connection.source, connection.address))
        self._addresses = list(filter(None, dict.fromkeys([*ends, *addresses])))
        #: For a client outside: how long it is awaited, and the ports of the endpoints.
        self.client_seconds = 0
        self.client_ports: Sequence[int] = ()
        #: How much longer the rounds take, because Ansible passes other hosts, too.
        self.extra_seconds = 0.0
        #: Whether the node of a loss traces the connection as it has arrived there.
        self.asks_rules = False
        self.paths: list[ObservedPath] = []
        self.predictions: dict[tuple[str, Connection], Prediction] = {}
        #: The addresses of the pods that were watched.
        self.pods: set[str] = set()
        #: Why a node could not take part.
        self.problems: dict[str, str] = {}
        self.prefix, self._name, self._stage, self._repeats = 0, "", _START, 0
        self._attempts: dict[int, tuple[str, Attempt]] = {}

    @property
    def awaits_client(self) -> bool:
        """Whether the watchers run, and it is the turn of the client outside."""
        return self._stage == _SEND and bool(self.client_seconds) and bool(self._watching)

    @property
    def _watching(self) -> list[str]:
        return [node for node in self._nodes if node not in self.problems]

    def next_requests(self) -> dict[str, ProbeRequest]:
        """Return the requests of the next round by node; none if all is done."""
        while self._stage != _DONE:
            if requests := self._requests():
                return requests
            self._stage += 1
        return {}

    def _requests(self) -> dict[str, ProbeRequest]:
        if self._stage == _START:
            self.prefix, self._name = (secrets.randbelow((1 << 24) - 1) + 1) << 8, secrets.token_hex(16)
            return dict.fromkeys(self._watching, ProbeRequest(watch=self._order()))
        if self._stage == _SEND:
            return {node: ProbeRequest(tagged=self._tagged(node), seconds=2)
                    for node in self._watching if self._tagged(node)}
        if self._stage == _FETCH:
            return dict.fromkeys(self._watching, ProbeRequest(fetch=self._name))
        traced: dict[str, set[Connection]] = {}
        for node, connection in filter(None, map(arrival_at_loss, self.paths)):
            traced.setdefault(node, set()).add(connection)
        return {node: ProbeRequest(traced=sorted(traced[node])) for node in traced if self.asks_rules}

    def _order(self) -> WatchOrder:
        of_nodes = [address for address, node in self._owners.items() if node in self._nodes]
        order = WatchOrder(self.prefix, self._name, list(dict.fromkeys([*self._addresses, *of_nodes]))[:MOST_TAGS],
                           _LIFE + _LIFE_PER_NODE * len(self._nodes) + self.client_seconds + self.extra_seconds)
        if not self.client_seconds:
            return order
        [(_node, connection)] = self._connections
        return order._replace(client=connection.source, ports=sorted({connection.port, *self.client_ports}))

    def _tagged(self, node: str) -> list[tuple[int, Connection]]:
        return [(self.prefix + 2 * number, connection)
                for number, (source, connection) in enumerate(self._connections) if source == node]

    def receive(self, responses: Mapping[str, ProbeResponse | str]) -> None:
        """Take the response of each node that had a request, or the reason why there is none."""
        self.problems.update((node, reason) for node, reason in responses.items() if isinstance(reason, str))
        answered = {node: response for node, response in responses.items() if not isinstance(response, str)}
        stage, self._stage = self._stage, self._stage + 1
        if stage == _SEND:
            self._attempts = {tag: (node, attempt) for node, response in answered.items()
                              for (tag, _connection), result in zip(self._tagged(node), response.trials)
                              for attempt in result.attempts}
        elif stage == _FETCH:
            self._observe({node: response.report for node, response in answered.items() if response.report})
        elif stage == _TRACE:
            self.predictions = {(node, prediction.connection): prediction
                                for node, response in answered.items() for prediction in response.incoming}

    def _observe(self, reports: Mapping[str, WatchReport]) -> None:
        observation = Observation(reports, lambda address: self._owners.get(address, ""))
        self.pods = {pod for report in reports.values() for pod in report.pods}
        if self.client_seconds:
            [(_node, connection)] = self._connections
            # Packets without a tag cannot be followed past masquerading, so they count only if there are no others.
            tags = sorted(observation.by_tag.keys() - {0}) or [0]
            self.paths = [observation.path_of_client(tag, connection) for tag in tags if reports]
            return
        self.paths = [observation.path_of(tag, node, attempt) for tag, (node, attempt) in self._attempts.items()
                      if node in reports]
        unexpected = {path.loss.other for path in self.paths if path.loss and path.loss.place == Place.BEYOND}
        unexpected -= {"", *self._nodes}
        if unexpected and self._repeats < _MOST_REPEATS:
            self._nodes += sorted(unexpected)
            self._stage, self._repeats = _START, self._repeats + 1


def arrival_at_loss(path: ObservedPath) -> tuple[str, Connection] | None:
    """Return the node within which a connection is lost, and the connection as it has arrived there."""
    if path.loss is None or path.loss.place != Place.IN_NODE:
        return None
    node, connection = path.loss.node, path.attempt.connection
    for step in path.request:
        if step.node == node == path.node:
            return node, connection._replace(source=step.seen.source)
        if step.node == node:
            return node, Connection(step.seen.source, step.seen.destination, step.seen.destination_port,
                                    connection.protocol)
    return node, connection
