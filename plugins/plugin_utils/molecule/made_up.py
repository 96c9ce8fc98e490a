# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes up Nodes and Pods for a scenario without an export, so that each name and pattern has a pod.

Each host with entries becomes a Node. A pod runs on the first host whose entry names it. Its address comes from the
networks that the variables name, or else from a default network. Only the checks get these objects. The containers
show the pods as real nodes do.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from ipaddress import ip_address, ip_network

from ansible.constants import LOCALHOST
from ansible.module_utils.common.validation import check_type_list

from ...module_utils.expectations.expectation import as_address
from ...module_utils.expectations.layout import valid_networks
from ...module_utils.pods.selection import ANY_POD, selects
from ..common.node.exported_pods import pool_networks_in
from ..common.variables.settings import EGRESS, INGRESS
from .export import Item, family, plain
from .network import is_in
from .nodes import Node
from .settings import ScenarioError
from .variables import TASKS, InventoryHost

_DEFAULT_PODS = {4: "10.244.0.0/16", 6: "fd00:244::/56"}
_FIRST_NODE = {4: ip_address("198.18.0.11"), 6: ip_address("2001:2::11")}
#: The length of the prefix of one Node's pods.
_BLOCK = {4: 24, 6: 64}
#: The host and the addresses of each pod, by NAMESPACE/NAME.
PodPlaces = Mapping[str, tuple[str, Sequence[str]]]


def made_up_cluster(hosts: Mapping[str, InventoryHost], earlier: PodPlaces | None = None,
                    earlier_hosts: Collection[str] = ()) -> list[Item]:
    """Return the objects. Raises ``ScenarioError`` if the inventory needs a real export, or has no entries.

    ``earlier``: the pods of the base. They go on running, unless only entries of other hosts name them now.
    ``earlier_hosts``: its hosts with entries. They stay Nodes, so that the review sees them lose their last entry.
    """
    nodes = []
    for name, host in sorted(hosts.items()):
        node = Node(name, {"node_kube_nat": False, **host["variables"]}, {})
        lists_services = TASKS in node.variables and "kube_nat_services" in node.variables
        if host.get("names_services") or (node.switch("node_kube_nat", False) and not lists_services):
            raise ScenarioError(f"the setting cluster is missing, but the variables or tasks of {name} have a cluster "
                                "or Services. Set it to the path of an export")
        if name not in LOCALHOST and (node.gets_rules or name in earlier_hosts):
            nodes.append(node)
    if not nodes:
        raise ScenarioError("the setting cluster is missing, and no host has entries. Set it to the path of an export")
    return _MadeUpCluster(nodes, earlier or {}).items()


def _mappings(node: Node) -> list[Item]:
    return list(node.variables.get("calico_nat_floating_ip_mappings") or ())


def _pod_networks(node: Node) -> list[str]:
    return [*valid_networks(check_type_list(node.variables.get("node_pod_networks") or [])),
            *pool_networks_in(node.variables.get("calico_nat_masq_pools"))]


