# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""flannel, also as a part of k3s and of Canal."""

from __future__ import annotations

import json
from contextlib import suppress

from ...cluster.node_annotations import FLANNEL_PREFIX
from ...netfilter.model import IPV6
from ..pod_network.node_routes import NodeRoutes
from .cni import IPIP, VXLAN, WIREGUARD, BgpSetup, Cni, CniSign, ExpectedRoute, Published, canonical_address

#: The backends that give each node routes to all pods, with the names of their devices in IPv4 and IPv6.
_DEVICES = {VXLAN: ("flannel.{}", "flannel-v6.{}"), IPIP: ("flannel.ipip", ""), "host-gw": ("", ""),
            WIREGUARD: ("flannel-wg", "flannel-wg-v6")}


class Flannel(Cni):
    """Routes the pod CIDR of each Node, and publishes its end of the tunnel in annotations."""

    title = "flannel"
    agents = ("flanneld",)
    agent_label = "app=flannel"
    masquerading_chains = ("FLANNEL-", "postrtg")
    address_setting = "--iface"
    uses_node_addresses = True

    def sign(self, node: str, of_links: CniSign) -> CniSign:
        return CniSign.ANNOTATION if self.has_started(node) and self._backend(node) in _DEVICES else CniSign.NONE

    def published(self, node: str) -> Published:
        keys = ("public-ipv6", "backend-v6-data") if self.family == IPV6 else ("public-ip", "backend-data")
        address_text, data_text = (self.annotation(node, FLANNEL_PREFIX + key) for key in keys)
        address = canonical_address(address_text)
        if address:
            with suppress(ValueError, KeyError, TypeError, OverflowError, RecursionError):
                data = json.loads(data_text)
                mac = str(data["VtepMAC"]).lower()
                return Published(address, int(data.get("VNI", 1)), mac)
        return Published(address)

    def has_started(self, node: str) -> bool:
        return bool(self.published(node).address)

    def expected_route(self, routes: NodeRoutes, bgp: BgpSetup | None, peer: str, address: int) -> ExpectedRoute:
        kind = self._backend(routes.node)
        of_ipv4, of_ipv6 = _DEVICES[kind]
        device = (of_ipv6 if self.family == IPV6 else of_ipv4).format(self.published(routes.node).vni or 1)
        if kind == WIREGUARD and device not in routes.links:
            # One device can carry both families.
            device = of_ipv4
        return ExpectedRoute(kind, device) if device else ExpectedRoute()

    def _backend(self, node: str) -> str:
        return self.annotation(node, FLANNEL_PREFIX + "backend-type")
