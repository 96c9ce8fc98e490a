# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the two connections that the pods of each cluster need: to its API server, and to its DNS.

A write tries them like expectations, but nothing traces, reports or pins them. A node looks them up once, in the look
that has found changes. If it has nothing to try, its write needs no further execution.

The objects of the run name these Services. If they do not, and the run writes no Services, the node shows them: see
``shown_services.py``. A Service that the run itself removes is therefore not tried.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from typing import NamedTuple

from ...cluster.lenient import mapping_in
from ...kube_proxy.objects.services import is_named_as_dns
from ...kube_proxy.programmed import ProgrammedPort
from ...netfilter.errors import NetfilterError
from ...netfilter.ipvs import join_port
from ...netfilter.model import FAMILIES
from ...node_state.state import NodeState
from ...reconcile.all_rules import read_all_rules
from ...sender.attempts import TCP, UDP
from ...sender.limits import SENSITIVE_PORTS, is_forbidden
from ...trace.compare.frontends import has_proxy_rules
from ..expectation import CLUSTER_IP, PODS, Expectation
from ..layout import ClusterLayout, RunObjects
from ..results import ExpectationRequest, RequestedEntry
from .clients import NodeClients
from .records import EntryTargets, TrialSet, TrialTarget
from .shown_services import DNS_PORT, ShownServices, service_of
from .targets import API_SERVICE, TargetFinder, why_forbidden

#: The name of a user's entry has no spaces, so the two cannot get the same text.
_NAME = "built in"
_API_SERVER, _DNS = "the API server", "DNS"
#: Assumed where no rules show the endpoints. One connection that works is then enough, so a dead one fails no write.
_UNKNOWN_ENDPOINTS = 2


class BuiltInOrder(NamedTuple):
    """What a node can try."""

    order: TrialSet
    #: What it cannot try, and why; empty if it can try both Services.
    untried: str


def built_in_order(node: NodeState, objects: RunObjects, node_names: Sequence[str], order: TrialSet,
                   writes_services: bool) -> BuiltInOrder:
    """Return an order with the entries that a node can try. This sends nothing. Raises ``NetfilterError``."""
    named, no_address = _served(node, objects)
    if not writes_services:
        no_address = "no export, rule or pod of the node shows the address"
    request = ExpectationRequest([RequestedEntry(_to_service(target))
                                  for targets in named.values() for target in targets], node_names)
    order = TargetFinder(node, request, objects, order._replace(is_optional=True)).completed_order()
    usable: list[EntryTargets] = []
    untried = defaultdict(list)
    with ExitStack() as cleanup:
        clients = NodeClients(node, order, cleanup)
        shown = ShownServices(node, lambda: clients.pods)
        for subject, find_ports in ((_API_SERVER, shown.api_server), (_DNS, shown.dns)):
            expectations = list(map(_to_service, named.get(subject, ())))
            entries = [entry for entry in order.entries if entry.expectation in expectations]
            if not (entries or writes_services):
                entries = _entries_for(find_ports(), [*node.addresses(), *(pod.address for pod in clients.pods)])
            with_client = _with_client(entries, clients)
            usable += with_client
            if not with_client:
                untried[_why_untried(entries) or no_address].append(subject)
    return BuiltInOrder(order._replace(entries=[entry._replace(is_built_in=True) for entry in usable]),
                        ", ".join(f"{' and '.join(subjects)} ({reason})" for reason, subjects in untried.items()))


def _served(node: NodeState, objects: RunObjects) -> tuple[dict[str, list[str]], str]:
    """Return the result of ``_named_in`` if the node has rules for Services, and why a Service can be missing in it."""
    named = _named_in(ClusterLayout(objects.after, {}))
    if any(named.values()) and not (objects.has_earlier_run or _has_services(node)):
        return {}, "the node has no rules for Services yet"
    return named, "the cluster's objects have no such Service"


def _with_client(entries: Sequence[EntryTargets], clients: NodeClients) -> list[EntryTargets]:
    with_targets = [entry for entry in entries if entry.targets]
    # If the pods cannot be found, the result of the write says why.
    with suppress(NetfilterError):
        return list(filter(clients.has_client_for, with_targets))
    return with_targets


def _why_untried(entries: Sequence[EntryTargets]) -> str:
    if any(entry.targets for entry in entries):
        return "the node has no pod that could connect"
    return next((gap for entry in entries for gap in entry.gaps), "")


def _to_service(target: str) -> Expectation:
    return Expectation(PODS, f"svc/{target}", frontend=CLUSTER_IP, name=_NAME)


def _has_services(node: NodeState) -> bool:
    return any(has_proxy_rules(read_all_rules(node, family)[0]) for family in FAMILIES)


def _named_in(layout: ClusterLayout) -> dict[str, list[str]]:
    """Return the Services, each with its port if the others are of no interest, such as that for metrics."""
    named = [path for path, service in layout.services.items()
             if is_named_as_dns(path, mapping_in(mapping_in(service, "metadata"), "labels"))]
    candidates = sorted({*named, *(path for path in layout.services if path.startswith("kube-system/"))})
    on_port = [f"{path}:{DNS_PORT}" for path in candidates
               if any((frontend.kind, frontend.port) == (CLUSTER_IP, DNS_PORT) for frontend in layout.frontends(path))]
    return {_API_SERVER: [API_SERVICE] if API_SERVICE in layout.services else [], _DNS: on_port or named}


def _entries_for(ports: Sequence[ProgrammedPort], own_addresses: Sequence[str]) -> list[EntryTargets]:
    """Return an entry for each Service of some ports. ``own_addresses``: those of the node and of its pods."""
    by_expectation = defaultdict(list)
    for port in (port for port in ports if port.protocol in (TCP, UDP)):
        to_address = Expectation(PODS, join_port(port.cluster_ip, port.port), name=_NAME)
        by_expectation[_to_service(service_of(port)) if port.name else to_address].append(port)
    entries = []
    for expectation, own_ports in by_expectation.items():
        addresses = [address for port in own_ports for address, _number in _ends_of(port)]
        if forbidden := next(filter(is_forbidden, addresses), ""):
            entries.append(EntryTargets(expectation, gaps=[why_forbidden(forbidden)]))
        else:
            entries.append(EntryTargets(expectation, targets=[_target(port, own_addresses) for port in own_ports]))
    return entries


def _ends_of(port: ProgrammedPort) -> list[tuple[str, int]]:
    return [(port.cluster_ip, port.port), *port.endpoints]


def _target(port: ProgrammedPort, own_addresses: Sequence[str]) -> TrialTarget:
    may_end_here = not port.endpoints or any(address in own_addresses for address, _number in port.endpoints)
    return TrialTarget(f"{port.cluster_ip} {port.port}/{port.protocol}", port.cluster_ip, port.port, port.protocol,
                       len(port.endpoints) or _UNKNOWN_ENDPOINTS, is_frontend=True, needs_search=bool(port.endpoints),
                       is_sensitive=any(number in SENSITIVE_PORTS for _address, number in _ends_of(port)),
                       passes_here=may_end_here, ends_here=may_end_here)
