# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the links of a node's CNI from those that an earlier CNI has left. These can stay up, and keep addresses."""

from __future__ import annotations

from collections.abc import Collection

from ...netfilter.kernel.routes import PAIRS
from ...node_state.parts.network import Network
from ...trace.model.ranges import subtract, union
from ...trace.model.routing import UNICAST
from ...trace.model.values import network_ranges
from .cni import Cni, CniSign


def sign_of_links(cni: type[Cni], network: Network, agents: Collection[str] | None) -> CniSign:
    """Return ``LINK`` if a CNI's links are in use, ``IDLE_LINK`` if they may be, and ``NONE`` for leftovers.

    ``agents``: those of all CNIs that run on the node; None if that is unknown.
    """
    agent_runs = not set(cni.agents).isdisjoint(agents or ())
    is_replaced = bool(agents) and not agent_runs
    if any(cni.leads_to_pod(name, link) for name, link in network.links.items() if not link.is_down):
        # Some pods may not have been restarted since the change.
        return CniSign.IDLE_LINK if is_replaced else CniSign.LINK
    return CniSign.NONE if is_replaced else _without_pods(cni, network, None if agents is None else agent_runs)


def _without_pods(cni: type[Cni], network: Network, agent_runs: bool | None) -> CniSign:
    if all(link.up is False for name, link in network.links.items() if name in cni.links):
        return CniSign.NONE
    # Such a CNI can also attach its programs to the links of another one.
    if cni.hidden_in and agent_runs is not False:
        return CniSign.LINK if agent_runs else CniSign.IDLE_LINK
    return CniSign.NONE if _has_other_pods(cni, network) else CniSign.IDLE_LINK


def _has_other_pods(cni: type[Cni], network: Network) -> bool:
    """Return whether the node has pods on another bridge, or outside of the networks that are routed to the CNI."""
    pairs = {name for name, link in network.links.items() if link.kind in PAIRS and not link.is_down}
    if {network.links[name].master for name in pairs} - {"", *cni.links}:
        return True
    for routes in network.routes.values():
        own, pods = [], []
        for route in routes:
            link = route.interfaces[0] if route.type == UNICAST and route.interfaces else ""
            if link in cni.links:
                own.append(network_ranges(route.network))
            elif link in pairs and not route.gateway and route.network.endswith(("/32", "/128")):
                pods.append(network_ranges(route.network))
        if subtract(union(pods), union(own)):
            return True
    return False
