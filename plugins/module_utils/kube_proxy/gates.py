# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The feature gates that change kube-proxy's rules, as data.

``versions.py`` describes each version with the defaults of its gates. A gate with another value replaces fields there.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from .versions import HINTS_ANNOTATIONS, PROXY_VERSIONS, ProxyVersion

EXTERNAL_IPS_GATE = "AllowServiceExternalIPs"
#: The gate for node ports on loopback addresses in nftables mode. ``detect/localhost.py`` finds its value.
LOCALHOST_GATE = "KubeProxyNFTablesLocalhostNodePorts"
#: These set all gates of a stage that are not set by name.
ALL_ALPHA, ALL_BETA = "AllAlpha", "AllBeta"


class FeatureGate(NamedTuple):
    """One gate. The numbers are minor versions, such as 36 for 1.36."""

    #: The first version that has it, the first in which it is on by default, and the first that ignores or refuses it.
    first: int
    on_since: int
    locked_since: float
    #: The fields of ``ProxyVersion`` where the gate is on or off against its default.
    if_on: Mapping[str, Any]
    if_off: Mapping[str, Any]
    #: It is alpha while it is off by default, and then beta.
    has_stages: bool = True


#: A later entry overrides the fields of an earlier one.
GATES = {
    "ServiceInternalTrafficPolicy": FeatureGate(21, 22, 26, {}, {"internal_traffic_policy": False}),
    "ProxyTerminatingEndpoints": FeatureGate(
        22, 26, 28, {"proxy_terminating_endpoints": True}, {"proxy_terminating_endpoints": False}),
    "LoadBalancerIPMode": FeatureGate(29, 30, 32, {"load_balancer_ip_mode": True}, {"load_balancer_ip_mode": False}),
    "ServiceTrafficDistribution": FeatureGate(
        30, 31, 33, {"hints_annotations": None}, {"hints_annotations": HINTS_ANNOTATIONS}),
    "TopologyAwareHints": FeatureGate(21, 24, 33, {}, {"hints_annotations": ()}),
    "MultiCIDRServiceAllocator": FeatureGate(29, 33, 34, {}, {"reads_service_cidrs": False}, has_stages=False),
    "PreferSameTrafficDistribution": FeatureGate(33, 34, 35, {"node_hints": True}, {"node_hints": False}),
    EXTERNAL_IPS_GATE: FeatureGate(36, 0, math.inf, {}, {"serves_external_ips": False}, has_stages=False),
    LOCALHOST_GATE: FeatureGate(37, 38, math.inf, {}, {}),
}
GATE_NAMES = (*GATES, ALL_ALPHA, ALL_BETA)


def gate_value(name: str, gates: Mapping[str, bool], version: ProxyVersion) -> bool | None:
    """Return the value that ``featureGates`` gives a gate in a version; None if it gives none."""
    gate, minor = GATES[name], version.minor_number
    if minor >= gate.locked_since:
        return None
    # This also holds before the gate's first version. kube-proxy would not start there, so it is newer than it seems.
    if name in gates:
        return gates[name]
    if not gate.has_stages or minor < gate.first:
        return None
    return gates.get(ALL_BETA if is_on_by_default(name, version) else ALL_ALPHA)


def is_on_by_default(name: str, version: ProxyVersion) -> bool:
    """Return the value of a gate that nothing sets."""
    return version.minor_number >= GATES[name].on_since


def changed_gates(gates: Mapping[str, bool], version: ProxyVersion) -> dict[str, bool]:
    """Return the gates that differ from their defaults in a version, except ``LOCALHOST_GATE``."""
    values = {name: gate_value(name, gates, version) for name in GATES if name != LOCALHOST_GATE}
    return {name: value for name, value in values.items()
            if value is not None and value != is_on_by_default(name, version)}


def version_with_gates(layout: str, gates: Mapping[str, bool]) -> ProxyVersion:
    """Return the behaviour of a version with these ``featureGates``."""
    version = PROXY_VERSIONS[layout]
    for name, value in changed_gates(gates, version).items():
        version = replace(version, **(GATES[name].if_on if value else GATES[name].if_off))
    return version
