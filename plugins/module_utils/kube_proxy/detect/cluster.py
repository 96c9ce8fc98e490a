# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds kube-proxy's options and version in the objects of a cluster."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.lenient import value_at
from ...cluster.reduce import KUBEADM_KIND, is_proxy_config, proxy_config_text
from ...netfilter.rules.addresses import family_of, is_loopback, parse_address
from ...reconcile.origin import Origin
from ..options import IPTABLES
from ..versions import PROXY_VERSIONS
from .configuration import gates_in_configuration, options_in_configuration
from .pod_networks import pod_cidrs_of
from .sources import Source, source_with_version


class ClusterClues(NamedTuple):
    """What the ConfigMap ``kube-system/kube-proxy`` and the Node object tell."""

    #: All options; none without the ConfigMap.
    options: Mapping[str, Any] = {}
    version: Source = Source(Origin.NODE_OBJECT)
    pod_cidrs: Sequence[Any] = ()
    #: The addresses among which ``primary`` selects.
    primary: Sequence[str] = ()


def read_clues(objects: Sequence[Any], node_name: str, warnings: list[str]) -> ClusterClues:
    """Return what the objects tell. Fields of another type are ignored: the module reports them later."""
    configuration: dict[str, Any] = {}
    node: Any = None
    for item in objects:
        kind, name = value_at(item, "kind"), value_at(item, "metadata", "name")
        if kind == "Node" and name == node_name:
            node = item
        elif is_proxy_config(item):
            configuration = _configuration_in(item, warnings)
    info = value_at(node, "status", "nodeInfo")
    version = str(value_at(info, "kubeProxyVersion") or value_at(info, "kubeletVersion") or "")
    of_node = source_with_version(Origin.NODE_OBJECT, version, warnings)
    return ClusterClues(
        configuration,
        # A node without rules must not get the faults of an early patch release because of its kubelet.
        of_node._replace(versions=[PROXY_VERSIONS[name].minor for name in of_node.versions]),
        pod_cidrs_of(node),
        [ip for ip in node_addresses([node], node_name) if family_of(ip) and not is_loopback(parse_address(ip))])


def _configuration_in(config_map: Any, warnings: list[str]) -> dict[str, Any]:
    text = proxy_config_text(config_map)
    try:
        return options_in_configuration(json.loads(text)) if text else {}
    except (ValueError, TypeError):
        warnings.append("ConfigMap kube-system/kube-proxy: its configuration is ignored, because it is invalid. With "
                        "remote_src, it must be JSON")
        return {}


def node_addresses(objects: Iterable[Any], node_name: str) -> list[str]:
    """Return the internal and external IPs of the Node object; none if there is no such Node."""
    for item in objects:
        if value_at(item, "kind") == "Node" and value_at(item, "metadata", "name") == node_name:
            return [str(value_at(address, "address")) for address in value_at(item, "status", "addresses") or ()
                    if value_at(address, "type") in ("InternalIP", "ExternalIP")]
    return []


def configured_mode(objects: Iterable[Any]) -> str:
    """Return the mode in the ConfigMap ``kube-system/kube-proxy``, such as ``nftables``; empty if there is none."""
    for item in filter(is_proxy_config, objects):
        with suppress(ValueError, TypeError):
            configuration = json.loads(proxy_config_text(item))
            # kubeadm's own configuration says nothing about the mode.
            if value_at(configuration, "kind") != KUBEADM_KIND:
                return str(value_at(configuration, "mode") or IPTABLES).lower()
    return ""


def configured_gates(objects: Iterable[Any]) -> dict[str, bool] | None:
    """Return the feature gates in the ConfigMap ``kube-system/kube-proxy``; None if there is no such ConfigMap."""
    for item in filter(is_proxy_config, objects):
        with suppress(ValueError, TypeError):
            return gates_in_configuration(json.loads(proxy_config_text(item)))
    return None
