# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options of the module ``kube_nat_chains``."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, TypedDict

from ..messages import short_repr
from ..option_table import AUTO, detected, option
from ..reconcile.states import ModuleOptions
from .gates import version_with_gates
from .options import MODES
from .versions import ProxyVersion

FEATURE_GATES = "feature_gates"
_DETECT_LOCAL = {
    "mode": {"type": "str", "choices": ["cluster_cidr", "node_cidr", "bridge_interface", "interface_prefix"],
             "default": "cluster_cidr"},
    "cidrs": {"type": "list", "elements": "str", "default": []},
    "interface": {"type": "str"},
}


class DetectLocal(TypedDict):
    """How to recognise traffic from pods."""

    mode: str
    cidrs: Sequence[str] | None
    interface: str | None


@dataclass(frozen=True)
class ProxyParams(ModuleOptions):
    """What a task asks for. ``ProxyOptions`` combines it with the node. Detected options have kube-proxy's defaults."""

    INPUTS = ("cluster", "services")
    LIMITS = ("allowed_external_ips", "nodeport_addresses", "localhost_nodeports", "feature_gates", "node_addresses")

    services: Sequence[dict[str, Any]] | None = option("list", elements="dict")
    endpoint_slices: Sequence[dict[str, Any]] | None = option("list", elements="dict")
    node_labels: Mapping[str, Any] | None = option("dict")
    node_addresses: Sequence[str] | None = option("list", elements="str")
    mode: str = option("str", AUTO, choices=[AUTO, *MODES])
    layout: str = option("str", AUTO)
    detect_local: DetectLocal | None = detected("dict", None, options=_DETECT_LOCAL)
    masquerade_all: bool = detected("bool", False)
    masquerade_bit: int = detected("int", 14)
    foreign_mark_mask: str = option("str", "0x0")
    random_fully: str = option("str", AUTO, choices=[AUTO, "enabled", "disabled"])
    nodeport_addresses: Sequence[str] = detected("list", [], elements="str")
    localhost_nodeports: bool = detected("bool", True)
    feature_gates: Mapping[str, bool] | None = detected("dict", None)
    tcp_be_liberal: bool | None = option("bool")
    provide_mark_drop: bool = option("bool", False)
    allowed_external_ips: Sequence[str] | None = option("list", elements="str")
    conntrack_cleanup: bool = option("bool", True)
    review: bool = option("bool", False)
    allow_empty: bool = option("bool", False)
    #: The pools that the role gives ``calico_masq``; see ``detect/pod_networks.py``.
    pod_pools: Sequence[str] | None = option("list", elements="str")
    #: Asks for the node's offer. Unless it is empty, it has those of the others; see ``detect/other_nodes.py``.
    other_nodes: Mapping[str, Any] | None = option("dict")
    #: Only IPVS mode has these three. They are always detected.
    scheduler: str = "rr"
    strict_arp: bool = False
    exclude_cidrs: Sequence[str] = ()
    #: The feature gate for node ports on localhost in nftables mode. None: it stays as the node's tables have it.
    localhost_gate: bool | None = None
    #: The networks of cluster IPs that the last-applied tables had, of both families.
    kept_service_cidrs: Sequence[str] = ()
    #: Where the values come from; see ``detect/past_runs.py``. The rules do not depend on it.
    origins: Mapping[str, Any] | None = None
    #: Only in audits: the rules are those of a kube-proxy that is down at the moment.
    has_stopped_proxy: bool = False

    @classmethod
    def module_arguments(cls) -> dict[str, Any]:
        return {**super().module_arguments(), "required_by": {"endpoint_slices": ["services"]}}

    @classmethod
    def from_params(cls, params: Mapping[str, Any], check_mode: bool = False) -> ProxyParams:
        """Convert validated parameters. Only those of a role have what it knows besides the task."""
        return super().from_params({"pod_pools": None, "other_nodes": None, **params}, check_mode)

    def with_kept(self, kept: Mapping[str, Any]) -> ProxyParams:
        gate, cidrs = kept.get("localhost_gate"), kept.get("service_cidrs", [])
        damaged = "the last-applied configuration of kube_nat_chains is damaged"
        if not isinstance(gate, (bool, type(None))):
            raise ValueError(f"{damaged}: kept.localhost_gate is {short_repr(gate)}")
        if not isinstance(cidrs, list) or not all(
                isinstance(cidr, str) and re.fullmatch("[0-9a-f.:/-]+", cidr) for cidr in cidrs):
            raise ValueError(f"{damaged}: kept.service_cidrs is {short_repr(cidrs)}")
        return replace(self, localhost_gate=gate, kept_service_cidrs=cidrs)

    @property
    def proxy_version(self) -> ProxyVersion:
        """The behaviour of the version ``layout`` with ``feature_gates``."""
        return version_with_gates(self.layout, self.feature_gates or {})

    @property
    def pod_cidrs(self) -> Sequence[str]:
        """The networks that ``detect_local`` names."""
        return (self.detect_local["cidrs"] or ()) if self.detect_local else ()
