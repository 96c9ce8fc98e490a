# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pairs the hosts of an inventory with the Nodes of the export, and chooses those to test."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ansible.constants import LOCALHOST
from ansible.module_utils.parsing.convert_bool import boolean
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.fields import is_name
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.export import (
    Export,
    Item,
    family,
    plain,
    value,
    varied,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.settings import ScenarioError, Settings

#: The variables that find a host's Node, and that say which features it has.
VARIABLES = (
    "group_names", "ansible_host", "node_name", "kube_nat_node_name", "kube_override_hostname", "node_kube_nat",
    "kube_nat_masquerade_all", "kube_nat_detect_local", "node_calico_nat", "calico_nat_masq", "calico_nat_masq_pools",
    "calico_nat_masq_nat_outgoing_address", "calico_nat_masq_interface_filter", "calico_nat_floating_ip",
    "calico_nat_floating_ip_enabled", "calico_nat_floating_ip_mappings", "calico_nat_floating_ip_objects",
    "calico_nat_service_loop_block", "calico_nat_service_loop_block_action", "calico_nat_service_loop_block_cidrs",
    "calico_nat_service_loop_block_bgp_configuration")


@dataclass
class Node:
    """A host of the inventory with its Node object."""

    host: str
    variables: Mapping[str, Any]
    item: Item

    @property
    def name(self) -> str:
        """The name in the cluster."""
        return str(self.item["metadata"]["name"])

    @property
    def addresses(self) -> list[str]:
        """The addresses of the Node, with the internal ones first."""
        entries = value(self.item, "status", "addresses") or ()
        return list(dict.fromkeys(plain(entry["address"]) for kind in ("InternalIP", "ExternalIP")
                                  for entry in entries if entry.get("type") == kind))

    def address(self, version: int) -> str | None:
        """Return the first address of a family."""
        return next((address for address in self.addresses if family(address) == version), None)

    def switch(self, name: str, default: bool) -> bool:
        """Return a variable that is true or false."""
        return bool(boolean(self.variables.get(name, default), strict=False))


def choose_nodes(export: Export, hosts: Mapping[str, Mapping[str, Any]], settings: Settings) -> list[Node]:
    """Return the nodes to test. ``hosts`` has the ``VARIABLES`` of each host. Raises ``ScenarioError``."""
    known = _by_name_and_address(export)
    nodes: dict[str, Node] = {}
    for host in settings.hosts or sorted(set(hosts) - set(LOCALHOST)):
        if host not in hosts or host in LOCALHOST:
            raise ScenarioError(f"hosts: {host} is not a remote host of the inventory")
        # node_name comes late, so that a wrong value fails the checks instead of selecting another Node.
        keys = [host, *(hosts[host].get(name) for name in (
            "ansible_host", "kube_nat_node_name", "node_name", "kube_override_hostname")), host.partition(".")[0]]
        item = next((known[key] for key in (str(key).lower() for key in keys if key) if key in known), None)
        if item is not None and item["metadata"]["name"] not in nodes:
            nodes[item["metadata"]["name"]] = Node(host, hosts[host], item)
        elif settings.hosts:
            raise ScenarioError(f"hosts: {host} has no Node of its own in the export. Set its variable node_name")
    if not nodes:
        raise ScenarioError("no host of the inventory has the name or an address of a Node in the export, so nothing "
                            "can be tested. Export the nodes too, or set the variable node_name of the hosts")
    if settings.hosts:
        return list(nodes.values())
    endpoints = Counter(endpoint.node for endpoints in export.endpoints.values() for endpoint in endpoints)
    busiest_first = sorted(nodes.values(), key=lambda node: -endpoints[node.name])
    return varied(busiest_first, lambda node: tuple(node.variables.get("group_names", ())))[:settings.max_hosts]


def _by_name_and_address(export: Export) -> dict[str, Item]:
    nodes = [Node("", {}, item) for item in export.kinds["Node"]]
    for node in nodes:
        if not is_name(node.name):
            raise ScenarioError(f"Node {short_repr(node.name)}: metadata.name is not a valid name")
    return {**{node.name.partition(".")[0]: node.item for node in nodes},
            **{address: node.item for node in nodes for address in node.addresses},
            **{node.name: node.item for node in nodes}}
