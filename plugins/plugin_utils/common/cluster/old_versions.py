# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the objects of a snapshot the fields of an older version, so that the checksum in its plans still matches.

The values in this file describe those versions, so they must not follow later changes of the code.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ....module_utils.cluster.corrections import CORRECTION_KIND
from ....module_utils.cluster.kinds import kinds_read, without_markers
from ....module_utils.cluster.reduce import keep_fields

_FELIX_FIELDS = (
    "bpfEnabled", "chainInsertMode", "externalNodesList", "featureDetectOverride", "floatingIPs", "interfaceExclude",
    "interfacePrefix", "iptablesMarkMask", "iptablesNATOutgoingInterfaceFilter", "ipv6Support", "kubeNodePortRanges",
    "maxIpsetSize", "metadataAddr", "metadataPort", "natOutgoingAddress", "natOutgoingExclusions", "natPortRange",
    "nftablesMode", "nodeSelector", "serviceLoopPrevention", "wireguardEnabled", "wireguardEnabledV6")
_OBJECT = {"apiVersion": True, "kind": True, "metadata": True}
#: Version 3 of the kinds that have more fields in version 4.
_FIELDS = {
    "Node": {
        **_OBJECT, "spec": {"podCIDR": True, "podCIDRs": True}, "status": {"addresses": True, "nodeInfo": True},
        "metadata": {"name": True, "labels": True, "annotations": {
            "projectcalico.org/IPv4Address": True, "projectcalico.org/IPv6Address": True}}},
    "IPPool": {**_OBJECT, "spec": {"cidr": True, "natOutgoing": True, "allowedUses": True}},
    "FelixConfiguration": {**_OBJECT, "spec": dict.fromkeys(_FELIX_FIELDS, True)},
}


def as_version(version: int, items: Iterable[Any]) -> list[Any]:
    """Return the items of a current snapshot without the kinds and fields of later versions."""
    kept = [item for item in items if version >= 7 or item["kind"] != CORRECTION_KIND]
    if version < 6:
        kept = [_without(item, "BGPConfiguration", "nodeToNodeMeshEnabled", "listenPort") for item in kept
                if "BGPPeer" not in kinds_read([item])]
    if version < 5:
        kept = [_without(item, "FelixConfiguration", "nftablesMarkMask") for item in kept]
    if version < 4:
        kept = [keep_fields(item, _FIELDS.get(item["kind"], True)) for item in kept if item["kind"] != "BlockAffinity"]
    return kept if version >= 3 else without_markers(kept)


def _without(item: Any, kind: str, *fields: str) -> Any:
    if item["kind"] != kind or not isinstance(item.get("spec"), dict):
        return item
    return {**item, "spec": {key: value for key, value in item["spec"].items() if key not in fields}}
