# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Where real connections must not go, or only rarely."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from ..netfilter.model import FAMILIES
from ..trace.model.ranges import Ranges, contains, union
from ..trace.model.values import address_number, network_ranges
from .attempts import family_in

#: Unspecified, loopback, link-local and multicast addresses, and the metadata services of clouds.
_NEVER = ("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3", "100.100.100.200", "168.63.129.16",
          "192.0.0.192", "::/64", "fe80::/10", "ff00::/8", "fd00:ec2::/64", "fd20:ce::254", "fd00:c1::a9fe:a9fe")
#: OpenSSH and MySQL lock a client out after some connections that do not log in.
SENSITIVE_PORTS = frozenset({22, 3306})


class NetworkAddresses:
    """The addresses of some networks of both families. Invalid networks have none."""

    def __init__(self, networks: Iterable[str]) -> None:
        parts: dict[str, list[Ranges]] = {family: [] for family in FAMILIES}
        for network in networks:
            with suppress(ValueError):
                parts[family_in(network)].append(network_ranges(network))
        self._ranges = {family: union(ranges) for family, ranges in parts.items()}

    def __contains__(self, address: str) -> bool:
        return contains(self._ranges[family_in(address)], address_number(address))


_FORBIDDEN = NetworkAddresses(_NEVER)


def is_forbidden(address: str) -> bool:
    """Return whether nothing is ever sent to an address, whatever the cluster or the user says."""
    return address in _FORBIDDEN
