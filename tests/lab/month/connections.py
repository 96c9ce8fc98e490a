# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connections that decide whether the cluster works. Nothing here uses the collection."""

from __future__ import annotations

import itertools
import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

from lab.month.workloads import APP_ADDRESS, APP_NODE_PORT, HOST_PORT, NUMBERS, SMTP, Workloads
from lab.network import OUTSIDE, node_address
from lab.objects import SERVER_PORT
from lab.readme_site import ReadmeSite
from support.packets.traffic import request

#: How long kube-proxy may need on a busy machine to follow the last change.
_SETTLING_SECONDS = 60
#: A port of the nodes that the outside must not reach, and one of the outside that pods must not reach.
ADMIN_PORT, DATABASE_PORT = 9100, 5432


class Connection(NamedTuple):
    """A TCP connection from a host of the lab, and the servers that may answer it."""

    host: str
    address: str
    port: int
    #: Empty for a server that does not say its name.
    servers: Collection[str] = ()
    is_forbidden: bool = False

    def is_right(self, site: ReadmeSite) -> bool:
        """Open it once, and return whether it does what it does in a healthy cluster."""
        return self.works(site) != self.is_forbidden

    def works(self, site: ReadmeSite) -> bool:
        """Open it once."""
        if not self.servers:
            with suppress(OSError), site.network[self.host].connect(self.address, self.port):
                return True
            return False
        reply = request(site.network[self.host], "tcp", self.address, self.port, seconds=2)
        return reply is not None and reply.server in self.servers


def to_web(number: int, web: int) -> Connection:
    """From a pod of a node to the Service whose endpoint is on the node ``web``."""
    return Connection(f"pod{number}", f"10.96.0.8{web}", 80, [f"server{web}"])


def to_app(pods: Workloads, number: int) -> Connection:
    """From a pod of a node to the Service whose pods are replaced. It follows their later changes."""
    return Connection(f"pod{number}", APP_ADDRESS, 80, pods.app)


def to_host_port(number: int) -> Connection:
    """From outside to the host port of a node."""
    return Connection("client", node_address(number), HOST_PORT, [f"ingress-{number}"])


def to_floating_ip(address: str) -> Connection:
    """From outside to a floating IP."""
    return Connection("client", address, SERVER_PORT, [SMTP])


def to_outside(number: int) -> Connection:
    """From a pod to a host that has no route to pods, so that it can only answer a masqueraded connection."""
    return Connection(f"pod{number}", OUTSIDE, SERVER_PORT, ["outside"])


def to_admin_port(number: int) -> Connection:
    """From outside to a closed port of a node."""
    return Connection("client", node_address(number), ADMIN_PORT, is_forbidden=True)


def to_database(number: int) -> Connection:
    """From a pod to a server that no pod may use."""
    return Connection(f"pod{number}", OUTSIDE, DATABASE_PORT, is_forbidden=True)


def all_connections(pods: Workloads, floating_ips: Iterable[str]) -> Iterator[Connection]:
    """Yield all that work in a healthy cluster, and the forbidden ones."""
    yield from itertools.starmap(to_web, itertools.product(NUMBERS, NUMBERS))
    yield from map(to_floating_ip, floating_ips)
    for number in NUMBERS:
        yield from (to_app(pods, number), to_host_port(number))
        yield Connection("client", node_address(number), APP_NODE_PORT, pods.app)
        yield from (to_outside(number), to_admin_port(number), to_database(number))


def failing(site: ReadmeSite, connections: Iterable[Connection]) -> list[Connection]:
    """Return those that do not become right within the time limit."""
    remaining, end = list(connections), time.monotonic() + _SETTLING_SECONDS
    while remaining and time.monotonic() < end:
        remaining = [connection for connection in remaining if not connection.is_right(site)]
    return remaining
