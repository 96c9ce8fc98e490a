# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of a node's ways in, as an audit returns it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cache
from typing import Any

from ..cluster.inside import ClusterAddresses, FoundInside, addresses_of_cni
from ..cluster.workloads import WORKLOADS
from ..diagnosis.check import failure_of
from ..exposure.model import Row
from ..exposure.table import Exposure
from ..exposure.text import address_text, networks_of, port_text
from ..ingress.options import IngressOptions
from ..inside.networks import NodeNetworks, PodEvidence
from ..kube_proxy.arguments import ProxyParams
from ..netfilter.errors import NetfilterError
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..node_state.state import NodeState
from ..pods.local import LOCAL_PODS
from ..reconcile.context import RunContext
from ..trace.model.ranges import Ranges, subtract
from .comparison import Comparison
from .exposed_port import ExposedPort


def exposed_ports(node: NodeState, comparisons: Sequence[Comparison]) -> list[ExposedPort]:
    """Return the rows of all families."""
    objects = max((comparison.objects or () for comparison in comparisons), key=len, default=())
    try:
        inside, names = _inside(node, comparisons, objects), _pod_names(node)
        return [port for family in node.families()
                for port in _ports(Exposure(node, family, inside, names, objects, needs_endpoints=False))]
    except Exception as error:
        # The table must not cost the audit its verdict.
        return [ExposedPort(doubt=failure_of("the ways in could not be listed", error).text)]


def _ports(exposure: Exposure) -> Iterator[ExposedPort]:
    @cache
    def networks(open_to: Ranges) -> tuple[list[str], list[str]]:
        admitted, others = (networks_of(exposure.family, clients, exposure.clients)
                            for clients in (open_to, subtract(exposure.clients, open_to)))
        return admitted, others if len(others) < len(admitted) else []

    def convert(row: Row) -> ExposedPort:
        open_to, closed_to = (None, []) if row.open_to is None else networks(row.open_to)
        return ExposedPort(row.family, address_text(row), not subtract(row.way.addresses, exposure.addresses),
                           port_text(row), row.way.kind.value, row.way.leads_to, open_to, closed_to, row.doubt)

    return map(convert, exposure.rows())


def _inside(node: NodeState, comparisons: Sequence[Comparison], objects: Sequence[Any]) -> ClusterAddresses:
    """Return the pods and nodes as the comparison of the ingress entries has them, or else as the input shows them."""
    of_cni = ClusterAddresses(nodes=addresses_of_cni(objects))
    for comparison in (comparison for comparison in comparisons if comparison.module.name == INGRESS_MODULE):
        # The comparison reports an error.
        with suppress(NetfilterError, ValueError):
            detection = comparison.detect(RunContext(comparison.params, comparison.module.tables, node))
            if isinstance(detection.params, IngressOptions) and detection.params.inside:
                return detection.params.let_in(detection.objects or ()).joined([of_cni])
    inside = ClusterAddresses.of(objects).joined([of_cni])
    for params in (comparison.params for comparison in comparisons):
        with suppress(ValueError):
            given = params.pod_cidrs if isinstance(params, ProxyParams) else getattr(params, "pod_networks", None)
            inside = inside.joined([ClusterAddresses.of((), given)])
    evidence = PodEvidence(objects, inside.pods, inside.nodes)
    for family in node.families():
        with suppress(NetfilterError):
            shown = FoundInside(NodeNetworks(node, family, evidence).by_source({}))
            inside = inside.joined([ClusterAddresses.of((), (), shown)])
    return inside


def _pod_names(node: NodeState) -> dict[str, str]:
    exported = node.read(WORKLOADS).pods if node.has(WORKLOADS) else ()
    names = {address: pod.title for pod in exported if not pod.is_host_network for address in pod.addresses}
    with suppress(NetfilterError):
        names.update((address, pod.name) for pod in node.read(LOCAL_PODS) if pod.name for address in pod.addresses)
    return names
