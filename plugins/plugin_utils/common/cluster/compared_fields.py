# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reduces the objects of a snapshot for a comparison, so that what only the diagnosis reads makes no difference."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ....module_utils.cluster.corrections import CORRECTION_KIND
from ....module_utils.cluster.kinds import kinds_read
from ....module_utils.cluster.reduce import keep_fields

_FELIX_FIELDS = (
    "bpfEnabled", "chainInsertMode", "externalNodesList", "featureDetectOverride", "floatingIPs", "interfaceExclude",
    "interfacePrefix", "iptablesMarkMask", "iptablesNATOutgoingInterfaceFilter", "ipv6Support", "kubeNodePortRanges",
    "maxIpsetSize", "metadataAddr", "metadataPort", "natOutgoingAddress", "natOutgoingExclusions", "natPortRange",
    "nftablesMode", "nodeSelector", "serviceLoopPrevention", "wireguardEnabled", "wireguardEnabledV6")
_OBJECT = {"apiVersion": True, "kind": True, "metadata": True}
#: The fields in which two exports of an object must agree. For other kinds, these are all that a snapshot keeps.
_FIELDS = {
    "Node": {
        **_OBJECT, "spec": {"podCIDR": True, "podCIDRs": True}, "status": {"addresses": True, "nodeInfo": True},
        "metadata": {"name": True, "labels": True, "annotations": {
            "projectcalico.org/IPv4Address": True, "projectcalico.org/IPv6Address": True}}},
    "IPPool": {**_OBJECT, "spec": {"cidr": True, "natOutgoing": True, "allowedUses": True}},
    "FelixConfiguration": {**_OBJECT, "spec": dict.fromkeys(_FELIX_FIELDS, True)},
}


def pinned_fields(items: Iterable[Any]) -> list[Any]:
    """Return what a plan pins: all but the conditions of Nodes, the blocks of pools, BGP sessions and corrections."""
    pinned = []
    for item in items:
        # A snapshot keeps invalid items, so that the modules report them.
        kind = item.get("kind") if isinstance(item, dict) else None
        if kind == "Node":
            pinned.append(_without(item, "status", "conditions"))
        elif kind == "BGPConfiguration":
            pinned.append(_without(item, "spec", "nodeToNodeMeshEnabled", "listenPort"))
        elif kind not in (CORRECTION_KIND, "BlockAffinity") and "BGPPeer" not in kinds_read([item]):
            pinned.append(item)
    return pinned


def agreeing_fields(items: Iterable[Any]) -> list[Any]:
    """Return the fields that must be equal if several files have the same object."""
    return [keep_fields(item, _FIELDS.get(item["kind"], True)) for item in pinned_fields(items)]


def _without(item: Any, part: str, *fields: str) -> Any:
    if not isinstance(item.get(part), dict):
        return item
    return {**item, part: {key: value for key, value in item[part].items() if key not in fields}}
