# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""kube-router as a CNI. Its policies are in ``kube_router_policies.py``."""

from __future__ import annotations

from collections.abc import Collection

from ...node_state.state import NodeState
from .cni import Cni


class KubeRouter(Cni):
    """Puts the pods on a bridge, and announces its network with BGP."""

    title = "kube-router"
    links = ("kube-bridge",)
    agents = ("kube-router",)


def may_serve_services(node: NodeState, agents: Collection[str]) -> bool:
    """Return False if the link of its proxy is known to be unused. ``agents``: those of CNIs that run on the node."""
    # Its virtual servers keep working without it.
    if agents and set(KubeRouter.agents).isdisjoint(agents) and not node.virtual_servers():
        return False
    by_link = node.link_addresses()
    if "kube-dummy-if" not in by_link or not any(by_link.values()):
        return True
    return any(not address.startswith("fe80:") for address in by_link["kube-dummy-if"])
