# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the addresses of a node that other machines see."""

from __future__ import annotations

from ..cluster.node_addresses import fixed_addresses
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from .links import HostShown, outer_links, shown_by_links


def uplinks_of(node: NodeState) -> set[str]:
    """Return the links with a default route."""
    return {name for routes in node.read(NETWORK).routes.values() for route in routes
            if route.network.endswith("/0") for name in route.interfaces}


def host_addresses(node: NodeState) -> list[str]:
    """Return the addresses at which other machines reach a node."""
    return fixed_addresses(outer_links(node.read(NETWORK).links, uplinks_of(node)))


def shown_addresses(node: NodeState) -> HostShown:
    """Return the addresses of a node. Raises ``NetfilterError``."""
    return shown_by_links(node.read(NETWORK).links, uplinks_of(node))
