# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which Node of the cluster a host is.

A host is the Node that has its name. Otherwise it is the one that the controller has found for the inventory's names
of the host: the option ``node_candidates``. A host that no option names is finally the Node whose address it has.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ..messages import first_names
from ..netfilter.errors import NetfilterError
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..reconcile.states import ModuleOptions
from .input import cluster_objects
from .node_addresses import NodeAddresses, fixed_addresses


class OwnNode(NamedTuple):
    """The name of a host in the cluster."""

    name: str
    #: False if the cluster has Nodes, and none of them is this host.
    is_node: bool
    #: The objects of the cluster, if they were given or had to be read.
    objects: Sequence[Any] | None


def find_own_node(name: str, options: ModuleOptions, objects: Sequence[Any] | None, warnings: list[str],
                  node: NodeState | None = None) -> OwnNode:
    """Return the Node of the host that calls itself ``name``.

    Raises ``NetfilterError`` if several Nodes fit, and what ``cluster_objects`` raises.
    """
    candidates = options.node_candidates or ()
    if name in candidates:
        return OwnNode(name, True, objects)
    objects = cluster_objects(options, objects, warnings)
    nodes = node_names(objects or ())
    if name in nodes or not (nodes or candidates):
        return OwnNode(name, True, objects)
    if not candidates and node and name == node.hostname():
        candidates = _nodes_by_address(objects or (), node)
    if len(candidates) > 1:
        raise NetfilterError(f"node_name: the names and addresses of this host fit several Nodes: "
                             f"{first_names(candidates)}. Set node_name to the right one")
    if candidates:
        return OwnNode(candidates[0], True, objects)
    return OwnNode(name, False, objects)


def _nodes_by_address(objects: Sequence[Any], node: NodeState) -> list[str]:
    known = NodeAddresses(objects)
    # The links come with all routes, so they take longer to read.
    return known.nodes_with(node.addresses()) and known.nodes_with(fixed_addresses(node.read(NETWORK).links))


def own_node_name(node: NodeState, options: ModuleOptions, objects: Sequence[Any] | None) -> str:
    """Return the name that :func:`find_own_node` finds; the host's own if that fails, which the comparison reports."""
    name = options.node_name or node.hostname()
    try:
        return find_own_node(name, options, objects, [], node).name
    except (NetfilterError, ValueError):
        return name


def node_names(objects: Iterable[Any]) -> set[str]:
    """Return the names of the Nodes. The code that reads the objects reports invalid ones."""
    return {str(item["metadata"].get("name")) for item in objects
            if isinstance(item, dict) and item.get("kind") == "Node" and isinstance(item.get("metadata"), dict)}
