# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The interfaces and addresses of the node. Unlike ``network.py``, these are quick to read."""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from ...files.content import InputError
from ...netfilter.kernel import interfaces
from ...netfilter.kernel.interfaces import LocalRoute
from ..part import Part, SavedFile


def _routes(routes: Any) -> list[LocalRoute]:
    return [LocalRoute(*route) for route in routes]


class _Listing(NamedTuple):
    """The output of ``ip addr``."""

    addresses: dict[str, list[str]]
    #: False if interfaces can be missing, as with ``-o``, ``-4`` or ``show NAME``.
    is_complete: bool


def _parse_ip_addr(text: str, _skipped: list[int]) -> _Listing:
    links: dict[str, list[str]] = {}
    current: list[str] = []
    for name, address in re.findall(r"(?m)^ *\d+: ([^\s:@]+)| inet6? ([0-9a-f.:]+)", text):
        if name:
            current = links.setdefault(name, [])
        else:
            current.append(address)
    if not links:
        raise InputError("has no interface")
    return _Listing(links, " link/loopback " in text and " link/ether " in text)


_FILE = SavedFile("ip-addr", "ip addr", _parse_ip_addr)
INTERFACES: Part[list[str]] = Part(
    "interfaces", "interfaces", read=lambda _node: sorted(interfaces.interfaces()), from_json=list, unknown=[],
    files=[_FILE], from_files=lambda listing: sorted(listing.addresses) if listing.is_complete else None)
ADDRESSES: Part[list[str]] = Part(
    "addresses", "addresses", read=lambda _node: interfaces.local_addresses(), from_json=list, unknown=[])
LOCAL_ROUTES = Part(
    "local routes", "local routes", read=lambda _node: interfaces.local_routes(False), from_json=_routes, unknown=[])
BROADCAST_ROUTES = Part("broadcast routes", "broadcast routes", read=lambda _node: interfaces.local_routes(True),
                        from_json=_routes, unknown=[])
#: The addresses of each interface, without prefix lengths. On a node, ``NETWORK`` has them.
SAVED_ADDRESSES: Part[dict[str, list[str]]] = Part(
    "saved addresses", "addresses", read=None, from_json=dict, unknown={},
    files=[_FILE], from_files=lambda listing: listing.addresses)
