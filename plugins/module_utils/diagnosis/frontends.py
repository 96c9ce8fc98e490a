# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The addresses and ports at which clients reach a service port."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ..kube_proxy.objects.services import ServicePort

#: Kinds of frontends, as messages call them.
CLUSTER_IP, LOAD_BALANCER_IP, EXTERNAL_IP, NODE_PORT = "cluster IP", "load balancer IP", "external IP", "node port"
#: The kinds whose address may belong to a host outside the cluster.
EXTERNAL_KINDS = (LOAD_BALANCER_IP, EXTERNAL_IP)
#: The destinations of ``explain`` that kube-proxy does not translate.
POD, HOST_PORT, FLOATING_IP, NODE_ADDRESS = "pod", "host port", "floating IP", "node address"
OUTSIDE_HOST, UNUSED_IP = "outside host", "unused service address"


class Frontend(NamedTuple):
    """An address and port that clients connect to."""

    kind: str
    address: str
    port: int


def frontends_of(port: ServicePort, node_addresses: Iterable[str]) -> Iterator[Frontend]:
    """Yield all frontends of a service port, with its node port on each of ``node_addresses``."""
    yield Frontend(CLUSTER_IP, port.cluster_ip, port.port)
    for address in port.load_balancer_vips:
        yield Frontend(LOAD_BALANCER_IP, address, port.port)
    for address in port.external_ips:
        yield Frontend(EXTERNAL_IP, address, port.port)
    for address in node_addresses if port.node_port else ():
        yield Frontend(NODE_PORT, address, port.node_port)
