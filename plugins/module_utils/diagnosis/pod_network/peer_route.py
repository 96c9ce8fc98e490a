# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""How packets get from a node to some pods of another one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from ...finding import Code
from ...netfilter.kernel.routes import Route
from ..cause import Cause, Status
from .facts import POD_NETWORK_RISK, Tunnel


class PeerRoute(NamedTuple):
    """Route, link, tunnel and outer address, as far as they could be followed."""

    peer: str
    #: One address of the pods, and all at which ready endpoints are.
    address: int
    endpoints: Sequence[str]
    route: Route
    #: The link of the route, if it has only one.
    link: str = ""
    #: For a tunnel: the values that the other end must have, its address, and the node that has it.
    tunnel: Tunnel | None = None
    outer: str = ""
    receiver: str = ""
    cause: Cause | None = None
    #: Whether the cause is one of this node, and the same for other peers.
    is_general: bool = False
    #: The route is missing, and BGP should have given it.
    awaits_bgp: bool = False
    #: The same for the outer packets of a tunnel, whose route can lead into another one.
    carrier: PeerRoute | None = None
    #: The link that the outer packets must use; empty if the routes choose it.
    bound_to: str = ""

    @property
    def layers(self) -> list[PeerRoute]:
        """This route, and those of the outer packets down to the uplink."""
        return [self, *self.carrier.layers] if self.carrier else [self]

    def stopped(self, code: Code, text: str, is_general: bool = False) -> PeerRoute:
        """Return the route with a cause that certainly stops its packets."""
        return self._replace(cause=Cause(code, text), is_general=is_general)

    def at_risk(self, text: str) -> PeerRoute:
        """Return the route with a cause that may stop its packets."""
        return self._replace(cause=Cause(POD_NETWORK_RISK, text, outcome=Status.UNKNOWN))
