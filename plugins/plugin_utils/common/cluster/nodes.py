# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts Node objects to what the inventory plugin ``cluster`` needs."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ....module_utils.cluster.fields import KubernetesObject
from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kinds import EXPORT_COMMAND
from ....module_utils.kube_proxy.objects.cluster import ZONE_LABEL
from ....module_utils.netfilter.rules.addresses import parse_address

_ROLE_PREFIX = "node-role.kubernetes.io/"
_minor_version = re.compile(r"v?([0-9]+)\.([0-9]+)").match


def describe_nodes(source: str, items: Iterable[Any]) -> list[dict[str, Any]]:
    """Return the host variable ``nodenet_node`` of each Node, sorted by name; ignore objects of other kinds.

    ``source``: the file or server of the objects, for messages. Raises ``ClusterFileError`` if there is no Node, and
    ``ObjectError`` if one is invalid.
    """
    nodes: dict[str, dict[str, Any]] = {}
    for raw in items:
        if isinstance(raw, dict) and raw.get("kind") == "Node":
            item = KubernetesObject("Node", raw, [], namespaced=False)
            node = _describe(item)
            if nodes.setdefault(item.name, node) != node:
                raise item.error("metadata.name", item.name, "appears twice, with different content")
    if not nodes:
        raise ClusterFileError(f"{source} contains no Node. The inventory needs the Node objects of the cluster. To "
                               f"export them: {EXPORT_COMMAND}")
    return [nodes[name] for name in sorted(nodes)]


def internal_ip(node: Mapping[str, Any]) -> str:
    """Return the first InternalIP of a described node; empty if it has none that is a valid address."""
    for entry in node["addresses"]:
        if entry["type"] == "InternalIP":
            try:
                return parse_address(entry["address"]).text
            except ValueError:
                continue
    return ""


def group_names(node: Mapping[str, Any]) -> Iterator[str]:
    """Yield the groups of a described node. The names can contain characters that Ansible does not allow."""
    labels = node["labels"]
    yield from (f"role_{label[len(_ROLE_PREFIX):]}" for label in labels if label.startswith(_ROLE_PREFIX))
    if labels.get(ZONE_LABEL):
        yield f"zone_{labels[ZONE_LABEL]}"
    if "Ready" in node["conditions"]:
        yield "node_ready" if node["conditions"]["Ready"] == "True" else "node_not_ready"
    version = _minor_version(node["kubelet_version"])
    if version:
        yield f"kubelet_{version[1]}_{version[2]}"


def _describe(item: KubernetesObject) -> dict[str, Any]:
    status = item.mapping(item.raw, "status", "status")
    info = item.mapping(status, "nodeInfo", "status.nodeInfo")
    return {
        "name": item.name,
        "labels": {name: item.text(item.labels, name, f"metadata.labels[{name}]") for name in item.labels},
        "kubelet_version": item.text(info, "kubeletVersion", "status.nodeInfo.kubeletVersion"),
        "addresses": [{key: item.text(entry, key, f"status.addresses[].{key}") for key in ("type", "address")}
                      for entry in item.mappings(status, "addresses", "status.addresses")],
        "conditions": {item.text(entry, "type", "status.conditions[].type"):
                       item.text(entry, "status", "status.conditions[].status")
                       for entry in item.mappings(status, "conditions", "status.conditions")},
    }
