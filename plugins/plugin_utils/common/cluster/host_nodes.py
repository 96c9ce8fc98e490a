# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Nodes that a host's names and addresses fit: the modules' option ``node_candidates``."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import Any, NamedTuple

from ....module_utils.cluster.node_addresses import NodeAddresses
from ..command_state import STATE
from ..run_store import once_per_run
from ..variables.settings import Variables
from .file import load_items, no_garbage_collection


class InventoryHost(NamedTuple):
    """What an inventory says about a host."""

    name: str
    #: ``ansible_host``: an address or another name.
    address: str = ""
    #: The names of all hosts.
    inventory: Sequence[str] = ()


class NodeIndex:
    """The Nodes of a cluster by their names and addresses."""

    def __init__(self, items: Iterable[Any]) -> None:
        items = list(items)
        self.names: set[str] = set()
        self._addresses = NodeAddresses(items)
        self._by_address: dict[str, set[str]] = {}
        self._by_short_name: dict[str, set[str]] = {}
        for item in items:
            # The modules report invalid objects.
            with suppress(LookupError, TypeError, AttributeError):
                if item["kind"] == "Node":
                    self._add(item)

    def _add(self, item: dict[str, Any]) -> None:
        name = item["metadata"]["name"]
        self._by_short_name.setdefault(name.partition(".")[0], set()).add(name)
        self.names.add(name)
        for entry in item["status"]["addresses"]:
            self._by_address.setdefault(_canonical(entry["address"]), set()).add(name)

    def candidates(self, host: InventoryHost) -> list[str]:
        """Return the Node that a host's name and address fit; several if they leave a choice or contradict."""
        texts = filter(None, map(_canonical, (host.name, host.address)))
        matches = [nodes for text in texts if (nodes := self._fitting(text, host))]
        if not matches:
            return []
        return sorted(set.intersection(*matches) or set.union(*matches))

    def of_machine(self, host: InventoryHost, hostname: str, addresses: Sequence[str]) -> list[str]:
        """Return the Nodes that the machine of a host fits. An address takes no Node from the host of that name."""
        if hostname in self.names:
            return [hostname]
        return [node for node in self._addresses.nodes_with(addresses) if not _is_other_host(node, host)]

    def only_node(self, host: InventoryHost, text: str) -> str:
        """Return the Node that one name or address of a host fits; empty if none does, or several do."""
        nodes = self._fitting(_canonical(text), host) if _canonical(text) else set()
        return min(nodes) if len(nodes) == 1 else ""

    def _fitting(self, text: str, host: InventoryHost) -> set[str]:
        """Return the Nodes that one name or address of a host fits."""
        if text in self.names:
            return {text}
        if text in self._by_address or _is_address(text):
            return self._by_address.get(text, set())
        # A domain may be added or left out, unless another host of the inventory fits the Node as well.
        nodes = [node for node in self._by_short_name.get(text.partition(".")[0], ()) if _is_same_name(node, text)]
        return {node for node in nodes if not _is_other_host(node, host)}


def _is_other_host(node: str, host: InventoryHost) -> bool:
    return any(_is_same_name(node, other.lower()) for other in host.inventory if other != host.name)


def is_decision(node_name: object, host: str) -> bool:
    """Return whether the option ends the search. Many inventories set it to ``inventory_hostname``, which does not."""
    return bool(node_name) and str(node_name).lower() != host.lower()


def is_named(host: str, node_name: object, template: object) -> bool:
    """Return whether the user has named a host. A template that repeats each host's own name says nothing."""
    name = str(node_name or "").lower()
    if name not in (host.lower(), host.lower().partition(".")[0]):
        return bool(name)
    return str(template).lower() == name


def node_candidates(cluster_file: str, node_name: object, variables: Variables, is_own_host: bool = True) -> list[str]:
    """Return the option ``node_candidates`` for the host of a task. Raises ``ClusterFileError``.

    ``cluster_file``: a reduced file. ``node_name``: that option. ``is_own_host``: False if the task works on another
    machine or on saved files, so that the inventory tells nothing about a node without a name.
    """
    index = node_index(cluster_file)
    given, host = str(node_name or ""), str(variables.raw["inventory_hostname"])
    if given in index.names:
        return [given]
    if is_decision(given, host):
        return []
    if not given and not is_own_host:
        return []
    address = str(variables.get("ansible_host") or "")
    named = InventoryHost(host, address, (variables.raw.get("groups") or {}).get("all", ()))
    candidates = index.candidates(named)
    if not candidates and is_own_host and (identity := STATE.identities.get(host)):
        return index.of_machine(named, *identity)
    return candidates


def node_index(cluster_file: str) -> NodeIndex:
    """Return the Nodes of a reduced file. Raises ``ClusterFileError``."""
    return once_per_run("nodes", [cluster_file], lambda _name: _read_index(cluster_file))


def _read_index(cluster_file: str) -> NodeIndex:
    with no_garbage_collection():
        return NodeIndex(load_items(cluster_file))


def _canonical(text: str) -> str:
    """Return a name or address in one spelling; empty for those that every machine has."""
    try:
        address = ip_address(text)
    except ValueError:
        name = text.lower().rstrip(".")
        return "" if name.partition(".")[0] == "localhost" else name
    return "" if address.is_loopback else str(address)


def _is_address(text: str) -> bool:
    return ":" in text or text.replace(".", "").isdecimal()


def _is_same_name(first: str, second: str) -> bool:
    """Return whether two names are equal, or one is the other with a domain."""
    return f"{first}.".startswith(f"{second}.") or f"{second}.".startswith(f"{first}.")
