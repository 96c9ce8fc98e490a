# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds everything that changes on a node in iptables mode when kube-proxy changes to nftables mode."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.finding import text_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import packet_counters
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.module import cluster_for, options_for
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.findings import Finding, Result
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.node_ports import (
    address_findings,
    localhost_findings,
    unknown_addresses,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.requirements import (
    invalid_packets,
    kernel_version,
    nft_version,
    old_versions,
    stale_tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.readiness.traffic import traffic_findings
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.service_ports import service_ports
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.host import Addresses

#: The first version with a stable nftables mode.
_FIRST_VERSION = next(name for name, version in PROXY_VERSIONS.items() if version.nftables_mode)


def check_node(params: ProxyParams, objects: Sequence[Any], context: RunContext,
               warnings: list[str]) -> Iterator[Result]:
    """Yield the results of all checks.

    ``params``: those of ``kube_nat_chains``, with all detected values. ``objects``: those in the cluster file.
    ``warnings`` receives warnings about them. Raises ``NetfilterError`` and ``ValueError``.
    """
    yield from common_findings(params.layout, context.node)
    params = with_nftables_version(params)
    cluster = cluster_for(params, objects, warnings)
    warnings += cluster.warnings
    options = options_for(params, cluster, context)
    node = context.node
    kernel, counters = kernel_version(), packet_counters(node)
    yield from invalid_packets(kernel, options, counters)
    yield from unknown_addresses(options)
    for current in context.rules():
        family = current.tool.family
        services = service_ports(cluster, options, family)
        warnings += [text for text in map(text_of, services.warnings) if text not in warnings]
        yield from localhost_findings(services.ports, options, family, counters.get("localhost_nodeports_accepted"))
        yield from address_findings(services.ports, options, family)
        rules = RuleSet(family, current.dump.tables, Addresses.of_node(node, family),
                        lambda name: node.all_sets().get(name))
        yield from traffic_findings(rules, cluster, options, services)


def common_findings(layout: str, node: NodeState) -> Iterator[Result]:
    """Yield the results that do not depend on the current mode."""
    if not PROXY_VERSIONS[layout].nftables_mode:
        yield Finding("kube_proxy_version", f"nftables mode is not stable in kube-proxy {layout}",
                      f"Update Kubernetes to {PROXY_VERSIONS[_FIRST_VERSION].minor} or later first")
    yield from old_versions(kernel_version(), nft_version())
    yield from stale_tables(node)


def with_nftables_version(params: ProxyParams) -> ProxyParams:
    """Return the parameters with a version that has nftables mode."""
    return params if PROXY_VERSIONS[params.layout].nftables_mode else replace(params, layout=_FIRST_VERSION)


def merge(findings: Iterable[Finding]) -> list[Finding]:
    """Merge findings that differ only in their addresses, such as those of both address families."""
    merged: dict[Finding, list[str]] = {}
    for one in findings:
        merged.setdefault(one._replace(addresses=()), []).extend(one.addresses)
    return [one._replace(addresses=tuple(dict.fromkeys(addresses))) for one, addresses in merged.items()]
