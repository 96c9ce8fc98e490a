# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The interfaces and addresses of the node. Unlike ``network.py``, these are quick to read."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from ...netfilter.kernel import interfaces
from ...netfilter.kernel.interfaces import LocalRoute
from ...netfilter.saved.ip_json import SavedListing, read_listings
from ...netfilter.saved.ip_text import LINKS
from ...netfilter.saved.links import has_all_links, links_in, saved_link
from ..part import Part, SavedFile


def _routes(routes: Any) -> list[LocalRoute]:
    return [LocalRoute(*route) for route in routes]


def _names(listings: Sequence[SavedListing]) -> list[str] | None:
    entries = links_in(listings)
    return sorted({entry.name for entry in entries if entry.is_of_whole_list}) if has_all_links(entries) else None


def _by_link(listings: Sequence[SavedListing]) -> dict[str, list[str]] | None:
    addresses: dict[str, list[str]] = {}
    for entry in links_in(listings):
        addresses.setdefault(entry.name, []).extend(text.partition("/")[0] for text in entry.link.addresses)
    return addresses or None


ADDR_FILE = SavedFile("ip-addr", "ip addr", partial(read_listings, convert=saved_link, form=LINKS))
INTERFACES: Part[list[str]] = Part(
    "interfaces", "interfaces", read=lambda _node: sorted(interfaces.interfaces()), from_json=list, unknown=[],
    files=[ADDR_FILE], from_files=_names)
ADDRESSES: Part[list[str]] = Part(
    "addresses", "addresses", read=lambda _node: interfaces.local_addresses(), from_json=list, unknown=[])
LOCAL_ROUTES = Part(
    "local routes", "local routes", read=lambda _node: interfaces.local_routes(False), from_json=_routes, unknown=[])
BROADCAST_ROUTES = Part("broadcast routes", "broadcast routes", read=lambda _node: interfaces.local_routes(True),
                        from_json=_routes, unknown=[])
#: The addresses of each interface, without prefix lengths. On a node, ``NETWORK`` has them.
SAVED_ADDRESSES: Part[dict[str, list[str]]] = Part(
    "saved addresses", "addresses", read=None, from_json=dict, unknown={},
    files=[ADDR_FILE], from_files=_by_link)
