# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders the sets, maps and chains of kube-proxy's tables that exist with and without services."""

from __future__ import annotations

from collections.abc import Sequence

from ...netfilter.nftables.model import MAP, SET, NftChain, NftSet
from ...netfilter.nftables.spelling import address_set
from . import names
from .context import RenderContext

_PORT = "meta l4proto . th dport"
_NEW = "ct state new jump"

#: What a chain with this comment drops depends on objects of kind ServiceCIDR.
UNALLOCATED = 'comment "Drop traffic to unallocated ClusterIPs"'


def sets(context: RenderContext, family: str) -> dict[str, NftSet]:
    """Return all sets and maps of fixed names, without the elements of services."""
    address = context.address_type
    frontend = f"type {address} . inet_proto . inet_service : verdict"
    node_port = "type inet_proto . inet_service : verdict"
    found = {
        names.HAIRPIN_CONNECTIONS: _declare(SET, f"type {address} . {address} . inet_proto . inet_service",
                                            "service hairpin connections"),
        names.CLUSTER_IPS: _declare(SET, f"type {address}", "Active ClusterIPs"),
        names.NODEPORT_IPS: _declare(SET, f"type {address}", "IPs that accept NodePort traffic"),
        names.NO_ENDPOINT_SERVICES: _declare(MAP, frontend,
                                             "vmap to drop or reject packets to services with no endpoints"),
        names.NO_ENDPOINT_NODEPORTS: _declare(
            MAP, node_port, "vmap to drop or reject packets to service nodeports with no endpoints"),
        names.FIREWALL_IPS: _declare(MAP, frontend, "destinations that are subject to LoadBalancerSourceRanges"),
        names.SERVICE_IPS: _declare(MAP, frontend, "ClusterIP, ExternalIP and LoadBalancer IP traffic"),
        names.SERVICE_NODEPORTS: _declare(MAP, node_port, "NodePort traffic"),
    }
    if not context.options.version.nftables_hairpin_set:
        del found[names.HAIRPIN_CONNECTIONS]
    if context.options.nodeport_networks(family):
        ips = {ip: "" for ip in context.options.nodeport_ips(family) if not ip.startswith("127.") and ip != "::1"}
        found[names.NODEPORT_IPS] = found[names.NODEPORT_IPS]._replace(elements=ips)
    else:
        del found[names.NODEPORT_IPS]
    return found


def _declare(kind: str, type_line: str, comment: str) -> NftSet:
    return NftSet(kind, (type_line, f'comment "{comment}"'), {})


def chains(context: RenderContext, family: str, service_cidrs: Sequence[str]) -> dict[str, NftChain]:
    """Return all chains of fixed names.

    ``service_cidrs``: those of the cluster. Traffic to their addresses that no Service has is dropped.
    """
    ip = context.ip
    frontend = f"{ip} daddr . {_PORT}"
    localhost = "127.0.0.0/8" if ip == "ip" else "::1"
    if context.options.nodeport_networks(family):
        node_address = rejected_address = f"{ip} daddr @{names.NODEPORT_IPS}"
    else:
        rejected_address = f"{ip} daddr != {localhost}"
        node_address = f"fib daddr type local {rejected_address}"
    cluster_ips = [f'{ip} daddr @{names.CLUSTER_IPS} reject comment "Reject traffic to invalid ports of ClusterIPs"']
    if service_cidrs:
        cluster_ips.append(f"{ip} daddr {address_set(service_cidrs)} drop {UNALLOCATED}")
    return {
        **(_early_filter_chains() if context.options.version.nftables_early_filters else _filter_chains()),
        **_nat_chains(),
        names.NODEPORT_ENDPOINTS_CHECK: NftChain((), (
            f"{rejected_address} {_PORT} vmap @{names.NO_ENDPOINT_NODEPORTS}",)),
        names.SERVICE_ENDPOINTS_CHECK: NftChain((), (f"{frontend} vmap @{names.NO_ENDPOINT_SERVICES}",)),
        names.FIREWALL_CHECK: NftChain((), (f"{frontend} vmap @{names.FIREWALL_IPS}",)),
        names.SERVICES: NftChain((), (*_masquerade_cluster_ips(context), f"{frontend} vmap @{names.SERVICE_IPS}",
                                      f"{node_address} {_PORT} vmap @{names.SERVICE_NODEPORTS}")),
        **_masquerading(context),
        names.CLUSTER_IPS_CHECK: NftChain((), cluster_ips),
        names.REJECT: NftChain(
            ('comment "helper for @no-endpoint-services / @no-endpoint-nodeports"',), ("reject",)),
    }


