# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Merges the ways into all nodes to the table of an audit's page and Markdown.

Hosts whose rows are equal at each of their addresses share one line, such as ``node[1-3]``. A load balancer or a
floating IP has one line, unless the nodes treat it differently.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ....module_utils.audit.exposed_port import ExposedPort
from ....module_utils.exposure.model import WayKind
from ....module_utils.exposure.text import CLUSTER_NETWORKS, open_to_text
from ....module_utils.messages import printable
from ...common.report.host_ranges import compact_hosts
from .audit import Audit

NO_TABLE = ExposedPort(doubt="the audit has no table of this node")
#: What a way leads to if the node shows no name.
_UNNAMED = {WayKind.LISTENER.value: "a program of the node", WayKind.NODE_PORT.value: "a node port",
            WayKind.EXTERNAL.value: "a Service", WayKind.HOST_PORT.value: "a translated port",
            WayKind.FLOATING_IP.value: "a floating IP", WayKind.UNKNOWN.value: "other ways in",
            WayKind.ROUTED.value: f"{CLUSTER_NETWORKS}, for a neighbour with its own route"}
#: The rows about a whole node come last, in this order.
_LAST = (WayKind.ROUTED.value, WayKind.UNKNOWN.value)


class WayLine(NamedTuple):
    """The cells of one line."""

    address: str
    port: str
    leads_to: str
    open_to: str


class _Place(NamedTuple):
    """Where a host has a row."""

    #: 0 for the node's addresses, 1 for others, and more for the rows about the whole node.
    rank: int
    #: Empty for all addresses of the host.
    address: str = ""
    #: Set if the row has only those of one family.
    family: str = ""


def ports_by_host(audit: Audit) -> dict[str, Sequence[ExposedPort]]:
    """Return the rows of each host. One that has returned no table has a row that says so."""
    return {host: audit.exposure.get(host, [NO_TABLE]) for host in audit.hosts}


def way_lines(audit: Audit) -> list[WayLine]:
    """Return the lines of the table; none if no host has returned one."""
    hosts: dict[tuple[_Place, WayLine], list[str]] = {}
    for host, ports in ports_by_host(audit).items() if audit.exposure else ():
        for key in dict.fromkeys(_lines_of_host(ports)):
            hosts.setdefault(key, []).append(host)
    variants = Counter((place, line.port) for place, line in hosts)
    lines = []
    for (place, line), names in hosts.items():
        address = place.address or compact_hosts(names)
        if place.family:
            address += f" ({place.family.replace('ip', 'IP')})"
        elif place.address and (place.rank == 0 or variants[place, line.port] > 1):
            address += f" on {compact_hosts(names)}"
        order = place.rank, _natural(place.address if place.rank else ""), _natural(line.port), _natural(address)
        lines.append((order, WayLine(*map(printable, line._replace(address=address)))))
    return [line for _order, line in sorted(lines)]


def _lines_of_host(ports: Sequence[ExposedPort]) -> Iterator[tuple[_Place, WayLine]]:
    """Yield each line without its address."""
    own: dict[str, set[str]] = {}
    by_line: dict[WayLine, dict[str, set[str]]] = {}
    for port in ports:
        open_to = open_to_text(port.open_to, port.closed_to) + (f": {port.doubt}" if port.doubt else "")
        line = WayLine("", port.port, port.leads_to or _UNNAMED.get(port.kind, port.kind), open_to)
        if port.kind in _LAST or not port.is_node_address:
            place = _Place(2 + _LAST.index(port.kind)) if port.kind in _LAST else _Place(1, port.address)
            yield place._replace(family=_differing_family(port, ports)), line
        else:
            own.setdefault(port.family, set()).add(port.address)
            by_line.setdefault(line, {}).setdefault(port.family, set()).add(port.address)
    for line, addresses in by_line.items():
        yield from ((place, line) for place in _own_places(addresses, own))


def _differing_family(port: ExposedPort, ports: Sequence[ExposedPort]) -> str:
    """Return the family of the neighbour's row, if the host has one for each."""
    if port.kind != WayKind.ROUTED.value:
        return ""
    return port.family if sum(other.kind == port.kind for other in ports) > 1 else ""


def _own_places(addresses: Mapping[str, set[str]], own: Mapping[str, set[str]]) -> Iterator[_Place]:
    if addresses == own:
        yield _Place(0)
        return
    for family, texts in addresses.items():
        yield from [_Place(0, family=family)] if texts == own[family] else (_Place(0, text) for text in texts)


def _natural(text: str) -> list[str]:
    """Return a key by which the numbers in texts are sorted by their values."""
    return [part.zfill(10) if part.isdecimal() else part for part in re.split(r"(\d+)", text)]
