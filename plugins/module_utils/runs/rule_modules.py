# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds a module that changes rules by its name, for the commands that run several. Each imports only its own code."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


def definition_of(name: str) -> Any:
    """Return the ``ModuleDefinition`` that a task of this module uses."""
    if name == "kube_nat_chains":
        from ..kube_proxy.module import KUBE_NAT_CHAINS
        return KUBE_NAT_CHAINS
    if name == "calico_host_ips":
        from ..felix.host_ips.module import CALICO_HOST_IPS
        return CALICO_HOST_IPS
    if name == "egress_nat":
        from ..egress.module import EGRESS_NAT
        return EGRESS_NAT
    if name == "ingress_filter":
        from ..ingress.module import INGRESS_FILTER

        return INGRESS_FILTER
    from ..felix.entries.task import with_single_entries
    if name == "calico_masq":
        from ..felix.masquerade.entries import MASQUERADE_ENTRIES
        from ..felix.masquerade.module import CALICO_MASQ
        return with_single_entries(CALICO_MASQ, MASQUERADE_ENTRIES)
    if name == "floating_ip":
        from ..felix.floating_ips.entries import FLOATING_IP_ENTRIES
        from ..felix.floating_ips.module import FLOATING_IP
        return with_single_entries(FLOATING_IP, FLOATING_IP_ENTRIES)
    from ..felix.service_loops.entries import SERVICE_LOOP_ENTRIES
    from ..felix.service_loops.module import SERVICE_LOOP_BLOCK
    return with_single_entries(SERVICE_LOOP_BLOCK, SERVICE_LOOP_ENTRIES)


def mode_after(result: Mapping[str, Any], state: str | None, mode: str | None) -> str:
    """Return the option ``kube_proxy_mode`` for the modules that run after ``kube_nat_chains``.

    ``result``: that of ``kube_nat_chains``. ``state`` and ``mode``: its options.
    """
    mode = (result.get("detected") or {}).get("mode", {}).get("value") or mode
    return "nftables" if mode == "nftables" and state != "absent" else "iptables"
