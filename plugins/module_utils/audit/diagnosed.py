# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prepares the input of the diagnosis. It runs once for each node, whichever rules were compared."""

from __future__ import annotations

from collections.abc import Collection

from ..cluster.own_node import own_node_name
from ..diagnosis.cause import NOT_DIAGNOSED
from ..diagnosis.diagnosis import diagnose
from ..diagnosis.summary import Summary
from ..finding import Finding
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.module import cluster_for
from ..kube_proxy.objects.cluster import read_cluster
from ..kube_proxy.versions import PROXY_VERSIONS
from ..netfilter.errors import NetfilterError
from ..netfilter.model import IPV4
from ..node_state.state import NodeState
from ..reconcile.backends import PROXY_CHAINS, audit_context
from ..reconcile.definition import Detection
from .comparison import Compared, Comparison


def diagnose_node(comparison: Comparison, node: NodeState, compared: Compared, changing: Collection[str] = (),
                  summary: Summary | None = None) -> list[Finding]:
    """Return whether the pod network works, and services too if kube-proxy's rules were compared.

    ``compared.services`` must have read the objects of ``comparison``. ``summary`` receives the node's facts.
    """
    result, services = compared
    try:
        if not comparison.compares_services or result.error or result.not_compared:
            return _without_services(comparison, node, changing, summary)
        context = audit_context(comparison.params, comparison.module.tables, node, PROXY_CHAINS)
        detection = services.detection if services else comparison.detect(context)
        cluster = services.clusters[IPV4] if services else cluster_for(detection.params, detection.objects, [])
        return diagnose(detection, cluster, context, changing, summary)
    except (NetfilterError, ValueError) as error:
        return [] if result.error else [NOT_DIAGNOSED.finding(str(error))]


def _without_services(comparison: Comparison, node: NodeState, changing: Collection[str],
                      summary: Summary | None) -> list[Finding]:
    if comparison.has_stored_objects:
        return []
    given, objects = comparison.params, comparison.objects or ()
    name = own_node_name(node, given, objects)
    params = ProxyParams.from_some({"node_name": name, "families": given.families, "saves": given.saves,
                                    "layout": list(PROXY_VERSIONS)[-1]}, check_mode=True)
    cluster = read_cluster(objects, params.proxy_version)
    if name not in cluster.nodes:
        return []
    detection = Detection(params, objects=objects, not_compared="only the pod network is checked")
    return diagnose(detection, cluster, audit_context(params, (), node, PROXY_CHAINS), changing, summary)
