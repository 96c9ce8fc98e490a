# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What Calico and flannel publish about a node's part of the pod network."""

from __future__ import annotations

CALICO_PREFIX, FLANNEL_PREFIX = "projectcalico.org/", "flannel.alpha.coreos.com/"
NODE_ANNOTATIONS = (
    *(CALICO_PREFIX + name for name in (
        "IPv4Address", "IPv6Address", "IPv4IPIPTunnelAddr", "IPv4VXLANTunnelAddr", "IPv6VXLANTunnelAddr")),
    *(FLANNEL_PREFIX + name for name in (
        "backend-type", "backend-data", "backend-v6-data", "public-ip", "public-ipv6")))
