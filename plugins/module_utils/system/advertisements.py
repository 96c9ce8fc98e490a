# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the interfaces that IPv6 forwarding would cut off from their router."""

from __future__ import annotations

import glob
import os
from typing import NamedTuple

from ..state_dir import read_text

#: The flag of routes that the kernel has from advertisements. Those of a network manager lack it, and they stay.
_RTF_ADDRCONF = 0x40000
_INTERFACES = "/etc/network/interfaces"


class AdvertisedLink(NamedTuple):
    """An interface on which the kernel accepts router advertisements, and has routes from them."""

    name: str
    #: Whether ifupdown sets ``accept_ra`` to 1 at the next boot.
    is_reset: bool


def advertised_links() -> list[AdvertisedLink]:
    """Return the interfaces that need ``accept_ra=2`` with forwarding. Raises ``StateError``."""
    routes = [line.split() for line in (read_text("/proc/net/ipv6_route") or "").splitlines()]
    names = {fields[9] for fields in routes if len(fields) > 9 and int(fields[8], 16) & _RTF_ADDRCONF}
    links = []
    for name in sorted(names):
        accept_ra, forwarding = ((read_text(f"/proc/sys/net/ipv6/conf/{name}/{setting}") or "").strip()
                                 for setting in ("accept_ra", "forwarding"))
        if accept_ra == "2":
            links.append(AdvertisedLink(name, is_reset=False))
        elif (accept_ra, forwarding) == ("1", "0"):
            links.append(AdvertisedLink(name, ifupdown_sets_1(_ifupdown_configuration(), name)))
    return links


def ifupdown_sets_1(configuration: str, name: str) -> bool:
    """Return whether ifupdown sets ``accept_ra`` to 1 for an interface, which is its default for the method dhcp."""
    is_inside, value = False, ""
    for words in filter(None, map(str.split, configuration.splitlines())):
        if words[0] == "iface":
            is_inside = words[1:3] == [name, "inet6"]
            if is_inside and words[3:4] == ["dhcp"]:
                value = "1"
        elif is_inside and words[0] in ("accept_ra", "accept-ra"):
            value = "".join(words[1:2])
    return value == "1"


def _ifupdown_configuration() -> str:
    if not os.path.exists(_INTERFACES):
        return ""
    paths = [_INTERFACES, *sorted(glob.glob(f"{_INTERFACES}.d/*"))]
    return "\n".join(read_text(path) or "" for path in paths if os.path.isfile(path))
