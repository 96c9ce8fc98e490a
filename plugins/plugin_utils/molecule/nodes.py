# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pairs the hosts of an inventory with the Nodes of the export."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from ansible.constants import LOCALHOST
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils.cluster.fields import is_name
from ...module_utils.cluster.kinds import names_of_pods
from ...module_utils.cluster.lenient import list_or_empty
from ...module_utils.expectations.expectation import Expectation
from ...module_utils.expectations.layout import is_within, valid_networks
from ...module_utils.harms.gate import BY_CAUSE
from ...module_utils.messages import short_repr
from ...module_utils.pods.selection import selects
from ..change.judge.gate_variables import REFUSING, REPLACING
from ..common.cluster.host_nodes import NodeIndex
from ..common.selection.destinations import Destination
from ..common.selection.same_machines import machines_in, same_machine_warnings
from ..common.variables.blank_variables import is_role_default
from ..common.variables.expect_variables import read_expectations
from ..common.variables.settings import CALICO_MODULES, EGRESS, INGRESS, has_own_list, prefix_of
from .export import Export, Item, family, plain, value
from .settings import ScenarioError, Settings
from .variables import DESTINATION, TRAITS, UNLISTED, WITHOUT_EXPORT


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

    @property
    def node_port_addresses(self) -> list[str]:
        """Those of its addresses that a variable selects for node ports; none if no variable does."""
        networks = valid_networks(check_type_list(self.variables.get("kube_nat_nodeport_addresses") or []))
        return [address for address in self.addresses if is_within(address, networks)]

    @property
    def gets_rules(self) -> bool:
        """Whether the variables ask for any rules."""
        # Where no task of the modules runs, expectations still test the rest of the playbook, such as a firewall.
        is_on = self.switch("node_kube_nat", True) or any(
            self.runs_calico(module) and (self.switch(prefix_of(module), True) or self.expectations)
            for module in CALICO_MODULES)
        may_get_rules = is_on or any(map(self.variables.get, (EGRESS, INGRESS))) or UNLISTED in self.variables
        return may_get_rules and self.variables.get("node_state") != "absent"

    @property
    def has_entries_for_pods(self) -> bool:
        """Whether it has egress entries or mappings, which give rules only where their pods run."""
        has_mappings = self.runs_calico("floating_ip") and self.variables.get("calico_nat_floating_ip_mappings")
        return bool(has_mappings or self.variables.get(EGRESS))

    @cached_property
    def expectations(self) -> list[Expectation]:
        """The entries of ``node_expect``, which ``variable_problems`` has checked."""
        return read_expectations(self.variables, self.variables.get)

    @property
    def refused(self) -> list[str]:
        """What the variables of the inventory and of the plays refuse."""
        of_plays = [value(trait, "variables") or {} for trait in self.variables.get(TRAITS, {}).values()]
        lists = [(name, _as_list(value(variables, name))) for variables in (self.variables, *of_plays)
                 for name in REFUSING if value(variables, name) is not None
                 and not is_role_default(name, value(variables, name))]
        effects = sorted({str(effect).strip() for _name, effects in lists for effect in effects})
        return effects if REPLACING in dict(lists) else [*effects, BY_CAUSE]

    def pod_names(self, services: Container[str]) -> list[str]:
        """Return the names and patterns of pods in its entries, and then those in its expectations."""
        mappings = self.variables.get("calico_nat_floating_ip_mappings") or ()
        sources = [entry["from"] for entry in self.variables.get(EGRESS) or ()]
        return [*names_of_pods(mappings),
                *(source for source in sources if not valid_networks([source])),
                *(name for entry in self.expectations for name in entry.pod_names(services))]

    def named_pods(self, export: Export) -> dict[str, list[str]]:
        """Return the addresses of each pod of this node that such a name selects."""
        selectors = self.pod_names(export.layout.services)
        return {name: addresses for name, addresses in export.pods_on(self.name).items()
                if any(selects(selector, name) for selector in selectors)}

    def address(self, version: int) -> str | None:
        """Return the first address of a family."""
        return next((address for address in self.addresses if family(address) == version), None)

    def runs_calico(self, module: str) -> bool:
        """Return whether ``node_calico_nat``, or else its own list, selects one of Calico's modules."""
        return self.switch("node_calico_nat", has_own_list(module, self.variables, self.variables.get))

    def switch(self, name: str, default: bool) -> bool:
        """Return a variable that is true or false."""
        return bool(boolean(self.variables.get(name, default), strict=False))


