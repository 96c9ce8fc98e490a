# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the two connections that the pods of each cluster need: to its DNS, and to its API server.

A write tries them like expectations, but nothing traces, reports or pins them. A node looks them up once, in the look
that has found changes. If it has nothing to try, its write needs no further execution.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, suppress

from ...cluster.lenient import mapping_in
from ...kube_proxy.objects.services import is_named_as_dns
from ...netfilter.errors import NetfilterError
from ...netfilter.model import FAMILIES
from ...node_state.state import NodeState
from ...reconcile.all_rules import read_all_rules
from ...trace.compare.frontends import has_proxy_rules
from ..expectation import CLUSTER_IP, PODS, Expectation
from ..layout import ClusterLayout, RunObjects
from ..results import ExpectationRequest, RequestedEntry
from .clients import NodeClients
from .records import TrialSet
from .targets import API_SERVICE, TargetFinder

_DNS_PORT = 53
#: The name of a user's entry has no spaces, so the two cannot get the same text.
_NAME = "built in"


def built_in_order(node: NodeState, objects: RunObjects, node_names: Sequence[str], order: TrialSet) -> TrialSet:
    """Return an order with the entries that a node can try. This sends nothing. Raises ``NetfilterError``."""
    layout = ClusterLayout(objects.after, {})
    entries = [RequestedEntry(Expectation(PODS, f"svc/{target}", frontend=CLUSTER_IP, name=_NAME))
               for target in _targets(layout)]
    if not entries or not (objects.has_earlier_run or _has_services(node)):
        return order
    order = TargetFinder(node, ExpectationRequest(entries, node_names), objects,
                         order._replace(is_optional=True)).completed_order()
    found = [entry._replace(is_built_in=True) for entry in order.entries if entry.targets]
    # If the pods cannot be found, the result of the write says why.
    with suppress(NetfilterError), ExitStack() as cleanup:
        found = list(filter(NodeClients(node, order, cleanup).has_client_for, found))
    return order._replace(entries=found)


def _has_services(node: NodeState) -> bool:
    return any(has_proxy_rules(read_all_rules(node, family)[0]) for family in FAMILIES)


def _targets(layout: ClusterLayout) -> Iterator[str]:
    """Yield the Services, each with its port if the others are of no interest, such as that for metrics."""
    if API_SERVICE in layout.services:
        yield API_SERVICE
    named = [path for path, service in layout.services.items()
             if is_named_as_dns(path, mapping_in(mapping_in(service, "metadata"), "labels"))]
    candidates = sorted({*named, *(path for path in layout.services if path.startswith("kube-system/"))})
    on_port = [f"{path}:{_DNS_PORT}" for path in candidates
               if any((frontend.kind, frontend.port) == (CLUSTER_IP, _DNS_PORT) for frontend in layout.frontends(path))]
    yield from on_port or named
