# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-router."""

from __future__ import annotations

from .cni import Cni
from .engine import PolicyEngine


class KubeRouter(Cni):
    """Puts the pods on a bridge, and announces its network with BGP."""

    title = "kube-router"
    links = ("kube-bridge",)
    agents = ("kube-router",)


ENGINE = PolicyEngine(KubeRouter.title, chains=("KUBE-POD-FW", "KUBE-NWPLCY", "KUBE-ROUTER"), tables=("kube-router",))