def _as_list(given: object) -> list[Any]:
    return given.split(",") if isinstance(given, str) and given else list_or_empty(given)


def find_nodes(export: Export, hosts: Mapping[str, Mapping[str, Any]], settings: Settings) -> list[Node]:
    """Return the hosts that have a Node. ``hosts`` has the variables of each host. Raises ``ScenarioError``."""
    known = _by_name_and_address(export)
    nodes: dict[str, Node] = {}
    for host in dict.fromkeys([*settings.hosts, *sorted(set(hosts) - set(LOCALHOST))]):
        if host not in hosts or host in LOCALHOST:
            raise ScenarioError(f"hosts: {host} is not a remote host of the inventory")
        # node_name comes late, so that a wrong value fails the checks instead of selecting another Node.
        keys = [host, *(hosts[host].get(name) for name in (
            "ansible_host", "kube_nat_node_name", "node_name", "kube_override_hostname")), host.partition(".")[0]]
        item = next((known[key] for key in (str(key).lower() for key in keys if key) if key in known), None)
        if item is not None and item["metadata"]["name"] not in nodes:
            nodes[item["metadata"]["name"]] = Node(host, _in_container(hosts[host], settings), item)
        elif host in settings.hosts:
            raise ScenarioError(f"hosts: {host} has no Node of its own in the export. Set its variable node_name")
    if not nodes:
        raise ScenarioError("no host of the inventory has the name or an address of a Node in the export, so nothing "
                            "can be tested. Export the nodes too, or set the variable node_name of the hosts")
    return list(nodes.values())


def _in_container(of_host: Mapping[str, Any], settings: Settings) -> dict[str, Any]:
    """Return the variables that count in a container. Another port or jump host changes nothing there."""
    variables = {name: given for name, given in of_host.items() if name != DESTINATION}
    if settings.is_made_up:
        return {"node_kube_nat": False, **variables, WITHOUT_EXPORT: True}
    return variables


def machine_warnings(export: Export, hosts: Mapping[str, Mapping[str, Any]], nodes: Sequence[Node]) -> list[str]:
    """Return the warnings about real hosts that can be the same machine. Each container is a machine of its own.

    A host without a Node counts only if it is in all plays of a host with one. Others can be aliases for other roles.
    """
    plays_of_nodes = {_plays(node.variables) for node in nodes}
    destinations = {host: Destination(*variables[DESTINATION]) for host, variables in hosts.items()
                    if DESTINATION in variables and host not in LOCALHOST
                    and any(plays <= _plays(variables) for plays in plays_of_nodes)}
    machines = machines_in(destinations, NodeIndex(export.kinds["Node"]))
    return list(same_machine_warnings(machines, destinations))


def _plays(variables: Mapping[str, Any]) -> frozenset[str]:
    return frozenset(name for name in variables.get(TRAITS, ()) if name.startswith("play "))


def _by_name_and_address(export: Export) -> dict[str, Item]:
    nodes = [Node("", {}, item) for item in export.kinds["Node"]]
    for node in nodes:
        if not is_name(node.name):
            raise ScenarioError(f"Node {short_repr(node.name)}: metadata.name is not a valid name")
    return {**{node.name.partition(".")[0]: node.item for node in nodes},
            **{address: node.item for node in nodes for address in node.addresses},
            **{node.name: node.item for node in nodes}}
