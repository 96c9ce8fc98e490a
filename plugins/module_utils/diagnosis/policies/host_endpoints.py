# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds policies for a node itself that also cut its pods off from those of all other nodes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...finding import WARNING, Code, Finding
from ...trace.evaluate.connection import arrival_interface, connect
from ...trace.model.packets import Branch
from ...trace.model.ranges import single
from ...trace.model.values import CLIENT_PORT, address_number
from ..clients import Client
from ..judge import judge
from ..networks.engine import Denial
from ..view import LOCAL_POD, REMOTE_POD, NodeView
from .calico_pods import local_pods
from .denial import NETWORK_POLICY, denial_of, with_labels

HOST_POLICY = Code(
    "host-policy", WARNING, "a policy for a host endpoint also denies the traffic between the pods of this node and "
    "those of other nodes", "Allow traffic between the networks of the pods in the policy for the host endpoint")
#: The number of clients, and of ports of Services, that are tried in each direction.
_MOST_CLIENTS, _MOST_PORTS = 3, 10
#: Protocol, address and port.
_Server = tuple[str, int, int]


def isolating_policies(view: NodeView) -> Iterator[Finding]:
    """Yield a finding for each direction in which a host endpoint lets no connection between pods pass."""
    if not view.rules.routing:
        return
    local = [address_number(pod.address) for pod in local_pods(view)]
    remote = [address for address, node in view.pod_endpoints.items() if node != view.node_name]
    if not local or not remote:
        return
    for clients, server, kind, traffic in (
            (remote, local[0], LOCAL_POD, "pods of other nodes from the pods of this node"),
            (local, remote[0], REMOTE_POD, "pods of this node from the pods of other nodes")):
        # A port without a Service tells a policy for all traffic from one that closes single ports on purpose.
        if not _host_denial(view, clients, [("tcp", server, CLIENT_PORT)]):
            continue
        if denial := _host_denial(view, clients, _servers(view, kind)):
            names = with_labels(" and ".join(denial.policies) or "a policy", denial.labels)
            yield HOST_POLICY.finding(f"{names} keeps {traffic}")._replace(
                fix=f"Allow {denial.direction} between the networks of the pods {denial.where_to_allow}")


def _servers(view: NodeView, endpoint_kind: str) -> list[_Server]:
    """Return some endpoints of Services, each with another port."""
    addresses = {}
    for delivery in view.deliveries:
        if delivery.endpoint_kind == endpoint_kind:
            _frontend, _frontend_port, address, port = delivery.values
            addresses[delivery.port.key.protocol, port] = address
    return [(protocol, address, port) for (protocol, port), address in addresses.items()][:_MOST_PORTS]


def _host_denial(view: NodeView, clients: Sequence[int], servers: Sequence[_Server]) -> Denial | None:
    """Return a denial at a host endpoint, if there is one and none of the connections works."""
    host_denial = None
    for source in map(single, clients[:_MOST_CLIENTS]):
        client = Client(source, arrival_interface(view.rules, source))
        for server in servers:
            for exchange in connect(view.rules, Branch(client.packets(*server)), False):
                cause = judge(exchange, view=view)
                if cause is None or cause.code != NETWORK_POLICY:
                    return None
                denial = denial_of(view, exchange)
                if denial.host_interface:
                    host_denial = denial
    return host_denial
