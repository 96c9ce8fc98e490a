# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The small parts of the node state that ``collect`` stores and that saved files can have."""

from __future__ import annotations

from typing import Any

from .part import Part
from .parts import (
    addresses,
    flows,
    follower,
    health_checks,
    host,
    ipvs,
    listeners,
    neighbours,
    network,
    nft_tables,
    sysctls,
    wireguard,
)

PARTS: tuple[Part[Any], ...] = (
    host.HOSTNAME,
    host.ENABLED_FAMILIES,
    host.ALL_FAMILIES,
    host.PROGRAMS,
    nft_tables.NFT_TABLES,
    *sysctls.AUDITED_SYSCTLS,
    ipvs.VIRTUAL_SERVERS,
    addresses.INTERFACES,
    addresses.ADDRESSES,
    addresses.LOCAL_ROUTES,
    addresses.BROADCAST_ROUTES,
    addresses.SAVED_ADDRESSES,
    network.NETWORK,
    neighbours.NEIGHBOURS,
    neighbours.FDB,
    wireguard.WIREGUARD_DEVICES,
    host.LEGACY_TABLES,
    *flows.UDP_FLOWS.values(),
    listeners.NODE_LISTENERS,
    listeners.LISTENER_PROGRAMS,
    listeners.POD_SOCKETS,
    health_checks.HEALTH_ANSWERS,
    follower.FOLLOWER,
    follower.POD_FOLLOWER,
)
