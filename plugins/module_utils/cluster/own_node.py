# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which Node of the cluster a host is.

A host is the Node that has its name. Otherwise it is the one that the controller has found for the inventory's names
of the host: the option ``node_candidates``.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from ..netfilter.errors import NetfilterError
from ..reconcile.states import ModuleOptions
from .input import cluster_objects


class OwnNode(NamedTuple):
    """The name of a host in the cluster."""

    name: str
    #: False if the cluster has Nodes, and none of them is this host.
    is_node: bool
    #: The objects of the cluster, if they were given or had to be read.
    objects: Sequence[Any] | None


def find_own_node(name: str, options: ModuleOptions, objects: Sequence[Any] | None, warnings: list[str]) -> OwnNode:
    """Return the Node of the host that calls itself ``name``.

    Raises ``NetfilterError`` if several Nodes fit, and what ``cluster_objects`` raises.
    """
    candidates = options.node_candidates or ()
    if name in candidates:
        return OwnNode(name, True, objects)
    objects = cluster_objects(options, objects, warnings)
    nodes = node_names(objects or ())
    if not nodes or name in nodes:
        return OwnNode(name, True, objects)
    if len(candidates) > 1:
        raise NetfilterError(f"node_name: the inventory's name and address of this host fit several Nodes: "
                             f"{', '.join(candidates)}. Set node_name to the right one")
    if candidates:
        return OwnNode(candidates[0], True, objects)
    return OwnNode(name, False, objects)


def own_node_name(name: str, options: ModuleOptions, objects: Sequence[Any] | None) -> str:
    """Return the name that :func:`find_own_node` finds; ``name`` if that fails, which the comparison reports."""
    try:
        return find_own_node(name, options, objects, []).name
    except (NetfilterError, ValueError):
        return name


def node_names(objects: Iterable[Any]) -> set[str]:
    """Return the names of the Nodes. The code that reads the objects reports invalid ones."""
    return {str(item["metadata"].get("name")) for item in objects
            if isinstance(item, dict) and item.get("kind") == "Node" and isinstance(item.get("metadata"), dict)}
