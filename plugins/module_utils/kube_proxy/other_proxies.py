# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds other proxies for Kubernetes Services on this node: kube-proxy and its replacements."""

from __future__ import annotations

from ..netfilter.kernel.programs import OtherProgram
from ..node_state.state import NodeState
from ..reconcile.owner import running_owners

#: Interfaces that only a certain proxy creates.
_PROXY_INTERFACES = {"kube-ipvs0": "kube-proxy in IPVS mode"}
_REPLACEMENT_INTERFACES = {
    "kube-dummy-if": "kube-router",
    "cilium_host": "Cilium",
    "bpfin.cali": "Calico's eBPF dataplane",
}


def other_proxies(node: NodeState) -> list[OtherProgram]:
    """Return the other proxies in this network namespace."""
    return [*running_owners(node, has_services=True), *_by_interface(node, _PROXY_INTERFACES), *replacing_proxies(node)]


def replacing_proxies(node: NodeState) -> list[OtherProgram]:
    """Return the proxies that are not kube-proxy."""
    return _by_interface(node, _REPLACEMENT_INTERFACES)


def _by_interface(node: NodeState, names: dict[str, str]) -> list[OtherProgram]:
    existing = node.interfaces()
    return [OtherProgram(name, f"interface {interface}") for interface, name in names.items() if interface in existing]
