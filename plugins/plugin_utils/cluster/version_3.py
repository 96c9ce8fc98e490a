# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the objects of a snapshot the fields that version 3 had, so that the checksum in an older plan still matches.

The values in this file describe that version, so they must not follow later changes of the code.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ...module_utils.cluster.reduce import keep_fields

_FELIX_FIELDS = (
    "bpfEnabled", "chainInsertMode", "externalNodesList", "featureDetectOverride", "floatingIPs", "interfaceExclude",
    "interfacePrefix", "iptablesMarkMask", "iptablesNATOutgoingInterfaceFilter", "ipv6Support", "kubeNodePortRanges",
    "maxIpsetSize", "metadataAddr", "metadataPort", "natOutgoingAddress", "natOutgoingExclusions", "natPortRange",
    "nftablesMode", "nodeSelector", "serviceLoopPrevention", "wireguardEnabled", "wireguardEnabledV6")
_OBJECT = {"apiVersion": True, "kind": True, "metadata": True}
#: Only the kinds that have more fields now.
_FIELDS = {
    "Node": {
        **_OBJECT, "spec": {"podCIDR": True, "podCIDRs": True}, "status": {"addresses": True, "nodeInfo": True},
        "metadata": {"name": True, "labels": True, "annotations": {
            "projectcalico.org/IPv4Address": True, "projectcalico.org/IPv6Address": True}}},
    "IPPool": {**_OBJECT, "spec": {"cidr": True, "natOutgoing": True, "allowedUses": True}},
    "FelixConfiguration": {**_OBJECT, "spec": dict.fromkeys(_FELIX_FIELDS, True)},
}


def as_version_3(items: Iterable[Any]) -> list[Any]:
    """Return the items of a current snapshot without the later kinds and fields."""
    return [keep_fields(item, _FIELDS.get(item["kind"], True)) for item in items if item["kind"] != "BlockAffinity"]
