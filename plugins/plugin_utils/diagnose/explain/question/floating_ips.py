# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the pod of a floating IP, and the node that translates it."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from .....module_utils.cluster.kept_fields import FLOATING_IPS_ANNOTATION
from .....module_utils.cluster.workloads import Pod
from .....module_utils.felix.floating_ips.objects import read_endpoints
from .....module_utils.kube_proxy.objects.cluster import Node
from .....module_utils.own_table.mapping_keys import PortRange
from .....module_utils.pods.cluster_pods import ClusterPods
from .....module_utils.text_enum import TextEnum
from .names import family_at
from .pods import guess_node, objects_of, pod_at


class MappingOrigin(TextEnum):
    """What says that an address is a floating IP."""

    INVENTORY = "inventory"
    #: The annotation of a Pod, or a WorkloadEndpoint.
    OBJECTS = "objects"
    RULES = "rules"


class NodeMapping(NamedTuple):
    """Where one node leads the floating IP of a question, or is meant to."""

    origin: MappingOrigin
    node: str
    #: Empty if the mapping only names its pod, and that pod was not found.
    internal: str
    #: NAMESPACE/NAME, if the mapping names its pod.
    pod_name: str = ""
    #: The node that has ``internal``; empty until it is looked up.
    pod_node: str = ""
    #: The key ``ports`` of a mapping in the inventory; None if it has none.
    ports: Sequence[PortRange] | None = None


#: Returns the mappings of an address, besides those in the objects of the cluster.
MappingsOf = Callable[[str], Sequence[NodeMapping]]


def mappings_in_objects(address: str, items: Sequence[Any]) -> Iterator[NodeMapping]:
    """Yield the mappings that Pods and WorkloadEndpoints have for an address."""
    annotated = [item for item in objects_of("Pod", items) if FLOATING_IPS_ANNOTATION in item.annotations]
    for item in (*annotated, *objects_of("WorkloadEndpoint", items)):
        spec = item.mapping(item.raw, "spec", "spec")
        node = item.text(spec, "nodeName", "spec.nodeName") or item.text(spec, "node", "spec.node")
        for floating in read_endpoints([item.raw], node)[0] if node else ():
            if floating.external.text == address:
                yield NodeMapping(MappingOrigin.OBJECTS, node, floating.internal.text,
                                  f"{item.namespace}/{item.name}", pod_node=node)


def located_mappings(address: str, mappings: Sequence[NodeMapping], items: Sequence[Any],
                     nodes: Mapping[str, Node]) -> list[NodeMapping]:
    """Return the mappings with the address and the node of their pods."""
    directory = ClusterPods.of(items) if any(not mapping.internal for mapping in mappings) else ClusterPods()
    owners = {internal: _node_with(internal, items, nodes)
              for internal in {mapping.internal for mapping in mappings if mapping.internal}}
    located = []
    for mapping in mappings:
        if mapping.internal:
            located.append(mapping._replace(pod_node=mapping.pod_node or owners[mapping.internal] or mapping.node))
            continue
        pod = directory.find(mapping.pod_name)
        internal = pod.addresses.get(family_at(address), "")
        # Only the node of a named pod gets the rule.
        located.append(mapping._replace(node=pod.node, internal=internal, pod_node=pod.node)
                       if internal and pod.node else mapping)
    return located


def deciding_mapping(mappings: Sequence[NodeMapping], first_node: str) -> NodeMapping | None:
    """Return the mapping that a connection uses. ``first_node``: the first one on its path, if that is known.

    Without a mapping on that node, the network is taken to lead the address to the node of its pod. Of two mappings on
    one node, Felix uses the lower text.
    """
    return min(mappings, default=None, key=lambda mapping: (
        not mapping.internal, mapping.node != first_node, mapping.origin is MappingOrigin.RULES,
        mapping.node != mapping.pod_node, mapping.internal, mapping.node))


def pod_of(mapping: NodeMapping, items: Sequence[Any]) -> Pod | None:
    """Return the pod to which a located mapping leads; None if nothing names it."""
    pod = pod_at(mapping.internal, items)
    if pod and not pod.is_host_network:
        return pod
    namespace, _slash, name = mapping.pod_name.partition("/")
    return Pod(namespace, name, mapping.pod_node, (mapping.internal,)) if name else None


def _node_with(address: str, items: Sequence[Any], nodes: Mapping[str, Node]) -> str:
    if pod := pod_at(address, items):
        return pod.node
    owner = next((node.name for node in nodes.values() if address in node.addresses), "")
    return owner or guess_node(address, nodes, items, [])
