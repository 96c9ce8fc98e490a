# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the hosts that can turn out to be one machine, such as after a line of the inventory was copied.

It resolves no name, and reads no ``ssh_config``. So equal destinations are only a warning. A host is refused if the
cluster's Nodes or the machines themselves show the mistake.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.messages import join_first, printable
from ..cluster.host_nodes import InventoryHost, NodeIndex
from ..report.host_ranges import compact_hosts
from .destinations import LOCAL, SSH, SSH_PORT, Destination

_SHOWN = 3
_CORRECT = "Correct ansible_host, or set node_name if the host is that Node"


class Machine(NamedTuple):
    """A host with its destination, and with what its cluster says about both."""

    host: str
    destination: Destination
    #: Any text that tells the clusters of a run apart.
    cluster: str = ""
    #: The Node that the host is meant to be, and the one that has its address; empty unless exactly one fits.
    own_node: str = ""
    reached_node: str = ""
    #: False if its play has not run the role on it. It may be an alias for other roles.
    has_role: bool = True
    #: What ``machine_identity`` has returned on it; empty if the command has not read the host.
    identity: str = ""


def machines_in(destinations: Mapping[str, Destination], nodes: NodeIndex, cluster: str = "") -> list[Machine]:
    """Return the hosts of one cluster with their Nodes."""
    hosts = _by_short_name(destinations)
    addresses = _by_short_name({destination.address for destination in destinations.values()})
    machines = []
    for host, destination in destinations.items():
        own_node = reached_node = ""
        if destination.kind == SSH:
            address, name = destination.address, destination.node_name or host
            reached_node = nodes.only_node(InventoryHost(address, inventory=addresses[_short_name(address)]), address)
            if destination.node_name is not None:
                own_node = nodes.only_node(InventoryHost(host, inventory=hosts[_short_name(name)]), name)
        machines.append(Machine(host, destination, cluster, own_node, reached_node))
    return machines


def _by_short_name(names: Iterable[str]) -> dict[str, list[str]]:
    """Only names that differ in their domain compete for a Node."""
    groups = defaultdict(list)
    for name in names:
        groups[_short_name(name)].append(name)
    return groups


def _short_name(name: str) -> str:
    return name.lower().partition(".")[0]


def wrong_machines(machines: Sequence[Machine], plays: Iterable[Collection[str]]) -> dict[str, str]:
    """Return the error of each host that certainly leads to the machine of another one.

    ``plays``: the hosts of each use of a role. Different plays may know a machine by different names.
    """
    errors = {machine.host: f"ansible_host leads to another Node: {_misled(machine)}. {_CORRECT}"
              for machine in machines if _leads_elsewhere(machine, machines)}
    identities = {machine.host: machine.identity for machine in machines if machine.identity}
    for hosts in plays:
        by_identity = defaultdict(list)
        for host in identities.keys() & hosts:
            by_identity[identities[host]].append(host)
        for group in by_identity.values():
            if len(group) > 1 and errors.keys().isdisjoint(group):
                errors.update(dict.fromkeys(group, (
                    f"{compact_hosts(group)} are the same machine, where each would replace the rules of the other. "
                    "Correct their ansible_host, or leave all but one out of the play")))
    return {host: printable(error) for host, error in errors.items()}


def same_machine_warnings(machines: Sequence[Machine], reviewed: Collection[str]) -> dict[str, list[str]]:
    """Return the hosts by warning. There are at most two, and each concerns at least one of the ``reviewed`` hosts."""
    reviewed = set(reviewed)
    shared = _about_shared_machines(machines, reviewed)
    warnings = {**shared, **_about_other_nodes(machines, reviewed.difference(*shared.values()))}
    return {printable(text): hosts for text, hosts in warnings.items()}


def _about_shared_machines(machines: Sequence[Machine], reviewed: Collection[str]) -> dict[str, list[str]]:
    with_role = [machine for machine in machines if machine.has_role or machine.host in reviewed]
    groups = [group for group in _by_destination(with_role)
              if len(group) > 1 and any(machine.host in reviewed for machine in group)]
    if not groups:
        return {}
    text = ("several hosts can be the same machine, where each would replace the rules of the other: "
            f"{join_first(list(map(_describe, groups)), _SHOWN, '; ')}. Check ansible_host and the other variables of "
            "their connection")
    return {text: [machine.host for group in groups for machine in group]}


def _about_other_nodes(machines: Sequence[Machine], reviewed: Collection[str]) -> dict[str, list[str]]:
    misled = [machine for machine in machines if machine.host in reviewed and _leads_elsewhere(machine, machines)]
    if not misled:
        return {}
    text = ("ansible_host leads to another Node, so a run can write to the wrong machine: "
            f"{join_first(list(map(_misled, misled)), _SHOWN, '; ')}. {_CORRECT}")
    return {text: [machine.host for machine in misled]}


def _misled(machine: Machine) -> str:
    return f"{machine.host} has {machine.destination.address}, which belongs to the Node {machine.reached_node}"


def _by_destination(machines: Sequence[Machine]) -> Iterable[list[Machine]]:
    """Group the hosts. All addresses and names of one Node count as one."""
    nodes = {(machine.destination.address, machine.destination.route): (machine.cluster, machine.reached_node)
             for machine in machines if machine.reached_node}
    groups = defaultdict(list)
    for machine in sorted(machines, key=lambda machine: machine.host):
        kind, address, port, route, _node_name = machine.destination
        groups[kind, nodes.get((address, route), address), port, route].append(machine)
    return groups.values()


def _leads_elsewhere(machine: Machine, machines: Sequence[Machine]) -> bool:
    """Return whether a host has the address of another Node, and neither a port nor a jump host explains that."""
    if not (machine.own_node and machine.reached_node) or machine.own_node == machine.reached_node:
        return False
    of_that_node = [other.destination for other in machines if other.destination.kind == SSH
                    and (other.cluster, other.own_node) == (machine.cluster, machine.reached_node)]
    if not of_that_node:
        # A Node can forward another port to the host.
        return machine.destination.port == SSH_PORT
    return any((other.port, other.route) == (machine.destination.port, machine.destination.route)
               for other in of_that_node)


def _describe(group: Sequence[Machine]) -> str:
    hosts, destination = compact_hosts(machine.host for machine in group), group[0].destination
    if destination.kind == LOCAL:
        return f"{hosts} are the controller"
    if destination.kind != SSH:
        return f"{hosts} are the {destination.kind} {destination.address}"
    addresses = join_first(sorted({machine.destination.address for machine in group}), _SHOWN)
    port = "" if destination.port == SSH_PORT else f", port {destination.port}"
    node = next((f" (Node {machine.reached_node})" for machine in group if machine.reached_node), "")
    return f"{hosts} connect to {addresses}{port}{node}"
