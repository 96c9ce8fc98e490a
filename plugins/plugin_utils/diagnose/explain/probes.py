# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the real connections of ``nodenet_connect``, and keeps their results. ``probe_answer.py`` judges them."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils.commands.connection_probe import protocol_for
from ....module_utils.diagnosis.frontends import NODE_PORT, POD
from ....module_utils.diagnosis.intent import usable_endpoints
from ....module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from ....module_utils.probes.model import (
    ARRIVED,
    LOST,
    SERIES_SECONDS,
    TRIES,
    Prediction,
    ProbeRequest,
    ProbeResponse,
    SizeOutcome,
    Sizes,
    Trial,
)
from ....module_utils.sender.attempts import ECHO, TCP, UDP, Attempt, AttemptOutcome, Connection
from ....module_utils.sender.limits import SENSITIVE_PORTS, is_forbidden
from ..connect.addresses import OwnAddresses, enabled_pools
from ..connect.pursuit import COPIES, Pursuit
from .path.paths import Path
from .question.names import is_loopback
from .question.question import Question

MOST_ENDPOINTS = 20
#: The tagged connections to a port that must get few, and at most to a frontend with many endpoints.
_FEW_COPIES, _MOST_TO_FRONTEND = 2, 80
#: How many numbered connections a client outside the cluster opens, unless the port must get few.
_CLIENT_CONNECTIONS = 8
#: For so many endpoints, full-sized packets that have vanished are followed.
_MOST_LARGE = 3
#: Runs a request on the node that is being read. Returns the response, or why there is none.
Send = Callable[[ProbeRequest], ProbeResponse | str]


@dataclass
class Probes:
    """What real packets have shown. The dictionaries have address and port of endpoints as keys."""

    #: Why there is no connection to the frontend.
    problem: str
    frontend: Attempt | None = None
    attempts: dict[str, Attempt] = field(default_factory=dict)
    #: Full-sized packets from the source, and from the endpoint to the source. If they vanish, they are sent again.
    forward: dict[str, list[Sizes]] = field(default_factory=dict)
    back: dict[str, list[Sizes]] = field(default_factory=dict)
    #: What the nodes at both ends expect of the echo requests, if large ones have vanished.
    echoes: dict[str, list[Prediction]] = field(default_factory=dict)
    seconds: float = 3
    #: See ``Pursuit``.
    duration: float = SERIES_SECONDS
    #: How long a client outside the cluster is awaited.
    client_seconds: int = 0
    pursuit: Pursuit | None = None
    #: How many connections the source should open to the frontend, with the first one.
    planned: int = 0

    @classmethod
    def of(cls, question: Question, client_seconds: int = 0) -> Probes:
        """Return the state before any node is read."""
        return cls("the source's node was not read" if question.source.node else "the source is outside the cluster",
                   client_seconds=client_seconds)

    def on_node(self, question: Question, node: str, send: Send) -> None:
        """Do what a node on the path can do. The source's node comes first."""
        if node == question.source.node:
            self._from_source(question, send)
            self._confirm({target: attempt.connection.echo for target, attempt in self.attempts.items()}, self.forward,
                          send)
            return
        source = next(iter([question.address] if question.address else question.addresses_of(question.source.node)), "")
        targets = [target for target, attempt in self.attempts.items()
                   if attempt.outcome in ARRIVED and question.node_of(question.endpoints[target]) == node]
        if source:
            echoes = {target: Connection(question.endpoints[target].ip, source, 0, ECHO) for target in targets}
            self._measure(echoes, self.back, send)
            self._confirm(echoes, self.back, send)

    def _measure(self, echoes: Mapping[str, Connection], results: dict[str, list[Sizes]], send: Send) -> None:
        trials = [Trial([echo]) for echo in echoes.values()]
        response = send(ProbeRequest(trials, seconds=self.seconds)) if trials else ""
        if isinstance(response, ProbeResponse):
            for target, result in zip(echoes, response.trials):
                results.setdefault(target, []).extend(filter(None, [result.sizes]))

    def _confirm(self, echoes: Mapping[str, Connection], results: dict[str, list[Sizes]], send: Send) -> None:
        """Repeat the large packets that have vanished, and ask the node's rules about them, as an audit does."""
        self._measure({target: echo for target, echo in echoes.items() if _vanished(results, target)}, results, send)
        targets = [target for target in echoes if _vanished(self.forward, target) or _vanished(self.back, target)]
        traced = [self.attempts[target].connection.echo if self.attempts[target].connection.source else echoes[target]
                  for target in targets]
        response = send(ProbeRequest(traced=traced)) if traced else ""
        if isinstance(response, ProbeResponse):
            for target, prediction in zip(targets, response.incoming):
                self.echoes.setdefault(target, []).append(prediction)

    def pursue(self, question: Question, paths: Sequence[Path], most_nodes: int) -> Pursuit:
        """Return the rounds that watch connections, after all nodes on the predicted paths were read."""
        frontend, node = question.frontend, question.source.node
        owners = {endpoint.ip: question.node_of(endpoint) for endpoint in question.endpoints.values()}
        addresses = list(owners)
        nodes = [node, *(visit.node for path in paths for visit in path.visits), *owners.values()]
        owners.update({address: name for name in question.nodes for address in question.addresses_of(name)})
        if question.address:
            owners[question.address] = node
        connections = self._followed(question, len({path.endpoint for path in paths}))
        if self.client_seconds:
            self.planned = client_connections(question)
            # Any node can get the packets for a load balancer.
            nodes += question.nodes
            connections = [Connection(question.address, frontend.address, frontend.port,
                                      protocol_for(frontend.protocol, frontend.port))]
        watched = list(dict.fromkeys(filter(None, nodes)))[:most_nodes if connections else 0]
        large = self._large(question)[:_MOST_LARGE] * COPIES
        self.pursuit = Pursuit([*((node, connection) for connection in connections), *large], watched, owners,
                               addresses)
        self.pursuit.expects_loss = bool(self.client_seconds or large) or self._has_failed
        self.pursuit.uids = question.uids
        self.pursuit.duration = self.duration
        self.pursuit.client_seconds = self.client_seconds
        self.pursuit.client_ports = sorted(set(map(_port_of, question.endpoints.values())))
        return self.pursuit

    @property
    def _has_failed(self) -> bool:
        """Whether a connection has got no answer."""
        return any(attempt.outcome in (*LOST, AttemptOutcome.IGNORED)
                   for attempt in (self.frontend, *self.attempts.values()) if attempt)

    def _large(self, question: Question) -> list[tuple[str, Connection]]:
        """Return the echo requests that have vanished, each with the node that sends it."""
        echoes = []
        for target, attempt in self.attempts.items():
            echo = attempt.connection.echo
            if _vanished(self.forward, target):
                echoes.append((question.source.node, echo._replace(size=self.forward[target][-1].mtu)))
            elif _vanished(self.back, target) and echo.source:
                echoes.append((question.node_of(question.endpoints[target]),
                               Connection(echo.address, echo.source, 0, ECHO, self.back[target][-1].mtu)))
        return echoes

    def _followed(self, question: Question, choices: int) -> list[Connection]:
        """Return the connections that are opened again with a tag. Nothing gets one that has not got one before."""
        if self.frontend is None:
            return []
        copies = COPIES if self._has_failed else _FEW_COPIES
        # With so many, the chance to miss one of the endpoints is below 1 %.
        count = max(min(math.ceil(choices * (math.log(choices or 1) + 5)), _MOST_TO_FRONTEND), TRIES - 1)
        if _may_lock_out(question):
            count = copies = _FEW_COPIES
        self.planned = count + 1
        failed = [attempt.connection for attempt in self.attempts.values()
                  if attempt.outcome in (*LOST, AttemptOutcome.REFUSED) and attempt != self.frontend]
        return [*[self.frontend.connection] * count, *(connection for connection in failed for _copy in range(copies))]

    def _from_source(self, question: Question, send: Send) -> None:
        frontend, own = question.frontend, _own_addresses(question)
        if frontend.protocol not in (TCP, UDP):
            self.problem = f"the protocol is {frontend.protocol.upper()}"
            return
        protocol = protocol_for(frontend.protocol, frontend.port)
        usable = usable_endpoints(question.endpoints.values())
        # A traffic policy can select only the local ones.
        endpoints = sorted((endpoint for endpoint in usable if own.is_own(endpoint.ip)), key=lambda endpoint: (
            question.node_of(endpoint) != question.source.node, endpoint.target))[:MOST_ENDPOINTS]
        trials = [Trial([Connection(question.address, endpoint.ip, _port_of(endpoint), protocol)], with_sizes=True)
                  for endpoint in endpoints]
        self.problem = _refusal(question, own, usable)
        connection = Connection(question.address, frontend.address, frontend.port, protocol)
        if not self.problem and all(trial.connections != [connection] for trial in trials):
            trials.append(Trial([connection]))
        response = send(ProbeRequest(trials, seconds=self.seconds, uids=question.uids)) if trials else self.problem
        if isinstance(response, str):
            self.problem = response
            return
        for endpoint, result in zip(endpoints, response.trials):
            self.attempts.update((endpoint.target, attempt) for attempt in result.attempts)
            self.forward.update({endpoint.target: [result.sizes]} if result.sizes else {})
        self.frontend = next((attempt for result in response.trials for attempt in result.attempts
                              if attempt.connection == connection), None)
        self.problem = self.problem or response.trials[-1].problem


