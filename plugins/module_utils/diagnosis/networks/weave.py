# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Weave Net."""

from __future__ import annotations

from ...netfilter.kernel.routes import Link
from .cni import Cni


class Weave(Cni):
    """Joins the bridges of all nodes to one network."""

    title = "Weave Net"
    links = ("weave",)
    agents = ("weaver",)
    masquerading_chains = ("WEAVE",)

    @classmethod
    def leads_to_pod(cls, name: str, link: Link) -> bool:
        # Weave has ports of its own, such as vethwe-bridge.
        return super().leads_to_pod(name, link) and not name.startswith("vethwe-")
