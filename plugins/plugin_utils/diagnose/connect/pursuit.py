# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Leads nodes through the rounds that follow real connections, for ``verify`` and ``explain``.

No round needs two nodes at once, so the number of Ansible's forks does not matter.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Mapping, Sequence
from itertools import zip_longest

from ....module_utils.probes.model import (
    REQUEST,
    LossCause,
    LostPacket,
    Prediction,
    ProbeRequest,
    ProbeResponse,
    Sighting,
    WatchOrder,
    WatchReport,
)
from ....module_utils.sender.attempts import Attempt, Connection
from ....module_utils.sender.tags import MOST_TAGS
from .counted import closed_queue, counted_cause
from .lost_packets import lost_packet
from .observed import Loss, Observation, ObservedPath, Place

#: A watcher lives for this many seconds, and for so many more for each node.
_LIFE, _LIFE_PER_NODE = 60, 15
#: How often the watch is repeated with nodes to which packets have gone unexpectedly.
_MOST_REPEATS = 2
#: How often a connection that has failed is opened with a tag. The counters need several packets.
COPIES = 6
#: With so many seconds between two connections, the drop counters show each one.
_COUNTED_PAUSE = 0.25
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
        #: The client's connections that a node has seen, by their numbers from 0. Empty if it has set no tags.
        self.client_paths: dict[int, ObservedPath] = {}
        #: How much longer the rounds take, because Ansible passes other hosts, too.
        self.extra_seconds = 0.0
        #: Whether the watchers read the drop counters. The connections are then opened more slowly.
        self.expects_loss = False
        #: The least number of seconds from the first connection of a node to its last.
        self.duration = 0.0
        #: See ``ProbeRequest``.
        self.uids: Mapping[str, str] = {}
        self.paths: list[ObservedPath] = []
        #: The addresses of the pods that were watched.
        self.pods: set[str] = set()
        #: Why a node could not take part.
        self.problems: dict[str, str] = {}
        self.prefix, self._name, self._stage, self._repeats = 0, "", _START, 0
        self._attempts: dict[int, tuple[str, Attempt]] = {}
        self._reports: Mapping[str, WatchReport] = {}
        #: By node: a packet for each group of equal losses, with the positions of their paths.
        self._lost: dict[str, list[tuple[LostPacket, list[int]]]] = {}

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
                return {node: request._replace(uids=self.uids) for node, request in requests.items()}
            self._stage += 1
        return {}

    def _requests(self) -> dict[str, ProbeRequest]:
        if self._stage == _START:
            self.prefix, self._name = (secrets.randbelow((1 << 24) - 1) + 1) << 8, secrets.token_hex(16)
            return dict.fromkeys(self._watching, ProbeRequest(watch=self._order()))
        if self._stage == _SEND:
            return {node: ProbeRequest(tagged=self._tagged(node), seconds=2, duration=self._duration_on(node))
                    for node in self._watching if self._tagged(node)}
        if self._stage == _FETCH:
            return dict.fromkeys(self._watching, ProbeRequest(fetch=self._name))
        return {node: ProbeRequest(lost=[packet for packet, _positions in groups])
                for node, groups in self._lost.items()}

    def _duration_on(self, node: str) -> float:
        if self.expects_loss:
            return max(self.duration, _COUNTED_PAUSE * (len(self._tagged(node)) - 1))
        return self.duration

    def _order(self) -> WatchOrder:
        of_nodes = [address for address, node in self._owners.items() if node in self._nodes]
        order = WatchOrder(self.prefix, self._name, list(dict.fromkeys([*self._addresses, *of_nodes]))[:MOST_TAGS],
                           _LIFE + _LIFE_PER_NODE * len(self._nodes) + self.client_seconds + self.extra_seconds)
        if self.expects_loss:
            order = order._replace(counts=True, seconds=order.seconds + len(self._connections) / 2)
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
            self._reports = {node: response.report for node, response in answered.items() if response.report}
            self._observe(self._reports)
            self._group_losses()
        elif stage == _TRACE:
            self._add_causes(answered)

    def _observe(self, reports: Mapping[str, WatchReport]) -> None:
        observation = Observation(_without_forwarded(reports), lambda address: self._owners.get(address, ""))
        self.pods = {pod for report in reports.values() for pod in report.pods}
        if self.client_seconds:
            if reports:
                self._observe_client(observation)
            return
        self.paths = _without_late({tag: observation.path_of(tag, node, attempt)
                                    for tag, (node, attempt) in self._attempts.items() if node in reports}, reports)
        unexpected = {path.loss.other for path in self.paths if path.loss and path.loss.place == Place.BEYOND}
        unexpected -= {"", *self._nodes}
        if unexpected and self._repeats < _MOST_REPEATS:
            self._nodes += sorted(unexpected)
            self._stage, self._repeats = _START, self._repeats + 1

    def _observe_client(self, observation: Observation) -> None:
        [(_node, connection)] = self._connections
        self.client_paths = {(tag - self.prefix) // 2: observation.path_of_client(tag, connection)
                             for tag in sorted(observation.by_tag.keys() - {0})}
        # Packets without a tag cannot be followed past masquerading, so they count only if there are no others.
        self.paths = list(self.client_paths.values()) or [observation.path_of_client(0, connection)]

    def _group_losses(self) -> None:
        """Choose the packets that are traced again."""
        groups: dict[tuple[Loss, Connection, str], list[int]] = {}
        for position, path in enumerate(self.paths):
            if path.loss:
                key = path.loss._replace(signs=()), path.attempt.connection, path.target
                groups.setdefault(key, []).append(position)
        self._lost = {}
        for (loss, _connection, _target), positions in groups.items():
            if packet := lost_packet(self.paths[positions[0]], loss):
                self._lost.setdefault(loss.node, []).append((packet, positions))

    def _add_causes(self, responses: Mapping[str, ProbeResponse]) -> None:
        for node, groups in self._lost.items():
            for (_packet, positions), prediction in zip_longest(groups, responses.get(node, ProbeResponse()).incoming):
                self._add_cause(positions, prediction)

    def _add_cause(self, positions: Sequence[int], prediction: Prediction | None) -> None:
        """Complete some equal losses. A rule or route that is certain says more than the counter that it raises."""
        paths, cause = [self.paths[position] for position in positions], prediction.cause if prediction else None
        if paths[0].loss and not (cause and cause.is_certain):
            cause = self._counted(paths[0].loss, paths, prediction.next_links if prediction else ()) or cause
        for position, path in zip(positions, paths):
            if path.loss:
                self.paths[position] = path._replace(loss=path.loss.explained(cause, prediction))

    def _counted(self, loss: Loss, paths: Sequence[ObservedPath], next_links: Sequence[str]) -> LossCause | None:
        times = [path.last_step.seen.time if path.last_step else path.attempt.time for path in paths]
        sent, report = [path.attempt.time for path in self.paths if path.node == loss.node], self._reports[loss.node]
        return closed_queue(report, loss.pod, next_links) or counted_cause(report, loss.pod, times, sent)