def client_connections(question: Question) -> int:
    """Return how many connections a client outside the cluster has to open."""
    return _FEW_COPIES + 1 if _may_lock_out(question) else _CLIENT_CONNECTIONS


def _may_lock_out(question: Question) -> bool:
    """Return whether the frontend, its Service or an endpoint has the port of a server that punishes handshakes."""
    ports = {question.frontend.port, *map(_port_of, question.endpoints.values())}
    if question.frontend.service:
        ports.add(question.frontend.service.port)
    return not SENSITIVE_PORTS.isdisjoint(ports)


def _vanished(results: Mapping[str, Sequence[Sizes]], target: str) -> bool:
    return any(sizes.outcome == SizeOutcome.VANISHED for sizes in results.get(target, ())[-1:])


def _own_addresses(question: Question) -> OwnAddresses:
    # A pod without a phase is only known from an EndpointSlice.
    return OwnAddresses(question.nodes, enabled_pools(question.objects),
                        (pod for pod in question.destination.pods.values() if pod.phase))


def _refusal(question: Question, own: OwnAddresses, usable: list[Endpoint]) -> str:
    """Return why nothing may be sent to the frontend; usually empty."""
    frontend = question.frontend
    if question.destination.problem:
        return "the destination has no address"
    # A node port on a loopback address leads to the endpoints, like any other.
    is_local_port = frontend.kind == NODE_PORT and is_loopback(frontend.address)
    for address in (*([] if is_local_port else [frontend.address]), *(endpoint.ip for endpoint in usable)):
        if is_forbidden(address):
            return f"{address} is a link-local, loopback, multicast or metadata address"
    if frontend.kind == POD and not own.is_own(frontend.address) and any(endpoint.slice_name for endpoint in usable):
        return f"only an EndpointSlice says that {frontend.address} belongs to the cluster"
    return ""


def _port_of(endpoint: Endpoint) -> int:
    return int(endpoint.target.rpartition(":")[2])
