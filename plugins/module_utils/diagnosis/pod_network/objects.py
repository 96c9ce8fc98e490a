# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What Nodes and the objects of Calico and flannel say about the pod network. A missing or invalid field is unknown."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ...cluster.kept_fields import CALICO_PREFIX, FLANNEL_PREFIX
from ...netfilter.model import IPV4, IPV6
from ...netfilter.rules.addresses import parse_address
from ...trace.model.ranges import Ranges, contains
from ...trace.model.values import network_ranges

#: Kinds of links that carry the packets of pods in others.
VXLAN, IPIP, WIREGUARD = "vxlan", "ipip", "wireguard"
_BLOCK_SIZES = {IPV4: 26, IPV6: 122}


class Pool(NamedTuple):
    """An IPPool of Calico."""

    name: str
    network: str
    addresses: Ranges
    nat_outgoing: bool
    #: ``VXLAN`` or ``IPIP``; empty if the pool has no tunnel, or if the snapshot is too old to tell.
    tunnel: str
    #: The tunnel is used only for nodes in other subnets.
    is_cross_subnet: bool
    #: The prefix length of its blocks.
    block_size: int
    is_disabled: bool


class CniNode(NamedTuple):
    """What a Node publishes in one address family."""

    #: None if it has no such condition.
    is_ready: bool | None = None
    #: The address that Calico has chosen for it, and the same with its prefix length.
    calico_address: str = ""
    calico_network: str = ""
    #: The same for flannel, and its backend, such as ``vxlan`` or ``host-gw``.
    flannel_address: str = ""
    flannel_backend: str = ""
    #: Those of flannel's VXLAN device.
    vni: int = 0
    mac: str = ""


class CniObjects(NamedTuple):
    """The pod network of one address family."""

    pools: list[Pool]
    nodes: dict[str, CniNode]
    #: The blocks of Calico's pools by the name of their Node.
    blocks: dict[str, list[str]]

    def pool_of(self, address: int) -> Pool | None:
        """Return the pool that has an address."""
        return next((pool for pool in self.pools if contains(pool.addresses, address)), None)


def read_cni_objects(items: Iterable[Any], family: str) -> CniObjects:
    """Return the pod network that the objects of a cluster describe."""
    objects = CniObjects([], {}, {})
    for item in items:
        kind = item.get("kind")
        if kind == "Node":
            objects.nodes[str(_mapping(item, "metadata").get("name"))] = _node(item, family)
        elif kind in ("IPPool", "BlockAffinity"):
            spec = _mapping(item, "spec")
            network = str(spec.get("cidr"))
            with suppress(ValueError):
                addresses = network_ranges(network)
                if (":" in network) != (family == IPV6):
                    continue
                if kind == "IPPool":
                    objects.pools.append(_pool(item, addresses, family))
                elif spec.get("state") == "confirmed":
                    objects.blocks.setdefault(str(spec.get("node")), []).append(network)
    return objects


def _pool(item: Mapping[str, Any], addresses: Ranges, family: str) -> Pool:
    spec = _mapping(item, "spec")
    modes = {VXLAN: spec.get("vxlanMode"), IPIP: spec.get("ipipMode")}
    tunnel = next((kind for kind, mode in modes.items() if mode in ("Always", "CrossSubnet")), "")
    size = spec.get("blockSize")
    is_valid = isinstance(size, int) and 0 < size <= (128 if family == IPV6 else 32)
    return Pool(str(_mapping(item, "metadata").get("name")), spec["cidr"], addresses, spec.get("natOutgoing") is True,
                tunnel, modes.get(tunnel) == "CrossSubnet", spec["blockSize"] if is_valid else _BLOCK_SIZES[family],
                spec.get("disabled") is True)


def _node(item: Mapping[str, Any], family: str) -> CniNode:
    conditions, is_ready = _mapping(item, "status").get("conditions"), None
    for condition in conditions if isinstance(conditions, list) else ():
        if isinstance(condition, dict) and condition.get("type") == "Ready":
            is_ready = condition.get("status") in ("True", True)
    annotations, is_ipv6 = _mapping(_mapping(item, "metadata"), "annotations"), family == IPV6
    network = str(annotations.get(CALICO_PREFIX + ("IPv6Address" if is_ipv6 else "IPv4Address"), ""))
    public = _address(annotations.get(FLANNEL_PREFIX + ("public-ipv6" if is_ipv6 else "public-ip")))
    vni, mac = 0, ""
    if public:
        with suppress(ValueError, KeyError, TypeError, OverflowError, RecursionError):
            data = json.loads(annotations[FLANNEL_PREFIX + ("backend-v6-data" if is_ipv6 else "backend-data")])
            mac, vni = str(data["VtepMAC"]).lower(), int(data.get("VNI", 1))
    return CniNode(is_ready, _address(network.partition("/")[0]), network, public,
                   str(annotations.get(FLANNEL_PREFIX + "backend-type", "")) if public else "", vni, mac)


def _address(text: object) -> str:
    """Return an address as the kernel writes it."""
    try:
        return parse_address(text).text if text and isinstance(text, str) else ""
    except ValueError:
        return ""


def _mapping(item: Mapping[str, Any], key: str) -> Mapping[str, Any]:
    value = item.get(key)
    return value if isinstance(value, dict) else {}
