# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the addresses and the node of the source."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .....module_utils.cluster.workloads import Pod
from .....module_utils.kube_proxy.objects.cluster import Node
from .....module_utils.messages import short_repr
from .names import Names, family_at, identifies_host
from .pods import guess_node, pod_at, pod_named


class Source(NamedTuple):
    """Where connections start."""

    #: Such as ``pod shop/cart-7d9f``.
    title: str
    #: Empty for a source outside the cluster.
    node: str
    #: Empty for a process on the node, whose address follows from the route.
    addresses: Sequence[str] = ()
    pod: Pod | None = None

    def can_use(self, family: str) -> bool:
        """Return whether the source has an address of a family, or may have one."""
        return not self.addresses or family in map(family_at, self.addresses)


def find_source(names: Names, items: Sequence[Any], nodes: Mapping[str, Node], notes: list[str]) -> Source:
    """Return the source, and add to ``notes`` what was assumed. Raises ``ValueError``."""
    if names.node:
        if names.node not in nodes:
            raise ValueError(f"source: the cluster has no Node {short_repr(names.node)}. Write a pod as NAMESPACE/NAME")
        return Source(f"node {names.node}", names.node)
    return _by_name(names, items, notes) if names.pod else _by_address(names.address, items, nodes, notes)


def _by_name(names: Names, items: Sequence[Any], notes: Sequence[str]) -> Source:
    pod = pod_named(names.pod_namespace, names.pod, items, "source")
    if pod is None:
        raise ValueError(". ".join([
            f"source: no Pod and no endpoint has the name {short_repr(f'{names.pod_namespace}/{names.pod}')}", *notes,
            "Check the name, or give the address of the pod. A cluster file must contain the Pod"]))
    return Source(f"pod {pod.title}", pod.node, () if pod.is_host_network else pod.addresses, pod)


def _by_address(address: str, items: Sequence[Any], nodes: Mapping[str, Node], notes: list[str]) -> Source:
    if not identifies_host(address):
        raise ValueError(f"source: {address} does not identify a host. For a process on a node, give the node's name")
    for node in nodes.values():
        if address in node.addresses:
            return Source(f"node {node.name}", node.name, [address])
    if pod := pod_at(address, items):
        return Source(f"pod {pod.title}", pod.node, [address], pod)
    return Source(address, guess_node(address, nodes, items, notes), [address])
