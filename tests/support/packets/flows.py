# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Create and list connection tracking entries with the ``conntrack`` command."""

from __future__ import annotations

import itertools
import re
from typing import NamedTuple

from support.harness.node import Node

_client_ports = itertools.count(30_000)


class ListedFlow(NamedTuple):
    """A connection tracking entry: the frontend that a client used, and the endpoint that answers."""

    protocol: str
    destination: str
    port: int
    endpoint: str


def make_flow(one: Node, protocol: str, destination: str, endpoint: str, port: int = 80,
              endpoint_port: int | None = None) -> None:
    """Create a flow to ``destination`` that ``endpoint`` answers, by default on the same port."""
    source_port = str(next(_client_ports))
    client = "2001:db8::99" if ":" in destination else "192.0.2.99"
    state = ["--state", "ESTABLISHED"] if protocol == "tcp" else []
    one.exec("conntrack", "-I", "-t", "300", "-p", protocol, "-s", client, "-d", destination, "-r", endpoint,
             "-q", client, "--sport", source_port, "--dport", str(port), "--reply-port-src", str(endpoint_port or port),
             "--reply-port-dst", source_port, *state)


def flows(one: Node) -> list[str]:
    """Return all flows of both families as ``protocol destination > endpoint``."""
    return sorted(f"{flow.protocol} {flow.destination} > {flow.endpoint}" for flow in listed_flows(one))


def listed_flows(one: Node) -> list[ListedFlow]:
    """Return all flows of both families."""
    entries = []
    for family in ("ipv4", "ipv6"):
        for line in one.exec("conntrack", "-L", "-f", family).splitlines():
            match = re.search(r"^(\w+).*? dst=(\S+) sport=\d+ dport=(\d+).*?src=(\S+)", line)
            assert match, line
            entries.append(ListedFlow(match[1], match[2], int(match[3]), match[4]))
    return entries