class _MadeUpCluster:
    """The networks and pods of some hosts."""

    def __init__(self, nodes: list[Node], earlier: PodPlaces) -> None:
        self._nodes = nodes
        self._blocks: dict[str, list[str]] = {node.host: [] for node in nodes}
        self._pods: dict[str, tuple[str, Sequence[str]]] = {}
        self._versions = {4, *(family(address) for _host, addresses in earlier.values() for address in addresses)}
        # The addresses that entries give come first, so that no other host gets their networks.
        for node in nodes:
            self._add_given_addresses(node)
        for node in nodes:
            for version in sorted(self._versions):
                self._add_block(node, version)
        self._keep_pods(earlier)
        self._add_named_pods()
        self._add_expected_pods()

    def items(self) -> list[Item]:
        """Return the Nodes and the Pods."""
        names = {node.host: str(node.variables.get("node_name") or node.host).lower() for node in self._nodes}
        nodes = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": names[node.host]},
                  "spec": {"podCIDRs": self._blocks[node.host]},
                  "status": {"addresses": [{"type": "InternalIP", "address": address}
                                           for address in self._addresses_of(node, position)]}}
                 for position, node in enumerate(self._nodes)]
        pods = [{"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": names[host]},
                 "metadata": {"namespace": name.partition("/")[0], "name": name.partition("/")[2]},
                 "status": {"phase": "Running", "podIPs": [{"ip": address} for address in addresses],
                            "conditions": [{"type": "Ready", "status": "True"}]}}
                for name, (host, addresses) in self._pods.items()]
        return [*nodes, *pods]

    def _addresses_of(self, node: Node, position: int) -> Iterator[str]:
        given = as_address(str(node.variables.get("ansible_host") or node.host))
        for version in sorted(self._versions):
            is_usable = given and family(given) == version and not ip_address(given).is_loopback
            yield str(given if is_usable else _FIRST_NODE[version] + position)

    def _add_given_addresses(self, node: Node) -> None:
        entries = node.variables.get(EGRESS) or ()
        self._versions.update(map(family, (*_pod_networks(node), *(mapping["external"] for mapping in _mappings(node)),
                                           *(entry["address"] for entry in entries))))
        self._versions.update(family(text) for entry in node.variables.get(INGRESS) or ()
                              for text in (entry.get("address") or "", *check_type_list(entry["allow"])))
        for address in (plain(mapping["internal"]) for mapping in _mappings(node) if mapping.get("internal")):
            if not self._is_taken(address):
                self._pods[f"default/pod-{len(self._pods)}"] = node.host, [address]
                self._claim(node, str(ip_network(f"{address}/{_BLOCK[family(address)]}", strict=False)))
        for network in valid_networks([entry["from"] for entry in entries]):
            if ip_network(network).prefixlen >= _BLOCK[family(network)]:
                self._claim(node, str(ip_network(network).supernet(new_prefix=_BLOCK[family(network)])))

    def _add_block(self, node: Node, version: int) -> None:
        """Give a host a network of this family, unless it has one."""
        if any(family(block) == version for block in self._blocks[node.host]):
            return
        sources = valid_networks([entry["from"] for entry in node.variables.get(EGRESS) or ()])
        for network in map(ip_network, (*_pod_networks(node), *sources, _DEFAULT_PODS[version])):
            if network.version != version or not network.prefixlen:
                continue
            blocks = network.subnets(new_prefix=max(network.prefixlen, _BLOCK[version]))
            if any(self._claim(node, str(block)) for block in blocks):
                return

    def _claim(self, node: Node, block: str) -> bool:
        """Give a host a network unless one has it. Return whether it was free."""
        is_free = not any(is_in(block, blocks) for blocks in self._blocks.values())
        if is_free:
            self._blocks[node.host].append(block)
        return is_free

    def _keep_pods(self, earlier: PodPlaces) -> None:
        """A pod gets a new address in each family in which its old one is no longer of its host."""
        nodes = {node.host: node for node in self._nodes}
        selectors = {node.host: node.pod_names(()) for node in self._nodes}
        kept = {}
        for name, (host, addresses) in earlier.items():
            hosts = [other for other, own in selectors.items() if any(selects(selector, name) for selector in own)]
            if host in nodes and (host in hosts or not hosts):
                kept[name] = self._pods[name] = host, [
                    address for address in addresses
                    if is_in(address, self._blocks[host]) and not self._is_taken(address)]
        for name, (host, addresses) in kept.items():
            by_family = {family(address): address for address in (*self._free_addresses(nodes[host]), *addresses)}
            self._pods[name] = host, list(by_family.values())

    def _add_expected_pods(self) -> None:
        """A destination is a Service, unless its kind says otherwise or a pod has that name."""
        for node in self._nodes:
            for entry in node.expectations:
                if entry.via and {node.host, "all", *node.variables.get("group_names", ())}.isdisjoint(entry.via):
                    continue
                for selector in entry.pod_names([entry.target.name]):
                    if not any(selects(selector, name) for name in self._pods):
                        self._pods[selector.replace(ANY_POD, "pod-0")] = node.host, list(self._free_addresses(node))

    def _add_named_pods(self) -> None:
        """A pattern gets one pod for each address that it has, because only one node can have an address."""
        suffixes: dict[tuple[str, str], int] = {}
        for node in self._nodes:
            names = [mapping["endpoint"] for mapping in _mappings(node) if not mapping.get("internal")]
            for entry in node.variables.get(EGRESS) or ():
                if not valid_networks([entry["from"]]):
                    suffix = suffixes.setdefault((entry["from"], entry["address"]), len(suffixes))
                    names.append(entry["from"].replace("*", f"pod-{suffix}"))
            for name in names:
                if name not in self._pods:
                    self._pods[name] = node.host, list(self._free_addresses(node))

    def _free_addresses(self, node: Node) -> Iterator[str]:
        for block in {family(block): block for block in reversed(self._blocks[node.host])}.values():
            hosts = (str(address) for address in ip_network(block).hosts())
            yield next((address for address in hosts if not self._is_taken(address)), block.partition("/")[0])

    def _is_taken(self, address: str) -> bool:
        return any(address in addresses for _host, addresses in self._pods.values())
