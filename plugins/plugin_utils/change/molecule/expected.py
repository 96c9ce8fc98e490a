# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns ``node_expect`` into checks with real packets."""

from __future__ import annotations

from collections.abc import Sequence
from ipaddress import ip_network
from typing import Any

from ....module_utils.expectations.connections import ConnectionFinder, ExpectedConnection, Unresolved, Viewpoint
from ....module_utils.expectations.expectation import NODES, OUTSIDE, PODS, Expectation
from ....module_utils.expectations.layout import of_family
from ....module_utils.trace.model.values import INTERNET
from ...common.expect_variables import is_selected
from .calico import CalicoChecks
from .checks import Checks
from .export import Export
from .network import GATEWAY, Network
from .nodes import Node
from .services import requests_for

_KIND = "expectation"


class NodeExpectations:
    """The connections that the expectations of one host send through its node."""

    def __init__(self, export: Export, node: Node) -> None:
        self.node, self._export = node, export
        self._floating_ips = CalicoChecks(export, node).floating_ips() if node.expectations else {}
        self.connections: dict[Expectation, list[ExpectedConnection]] = {}
        #: Why an expectation has no connections, if it names something that the export lacks.
        self.problems: dict[Expectation, str] = {}
        layout, named = export.layout, export.placed_pods
        pods = layout.possible_pods_on(node.name)
        finder = ConnectionFinder(layout, Viewpoint(node.name, node.addresses, pods, list(INTERNET.values()),
                                                    named.by_name, named.are_all))
        for entry in node.expectations:
            if is_selected(entry, [node.host, node.name, *node.variables.get("group_names", ())]):
                self._resolve(finder, entry)

    def _resolve(self, finder: ConnectionFinder, entry: Expectation) -> None:
        try:
            connections = [connection for connection in finder.connections(entry)
                           if not connection.arrives_anywhere or connection.address in self._floating_ips]
        except Unresolved as error:
            self.problems[entry] = str(error)
            return
        if connections:
            self.connections[entry] = connections

    def place_clients(self, network: Network) -> None:
        """Place the addresses that entries name as their sources. Call this before any endpoint is placed."""
        for entry, connections in self.connections.items():
            for connection in connections:
                if entry.source != PODS and connection.client != NODES:
                    network.add_client(connection.source, GATEWAY if connection.client == OUTSIDE else self.node.name)

    def add(self, network: Network, checks: Checks) -> None:
        """Add a check for each connection."""
        for entry, connections in self.connections.items():
            for connection in connections:
                if connection.protocol not in ("tcp", "udp"):
                    checks.left_out["ports that are neither TCP nor UDP"].add(f"{entry.subject} {connection.port}")
                    continue
                source = self._source(network, entry, connection)
                request = _request(entry, connection, self._place_servers(network, connection))
                to = f"{connection.protocol} {connection.address} {connection.port}"
                checks.add(self.node, _KIND, entry.subject, network.places[source], to, {"source": source, **request})

    def _source(self, network: Network, entry: Expectation, connection: ExpectedConnection) -> str:
        """Return the client's address. For any pod, it is a free one beside that of a real pod."""
        if entry.source != PODS:
            return connection.source
        around = [str(ip_network(connection.source).supernet(bits)) for bits in (3, 6, 8, 12)]
        return str(network.pod_client_in(self.node, around))

    def _place_servers(self, network: Network, connection: ExpectedConnection) -> list[tuple[str, int]]:
        """Let stand-ins listen wherever the connection can end, also if it must not work. Return the right ones."""
        node_of = self._export.layout.node_of
        if connection.frontend:
            servers = [(backend.address, backend.port, backend.node) for backend in connection.backends
                       if backend.is_serving]
        else:
            pods = [*of_family(connection.receivers, connection.family), self._floating_ips.get(connection.address)]
            servers = [(pod, connection.port, node_of(pod) or self.node.name) for pod in pods if pod]
            if not servers and not connection.needs_translation:
                servers = [(connection.address, connection.port, node_of(connection.address))]
        for server in servers:
            network.add_endpoint(*server)
        return [(address, port) for address, port, _node in servers]


def _request(entry: Expectation, connection: ExpectedConnection, servers: Sequence[tuple[str, int]]) -> dict[str, Any]:
    """Return the expected result in the format of packets.py."""
    names = sorted({f"{address} {port}" for address, port in servers
                    if address in connection.receivers or not connection.receivers})
    if not entry.works:
        return {"no_reply_from": names, "times": 3}
    request = {"replies_from": names, "some_servers": True, "times": requests_for(len(set(servers)))}
    return request if entry.masqueraded is None else {**request, "masqueraded": entry.masqueraded}


def add_unsent(by_host: dict[str, NodeExpectations], tested: Sequence[Node], checks: Checks) -> None:
    """Add a failure for each expectation that names nothing, or for which no container sends a packet."""
    sent = {entry for node in tested for entry in by_host[node.host].connections}
    first_hosts = {entry: own for own in reversed(by_host.values()) for entry in own.node.expectations}
    for entry, first in first_hosts.items():
        if unresolved := next((own for own in by_host.values() if entry in own.problems), None):
            checks.fail(unresolved.node, _KIND, entry.subject, unresolved.problems[entry])
        elif entry not in sent:
            hosts = [host for host, own in by_host.items() if entry in own.connections]
            checks.fail(first.node, _KIND, entry.subject, "it applies to no host" if not hosts else
                        f"it applies to {hosts[0]}, which has no container. Change the setting hosts or max_hosts")