def _early_filter_chains() -> dict[str, NftChain]:
    return {
        "filter-prerouting": _base("filter", "prerouting", -110, f"{_NEW} {names.FIREWALL_CHECK}"),
        "filter-input": _base("filter", "input", -110, f"{_NEW} {names.NODEPORT_ENDPOINTS_CHECK}",
                              f"{_NEW} {names.SERVICE_ENDPOINTS_CHECK}"),
        "filter-forward": _base("filter", "forward", -110, f"{_NEW} {names.SERVICE_ENDPOINTS_CHECK}",
                                f"{_NEW} {names.CLUSTER_IPS_CHECK}"),
        "filter-output": _base("filter", "output", -110, f"{_NEW} {names.SERVICE_ENDPOINTS_CHECK}",
                               f"{_NEW} {names.FIREWALL_CHECK}"),
        "filter-output-post-dnat": _base("filter", "output", -90, f"{_NEW} {names.CLUSTER_IPS_CHECK}"),
    }


def _filter_chains() -> dict[str, NftChain]:
    return {
        "filter-prerouting-pre-dnat": _base("filter", "prerouting", -110, f"{_NEW} {names.FIREWALL_CHECK}"),
        "filter-output-pre-dnat": _base("filter", "output", -110, f"{_NEW} {names.FIREWALL_CHECK}"),
        "filter-input": _base("filter", "input", 0, f"{_NEW} {names.NODEPORT_ENDPOINTS_CHECK}",
                              f"{_NEW} {names.SERVICE_ENDPOINTS_CHECK}"),
        "filter-forward": _base("filter", "forward", 0, f"{_NEW} {names.SERVICE_ENDPOINTS_CHECK}",
                                f"{_NEW} {names.CLUSTER_IPS_CHECK}"),
        "filter-output": _base("filter", "output", 0, f"{_NEW} {names.SERVICE_ENDPOINTS_CHECK}",
                               f"{_NEW} {names.CLUSTER_IPS_CHECK}"),
    }


def _nat_chains() -> dict[str, NftChain]:
    return {
        "nat-prerouting": _base("nat", "prerouting", -100, f"jump {names.SERVICES}"),
        "nat-output": _base("nat", "output", -100, f"jump {names.SERVICES}"),
        "nat-postrouting": _base("nat", "postrouting", 100, f"jump {names.MASQUERADING}"),
    }


def _base(kind: str, hook: str, priority: int, *rules: str) -> NftChain:
    return NftChain((f"type {kind} hook {hook} priority {priority}; policy accept;",), rules)


def _masquerade_cluster_ips(context: RenderContext) -> tuple[str, ...]:
    """Return the rule that masquerades traffic to cluster IPs. Older versions have one for each service."""
    if not context.options.version.nftables_hairpin_set:
        return ()
    match = f"{context.ip} daddr @{names.CLUSTER_IPS}"
    if context.options.masquerade_all:
        return (f'{match} {context.masquerade} comment "masquerade all clusterIP traffic"',)
    if context.if_not_local is None:
        return ()
    return (f'{match} {context.if_not_local} {context.masquerade} '
            'comment "masquerade clusterIP traffic from outside cluster"',)


def _masquerading(context: RenderContext) -> dict[str, NftChain]:
    ip, mark = context.ip, context.mark
    if not context.options.version.nftables_hairpin_set:
        return {
            names.MASQUERADING: NftChain((), (f"meta mark & {mark} == 0x00000000 return",
                                              f"meta mark set meta mark ^ {mark}", "masquerade fully-random")),
            names.MARK_FOR_MASQUERADE: NftChain((), (f"meta mark set meta mark | {mark}",)),
        }
    return {names.MASQUERADING: NftChain((), (
        f"meta mark & {mark} != 0x00000000 meta mark set meta mark ^ {mark} masquerade fully-random",
        f"ct status dnat {ip} saddr . {ip} daddr . {_PORT} @{names.HAIRPIN_CONNECTIONS} masquerade fully-random"))}
