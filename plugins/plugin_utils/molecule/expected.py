# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns ``node_expect`` into checks with real packets."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network
from typing import Any

from ...module_utils.expectations.connections import (
    ConnectionFinder,
    ExpectedConnection,
    NotExposed,
    Unresolved,
    Viewpoint,
)
from ...module_utils.expectations.expectation import KEEP, NODES, OUTSIDE, PODS, Expectation, unknown_via
from ...module_utils.expectations.layout import of_family
from ...module_utils.expectations.results import RequestedEntry
from ...module_utils.netfilter.model import FAMILIES
from ...module_utils.trace.model.ranges import intersect, subtract, union
from ...module_utils.trace.model.values import INTERNET, network_ranges
from ..common.node.exported_pods import by_namespace, named_clients
from ..common.variables.expect_variables import requested_entry
from .checks import EXPECTATION, Checks
from .entries.calico import CalicoChecks
from .export import Export
from .network import GATEWAY, RESERVED, Network
from .nodes import Node
from .services import requests_for

#: So many pods of a namespace connect in each family. Each needs a network namespace in the container.
_MOST_CLIENTS = 8


def groups_of(hosts: Mapping[str, Mapping[str, Any]]) -> dict[str, list[str]]:
    """Return the hosts of each group. ``hosts`` has the variables of each host."""
    groups = {"all": list(hosts)}
    for host, variables in hosts.items():
        for group in variables.get("group_names", ()):
            groups.setdefault(group, []).append(host)
    return groups


class NodeExpectations:
    """The connections that the expectations of one host send through its node."""

    def __init__(self, export: Export, node: Node, groups: Mapping[str, Sequence[str]]) -> None:
        self.node, self._export = node, export
        self._floating_ips = CalicoChecks(export, node).floating_ips() if node.expectations else {}
        self.connections: dict[Expectation, list[ExpectedConnection]] = {}
        #: Why an expectation has no connections, if it names something that the export lacks.
        self.problems: dict[Expectation, str] = {}
        #: The entries that are met because their Service has no frontend for the client.
        self.unexposed: set[Expectation] = set()
        self.external_names: set[Expectation] = set()
        #: The entries for NAMESPACE/* of whose pods only some connect.
        self._sampled: set[Expectation] = set()
        layout, named = export.layout, export.placed_pods
        pods = layout.possible_pods_on(node.name)
        by_name = {**named.by_name, **by_namespace(named_clients(node.expectations, export.pods))}
        finder = ConnectionFinder(layout, Viewpoint(node.name, node.addresses, pods, list(INTERNET.values()),
                                                    by_name, named.are_all, node.node_port_addresses))
        for entry in node.expectations:
            requested = requested_entry(entry, [node.host, node.name], groups)
            if unknown := [name for name in requested.unknown_names if name not in layout.nodes]:
                self.problems[entry] = unknown_via(unknown)
            if entry.target.name in layout.services and layout.is_external_name(entry.target.name):
                self.external_names.add(entry)
            elif requested.is_selected:
                self._resolve(finder, requested)

    def names_unknown_service(self, entry: Expectation) -> bool:
        """Return whether the destination of an entry has a name that no object has."""
        name = entry.target.name
        return bool(name) and name not in self._export.layout.services and name not in self._export.placed_pods.by_name

    def _resolve(self, finder: ConnectionFinder, requested: RequestedEntry) -> None:
        entry = requested.expectation
        try:
            for connection in self._sample(entry, finder.connections(entry, requested.other_hosts)):
                for single in self._with_single_addresses(connection):
                    if not single.served_by and (not single.arrives_anywhere or single.address in self._floating_ips):
                        self.connections.setdefault(entry, []).append(self._without_remote_receiver(single))
        except NotExposed:
            self.unexposed.add(entry)
        except Unresolved as error:
            self.problems[entry] = str(error)

    def _sample(self, entry: Expectation, connections: Sequence[ExpectedConnection]) -> Sequence[ExpectedConnection]:
        sources = list(dict.fromkeys(connection.source for connection in connections))
        chosen = {source for family in FAMILIES for source in of_family(sources, family)[:_MOST_CLIENTS]}
        if not entry.is_of_namespace or len(chosen) == len(sources):
            return connections
        self._sampled.add(entry)
        return [connection for connection in connections if connection.source in chosen]

    def _with_single_addresses(self, connection: ExpectedConnection) -> Iterator[ExpectedConnection]:
        for source in self._hosts_in(connection.source):
            for address in self._hosts_in(connection.address):
                yield connection._replace(source=source, address=address)

    def _hosts_in(self, text: str) -> list[str]:
        """Return an address itself. For a network, return its first and its last host outside of the cluster."""
        if "/" not in text:
            return [text]
        network, (first, end) = ip_network(text), network_ranges(text)
        hosts = subtract(self._export.layout.outside_part(text), union(map(network_ranges, RESERVED[network.version])))
        if network.num_addresses > 2:
            hosts = intersect(hosts, (first + 1, end - 1))
        return [str(network[number - first]) for number in sorted({hosts[0], hosts[-1] - 1})] if hosts else []

    def _without_remote_receiver(self, connection: ExpectedConnection) -> ExpectedConnection:
        """The gateway leads no floating IP from one container to another, so it answers in place of the pod."""
        if connection.frontend or connection.client == OUTSIDE or not connection.receivers:
            return connection
        is_remote = self._export.layout.node_of(connection.receivers[0]) not in ("", self.node.name)
        return connection._replace(receivers=()) if is_remote else connection

    def place_clients(self, network: Network) -> None:
        """Place the addresses that entries name as their sources. Call this before any endpoint is placed."""
        for entry, connections in self.connections.items():
            for connection in connections:
                if entry.source != PODS and connection.client != NODES:
                    network.add_client(connection.source, GATEWAY if connection.client == OUTSIDE else self.node.name)

    def add(self, network: Network, checks: Checks) -> None:
        """Add a check for each connection."""
        for entry in self._sampled:
            checks.left_out[f"more than {_MOST_CLIENTS} pods of a namespace on one node"].add(entry.subject)
        for entry, connections in self.connections.items():
            for connection in connections:
                if connection.protocol not in ("tcp", "udp"):
                    checks.left_out["ports that are neither TCP nor UDP"].add(f"{entry.subject} {connection.port}")
                    continue
                if _is_node_port_without_container(network, connection):
                    checks.left_out["node ports of hosts without a container"].add(entry.subject)
                    continue
                source = self._source(network, entry, connection)
                request = _request(entry, connection, self._place_servers(network, connection, entry.works))
                to = f"{connection.protocol} {connection.address} {connection.port}"
                checks.add(self.node, EXPECTATION, entry.subject, network.places[source], to,
                           {"source": source, **request})

    def _source(self, network: Network, entry: Expectation, connection: ExpectedConnection) -> str:
        """Return the client's address. For any pod, it is a free one beside that of a real pod."""
        if entry.source != PODS:
            return connection.source
        around = [str(ip_network(connection.source).supernet(bits)) for bits in (3, 6, 8, 12)]
        return str(network.pod_client_in(self.node, around))

    def _place_servers(self, network: Network, connection: ExpectedConnection, works: bool) -> list[tuple[str, int]]:
        """Let stand-ins listen wherever the connection can end, also if it must not work. Return the right ones."""
        node_of = self._export.layout.node_of
        if connection.frontend:
            servers = [(backend.address, backend.port, backend.node) for backend in connection.backends
                       if backend.is_serving]
        else:
            pods = [*of_family(connection.receivers, connection.family), self._floating_ips.get(connection.address)]
            servers = [(pod, connection.port, node_of(pod) or self.node.name) for pod in pods if pod]
            is_of_host = connection.address in self._export.layout.node_by_address and not works
            if not servers and (is_of_host or not connection.needs_translation):
                servers = [(connection.address, connection.port, node_of(connection.address))]
        for server in servers:
            network.add_endpoint(*server)
        return [(address, port) for address, port, _node in servers]


