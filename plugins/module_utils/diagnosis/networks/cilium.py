# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Cilium."""

from __future__ import annotations

from ...netfilter.kernel.routes import Link
from .cni import Cni


class Cilium(Cni):
    """Routes, filters and masquerades with eBPF programs."""

    title = "Cilium"
    links = ("cilium_host",)
    agents = ("cilium-agent",)
    hidden_in = "eBPF programs"

    @classmethod
    def leads_to_pod(cls, name: str, link: Link) -> bool:
        return name.startswith("lxc") and name != "lxc_health" and link.kind != "bridge"