def _without_forwarded(reports: Mapping[str, WatchReport]) -> dict[str, WatchReport]:
    """Leave out what a server has sent on with the same tag, as a DNS does to its upstream servers."""
    in_pods = [seen for report in reports.values() for seen in report.sightings if seen.pod and seen.kind == REQUEST]
    first: dict[tuple[int, str], Sighting] = {}
    for seen in in_pods:
        first.setdefault((seen.tag, seen.pod), seen)
    clients = {key for key, seen in first.items() if seen.tag and seen.destination == seen.pod != seen.source}
    servers = {(seen.tag, seen.destination) for seen in in_pods
               if (seen.tag, seen.source) in clients and seen.source == seen.pod}
    return {node: report._replace(sightings=[seen for seen in report.sightings
                                             if not _has_end(seen, clients, servers)])
            for node, report in reports.items()}


def _has_end(seen: Sighting, clients: set[tuple[int, str]], servers: set[tuple[int, str]]) -> bool:
    client, server = (seen.source, seen.destination) if seen.kind == REQUEST else (seen.destination, seen.source)
    return (seen.tag, client) in clients or (seen.tag, server) in servers


def _without_late(paths: Mapping[int, ObservedPath], reports: Mapping[str, WatchReport]) -> list[ObservedPath]:
    """Leave out a loss whose reply may have passed unseen, if an equal one was seen completely."""
    late = {tag for report in reports.values() for tag in report.late_tags}
    complete = {(path.attempt.connection, path.target) for tag, path in paths.items() if path.loss and tag not in late}
    return [path for tag, path in paths.items()
            if not (path.loss and tag in late and (path.attempt.connection, path.target) in complete)]