def _is_node_port_without_container(network: Network, connection: ExpectedConnection) -> bool:
    is_node_port = connection.frontend is not None and not connection.frontend.address
    return is_node_port and network.places.get(connection.address, (GATEWAY, ""))[0] == GATEWAY


def _request(entry: Expectation, connection: ExpectedConnection, servers: Sequence[tuple[str, int]]) -> dict[str, Any]:
    """Return the expected result in the format of packets.py."""
    names = sorted({f"{address} {port}" for address, port in servers
                    if address in connection.receivers or not connection.receivers})
    if not entry.works:
        return {"no_reply_from": names, "times": 3}
    request = {"replies_from": names, "some_servers": True, "times": requests_for(len(set(servers)))}
    # A pod that reaches itself is always masqueraded.
    if entry.seen_as and all(address != connection.source for address, _port in servers):
        request.update({"masqueraded": False} if entry.seen_as == KEEP else {"client_addresses": [entry.seen_as]})
    return request if entry.masqueraded is None else {**request, "masqueraded": entry.masqueraded}


def add_unsent(by_host: dict[str, NodeExpectations], tested: Sequence[Node], checks: Checks) -> None:
    """Add a failure for each expectation that names nothing, or for which no container sends a packet."""
    sent = {entry for node in tested for entry in by_host[node.host].connections}
    sent.update(*(own.unexposed for own in by_host.values()))
    first_hosts = {entry: own for own in reversed(by_host.values()) for entry in own.node.expectations}
    for entry, first in first_hosts.items():
        if checks.settings.is_made_up and first.names_unknown_service(entry):
            checks.left_out["expectations for Services, because there is no export"].add(entry.subject)
        elif unresolved := next((own for own in by_host.values() if entry in own.problems), None):
            checks.fail(unresolved.node, EXPECTATION, entry.subject, unresolved.problems[entry])
        elif entry in first.external_names:
            checks.left_out["expectations for an ExternalName, whose address only DNS knows"].add(entry.subject)
        elif entry not in sent:
            checks.fail(first.node, EXPECTATION, entry.subject, _why_unsent(entry, by_host))


def _why_unsent(entry: Expectation, by_host: Mapping[str, NodeExpectations]) -> str:
    for host, own in by_host.items():
        if entry in own.connections:
            return f"it applies to {host}, which has no container. Change the setting hosts or max_hosts"
    return "it applies to no host"
