# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""States of the module ``service_loop_block``."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ...cluster.calico_fields import network_of
from ...cluster.input import ClusterFile, inline_mistakes, objects_by_kind, read_input
from ...cluster.reduce import has_calico
from ...netfilter.rules.addresses import parse_address
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection
from ..definition import calico_module
from ..ip_pools import Pool, read_pools
from ..module import Manager
from ..names import CIDR_BLOCK
from ..options import DISABLED, ServiceLoopOptions
from ..parameter import Sign
from ..unread import refuse_loss
from .chains import absent_rules, desired_rules
from .objects import read_bgp_configuration, read_cidrs


def read_manager(options: ServiceLoopOptions, objects: Sequence[Any] | None, context: RunContext) -> Manager:
    """Return the rules for the module's options. Raises ``ValueError`` for invalid input.

    ``objects``: those in the cluster file, if the caller has read them.
    """
    warnings: list[str] = []
    configurations = options.bgp_configuration
    cluster = ClusterFile.of(options)
    exported_pools = []
    if cluster:
        objects = read_input(cluster, warnings) if objects is None else objects
        found = objects_by_kind(objects, ("BGPConfiguration", "IPPool"))
        exported_pools = found["IPPool"]
        if options.has_inline_data:
            cluster = None
        else:
            configurations = found["BGPConfiguration"]
    if configurations is None:
        cidrs, cidr_warnings = read_cidrs(options.cidrs or ())
    else:
        configurations = configurations if isinstance(configurations, list) else [configurations]
        cidrs, cidr_warnings = read_bgp_configuration(configurations, is_optional=bool(cluster))
        if not cluster:
            warnings += inline_mistakes("bgp_configuration", configurations)
        if (cluster or configurations) and options.action != DISABLED and not options.bpf:
            refuse_loss(options, context, "bgp_configuration", (objects or ()) if cluster else configurations,
                        ("BGPConfiguration",), Sign(CIDR_BLOCK), "This run would stop blocking service addresses")
    pools, pool_warnings = read_pools(_pool_objects(options, exported_pools))
    warnings += inline_mistakes("pools", options.pools)
    # The addresses of load balancers are meant to be advertised and blocked.
    pool_networks = [pool.network for pool in pools if not pool.lb_only]
    context.pod_networks = _pod_networks(options, pools)
    addresses = context.node.addresses()
    node_networks = [network_of(parse_address(address)) for address in addresses]
    return Manager(
        lambda family, _random_fully: desired_rules(cidrs, options, family, pool_networks, node_networks),
        absent_rules, [*warnings, *cidr_warnings, *pool_warnings])


def _pod_networks(options: ServiceLoopOptions, pools: Sequence[Pool]) -> list[str]:
    """A cluster can have a pool without pods, only to keep a network from being masqueraded."""
    listed = {pool.network for pool in read_pools(_pool_objects(options, ()))[0]}
    return [pool.network.text for pool in pools if not pool.lb_only and (pool.masquerade or pool.network in listed)]


def _pool_objects(options: ServiceLoopOptions, exported: Sequence[Any]) -> list[Any]:
    if options.has_inline_data:
        # The cluster need not have Calico, and other networks have a kind IPPool, too.
        exported = [pool for pool in exported if has_calico([pool])]
    return [*({"cidr": pool} if isinstance(pool, str) else pool for pool in options.pools), *exported]


def needed_kinds(found: Detection[ServiceLoopOptions], read: set[str], _context: RunContext) -> Iterator[str]:
    """Yield the kinds without which an audit has no verdict."""
    # Most clusters with Calico have no BGPConfiguration. With IPPools, it counts as read if the node agrees.
    if "IPPool" not in read and not found.params.has_inline_data:
        yield "BGPConfiguration"


SERVICE_LOOP_BLOCK = calico_module(
    "service_loop_block", ServiceLoopOptions, read_manager, absent_rules, needed_kinds=needed_kinds)
