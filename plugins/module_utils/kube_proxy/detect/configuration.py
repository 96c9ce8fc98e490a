# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a KubeProxyConfiguration to options of the module ``kube_nat_chains``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..gates import GATE_NAMES

_MODES = {"ClusterCIDR": "cluster_cidr", "NodeCIDR": "node_cidr", "BridgeInterface": "bridge_interface",
          "InterfaceNamePrefix": "interface_prefix"}
#: What kube-proxy 1.37 and later accept as an item of nodePortAddresses, besides CIDRs and ``primary``.
_KEYWORDS = {"all": ("0.0.0.0/0", "::/0"), "localhost": ("127.0.0.0/8", "::1/128")}


def options_in_configuration(configuration: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a KubeProxyConfiguration to module options.

    Newer versions serve the documented fields. Older ones serve internal fields, which have other names.

    Raises ``ValueError`` for an invalid configuration.
    """
    if not isinstance(configuration, dict):
        raise ValueError("the configuration is not a mapping")
    fields = _lower_keys(configuration)
    # Each mode has its own section.
    section = "nftables" if str(fields.get("mode")).lower() == "nftables" else "iptables"
    own, linux, local = (_mapping(fields, name) for name in (section, "linux", "detectlocal"))
    mode = _MODES.get(fields.get("detectlocalmode") or "ClusterCIDR")
    if mode is None:
        raise ValueError("unknown detectLocalMode")
    cidrs = local.get("clustercidrs") or str(fields.get("clustercidr") or "").split(",")
    cidrs = [cidr for cidr in cidrs if cidr] if mode == "cluster_cidr" else []
    interface = {"bridge_interface": local.get("bridgeinterface"),
                 "interface_prefix": local.get("interfacenameprefix")}.get(mode)
    bit, localhost = own.get("masqueradebit"), own.get("localhostnodeports")
    return {
        # Without a CIDR, kube-proxy does not recognise pods.
        "detect_local": None if mode == "cluster_cidr" and not cidrs else {
            "mode": mode, "cidrs": cidrs, "interface": interface},
        "masquerade_all": bool(own.get("masqueradeall") or linux.get("masqueradeall")),
        "masquerade_bit": 14 if bit is None else bit,
        "nodeport_addresses": [cidr for text in fields.get("nodeportaddresses") or ()
                               for cidr in _KEYWORDS.get(str(text), (text,))],
        "localhost_nodeports": localhost is not False,
        **(_of_ipvs(fields) if str(fields.get("mode")).lower() == "ipvs" else {}),
    }


def gates_in_configuration(configuration: Mapping[str, Any]) -> dict[str, bool]:
    """Return those ``featureGates`` that change rules. Raises ``ValueError`` for an invalid configuration."""
    if not isinstance(configuration, dict):
        raise ValueError("the configuration is not a mapping")
    gates = _lower_keys(configuration).get("featuregates")
    if not isinstance(gates, dict):
        return {}
    return {name: gates[name.lower()] for name in GATE_NAMES if isinstance(gates.get(name.lower()), bool)}


def _of_ipvs(fields: Mapping[str, Any]) -> dict[str, Any]:
    own = _mapping(fields, "ipvs")
    return {"scheduler": str(own.get("scheduler") or "rr"), "strict_arp": bool(own.get("strictarp")),
            "exclude_cidrs": list(map(str, own.get("excludecidrs") or ()))}


def _lower_keys(value: Any) -> Any:
    if isinstance(value, dict):
        return {str(key).lower(): _lower_keys(part) for key, part in value.items()}
    return value


def _mapping(fields: Mapping[str, Any], name: str) -> dict[str, Any]:
    value = fields.get(name) or {}
    if not isinstance(value, dict):
        raise ValueError(f"{name} is not a mapping")
    return value
