# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from a table of nftables mode where UDP flows may go."""

from __future__ import annotations

import re

from ...netfilter.kernel.conntrack import Endpoint
from ...netfilter.nftables.model import NftTable
from ...netfilter.nftables.spelling import without_comment
from ..stale_flows import NODE, Frontend, Frontends
from . import names

_TARGET = re.compile(r"goto ((?:service|local|endpoint)-\S+?)(?:,| |$)")
#: The last condition ensures that the port is not a part of an IPv6 address.
_DNAT = re.compile(r"dnat to \[?([0-9a-f.:]+?)\]?:(\d+)(?![0-9a-f:\]])")
_MAPPED = re.compile(r"\d+ : ([0-9a-f.:]+) \. (\d+)")


def udp_frontends(table: NftTable | None) -> Frontends:
    """Return the UDP frontends of a table by address and port."""
    frontends: dict[Endpoint, Frontend] = {}
    if table is None:
        return frontends
    known: dict[str, frozenset[Endpoint]] = {}
    for name in (names.SERVICE_IPS, names.SERVICE_NODEPORTS, names.NO_ENDPOINT_SERVICES, names.NO_ENDPOINT_NODEPORTS):
        found = table.sets.get(name)
        for key, rest in found.elements.items() if found else ():
            address, _dot, frontend = key.rpartition("udp . ")
            if not _dot:
                continue
            where = (address.partition(" ")[0] or NODE, int(frontend))
            endpoints = _endpoints(rest.rpartition("goto ")[2], table, known)
            # A frontend without local endpoints still leads pods to the others.
            if where not in frontends or endpoints:
                frontends[where] = Frontend(endpoints, names.service_in(rest))
    return frontends


def _endpoints(chain: str, table: NftTable, known: dict[str, frozenset[Endpoint]]) -> frozenset[Endpoint]:
    """Return the endpoints that a chain leads to, directly or through other chains."""
    if chain not in known:
        # Ends the recursion if chains form a loop.
        known[chain] = frozenset()
        rules = without_comment("\n".join(table.chains[chain].rules)) if chain in table.chains else ""
        direct = {(ip, int(port)) for pattern in (_DNAT, _MAPPED) for ip, port in pattern.findall(rules)}
        known[chain] = frozenset(direct).union(*(_endpoints(target, table, known) for target in _TARGET.findall(rules)))
    return known[chain]
