# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds kube-proxy's options and version in the objects of a cluster."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ...cluster.kept_fields import PROXY_CONFIG_KEY
from ...cluster.lenient import value_at
from ...cluster.reduce import is_proxy_config
from ...netfilter.rules.addresses import parse_address, parse_network
from ..options import IPTABLES, LOCALHOST_CIDRS, PRIMARY
from ..versions import PROXY_VERSIONS
from .configuration import gates_in_configuration, options_in_configuration
from .sources import Source, source_with_version

#: The names of the sources.
PROXY_CONFIG, NODE_OBJECT = "ConfigMap kube-proxy", "Node object"

_NODE_CIDR: dict[str, Any] = {"mode": "node_cidr", "cidrs": [], "interface": None}


def add_cluster(rules: Sequence[Source], objects: Iterable[Any], node_name: str, warnings: list[str],
                implied: Sequence[str] = (), former: Sequence[str] = ()) -> list[Source]:
    """Return the sources ``rules``, the ConfigMap ``kube-system/kube-proxy`` and the Node object, as far as they exist.

    Fields that do not have the expected type are ignored: the module reports them when it reads the cluster.
    ``implied``: the addresses that may be the only ones to accept node ports if none are configured.
    ``former``: the CIDRs of addresses that only the rules still have. They contradict no configuration.
    """
    configuration: dict[str, Any] = {}
    node: Any = None
    for item in objects:
        kind, name = value_at(item, "kind"), value_at(item, "metadata", "name")
        if kind == "Node" and name == node_name:
            node = item
        elif is_proxy_config(item):
            with suppress(ValueError, TypeError):
                configuration = options_in_configuration(json.loads(value_at(item, "data", PROXY_CONFIG_KEY)))
    pod_cidrs = value_at(node, "spec", "podCIDRs") or [value_at(node, "spec", "podCIDR")]
    info = value_at(node, "status", "nodeInfo")
    version = str(value_at(info, "kubeProxyVersion") or value_at(info, "kubeletVersion") or "")
    of_node = source_with_version(NODE_OBJECT, {}, version, warnings)
    return [
        *(source._replace(options=_complete(source.options, configuration, pod_cidrs, implied, former))
          for source in rules),
        Source(PROXY_CONFIG, configuration),
        # A node without rules must not get the faults of an early patch release because of its kubelet.
        of_node._replace(versions=[PROXY_VERSIONS[name].minor for name in of_node.versions]),
    ]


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
            configuration = json.loads(value_at(item, "data", PROXY_CONFIG_KEY))
            return str(value_at(configuration, "mode") or IPTABLES).lower()
    return ""


def configured_gates(objects: Iterable[Any]) -> dict[str, bool] | None:
    """Return the feature gates in the ConfigMap ``kube-system/kube-proxy``; None if there is no such ConfigMap."""
    for item in filter(is_proxy_config, objects):
        with suppress(ValueError, TypeError):
            return gates_in_configuration(json.loads(value_at(item, "data", PROXY_CONFIG_KEY)))
    return None


def _complete(rules: Mapping[str, Any], configuration: Mapping[str, Any], pod_cidrs: Sequence[Any],
              implied: Sequence[str], former: Sequence[str]) -> dict[str, Any]:
    """Return the options that the rules tell, with the configured values if these lead to the same rules.

    The rules have only the CIDRs of families with Services, and the addresses that the node had at that time.
    """
    options = dict(rules)
    cidrs = (rules.get("detect_local") or {}).get("cidrs")
    configured = configuration.get("detect_local")
    if cidrs and configured and _contains(configured["cidrs"], cidrs, equal=True):
        options["detect_local"] = configured
    elif cidrs and _contains(pod_cidrs, cidrs, equal=True):
        options["detect_local"] = _NODE_CIDR
    addresses, networks = rules.get("nodeport_addresses"), configuration.get("nodeport_addresses")
    if addresses and networks is not None and _selects(
            networks, [text for text in addresses if text not in former], implied):
        options["nodeport_addresses"] = networks
    return options


def _selects(networks: Sequence[str], addresses: Sequence[str], implied: Sequence[str]) -> bool:
    """Return whether the configured networks of node ports can lead to rules for these addresses."""
    if not networks:
        return bool(implied) and all(text == PRIMARY or text.partition("/")[0] in implied for text in addresses)
    # The rules do not tell which addresses are the primary ones.
    selected = [text for text in addresses if PRIMARY not in networks or text in LOCALHOST_CIDRS.values()]
    return PRIMARY not in selected and _contains([text for text in networks if text != PRIMARY], selected)


def _contains(networks: Sequence[Any], cidrs: Sequence[str], equal: bool = False) -> bool:
    """Return whether each of the CIDRs is in one of the networks, or is one of them if ``equal``."""
    try:
        parsed = [parse_network(network) for network in networks if network]
    except (ValueError, TypeError, AttributeError):
        return False
    inner = [(parse_network(cidr).text, parse_address(cidr.partition("/")[0])) for cidr in cidrs]
    return all(any(text == network.text or (not equal and network.contains(address)) for network in parsed)
               for text, address in inner)
