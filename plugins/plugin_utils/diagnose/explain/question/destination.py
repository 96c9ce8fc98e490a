# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The destination of a question, and what is needed to look it up."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from .....module_utils.cluster.workloads import Pod
from .....module_utils.diagnosis.cause import Cause
from .....module_utils.kube_proxy.objects.cluster import Cluster, Node, read_cluster
from .....module_utils.kube_proxy.objects.endpoint_slices import Endpoint
from .....module_utils.kube_proxy.objects.services import ServicePort
from .....module_utils.kube_proxy.versions import PROXY_VERSIONS
from .....module_utils.netfilter.ipvs import join_port
from .floating_ips import MappingsOf, NodeMapping
from .names import Target, family_at
from .source import Source


class AskedFrontend(NamedTuple):
    """An address and port that the source connects to."""

    #: One of ``frontends.py``.
    kind: str
    address: str
    port: int
    protocol: str
    #: The node at which packets from outside arrive.
    node: str
    #: None unless kube-proxy translates the address.
    service: ServicePort | None = None

    @property
    def family(self) -> str:
        """That of the address."""
        return family_at(self.address)

    @property
    def socket(self) -> str:
        """Such as ``10.96.0.80:80/tcp``."""
        return f"{join_port(self.address, self.port)}/{self.protocol}"

    @property
    def title(self) -> str:
        """Such as ``cluster IP 10.96.0.80:80/tcp``."""
        return f"{self.kind} {self.socket}"


class Destination(NamedTuple):
    """Where connections go."""

    #: Completes "Can the source reach".
    title: str
    #: The subject of findings, such as ``default/web:http``.
    name: str
    #: One, except for a headless Service. All have the same kind, protocol and family.
    frontends: Sequence[AskedFrontend]
    #: Where the connections should end. None if the EndpointSlices were not read.
    endpoints: Sequence[Endpoint] | None
    #: The pods of the endpoints by address, as far as they are known.
    pods: Mapping[str, Pod] = {}
    #: Why there is no address to connect to. The frontend then only has port, protocol and family.
    problem: Cause | None = None
    #: Real DNS queries have shown the problem.
    is_tested: bool = False
    #: For a floating IP: the mapping that the connection uses.
    mapping: NodeMapping | None = None
    #: Only the rules of the nodes can tell where the address leads. Until they are searched, there is a problem.
    awaits_search: bool = False
    #: For an address and port that no Service has: whether the address is a load balancer IP, and the ServiceCIDRs.
    is_of_load_balancer: bool = False
    service_ranges: Sequence[str] = ()


class Lookup(NamedTuple):
    """The input for finding a destination."""

    target: Target
    source: Source
    items: Sequence[Any]
    nodes: Mapping[str, Node]
    #: The options of ``_explain_step``.
    frontend: str
    via: str
    #: Receives what was assumed.
    notes: list[str]
    #: None if neither the inventory nor the rules of the nodes are available.
    mappings_of: MappingsOf | None = None

    def entry(self, owner: str = "") -> str:
        """Return the node at which packets from outside arrive. ``owner``: the node that they are meant for."""
        return self.via or owner or min(self.nodes, default="")


def read_newest(objects: Sequence[Any]) -> Cluster:
    """Return objects as the newest kube-proxy reads them. Raises ``ValueError``."""
    return read_cluster(objects, list(PROXY_VERSIONS.values())[-1])


def single_endpoint(address: str, port: int, node: str) -> Endpoint:
    """Return the end of a connection that no EndpointSlice names."""
    target = join_port(address, port)
    return Endpoint(address, target, target, True, True, False, node, frozenset(), frozenset(), "")
