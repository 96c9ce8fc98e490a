# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lists the addresses and ports that Services claim. Rules show only one of two claims, and none with ipMode Proxy."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property

from ..trace.compare.traffic import Claim, ClaimsAt
from ..trace.model.values import network_ranges, protocol_number
from .objects.cluster import Cluster
from .objects.services import ServicePort


def claims_in(cluster: Cluster | None) -> ClaimsAt | None:
    """Return the value for ``KnownAddresses.claims``. The objects are read when it is first called."""
    return _ClaimIndex(cluster).at if cluster else None


class _ClaimIndex:
    """The claims of a cluster by family, protocol, port and address."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster

    def at(self, family: str, protocol: int, port: int, address: int | None) -> list[Claim]:
        """See ``ClaimsAt``."""
        return self._claims.get((family, protocol, port, address), [])

    @cached_property
    def _claims(self) -> dict[tuple[str, int, int, int | None], list[Claim]]:
        claims = defaultdict(list)
        for family, ports in self._cluster.ports.items():
            for port in ports:
                for number, address, claim in _claims_of(port):
                    claims[family, protocol_number(port.key.protocol), number, address].append(claim)
        return claims


def _claims_of(port: ServicePort) -> Iterator[tuple[int, int | None, Claim]]:
    service = f"{port.key.namespace}/{port.key.service}"
    for address in (port.cluster_ip, *port.external_ips, *port.load_balancer_vips):
        yield port.port, network_ranges(address)[0], Claim(service, is_external=address in port.external_ips)
    if not port.node_port:
        return
    yield port.node_port, None, Claim(service)
    for address in port.load_balancer_proxies:
        yield port.port, network_ranges(address)[0], Claim(service, is_proxied=True)
