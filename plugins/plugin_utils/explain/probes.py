# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the real connections of ``nodenet_connect``, and keeps their results. ``probe_answer.py`` judges them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from ...module_utils.commands.connection_probe import protocol_for
from ...module_utils.diagnosis.frontends import POD
from ...module_utils.diagnosis.intent import usable_endpoints
from ...module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from ...module_utils.probes.model import (
    ARRIVED,
    ECHO,
    TCP,
    UDP,
    Attempt,
    Connection,
    ProbeRequest,
    ProbeResponse,
    Sizes,
    Trial,
)
from ..connect.addresses import OwnAddresses, enabled_pools, is_forbidden
from .question import Question

MOST_ENDPOINTS = 20
#: Runs a request on the node that is being read. Returns the response, or why there is none.
Send = Callable[[ProbeRequest], ProbeResponse | str]


@dataclass
class Probes:
    """What real packets have shown. The dictionaries have address and port of endpoints as keys."""

    #: Why there is no connection to the frontend.
    problem: str
    frontend: Attempt | None = None
    attempts: dict[str, Attempt] = field(default_factory=dict)
    #: Full-sized packets from the source, and from the endpoint to the source.
    forward: dict[str, Sizes] = field(default_factory=dict)
    back: dict[str, Sizes] = field(default_factory=dict)
    seconds: float = 3

    @classmethod
    def of(cls, question: Question) -> Probes:
        """Return the state before any node is read."""
        return cls("the source's node was not read" if question.source.node else "the source is outside the cluster")

    def on_node(self, question: Question, node: str, send: Send) -> None:
        """Do what a node on the path can do. The source's node comes first."""
        if node == question.source.node:
            self._from_source(question, send)
            return
        source = next(iter([question.address] if question.address else question.addresses_of(question.source.node)), "")
        targets = [target for target, attempt in self.attempts.items()
                   if attempt.outcome in ARRIVED and question.node_of(question.endpoints[target]) == node]
        if source and targets:
            response = send(ProbeRequest([Trial([Connection(question.endpoints[target].ip, source, 0, ECHO)])
                                          for target in targets], seconds=self.seconds))
            results = () if isinstance(response, str) else response.trials
            self.back.update((target, result.sizes) for target, result in zip(targets, results) if result.sizes)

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
        response = send(ProbeRequest(trials, seconds=self.seconds)) if trials else self.problem
        if isinstance(response, str):
            self.problem = response
            return
        for endpoint, result in zip(endpoints, response.trials):
            self.attempts.update((endpoint.target, attempt) for attempt in result.attempts)
            self.forward.update({endpoint.target: result.sizes} if result.sizes else {})
        self.frontend = next((attempt for result in response.trials for attempt in result.attempts
                              if attempt.connection == connection), None)
        self.problem = self.problem or response.trials[-1].problem


def _own_addresses(question: Question) -> OwnAddresses:
    # A pod without a phase is only known from an EndpointSlice.
    return OwnAddresses(question.nodes, enabled_pools(question.objects),
                        (pod for pod in question.destination.pods.values() if pod.phase))


def _refusal(question: Question, own: OwnAddresses, usable: list[Endpoint]) -> str:
    """Return why nothing may be sent to the frontend; usually empty."""
    frontend = question.frontend
    if question.destination.problem:
        return "the destination has no address"
    for address in (frontend.address, *(endpoint.ip for endpoint in usable)):
        if is_forbidden(address):
            return f"{address} is a link-local, loopback, multicast or metadata address"
    if frontend.kind == POD and not own.is_own(frontend.address) and any(endpoint.slice_name for endpoint in usable):
        return f"only an EndpointSlice says that {frontend.address} belongs to the cluster"
    return ""


def _port_of(endpoint: Endpoint) -> int:
    return int(endpoint.target.rpartition(":")[2])
